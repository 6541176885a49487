"""An upgrade of a cluster in which the previous release created a key with a quorum, under a single admin."""

import base64
import json
import os
import pathlib
import re
from collections.abc import Iterator

import pytest
from ceremony import Ceremony
from cluster import PASSWORD, Cluster, until
from command_line import Data
from previous_release import PREVIOUS_RELEASE
from production import Production, open_server

NEW = os.environ["STRONGROOM"]
USERS = ("ann", "bob")
OWNER = {"CLOUDHSM_ROLE": "crypto-user", "CLOUDHSM_PIN": "ann:password"}
KEY = "attr.label=records attr.class=private-key"
MESSAGE = b"a record"


class Clinic(Ceremony):
    """The people of a cluster on a production server."""

    def __init__(self, server: Production) -> None:
        super().__init__(server.folder)
        self.server = server
        self.cluster: Cluster = server.active_cluster()

    def environment(self) -> dict[str, str]:
        """Reaches the cluster, and calls the server as the root of its account."""
        credentials = dict(re.findall(r"export (AWS_\w*ACCESS_KEY\w*)=(\S+)", self.server.credentials))
        places = {"AWS_ENDPOINT_URL": self.server.endpoint, "STRONGROOM_PKCS11": self.cluster.configuration}
        return os.environ | credentials | places

    def upgrade(self) -> None:
        self.server.stop()
        self.server.program = NEW
        self.cli.unlink()
        self.cli.symlink_to(NEW)
        self.server.start()
        self.server.unseal()
        until(self.server.hsms, lambda hsms: [hsm["state"] for hsm in hsms] == ["serving"])

    def finalize(self) -> None:
        until(
            lambda: json.loads(self.server.operate("status", "--json"))["upgrade"]["state"],
            lambda state: state == "ready",
        )
        self.run(NEW, "upgrade", "finalize", "--yes", "--config", "server.toml")

    def create_user(self, name: str, role: str, password: str) -> None:
        options = ["--username", name, "--role", role, "--password", password]
        self.cluster.command("user", "create", *options, **self.cluster.admin)

    def as_owner(self, command: str, status: int = 0) -> Data:
        return self.cluster.answer(status, tuple(command.split()), OWNER)["data"]

    def sign_with_quorum(self) -> None:
        """Signs with a token of AWS's CLI, which both releases accept, and verifies the signature."""
        data = base64.b64encode(MESSAGE).decode()
        sign = f"crypto sign rsa-pkcs --key-filter {KEY} --hash-function sha256 --data {data}"
        with self.typing() as shell:
            shell.send("login --username ann --role crypto-user --password password\n")
            assert shell.refused(f"{sign}\n") == "Quorum Failed"
            shell.send(f"quorum token-sign generate --service key-usage --token use.token --filter {KEY}\n")
            self.approve("use.token", *USERS, role="crypto-user")
            signature = base64.b64decode(shell.send(f"{sign} --approval use.token\n")["data"]["signature"])
        (self.folder / "use.token").unlink()
        (self.folder / "message").write_bytes(MESSAGE)
        (self.folder / "signature").write_bytes(signature)
        self.server.openssl("dgst -sha256 -verify records.pem -signature signature message")

    def register_admin(self, name: str, *options: str) -> None:
        login = self.cluster.admin | {"CLOUDHSM_PIN": f"{name}:{PASSWORD}"}
        self.cluster.command("user", "register-key", "--key", f"{name}.key", "--no-passphrase", *options, **login)

    def approve_request(self, file: str, *people: str) -> None:
        for name in people:
            self.run(NEW, "approve", file, "--key", f"{name}.key", "--yes")

    def has_single_admin(self) -> bool:
        report = self.server.run(NEW, "report", "--json", status=0, **self.environment())
        [cluster] = json.loads(report)["hsm_clusters"]
        return any(finding["type"] == "single-admin" for finding in cluster["findings"])

    def search(self, *filters: str) -> str:
        """Returns the error of an export, which must be refused."""
        return self.run(NEW, "audit", "list", *filters, "--output=uses.txt", status=1)


@pytest.fixture
def server(folder: pathlib.Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[Production]:
    monkeypatch.setenv("STRONGROOM", PREVIOUS_RELEASE.program())
    yield from open_server(folder)


def test_a_key_with_a_quorum_of_the_previous_release_comes_under_dual_control(server: Production) -> None:
    clinic = Clinic(server)
    for name in USERS:
        clinic.create_user(name, "crypto-user", "password")
        clinic.register(name, "crypto-user", "password")
    # That release has no quorum for management alone.
    clinic.as_owner(
        "key generate-asymmetric-pair rsa --modulus-size-bits 2048 --public-exponent 65537 "
        "--public-label records --private-label records --private-attributes sign=true --share-crypto-users bob "
        "--manage-private-key-quorum-value 2 --use-private-key-quorum-value 2"
    )
    clinic.as_owner("key generate-file --encoding pem --path records.pem --filter attr.class=public-key")
    clinic.sign_with_quorum()

    clinic.upgrade()
    delete = f"key delete --filter {KEY}"
    assert clinic.as_owner(delete, status=1) == "Quorum Failed"
    # The log has neither the first signature nor the label.
    until(
        lambda: clinic.search("--operation=UseHsmKey"),
        lambda printed: "(older-program)" in printed and "is not finalized" in printed,
    )
    signatures = ("--key=records", "--operation=Sign")
    assert "may not be recorded" in clinic.search(*signatures)
    assert "Some uses of HSM keys" in clinic.run(NEW, "audit", "list", "--output=all.txt")
    clinic.sign_with_quorum()
    clinic.finalize()
    printed = until(
        lambda: clinic.search(*signatures),
        lambda printed: "(older-program)" in printed and "is not finalized" not in printed,
    )
    assert f"Uses of the keys of {clinic.cluster.id} from " in printed, printed

    for name in ("admin2", "admin3"):
        clinic.create_user(name, "admin", PASSWORD)
    for name in ("admin", "admin2"):
        assert clinic.has_single_admin()
        clinic.register_admin(name)
    assert not clinic.has_single_admin()
    # The first two now approve the key of the third.
    clinic.register_admin("admin3", "--request", "admin3.request")
    clinic.approve_request("admin3.request", "admin", "admin2")
    clinic.register_admin("admin3", "--approval", "admin3.request")

    clinic.as_owner(f"{delete} --request delete.request")
    clinic.approve_request("delete.request", "ann")
    assert "only those of crypto user ann" in clinic.as_owner(f"{delete} --approval delete.request", status=1)
    clinic.approve_request("delete.request", "bob")
    clinic.as_owner(f"{delete} --approval delete.request")
    assert clinic.as_owner(f"key list --filter {KEY}")["total_key_count"] == 0
