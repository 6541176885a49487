"""What `strongroom dev` does when only the program is installed, as after `cargo install`."""

import os
import pathlib
import shutil

from pages import Shell


def test_dev_never_exports_a_missing_library(tmp_path: pathlib.Path) -> None:
    shell = Shell(tmp_path)
    program = tmp_path / "programs/strongroom"
    program.unlink()
    shutil.copy(os.environ["STRONGROOM"], program)
    printed = shell.run(
        "mkfifo ready; strongroom dev --listen 127.0.0.1:0 > ready 2> log &",
        "{ read -r _; kill $!; cat; } < ready > greeting",
        "unset STRONGROOM_PKCS11_MODULE; . strongroom-data/pkcs11.env; env | grep ^STRONGROOM_PKCS11",
    )
    program.unlink()
    for text in (printed, (tmp_path / "greeting").read_text()):
        assert "STRONGROOM_PKCS11_PIN=1234" in text
        assert "STRONGROOM_PKCS11_MODULE" not in text
        [command] = [line for line in text.splitlines() if line.startswith("cargo build")]
        assert command.endswith(f" {tmp_path}/lib/strongroom/libstrongroom_pkcs11.so")
