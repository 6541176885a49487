"""The image of the Containerfile, built by Buildah, and its containers, each in namespaces of its own."""

import contextlib
import json
import os
import re
import shutil
import signal
import subprocess
import sys
from pathlib import Path

from chart import Object
from deployment import eventually
from leftovers import parents
from pages import ROOT, process_group

ENTRY = [sys.executable, "-I", "-S", str(Path(__file__).with_name("container_entry.py"))]
DEVICES = ["/dev/null", "/dev/urandom"]


class Image:
    """The image of the binary under test, which trusts the authorities in `bundle`."""

    def __init__(self, folder: Path, bundle: Path) -> None:
        self.folder = folder
        context = folder / "context"
        for name in ("data", "tmp"):
            (context / name).mkdir(parents=True)
        shutil.copy(os.environ["STRONGROOM"], context / "strongroom")
        shutil.copy(bundle, context / "ca-certificates.crt")
        self._buildah("build", "--format=docker", f"--file={ROOT / 'Containerfile'}", "--tag=strongroom", str(context))
        self.config: Object = json.loads(self._buildah("inspect", "--type=image", "strongroom"))["Docker"]["config"]
        self.root = Path(self._buildah("mount", self._buildah("from", "--pull=never", "strongroom")))
        self._add_libraries()

    def _buildah(self, *arguments: str) -> str:
        storage = [f"--root={self.folder / 'images'}", f"--runroot={self.folder / 'run'}", "--storage-driver=vfs"]
        done = subprocess.run(["buildah", *storage, *arguments], capture_output=True, text=True, check=False)
        assert done.returncode == 0, done.stderr
        return done.stdout.strip()

    def _add_libraries(self) -> None:
        """Only a debug build needs any."""
        listed = subprocess.run(["ldd", os.environ["STRONGROOM"]], capture_output=True, text=True, check=False)
        for library in re.findall(r"(/\S+) \(0x", listed.stdout):
            target = self.root / library.lstrip("/")
            target.parent.mkdir(parents=True, exist_ok=True)
            shutil.copy(library, target)


class Container:
    """Runs `spec`, a container of a pod, in the network namespace `network`."""

    def __init__(
        self, image: Image, folder: Path, spec: Object, pod: Object, network: Path, volumes: dict[str, Path]
    ) -> None:
        self.spec, self.log, self._configuration = spec, folder / "log", folder / "configuration.json"
        security = pod["spec"].get("securityContext", {}) | spec.get("securityContext", {})
        user, group = map(int, image.config["User"].split(":"))
        mounts = [(device, device, "rw") for device in DEVICES]
        for one in spec["volumeMounts"]:
            mounts.append((str(volumes[one["name"]]), one["mountPath"], "ro" if one.get("readOnly") else "rw"))
        for source, path, _ in [*mounts, ("/proc", "/proc", "rw")]:
            create_mount_point(Path(source), image.root / path.lstrip("/"))
        environment = dict(variable.split("=", 1) for variable in image.config["Env"])
        configuration = {
            "root": str(image.root),
            "is_read_only": security.get("readOnlyRootFilesystem", False),
            "mounts": mounts,
            "arguments": image.config["Entrypoint"] + spec.get("args", image.config["Cmd"]),
            "environment": environment | {one["name"]: value_of(one, pod) for one in spec.get("env", [])},
            "folder": spec.get("workingDir", "/"),
            "user": security.get("runAsUser", user),
            "groups": [security.get("runAsGroup", group), security.get("fsGroup", group)],
        }
        folder.mkdir()
        self._configuration.write_text(json.dumps(configuration))
        self._stack = contextlib.ExitStack()
        log = self._stack.enter_context(self.log.open("w"))
        namespaces = ["nsenter", f"--net={network}", "unshare", "--mount", "--ipc", "--pid", "--fork"]
        self.process = subprocess.Popen(
            [*namespaces, *ENTRY, str(self._configuration)],
            stdin=subprocess.DEVNULL,
            stdout=log,
            stderr=log,
            process_group=self._stack.enter_context(process_group()),
        )
        eventually(lambda: self.process.poll() is not None or self._first_process())

    def exec_command(self) -> list[str]:
        """The beginning of a command that runs in this container."""
        namespaces = ["nsenter", f"--target={self._first_process()}", "--net", "--mount", "--ipc", "--pid"]
        return [*namespaces, *ENTRY, str(self._configuration)]

    def signal(self, number: signal.Signals) -> None:
        with contextlib.suppress(ProcessLookupError):
            if self.process.poll() is None and (first := self._first_process()):
                os.kill(first, number)

    def kill(self) -> None:
        with self._stack:
            self.signal(signal.SIGKILL)
            self.process.wait()

    def _first_process(self) -> int | None:
        return next((process for process, parent in parents().items() if parent == self.process.pid), None)


def value_of(variable: Object, pod: Object) -> str:
    if "value" in variable:
        return str(variable["value"])
    part, field = variable["valueFrom"]["fieldRef"]["fieldPath"].split(".")
    return str(pod[part][field])


def create_mount_point(source: Path, target: Path) -> None:
    target.parent.mkdir(parents=True, exist_ok=True)
    if source.is_dir():
        target.mkdir(exist_ok=True)
    else:
        target.touch()
