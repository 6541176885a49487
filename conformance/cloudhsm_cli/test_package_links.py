"""The links that the package's scripts keep in AWS's folder, for an installation into a temporary root."""

import os
import pathlib
import subprocess

SCRIPTS = pathlib.Path(__file__).parents[2] / "packaging" / "debian"
NAMES = ["cloudhsm-cli", "cloudhsm_mgmt_util", "key_mgmt_util"]


def run(root: pathlib.Path, script: str, action: str) -> None:
    for name in ("systemd-sysusers", "systemd-tmpfiles"):
        (root / name).write_text("#!/bin/sh\n")
        (root / name).chmod(0o755)
    for folder in ("etc/strongroom", "usr/share/strongroom"):
        (root / folder).mkdir(parents=True, exist_ok=True)
    (root / "usr/share/strongroom/strongroom.toml").touch()
    environment = {"DPKG_ROOT": str(root), "PATH": f"{root}:{os.environ['PATH']}"}
    subprocess.run(["sh", SCRIPTS / script, action], env=environment, check=True, timeout=60)


def test_the_links_last_as_long_as_the_package(tmp_path: pathlib.Path) -> None:
    for script, action in [("postinst", "configure"), ("postinst", "configure"), ("postrm", "upgrade")]:
        run(tmp_path, script, action)
        links = {link.name: str(link.readlink()) for link in (tmp_path / "opt/cloudhsm/bin").iterdir()}
        assert links == dict.fromkeys(NAMES, "/usr/bin/strongroom")
    run(tmp_path, "postrm", "remove")
    assert not (tmp_path / "opt/cloudhsm").exists()


def test_the_programs_of_aws_are_neither_replaced_nor_removed(tmp_path: pathlib.Path) -> None:
    folder = tmp_path / "opt/cloudhsm/bin"
    folder.mkdir(parents=True)
    earlier, later, _ = (folder / name for name in NAMES)
    earlier.write_text("AWS")
    run(tmp_path, "postinst", "configure")
    later.unlink()
    later.write_text("AWS")
    run(tmp_path, "postrm", "purge")
    assert {path: path.read_text() for path in folder.iterdir()} == {earlier: "AWS", later: "AWS"}


def test_a_folder_that_cannot_be_made_does_not_stop_the_installation(tmp_path: pathlib.Path) -> None:
    (tmp_path / "opt").touch()
    run(tmp_path, "postinst", "configure")
    run(tmp_path, "postrm", "remove")
