"""Runs recipes/luks.md and checks that the volume still opens afterwards."""

import pathlib

from pages import DISABLE, Shell, blocks, user_of_key


def test_luks(tmp_path: pathlib.Path) -> None:
    shell = Shell(tmp_path)
    volume, make, data_key, format_, open_, add = blocks("recipes/luks.md")
    user = user_of_key(shell, "luks", make)
    # Mapping a volume needs root and the device mapper; checking its key works everywhere.
    fits = open_.replace("cryptsetup open", "cryptsetup open --test-passphrase")
    assert fits != open_
    shell.run(volume, data_key, format_, fits, add, **user)

    # Pasting the page again must replace neither the volume nor its keys.
    identity = "cryptsetup luksUUID volume.img; sha256sum volume.key passphrase-file"
    before = shell.run(identity)
    shell.run("set +e", volume, make, data_key, format_, add, "set -e", fits)
    assert shell.run(identity) == before

    refused = "if data_key | cryptsetup open --test-passphrase --key-file - volume.img; then exit 1; fi"
    typed = 'echo "$(cat passphrase-file)" | cryptsetup open --test-passphrase volume.img'
    assert "DisabledException" in shell.run(DISABLE, data_key, refused, typed, **user)
