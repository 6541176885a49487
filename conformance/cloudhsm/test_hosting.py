"""Who can reach the HSMs of a production server, and how many it hosts."""

import os
import pathlib
import pwd
import shutil
import subprocess
import tempfile
from collections.abc import Iterator

import pytest
from botocore.exceptions import ClientError
from cluster import PASSWORD, ZONES, Cluster
from production import Production, open_server

SERVER_ID, SOCKET_GROUP = 64123, 64124


@pytest.fixture
def server(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Production]:
    yield from open_server(tmp_path_factory.mktemp("p"))


@pytest.fixture(scope="module")
def public() -> Iterator[pathlib.Path]:
    """A folder that other users can enter, with the program."""
    with tempfile.TemporaryDirectory() as folder:
        os.chmod(folder, 0o755)
        shutil.copy(os.environ["STRONGROOM"], f"{folder}/strongroom")
        yield pathlib.Path(folder)


@pytest.mark.skipif(os.geteuid() != 0, reason="only root can run programs as other users")
@pytest.mark.parametrize(
    ("umask", "mode", "server_groups"),
    [(0o027, 0o2750, []), pytest.param(0o077, 0o2750, [], marks=pytest.mark.long), (0o077, 0o750, [SOCKET_GROUP])],
)
def test_the_group_of_the_sockets_connects(
    public: pathlib.Path, umask: int, mode: int, server_groups: list[int]
) -> None:
    folder = pathlib.Path(tempfile.mkdtemp(dir=public))
    folder.chmod(0o755)
    server, sockets = Production(folder), folder / "sockets"
    file = folder / "server.toml"
    file.write_text(file.read_text().replace("data/hsm", "sockets"))
    sockets.mkdir()
    (server.data / "hsm").symlink_to(sockets)
    server.run("chown", "-R", f"{SERVER_ID}:{SERVER_ID}", ".")
    os.chown(sockets, SERVER_ID, SOCKET_GROUP)
    sockets.chmod(mode)
    server.program = str(public / "strongroom")
    server.options = {"user": SERVER_ID, "group": SERVER_ID, "extra_groups": server_groups, "umask": umask}
    server.start()
    server.unseal()
    cluster = server.active_cluster()
    own = folder / "own.toml"
    own.write_text(f'[[cluster]]\nname = "x"\nsockets = ["sockets/{cluster.id}"]\nca = "customerCA.crt"\n')

    def list_keys(configuration: pathlib.Path, groups: list[int]) -> str:
        login = {"CLOUDHSM_ROLE": "crypto-user", "CLOUDHSM_PIN": f"alice:{PASSWORD}"}
        return subprocess.run(
            [server.program, "cloudhsm", "key", "list"],
            env=login | {"STRONGROOM_PKCS11": str(configuration)},
            user="www-data",
            group=pwd.getpwnam("www-data").pw_gid,
            extra_groups=groups,
            capture_output=True,
            text=True,
            check=False,
        ).stdout

    assert "matched_keys" in list_keys(sockets / cluster.id / "pkcs11.toml", [SOCKET_GROUP])
    server.stop()
    server.start()
    server.unseal()
    assert "matched_keys" in list_keys(own, [SOCKET_GROUP])
    assert "must be in the group" in list_keys(own, [])
    server.stop()


@pytest.mark.long
def test_remote_clients_survive_new_clusters(server: Production) -> None:
    cluster = server.active_cluster()
    cluster.configuration = str(server.folder / "etc" / "remote.toml")
    add = ("configure", "add-cluster", "-a", server.address(), "--hsm-ca-cert", "customerCA.crt", "--cluster-id")
    cluster.command(*add, cluster.id, "--name", "payments")
    cluster.command(*add, "without-id")
    cluster.command(*add, "cluster-development")
    old = server.folder / "old.toml"
    old.write_text(f'[[cluster]]\nname = "{cluster.id}"\naddress = "{server.address()}"\nca = "customerCA.crt"\n')

    server.use(server.create_account())
    Cluster(server).add_hsm(ZONES[0])
    cluster.command("user", "list", "--cluster-id", "without-id")
    cluster.command("user", "list", "--cluster-id", "cluster-development")
    server.use(server.credentials)
    Cluster(server).add_hsm(ZONES[0])
    assert "configure the cluster's `id`" in cluster.refusal("user", "list", "--cluster-id", "without-id")
    cluster.command("user", "list", "--cluster-id", "payments")
    cluster.command("user", "list", STRONGROOM_PKCS11=str(old))
    assert "backup_id" in cluster.command("backup", "--config", "server.toml", "--cluster-id", "payments")["data"]


@pytest.mark.long
def test_configure_keeps_the_file_usable(server: Production) -> None:
    cluster = server.active_cluster()
    (server.folder / "etc").mkdir()
    file, link = server.folder / "etc" / "pkcs11.toml", server.folder / "etc" / "link.toml"
    file.touch()
    file.chmod(0o660)
    link.symlink_to(file)
    cluster.configuration = str(link)
    relative = ("-a", f"data/hsm/{cluster.id}", "--hsm-ca-cert", "customerCA.crt")
    cluster.command("configure", "add-cluster", "--cluster-id", cluster.id, *relative)
    cluster.command("user", "list")
    assert (link.is_symlink(), file.stat().st_mode & 0o777) == (True, 0o660)
    (server.folder / "customerCA.crt").unlink()
    cluster.command("configure", "remove-cluster", "--cluster-id", cluster.id)
    assert not file.read_text().strip()


@pytest.mark.long
def test_hsms_are_counted_across_regions_and_accounts(server: Production) -> None:
    def add_hsm(account: str, region: str) -> None:
        server.use(account, region)
        Cluster(server).add_hsm(f"{region}a")

    other = server.create_account()
    server.configure("[quotas]\ncloudhsm = { hsms = 2, hsms_per_server = 3 }\n")
    server.stop()
    server.start()
    server.unseal()
    add_hsm(server.credentials, "aa-east-1")
    add_hsm(server.credentials, "bb-east-1")
    with pytest.raises(ClientError, match="limit of 2 HSMs"):
        add_hsm(server.credentials, "cc-east-1")
    add_hsm(other, "aa-east-1")
    with pytest.raises(ClientError, match="server has reached its limit of 3 HSMs"):
        add_hsm(other, "aa-east-1")
