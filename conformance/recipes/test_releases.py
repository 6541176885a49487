"""Runs recipes/releases.md, and checks that modified releases are rejected."""

import pathlib

from pages import DISABLE, NOWHERE, Shell, blocks, user_of_key


def test_releases(tmp_path: pathlib.Path) -> None:
    shell = Shell(tmp_path)
    create, sign, verify = blocks("recipes/releases.md")
    user = user_of_key(shell, "releases", create) | {"TMPDIR": str(tmp_path)}
    for number in range(60):
        (tmp_path / f"app-1.0 part {number}.tar.gz").write_text(f"part {number}")

    def is_valid() -> bool:
        return shell.run(f"if {verify} then echo valid; fi", AWS_ENDPOINT_URL=NOWHERE).endswith("\nvalid\n")

    shell.run(sign, **user)
    assert (tmp_path / "SHA256SUMS").stat().st_size > 4096
    (tmp_path / "app-1.0 part 0.tar.gz").unlink()
    assert is_valid()

    (tmp_path / "app-1.0 part 1.tar.gz").write_text("modified")
    assert not is_valid()
    shell.run("sha256sum -- *.tar.gz > SHA256SUMS")
    assert not is_valid()

    assert "DisabledException" in shell.run(DISABLE, f"if {sign} then exit 1; fi", **user)
    assert not is_valid()
