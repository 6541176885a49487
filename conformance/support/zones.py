"""A CloudHSM cluster with an HSM on each of several nodes, and applications that use it."""

import contextlib
import itertools
import json
import os
import shlex
import threading
import time
from collections.abc import Iterator

from ceremony import Ceremony
from cluster import PASSWORD, Answer, Cluster, until
from cryptography.hazmat.primitives import hashes
from cryptography.hazmat.primitives.asymmetric import ec, utils
from cryptoki import Application, Session, Template, mechanism
from nodes import Node, Nodes
from pkcs11 import Attribute, Mechanism

ADMIN, USER = 0, 1
P256 = bytes.fromhex("06082a8648ce3d030107")

_numbers = itertools.count()


class Machine(Ceremony):
    """The PKCS#11 configuration of an application's machine."""

    def __init__(self, cluster: Cluster, **endpoints: list[str]) -> None:
        folder = cluster.owner.folder / f"machine-{next(_numbers)}"
        folder.mkdir()
        super().__init__(folder)
        authority = cluster.owner.folder / f"{cluster.id}.crt"
        settings = {"name": cluster.id, "id": cluster.id, "ca": str(authority), **endpoints}
        lines = [f"{key} = {json.dumps(value)}" for key, value in settings.items()]
        (folder / "pkcs11.toml").write_text("\n".join(["[[cluster]]", *lines]))

    def environment(self) -> dict[str, str]:
        return os.environ | {"STRONGROOM_PKCS11": str(self.folder / "pkcs11.toml")}

    @contextlib.contextmanager
    def session(self, user: str | None = None, role: int = USER) -> Iterator[Session]:
        """A session of a new application, logged in if `user` is given."""
        application = Application(self)
        try:
            session = Session(application)
            if user:
                session.call("Login", role, f"{user}:{PASSWORD}".encode())
            yield session
        finally:
            application.call("Finalize", 0)

    def manage(self, command: str) -> Answer:
        return dict(self.answer(command, f"admin admin:{PASSWORD}"))

    def add_user(self, name: str, role: str = "crypto-user") -> None:
        self.manage(f"user create --username {name} --role {role} --password '{PASSWORD}'")

    def answer(self, command: str, user: str = f"crypto-user alice:{PASSWORD}", status: int = 0) -> Answer:
        role, pin = user.split(" ", 1)
        login = [f"CLOUDHSM_ROLE={role}", f"CLOUDHSM_PIN={pin}"]
        document = json.loads(self.run("env", *login, str(self.cli), *shlex.split(command), status=status))
        data: Answer = document["data"]
        return data


class Zones(Cluster):
    """A cluster with subnets in the zones a to d, managed through the first node."""

    def __init__(self, nodes: Nodes, **arguments: str) -> None:
        subnets = [f"subnet-0123456789abcdef{number}" for number in range(4)]
        made = nodes.all[0].client.create_cluster(HsmType="hsm2m.medium", SubnetIds=subnets, **arguments)
        super().__init__(nodes.all[0], made["Cluster"]["ClusterId"])
        self.nodes = nodes

    def begin_everywhere(self) -> None:
        self.begin(tuple(f"us-east-1{node.name}" for node in self.nodes))
        self.keep_authority()

    def keep_authority(self) -> None:
        """Makes the last CA that signed a cluster the one that this cluster's applications trust."""
        folder = self.owner.folder
        (folder / f"{self.id}.crt").write_text((folder / "customerCA.crt").read_text())

    def local(self, node: Node) -> Machine:
        """An application on the node itself, which reaches the HSM without the service."""
        return Machine(self, sockets=[str(node.data / "hsm" / self.id)])

    def remote(self, *nodes: Node) -> Machine:
        return Machine(self, address=[f"127.0.0.1:{node.hsm_port}" for node in nodes or self.nodes])

    def states(self, through: Node) -> dict[str, str]:
        """The state of each HSM, by the letter of its zone."""
        [shown] = through.client.describe_clusters(Filters={"clusterIds": [self.id]})["Clusters"]
        return {hsm["AvailabilityZone"][-1]: hsm["State"] for hsm in shown["Hsms"]}


class SigningKey:
    """A P-256 token key, whose signatures another library verifies."""

    def __init__(self, session: Session) -> None:
        public: Template = {Attribute.TOKEN: True, Attribute.EC_PARAMS: P256, Attribute.VERIFY: True}
        private: Template = {Attribute.TOKEN: True, Attribute.SIGN: True}
        handle, self.handle = session.pair(Mechanism.EC_KEY_PAIR_GEN, public, private)
        point = session.get(handle, Attribute.EC_POINT)[2:]
        self.public = ec.EllipticCurvePublicKey.from_encoded_point(ec.SECP256R1(), point)

    def sign(self, session: Session) -> None:
        digest = os.urandom(32)
        signature = session.run("Sign", mechanism(Mechanism.ECDSA), self.handle, digest)
        encoded = utils.encode_dss_signature(int.from_bytes(signature[:32]), int.from_bytes(signature[32:]))
        self.public.verify(encoded, digest, ec.ECDSA(utils.Prehashed(hashes.SHA256())))


class Signer(threading.Thread):
    """Signs in a loop, without logging in again, until its first failure."""

    def __init__(self, session: Session, key: SigningKey) -> None:
        super().__init__()
        self.session, self.key = session, key
        self.count = 0
        self.is_stopping = False
        self.failure: Exception | None = None

    def run(self) -> None:
        try:
            while not self.is_stopping:
                self.key.sign(self.session)
                self.count += 1
                time.sleep(0.02)
        except Exception as error:
            self.failure = error

    def expect_progress(self) -> None:
        target = self.count + 5
        until(lambda: self.count >= target or self.failure, bool)
        assert self.failure is None

    def stop(self) -> None:
        self.is_stopping = True
        self.join()
