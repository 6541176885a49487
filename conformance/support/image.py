"""The image of the Containerfile and an image for the sandboxes of pods, built by Buildah."""

import json
import os
import re
import shutil
import subprocess
from pathlib import Path

import yaml
from chart import CHART, IMAGE, Object
from kube_node import PAUSE_IMAGE
from pages import ROOT
from previous_release import RELEASES


class Image:
    """The image of the binary under test, which trusts the authorities in `bundle`."""

    def __init__(self, folder: Path, bundle: Path) -> None:
        self.folder = folder
        self.tag = yaml.safe_load((CHART / "Chart.yaml").read_text())["appVersion"]
        self.name = f"{IMAGE}:{self.tag}"
        context = folder / "context"
        for name in ("data", "notices", "tmp"):
            (context / name).mkdir(parents=True)
        subprocess.run(["strip", "-o", context / "strongroom", os.environ["STRONGROOM"]], check=True)
        shutil.copy(bundle, context / "ca-certificates.crt")
        self._buildah("build", "--format=docker", f"--file={ROOT / 'Containerfile'}", "--tag=strongroom", str(context))
        self.config: Object = json.loads(self._buildah("inspect", "--type=image", "strongroom"))["Docker"]["config"]
        server, pause = self._buildah("from", "--pull=never", "strongroom"), self._buildah("from", "scratch")
        self._buildah("copy", pause, "/usr/bin/catatonit", "/")
        self._buildah("config", '--entrypoint=["/catatonit", "-P"]', pause)
        root = Path(self._buildah("mount", server))
        self._add_libraries(root, os.environ["STRONGROOM"])
        self.archives = [self._export(server, self.name), self._export(pause, PAUSE_IMAGE)]
        # The same image with each earlier program, under the name of its release.
        for release in RELEASES:
            if old := os.environ.get(release.variable):
                subprocess.run(["strip", "-o", root / "strongroom", old], check=True)
                self._add_libraries(root, old)
                self.archives.append(self._export(server, f"{IMAGE}:{release}"))

    def build_application(self, name: str, client: Path, script: str) -> Path:
        """Returns the archive of an image with BusyBox, `/client/strongroom`, and `script` as `/app/server`."""
        container = self._buildah("from", "scratch")
        root = Path(self._buildah("mount", container))
        for folder in ("app", "bin", "client"):
            (root / folder).mkdir()
        shutil.copy(str(shutil.which("busybox")), root / "bin/sh")
        (root / "bin/cp").symlink_to("sh")
        (root / "app/server").write_text(f"#!/bin/sh\n{script}\n")
        (root / "app/server").chmod(0o755)
        subprocess.run(["strip", "-o", root / "client/strongroom", client], check=True)
        self._add_libraries(root, str(client))
        self._buildah("config", "--env=PATH=/bin", container)
        return self._export(container, name)

    def _buildah(self, *arguments: str) -> str:
        storage = [f"--root={self.folder / 'images'}", f"--runroot={self.folder / 'run'}", "--storage-driver=vfs"]
        # Buildah would leave a lock in /etc/cni and a cache in /var/lib/containers.
        settings = self.folder / "containers.conf"
        settings.write_text(f'[network]\nnetwork_config_dir = "{self.folder}"\n')
        private = ["unshare", "--mount", "sh", "-c", 'mount --no-mtab --types tmpfs tmpfs /var/lib && exec "$@"', "sh"]
        command = [*private, "env", f"CONTAINERS_CONF={settings}", "buildah", *storage, *arguments]
        done = subprocess.run(command, capture_output=True, text=True, check=False)
        assert done.returncode == 0, done.stderr
        return done.stdout.strip()

    def _export(self, container: str, name: str) -> Path:
        archive = self.folder / f"{container}-{name.rpartition(':')[2]}.tar"
        self._buildah("commit", "--disable-compression", container, f"docker-archive:{archive}:{name}")
        return archive

    def _add_libraries(self, root: Path, program: str) -> None:
        """Only a debug build needs any."""
        listed = subprocess.run(["ldd", program], capture_output=True, text=True, check=False)
        for library in re.findall(r"(/\S+) \(0x", listed.stdout):
            target = root / library.lstrip("/")
            target.parent.mkdir(parents=True, exist_ok=True)
            shutil.copy(library, target)
