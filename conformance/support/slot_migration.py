"""Moves a server from one slot to the next, while clients use KMS and a CloudHSM cluster."""

import contextlib
import itertools
import shutil
import threading
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor

from cluster import ZONES, Cluster, until
from deployment import eventually
from slot_tokens import KNOWN_KEY, SoftToken
from slots import MESSAGE, SHARES, WRONG_SECRET, Server
from swtpm import Swtpm
from zones import Machine, SigningKey

OPTIONS = {"passphrase": ("--passphrase",), "shares": SHARES, "tpm": ("--tpm",), "pkcs11": ("--pkcs11", KNOWN_KEY)}
REFUSALS = {"secret-wrong", "share-wrong"}
PAUSE_SECONDS = 0.05


class Migration:
    """`initial` stays throughout, because hardware alone can authorize no change."""

    def __init__(self, server: Server, tpm: Swtpm, token: SoftToken) -> None:
        self.server, self.tpm, self.token = server, tpm, token
        self.numbers = itertools.count()
        self.rounds = 0
        self.removed: list[list[bytes]] = []
        self.cluster = Cluster(server.node)
        self.cluster.begin(ZONES[:1])
        shutil.copy(server.node.folder / "customerCA.crt", server.node.folder / f"{self.cluster.id}.crt")
        # Its HSMs come and go, and serve no client.
        self.spare = Cluster(server.node)

    def run(self, first: str, *kinds: str) -> None:
        server, name = self.server, self.add(first)
        with self.load():
            for kind in kinds:
                name = self.move(name, kind)
        server.configure()
        server.restart_sealed()
        for secret in self.removed:
            assert server.offer(secret) <= REFUSALS
        self.use(name)
        assert server.restart() == name
        server.check_data()
        self.cluster.wait("ACTIVE", 1)

    def move(self, old: str, kind: str) -> str:
        server, rounds = self.server, self.rounds
        self.removed.append(self.secret_of(old))
        server.configure()
        waiting = self.spare.add_hsm(ZONES[0])
        self.wait_for(waiting, "sealed")

        new = self.add(kind)
        by = new if server.file(new).exists() else "initial"
        server.remove(old, by)
        assert list(server.slots()) == ["initial", new]
        if server.file(old).exists():
            # Without a passphrase slot, the command itself refuses a passphrase.
            is_sent = "shares" in old or kind == "passphrase"
            assert (WRONG_SECRET if is_sent else "invalid share") in server.remove(new, old, 1, allow_sealed_start=True)

        assert server.offer(self.removed[-1], waiting) <= REFUSALS
        unseal = server.unseal if by == new else server.unseal_with_device
        assert f"{waiting} is open" in unseal(new)
        self.use(new)
        later = self.spare.add_hsm(ZONES[0])
        self.wait_for(later, "uninitialized")
        for hsm in (waiting, later):
            server.node.client.delete_hsm(ClusterId=self.spare.id, HsmId=hsm)
        until(self.spare.shown, lambda shown: not shown["Hsms"])
        assert self.rounds > rounds, "the clients have stopped"
        return new

    def add(self, kind: str) -> str:
        name = f"{kind}-{next(self.numbers)}"
        self.server.configure(tpm=self.tpm, token=self.token)
        self.server.add(name, *OPTIONS[kind], secret=f"the secret of {name}" if kind == "passphrase" else None)
        self.server.test(name)
        return name

    def use(self, name: str) -> None:
        """Makes this slot the only source in `[seal]`."""
        if name.startswith("tpm"):
            self.server.configure(tpm=self.tpm)
        elif name.startswith("pkcs11"):
            self.server.configure(token=self.token)
        else:
            self.server.configure(file=name)

    def secret_of(self, name: str) -> list[bytes]:
        """Returns the secret of a slot, after opening `hsm.seal` with it in the second implementation."""
        seal = self.server.seal_file()
        if self.server.file(name).exists():
            secret = self.server.parts(name)
        else:
            device = self.tpm if name.startswith("tpm") else self.token
            secret = [device.secret_in(seal.slots[name].parameters)]
        assert seal.open(seal.key_of(name, secret))
        return secret

    def wait_for(self, hsm: str, state: str) -> None:
        until(lambda: {one["id"]: one["state"] for one in self.server.ask("list-hsms")["hsms"]}.get(hsm), state.__eq__)

    @contextlib.contextmanager
    def load(self) -> Iterator[None]:
        """Encrypts, decrypts, changes a key and signs in the HSM, without retries. Any failure fails the test."""
        server, kms, stop = self.server, self.server.node.connect("kms"), threading.Event()
        key = kms.create_key()["KeyMetadata"]["Arn"]
        machine = Machine(self.cluster, sockets=[str(server.node.data / "hsm" / self.cluster.id)])

        def call() -> None:
            ciphertext = server.ciphertext
            while not stop.wait(PAUSE_SECONDS):
                for blob in {server.ciphertext, ciphertext}:
                    assert kms.decrypt(CiphertextBlob=blob)["Plaintext"] == MESSAGE
                ciphertext = kms.encrypt(KeyId=key, Plaintext=MESSAGE)["CiphertextBlob"]
                kms.update_key_description(KeyId=key, Description=str(self.rounds))
                signing_key.sign(session)
                self.rounds += 1

        with machine.session("alice") as session, ThreadPoolExecutor(1) as pool:
            signing_key = SigningKey(session)
            calls = pool.submit(call)
            try:
                eventually(lambda: self.rounds or calls.done())
                yield
            finally:
                stop.set()
                calls.result()
