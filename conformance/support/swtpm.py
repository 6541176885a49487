"""A simulated TPM 2.0 on a Unix socket, and tpm2-tools against it."""

import contextlib
import os
import pathlib
import re
import shutil
import subprocess

import pytest
from deployment import eventually
from pages import process_group
from seal_file import Reader, sized

STORAGE_KEY = "fixedtpm|fixedparent|sensitivedataorigin|userwithauth|noda|restricted|decrypt"


class Swtpm(contextlib.ExitStack):
    """A new TPM, which is killed on exit."""

    def __init__(self, folder: pathlib.Path) -> None:
        super().__init__()
        if not (shutil.which("swtpm") and shutil.which("tpm2_getcap")):
            pytest.skip("swtpm and tpm2-tools are not installed")
        folder.mkdir()
        self.folder, self.socket = folder, folder / "tpm"
        self.group = self.enter_context(process_group())
        self.start()
        self.callback(self.stop)

    def start(self) -> None:
        """Powers the TPM on, which resets its PCRs."""
        command = ["swtpm", "socket", "--tpm2", "--flags", "startup-clear", "--tpmstate", f"dir={self.folder}"]
        # tpm2-tools expect the control channel under this name.
        command += ["--server", f"type=unixio,path={self.socket}", "--ctrl", f"type=unixio,path={self.socket}.ctrl"]
        command += ["--log", f"file={self.folder}/log,level=20"]
        self.process = subprocess.Popen(command, process_group=self.group)
        eventually(lambda: self.run("tpm2_getrandom 1"))

    def stop(self) -> None:
        self.process.kill()
        self.process.wait()
        self.socket.unlink(missing_ok=True)

    def run(self, line: str) -> bytes:
        environment = os.environ | {"TPM2TOOLS_TCTI": f"swtpm:path={self.socket}"}
        done = subprocess.run(line.split(), cwd=self.folder, env=environment, capture_output=True, check=False)
        if done.returncode:
            raise OSError(done.stderr.decode())
        return done.stdout

    def extend(self, pcr: int) -> None:
        self.run(f"tpm2_pcrextend {pcr}:sha256={'ab' * 32}")

    def failed_logins(self) -> int:
        [count] = re.findall(rb"LOCKOUT_COUNTER: (\w+)", self.run("tpm2_getcap properties-variable"))
        return int(count, 16)

    def handles(self) -> list[bytes]:
        kinds = ("transient", "persistent", "loaded-session", "saved-session")
        return [handle for kind in kinds for handle in self.run(f"tpm2_getcap handles-{kind}").splitlines()]

    def traffic(self) -> bytes:
        """All commands and responses so far, from swtpm's log."""
        lines = re.findall(r"^(?: +[0-9A-F]{2})+ *$", (self.folder / "log").read_text(), re.MULTILINE)
        return bytes.fromhex("".join(lines))

    def secret_in(self, parameters: bytes) -> bytes:
        """Unseals a slot that has neither PCRs nor a PIN. This session is not encrypted."""
        reader = Reader(parameters)
        _version, _storage_key, conditions = reader.read(1), reader.read(34), reader.read(4)
        assert conditions == bytes(4)
        for name in ("public", "private"):
            (self.folder / name).write_bytes(sized(reader.sized()))
        # Two coordinates of 32 zeros, as C structures with buffers of 128 bytes.
        (self.folder / "unique").write_bytes(((32).to_bytes(2, "little") + bytes(128)) * 2)
        # Each tool leaves its objects loaded.
        for line in [
            f"tpm2_createprimary -C o -g sha256 -G ecc256:aes128cfb -u unique -a {STORAGE_KEY} -c key",
            "tpm2_load -C key -u public -r private -c object",
            "tpm2_startauthsession --policy-session -S session",
            "tpm2_policyauthvalue -S session",
            "tpm2_unseal -c object -p session:session -o secret",
            "tpm2_flushcontext session",
        ]:
            self.run(line)
            self.run("tpm2_flushcontext -t")
        return (self.folder / "secret").read_bytes()
