"""Custom key stores with a PKCS#11 token, and a SoftHSM token that misbehaves on demand."""

import contextlib
import os
import pathlib
import re
import signal
import subprocess
from collections.abc import Iterator, Sequence

from cryptography.hazmat.primitives.asymmetric import ec
from cryptography.hazmat.primitives.serialization import Encoding, PublicFormat
from key_stores import Client, Read, Store
from nodes import ACCOUNT
from pages import ROOT
from slot_tokens import SoftToken

CLUSTER = "cluster-vendortoken"


class FaultyToken(SoftToken):
    """SoftHSM behind `faulty_module.c`, which also names the faults. The program is not started yet."""

    def __init__(self, folder: pathlib.Path) -> None:
        super().__init__(folder)
        self.module = str(folder / "faulty.so")
        self.environment |= {"FAULTY_INNER": self.library, "FAULTY_FOLDER": str(folder)}
        source = ROOT / "crates/keys/token/tests/it/faulty_module.c"
        subprocess.run(["cc", "-shared", "-fPIC", "-o", self.module, source], check=True)

    @property
    def program(self) -> subprocess.Popen[bytes]:
        assert self.process
        return self.process

    def kill(self) -> None:
        self.program.kill()
        self.program.wait()

    @contextlib.contextmanager
    def paused(self) -> Iterator[None]:
        self.program.send_signal(signal.SIGSTOP)
        os.waitid(os.P_PID, self.program.pid, os.WSTOPPED)
        try:
            yield
        finally:
            self.program.send_signal(signal.SIGCONT)

    @contextlib.contextmanager
    def fault(self, name: str) -> Iterator[None]:
        (self.folder / name).touch()
        try:
            yield
        finally:
            (self.folder / name).unlink()

    def script(self, function: str, codes: Sequence[int]) -> None:
        """Sets the return codes of the next calls of a function. 0 lets a call succeed."""
        (self.folder / function).write_text("".join(f"{code:08x}\n" for code in reversed(codes)))

    def logins(self) -> int:
        return len((self.folder / "logins").read_text())

    def login_record(self) -> pathlib.Path:
        [record] = self.folder.rglob("last-login")
        return record

    def age_login_record(self, minutes: float) -> None:
        """Moves the last failed login into the past."""
        record = self.login_record().read_bytes()
        time = int.from_bytes(record[-8:], "big") - round(minutes * 60_000)
        self.login_record().write_bytes(record[:-8] + time.to_bytes(8, "big"))

    def generate_pair(self, label: str, kind: str = "EC:prime256v1") -> None:
        """Generates a key pair as another application would."""
        self.tool(f"--keypairgen --key-type {kind} --label {label} --id {label.encode().hex()}")

    def public_key(self, label: str) -> bytes:
        """The public key of a P-256 pair, as a SubjectPublicKeyInfo in DER."""
        # For an EC key, `--read-object` of OpenSC 0.23 reads freed memory and fails at random.
        # 0441 is the header of the OCTET STRING around the point.
        [point] = re.findall(r"EC_POINT: +0441([0-9a-f]+)", "".join(self.objects(label)))
        key = ec.EllipticCurvePublicKey.from_encoded_point(ec.SECP256R1(), bytes.fromhex(point))
        return key.public_bytes(Encoding.DER, PublicFormat.SubjectPublicKeyInfo)

    @contextlib.contextmanager
    def unplugged(self) -> Iterator[None]:
        [plugged] = self.storage.iterdir()
        away = plugged.rename(self.folder / "unplugged")
        try:
            yield
        finally:
            away.rename(plugged)

    def objects(self, label: str) -> list[str]:
        """What `pkcs11-tool` lists for each object with this label."""
        return [text for text in self.tool("--list-objects").split(" Key Object") if label in text]


def token_table(account: str, socket: pathlib.Path | str) -> str:
    return f'[[token]]\ncluster_id = "{CLUSTER}"\naccount = "{account}"\nsocket = "{socket}"\n'


def token_store(kms: Client, expected: str = "CONNECTED", cluster: str = CLUSTER) -> Store:
    store = Store(kms, CustomKeyStoreName=cluster, CloudHsmClusterId=cluster)
    store.connect(expected)
    return store


def signing_key(store: Store, spec: str = "ECC_NIST_P256") -> str:
    return str(store.create_key(KeySpec=spec, KeyUsage="SIGN_VERIFY"))


def saying(text: str) -> re.Pattern[str]:
    return re.compile(f".*{re.escape(text)}.*")


def signing(store: Store) -> Read:
    request = {"KeyId": signing_key(store), "Message": b"data", "SigningAlgorithm": "ECDSA_SHA_256"}
    return lambda: store.kms.verify(**request, Signature=store.kms.sign(**request)["Signature"])


def offers(*labels: str) -> list[str]:
    """The options that offer keys to the default account, each under its label."""
    return [f"--offer={ACCOUNT}/us-east-1/{label}=pkcs11:object={label}" for label in labels]


def adopt_pair(store: Store, name: str, spec: str = "ECC_NIST_P256") -> str:
    return str(store.create_key(XksKeyId=name, KeySpec=spec, KeyUsage="SIGN_VERIFY"))
