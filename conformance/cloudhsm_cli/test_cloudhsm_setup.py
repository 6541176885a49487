"""`strongroom cloudhsm setup`: a ready cluster, which nobody else can activate, also after a failure."""

import json
import os
import pathlib
import socket
import subprocess
from collections.abc import Iterator

import dev_server
import hsm
import pytest
from authorities import policy
from cluster import until
from new_server import SHARES, NewServer, shares_in

PASSWORDS = "admin password\nadmin password\nuser password\nuser password\n"


class Site:
    """A development server, and the folder of a client's file."""

    def __init__(self, folder: pathlib.Path, endpoint: str) -> None:
        self.folder, self.endpoint, self.file = folder, endpoint, folder / "etc/pkcs11.toml"
        self.pending = folder / "etc/pkcs11.toml.hsm.setup"
        self.api = dev_server.client(endpoint, "cloudhsmv2", "test")
        self.environment = os.environ | {"AWS_ENDPOINT_URL": endpoint, "STRONGROOM_PKCS11": str(self.file)}

    def run(self, *command: str, typed: str = "", status: int = 0, **variables: str) -> str:
        done = subprocess.run(
            command, env=self.environment | variables, input=typed, capture_output=True, text=True, check=False
        )
        assert done.returncode == status, done.stdout + done.stderr
        return done.stdout

    def cloudhsm(self, *words: str, typed: str = "", status: int = 0, **variables: str) -> str:
        return self.run(os.environ["STRONGROOM"], "cloudhsm", *words, typed=typed, status=status, **variables)

    def setup(self, *options: str, typed: str = PASSWORDS, status: int = 0, **variables: str) -> str:
        words = ("setup", "--data", str(self.folder / "data"), *options)
        return self.cloudhsm(*words, typed=typed, status=status, **variables)

    def clusters(self) -> list[tuple[str, int]]:
        return [(found["State"], len(found["Hsms"])) for found in self.api.describe_clusters()["Clusters"]]

    def check_ready(self) -> None:
        tool = ("pkcs11-tool", "--module", hsm.module(), "--token-label", "hsm", "--login", "--pin", "user password")
        assert "AES length 32" in self.run(*tool, "--keygen", "--key-type", "AES:32")
        create = ("--cluster-id", "hsm", "user", "create", "--username", "deputy", "--role", "admin")
        self.cloudhsm(*create, "--password", "12345678", CLOUDHSM_ROLE="admin", CLOUDHSM_PIN="admin:admin password")
        assert not self.pending.exists()


@pytest.fixture
def site(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Site]:
    # The path must be short enough for sockets.
    folder = tmp_path_factory.mktemp("s")
    with dev_server.running(folder) as endpoint:
        yield Site(folder, endpoint)


def test_one_command_makes_a_ready_cluster(site: Site) -> None:
    assert "8 to 32" in site.setup(typed="short\n", status=1)
    assert "do not match" in site.setup(typed="one password\nanother password\n", status=1)
    site.setup("--name", "kms", status=2)
    (site.folder / "null").symlink_to(os.devnull)
    assert "not a regular file" in site.setup(status=1, STRONGROOM_PKCS11=str(site.folder / "null"))
    assert site.clusters() == []
    umask = os.umask(0o077)
    try:
        ready = json.loads(site.setup())["data"]
    finally:
        os.umask(umask)
    assert {path.stat().st_mode & 0o777 for path in site.file.parent.iterdir()} == {0o644}
    assert site.file.parent.stat().st_mode & 0o777 == 0o755
    assert sorted(path.name for path in site.file.parent.iterdir()) == [f"{ready['cluster-id']}.crt", "pkcs11.toml"]
    assert "choose another --name" in site.setup(status=1)
    assert site.clusters() == [("ACTIVE", 2)]
    second = json.loads(site.setup("--name", "second", "--hsms", "1", "--mode", "FIPS"))["data"]
    assert (ready["slot"], second["slot"]) == (0, 1)
    site.check_ready()


def test_nobody_else_can_activate_an_unfinished_cluster(site: Site) -> None:
    # No check can tell that this usable folder is not the server's.
    assert "run this command again" in site.setup("--address", str(site.folder), status=1)
    assert site.clusters() == [("INITIALIZED", 2)]
    assert site.pending.stat().st_mode & 0o077 == 0
    [served] = site.folder.glob("data/hsm/cluster-*/pkcs11.toml")
    activate = ("cluster", "activate", "--password", "another password")
    assert "Only the `strongroom cloudhsm setup`" in site.cloudhsm(*activate, status=1, STRONGROOM_PKCS11=str(served))
    assert "other mode" in site.setup("--mode", "FIPS", status=1)
    site.setup()
    assert site.clusters() == [("ACTIVE", 2)]
    site.check_ready()


