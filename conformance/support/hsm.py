"""A development server with an HSM, and what its programs need to know."""

import json
import os
import pathlib
import shlex
import subprocess

LIBRARY = "libstrongroom_pkcs11.so"


def module() -> str:
    """Returns the library beside the program, or else its name."""
    library = pathlib.Path(os.environ["STRONGROOM"]).with_name(LIBRARY)
    return str(library) if library.exists() else LIBRARY


class Hsm:
    """The HSM of a server in a folder. It is there while it is entered."""

    def __init__(self, folder: pathlib.Path) -> None:
        self.folder = folder
        self.data = folder / "data"
        self.program = pathlib.Path(os.environ["STRONGROOM"])
        self.module = module()

    def start(self) -> None:
        command = [str(self.program), "dev", "--data", str(self.data), "--listen", "127.0.0.1:0", "--json"]
        log = (self.folder / "server.log").open("ab")
        self.process = subprocess.Popen(command, stdout=subprocess.PIPE, stderr=log)
        assert self.process.stdout
        json.loads(self.process.stdout.readline())

    def stop(self) -> None:
        self.process.terminate()
        assert self.process.wait(timeout=60) == 0

    def environment(self) -> dict[str, str]:
        """As a shell has it that reads `pkcs11.env`."""
        lines = (self.data / "pkcs11.env").read_text().splitlines()
        words = [shlex.split(line)[1].split("=", 1) for line in lines]
        return os.environ | {name: text for name, text in words} | {"STRONGROOM_PKCS11_MODULE": self.module}

    def run(self, *command: str, status: int = 0, standard_input: bytes = b"") -> str:
        """What a program prints that must end with `status`."""
        done = subprocess.run(
            command,
            env=self.environment(),
            input=standard_input,
            capture_output=True,
            timeout=120,
            cwd=self.folder,
            check=False,
        )
        printed = (done.stdout + done.stderr).decode(errors="replace")
        assert done.returncode == status, printed
        return printed

    def tool(self, *arguments: str, pin: str = "1234", status: int = 0) -> str:
        """pkcs11-tool of OpenSC, logged in as the crypto user."""
        return self.run("pkcs11-tool", "--module", self.module, "--login", "--pin", pin, *arguments, status=status)
