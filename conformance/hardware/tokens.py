"""Custom key stores with a PKCS#11 token, and a SoftHSM token that misbehaves on demand."""

import contextlib
import os
import pathlib
import signal
import subprocess
from collections.abc import Iterator

from key_stores import Client, Store
from pages import ROOT
from slot_tokens import SOFTHSM, SoftToken

CLUSTER = "cluster-vendortoken"


class FaultyToken(SoftToken):
    """SoftHSM behind `faulty_module.c`, which also names the faults. The program is not started yet."""

    def __init__(self, folder: pathlib.Path) -> None:
        super().__init__(folder)
        self.module = str(folder / "faulty.so")
        self.environment |= {"FAULTY_INNER": SOFTHSM, "FAULTY_FOLDER": str(folder)}
        source = ROOT / "crates/token/tests/it/faulty_module.c"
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