@pytest.mark.long
def test_a_missing_permission_creates_nothing(site: Site) -> None:
    iam = dev_server.client(site.endpoint, "iam", "test")
    iam.create_user(UserName="dave")
    key = iam.create_access_key(UserName="dave")["AccessKey"]
    dave = {"AWS_ACCESS_KEY_ID": key["AccessKeyId"], "AWS_SECRET_ACCESS_KEY": key["SecretAccessKey"]}
    needed = [f"cloudhsm:{name}" for name in ("DescribeClusters", "CreateCluster", "CreateHsm", "InitializeCluster")]

    def allow(actions: list[str]) -> None:
        document = policy({"Action": actions, "Resource": "*"})
        iam.put_user_policy(UserName="dave", PolicyName="p", PolicyDocument=document)

    for missing in needed:
        allow([action for action in needed if action != missing])
        assert missing in site.setup(status=1, **dave)
        assert site.clusters() == []
    allow(needed)
    site.setup("--hsms", "1", **dave)


@pytest.mark.long
def test_an_unreachable_hsm_creates_nothing(site: Site) -> None:
    with socket.socket() as closed:
        closed.bind(("127.0.0.1", 0))
        for address, cause in [
            (f"127.0.0.1:{closed.getsockname()[1]}", "refused"),
            (f"{site.folder}/typo", "No such file"),
            (f"{site.folder}/log", "Not a directory"),
            (f"{site.folder}/{'x' * 80}", "too long"),
        ]:
            assert cause in site.setup("--address", address, typed="", status=1)
    # Without a local server, the command tries the default port on the endpoint's host.
    with socket.socket() as closed:
        closed.bind(("127.0.22.23", 2223))
        (site.folder / "stopped").mkdir()
        for folder, cause in [("stopped", "no server is running"), ("absent", "No such file")]:
            words = ("setup", "--data", str(site.folder / folder))
            printed = site.cloudhsm(*words, status=1, AWS_ENDPOINT_URL="http://127.0.22.23:2223")
            assert cause in printed
            assert "Name the local server with --config" in printed
    assert site.clusters() == []


@pytest.mark.long
def test_a_file_without_room_creates_nothing(site: Site) -> None:
    site.file.parent.mkdir()
    site.file.symlink_to("absent")
    assert "link" in site.setup(status=1)
    site.file.unlink()
    site.file.write_text('[[cluster]]\nname = "last"\nslot = 63\nsockets = ["sockets"]\n')
    assert "needs a slot below" in site.setup(status=1)
    assert site.clusters() == []
    assert sorted(site.file.parent.iterdir()) == [site.file, site.pending]


@pytest.mark.long
def test_a_server_without_room_creates_nothing(site: Site) -> None:
    (site.folder / "data/hsm").touch()
    assert "cannot create the socket" in site.setup("--address", str(site.folder), status=1)
    assert site.clusters() == []


@pytest.mark.long
def test_each_repetition_continues_with_the_same_cluster(site: Site) -> None:
    site.setup("--hsms", "1", "--address", str(site.folder), status=1)
    saved = site.pending.read_bytes()
    site.setup()
    # As if the command had been killed just before its last step.
    site.pending.touch(mode=0o600)
    site.pending.write_bytes(saved)
    assert "earlier attempt" in site.setup(typed=PASSWORDS.replace("admin", "other"), status=1)
    site.setup()
    assert site.clusters() == [("ACTIVE", 2)]
    assert site.file.read_text().count("[[cluster]]") == 1
    site.check_ready()


def test_a_saved_password_that_others_can_read_is_not_used(site: Site) -> None:
    site.file.parent.mkdir()
    site.pending.write_text("0" * 32)
    site.pending.chmod(0o644)
    assert "other users may know" in site.setup(status=1)
    assert site.clusters() == []


@pytest.mark.long
def test_a_sealed_hsm_is_waited_for() -> None:
    with NewServer() as server:
        shares = shares_in(server.setup(*SHARES))
        server.start()
        server.unseal(shares)
        (server.home / "password").write_text("a password\n")
        files = ["--admin-password-file", "password", "--user-password-file", "password", "--output", "pkcs11.toml"]
        with subprocess.Popen(
            [server.program, "cloudhsm", "setup", "--config", server.config, *files],
            cwd=server.home,
            env=os.environ | server.settings(),
            stderr=subprocess.PIPE,
            text=True,
        ) as setup:
            try:
                assert setup.stderr and "strongroom unseal" in setup.stderr.readline()
                server.unseal(shares)
                assert until(setup.poll, lambda status: status is not None) == 0
            finally:
                setup.kill()
        assert server.client("cloudhsmv2").describe_clusters()["Clusters"][0]["State"] == "ACTIVE"
