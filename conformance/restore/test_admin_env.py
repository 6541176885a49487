"""After a restore, the saved `admin.env` leads to the restored server."""

import shutil
from collections.abc import Iterator

import pytest
from new_server import SHARES, NewServer, shares_in


@pytest.fixture(scope="module")
def original() -> Iterator[NewServer]:
    with NewServer() as server:
        shares = shares_in(server.setup(*SHARES))
        server.start()
        server.unseal(shares)
        server.operate("backup", "backup")
        yield server


@pytest.fixture
def copy(original: NewServer) -> Iterator[NewServer]:
    """The original's settings, with other ports."""
    with NewServer() as server:
        shutil.copytree(original.folder, server.folder, ignore=shutil.ignore_patterns("data", "backups"))
        text = server.config.read_text()
        for old, new in zip(original.ports, server.ports, strict=True):
            text = text.replace(f':{old}"', f':{new}"')
        server.config.write_text(text)
        yield server


def restore(copy: NewServer, original: NewServer, option: str = "--config=kms/strongroom.toml") -> str:
    """Returns the notes of `anchor accept`."""
    accept = copy.run(copy.program, "restore", option, str(original.home / "backup")).splitlines()[-1].split()[1:]
    copy.start()
    copy.attempt(copy.program, "unseal", "--data", str(copy.data), "--secret-file", str(original.home / "secret"))
    done = copy.attempt(copy.program, *accept)
    assert done.returncode == 0, done.stderr
    return done.stderr


def set_endpoint(server: NewServer, endpoint: str) -> None:
    file = server.folder / "admin.env"
    file.write_text(file.read_text().replace(server.settings()["AWS_ENDPOINT_URL"], endpoint))


@pytest.mark.parametrize("host", ["localhost", "192.0.2.1", pytest.param("kms.invalid", marks=pytest.mark.long)])
def test_the_commands_of_a_copy_do_not_reach_the_original(original: NewServer, copy: NewServer, host: str) -> None:
    if host != "localhost":
        set_endpoint(copy, f"https://{host}:{copy.ports[0]}")
    assert "load it again" in restore(copy, original)
    assert copy.settings()["AWS_ENDPOINT_URL_STS"] == copy.settings()["AWS_ENDPOINT_URL"]
    assert (copy.folder / "admin.env").stat().st_mode & 0o077 == 0
    copy.operate("resume", "--yes")
    copy.run("sh", "-c", '. kms/admin.env && "$0" key create', copy.program)
    assert [len(server.client("kms").list_keys()["Keys"]) for server in (original, copy)] == [0, 1]


def test_an_endpoint_of_the_restored_server_is_kept(original: NewServer, copy: NewServer) -> None:
    set_endpoint(copy, f"https://localhost:{copy.ports[0]}")
    before = (copy.folder / "admin.env").read_text()
    assert "admin.env" not in restore(copy, original)
    assert (copy.folder / "admin.env").read_text() == before


@pytest.mark.long
def test_without_the_configuration_the_operator_is_reminded(original: NewServer, copy: NewServer) -> None:
    assert "still sends commands to the original" in restore(copy, original, "--data=kms/data")


@pytest.mark.long
def test_an_address_that_the_certificate_lacks_is_not_written(original: NewServer, copy: NewServer) -> None:
    copy.config.write_text(copy.config.read_text().replace("127.0.0.1", "127.0.0.2"))
    assert "may send commands to another server" in restore(copy, original)
    assert copy.settings() == original.settings()


@pytest.mark.parametrize("flags", ["-f", "-sf"])
def test_the_file_of_the_original_is_never_changed(original: NewServer, copy: NewServer, flags: str) -> None:
    before = original.settings()
    copy.run("ln", flags, str(original.folder / "admin.env"), "kms")
    url = f"https://localhost:{copy.ports[0]}"
    assert f"run `export AWS_ENDPOINT_URL={url}` and `export AWS_ENDPOINT_URL_STS={url}`" in restore(copy, original)
    assert original.settings() == before
