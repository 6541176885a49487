"""`strongroom-token`, and a SoftHSM token whose logins OpenSC's spy module records."""

import contextlib
import os
import pathlib
import re
import shutil
import socket
import subprocess
from collections.abc import Mapping

import pytest
from cryptography.hazmat.primitives.ciphers.aead import AESGCM
from deployment import eventually
from pages import process_group
from seal_file import Reader

SOFTHSM = "/usr/lib/softhsm/libsofthsm2.so"
LABEL = "strongroom"
PIN = "the user's PIN"
# A key whose value the tests know.
KNOWN_KEY = f"pkcs11:token={LABEL};object=known"


def token_program() -> str:
    return str(pathlib.Path(os.environ["STRONGROOM"]).with_name("strongroom-token"))


class TokenService(contextlib.ExitStack):
    """Serves one token of a module on a socket in `folder`, and is killed on exit."""

    def __init__(self, folder: pathlib.Path, module: str, label: str, environment: Mapping[str, str]) -> None:
        super().__init__()
        folder.mkdir()
        self.folder, self.module, self.label = folder, module, label
        self.environment = {**os.environ, **environment}
        self.socket = folder / "token.sock"
        self.process: subprocess.Popen[bytes] | None = None
        self.group = self.enter_context(process_group())
        self.callback(self.stop)

    def start(self, pin: str | None, *options: str) -> None:
        """Starts or restarts the program. Without `pin`, it has no PIN file."""
        self.stop()
        command = [token_program(), *options]
        command += ["--module", self.module, "--token", f"pkcs11:token={self.label}", "--socket", str(self.socket)]
        command += ["--allow-user", str(os.geteuid()), "--state", str(self.folder)]
        if pin:
            self.write_pin(pin)
            command += ["--pin-file", "pin"]
        with (self.folder / "log").open("ab") as log:
            process = subprocess.Popen(
                command, cwd=self.folder, env=self.environment, stderr=log, process_group=self.group
            )
        self.process = process
        eventually(lambda: process.poll() is not None or self._is_listening())
        assert process.poll() is None, (self.folder / "log").read_text()

    def stop(self) -> None:
        if self.process:
            self.process.terminate()
            self.process.wait()

    def check(self, *options: str, status: int = 0) -> str:
        """Runs `strongroom-token check`, and returns its output with single spaces."""
        return self.command("check", *options, status=status)

    def command(self, name: str, *options: str, status: int = 0) -> str:
        command = [token_program(), name, "--socket", str(self.socket), *options]
        done = subprocess.run(command, capture_output=True, text=True, check=False)
        assert done.returncode == status, done.stdout + done.stderr
        return re.sub(" +", " ", done.stdout + done.stderr)

    def log(self) -> str:
        return (self.folder / "log").read_text()

    def write_pin(self, pin: str) -> None:
        (self.folder / "pin.new").touch(0o600)
        (self.folder / "pin.new").write_text(pin)
        (self.folder / "pin.new").rename(self.folder / "pin")

    def _is_listening(self) -> bool:
        with socket.socket(socket.AF_UNIX) as probe:
            return probe.connect_ex(str(self.socket)) == 0


class SoftToken(TokenService):
    """A new SoftHSM token with `KNOWN_KEY`. The program is not started yet."""

    library, has_aes = SOFTHSM, True

    def __init__(self, folder: pathlib.Path) -> None:
        spy = next(pathlib.Path("/usr/lib").glob("*/pkcs11/pkcs11-spy.so"), None)
        if not (spy and shutil.which("softhsm2-util")):
            pytest.skip("SoftHSM and OpenSC are not installed")
        self.configuration, self.storage, self.calls = (folder / name for name in ("softhsm.conf", "tokens", "calls"))
        variables = {"SOFTHSM2_CONF": self.configuration, "PKCS11SPY": self.library, "PKCS11SPY_OUTPUT": self.calls}
        super().__init__(folder, str(spy), LABEL, {name: str(value) for name, value in variables.items()})
        self.storage.mkdir()
        self.calls.touch()
        self.initialize()

    def initialize(self) -> None:
        self.configuration.write_text(f"directories.tokendir = {self.storage}\n")
        self._run("softhsm2-util", "--init-token", "--free", "--label", LABEL, "--pin", PIN, "--so-pin", "officer")
        self.key = os.urandom(32)
        (self.folder / "key").write_bytes(self.key)
        self.tool("--write-object key --type secrkey --key-type AES:32 --label known --sensitive --private")

    def tool(self, arguments: str) -> str:
        """Runs `pkcs11-tool`, logged in."""
        return self._run("pkcs11-tool", "--module", self.library, "--login", "--pin", PIN, *arguments.split())

    def failed_logins(self) -> int:
        return self.calls.read_text(errors="replace").count("CKR_PIN_INCORRECT")

    def secret_in(self, parameters: bytes) -> bytes:
        """Decrypts a slot under `KNOWN_KEY`."""
        reader = Reader(parameters)
        _version, _uri, _needs_pin, _mechanism = reader.read(1), reader.sized(), reader.read(1), reader.read(1)
        return AESGCM(self.key).decrypt(reader.sized(), reader.sized(), b"strongroom slot")[-32:]

    def _run(self, *command: str) -> str:
        done = subprocess.run(command, cwd=self.folder, env=self.environment, capture_output=True, check=False)
        assert done.returncode == 0, done.stderr
        return done.stdout.decode()
