"""A Wine installation that runs the client, or `windows/client.c` with the PKCS#11 DLL and the CNG provider."""

import contextlib
import os
import shutil
import subprocess
from collections.abc import Iterator
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]


class Client:
    """A running client, which reads and writes lines of hexadecimal."""

    def __init__(self, process: subprocess.Popen[str]) -> None:
        assert process.stdin and process.stdout
        self.input, self.output = process.stdin, process.stdout

    def read(self) -> bytes:
        line = self.output.readline()
        assert line, "the client has exited; see its standard error"
        return bytes.fromhex(line)

    def ask(self, data: bytes) -> bytes:
        print(data.hex(), file=self.input, flush=True)
        return self.read()


class Wine:
    def __init__(self, folder: Path) -> None:
        self.folder = folder
        self.drive = folder / "prefix" / "drive_c"
        self.system = self.drive / "windows" / "system32"
        self.environment = {
            "PATH": os.environ["PATH"],
            "HOME": str(folder),
            "LC_ALL": "C.UTF-8",
            "WINEPREFIX": str(self.drive.parent),
            "WINEDEBUG": "-all",
            # No downloads of Mono or Gecko, no desktop entries, and no debugger after a crash.
            "WINEDLLOVERRIDES": "mscoree,mshtml,winemenubuilder.exe,winedbg.exe=",
        }

    def start(self) -> None:
        self.drive.parent.mkdir()
        # It creates the files, whose modes must show their ACLs alone.
        subprocess.run(["wineserver", "--persistent"], env=self.environment, check=True, umask=0)
        subprocess.run(["wine", "wineboot"], env=self.environment, check=True)
        self._replace_library("bcryptprimitives")

    def install_hsm_clients(self) -> None:
        shutil.copy(os.environ["STRONGROOM_DLL"], self.folder)
        headers = ["-isystem", os.environ["PKCS11_HEADERS"], f"-I{ROOT}/crates/clients/pkcs11/include"]
        self.compile("client.exe", *headers, "client.c", "vendor_kdf.c", "-lncrypt")
        shutil.copy(os.environ["STRONGROOM_CNG_DLL"], self.system)
        self._replace_library("ncrypt")
        # Wine cannot load a .NET assembly without mscoree.
        self.environment["WINEDLLOVERRIDES"] = "mshtml,winemenubuilder.exe,winedbg.exe=;ncrypt=n"

    def stop(self) -> None:
        """Ends the processes of this prefix only."""
        for option in ("--kill", "--wait"):
            subprocess.run(["wineserver", option], env=self.environment, check=False)

    def _replace_library(self, name: str) -> None:
        self.compile(f"{name}.dll", "-shared", f"{name}.c")
        (self.folder / f"{name}.dll").replace(self.system / f"{name}.dll")

    def compile(self, name: str, *arguments: str) -> None:
        command = ["x86_64-w64-mingw32-gcc", "-Wall", "-Wextra", "-Werror", "-o", str(self.folder / name)]
        subprocess.run([*command, *arguments], cwd=ROOT / "conformance" / "windows", check=True)

    @contextlib.contextmanager
    def client(self, scenario: str, **variables: str) -> Iterator[Client]:
        """Runs a scenario that must succeed."""
        with self.program("client.exe", scenario, **variables) as client:
            yield client

    @contextlib.contextmanager
    def program(self, *arguments: str, **variables: str) -> Iterator[Client]:
        """Runs a program that must succeed."""
        command, pipe = ["wine", *arguments], subprocess.PIPE
        environment = self.environment | variables
        process = subprocess.Popen(command, cwd=self.folder, env=environment, stdin=pipe, stdout=pipe, text=True)
        try:
            yield Client(process)
            process.communicate(timeout=120)
        finally:
            process.kill()
        assert process.returncode == 0

    def run(self, scenario: str, status: int = 0, **variables: str) -> str:
        """Runs a scenario without input, and returns its standard error."""
        return self.execute(["client.exe", scenario], status, **variables)

    def execute(self, arguments: list[str], status: int = 0, /, **variables: str) -> str:
        """Runs a program without input, and returns its standard error."""
        command, environment = ["wine", *arguments], self.environment | variables
        done = subprocess.run(command, cwd=self.folder, env=environment, capture_output=True, text=True, check=False)
        assert done.returncode == status, done.stdout + done.stderr
        return done.stderr
