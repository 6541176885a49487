"""A user of the `strongroom` command line, with a home folder and an account of their own."""

import json
import os
import pty
import shlex
import subprocess
from pathlib import Path
from typing import Any

import clients
import dev_server
from dev_server import Client
from secret_clients import allow, create_user


class Workstation:
    def __init__(self, folder: Path, endpoint: str = clients.ENDPOINT) -> None:
        self.folder, self.endpoint, self.account = folder, endpoint, str(clients.fresh_account())
        self.program = os.environ["STRONGROOM"]
        self.environment = {
            "HOME": str(folder),
            "PATH": f"{Path(self.program).parent}:{os.environ['PATH']}",
            "AWS_ENDPOINT_URL": endpoint,
            "AWS_ACCESS_KEY_ID": self.account,
            "AWS_SECRET_ACCESS_KEY": "test",
            "AWS_REGION": "us-east-1",
        }

    def client(self, service: str, region: str = "us-east-1") -> Client:
        return dev_server.client(self.endpoint, service, self.account, region)

    def write(self, name: str, content: str | bytes) -> Path:
        file = self.folder / name
        file.parent.mkdir(parents=True, exist_ok=True)
        file.write_bytes(content.encode() if isinstance(content, str) else content)
        return file

    def start(self, command: str, stdin: int = subprocess.PIPE, /, **variables: str) -> subprocess.Popen[bytes]:
        return subprocess.Popen(
            [self.program, *shlex.split(command)],
            cwd=self.folder,
            env=self.environment | variables,
            stdin=stdin,
            stdout=subprocess.PIPE,
            stderr=subprocess.PIPE,
        )

    def attempt(self, command: str, stdin: bytes = b"", /, **variables: str) -> tuple[int, bytes, str]:
        with self.start(command, **variables) as process:
            output, notes = process.communicate(stdin)
        return process.returncode, output, notes.decode()

    def run(self, command: str, stdin: bytes = b"", /, **variables: str) -> bytes:
        """Returns the standard output of a command that succeeds."""
        status, output, notes = self.attempt(command, stdin, **variables)
        assert status == 0, notes
        return output

    def notes(self, command: str, /, **variables: str) -> str:
        """Returns the standard error of a command that succeeds."""
        status, _, notes = self.attempt(command, **variables)
        assert status == 0, notes
        return notes

    def refused(self, command: str, stdin: bytes = b"", /, **variables: str) -> str:
        """Returns the standard error of a command that fails without output."""
        status, output, notes = self.attempt(command, stdin, **variables)
        assert (status in {1, 2, 125}, output) == (True, b""), notes
        return notes

    def json(self, command: str, /, **variables: str) -> Any:  # noqa: ANN401 (JSON)
        return json.loads(self.run(f"{command} --json", **variables))

    def converse(self, command: str, *dialogue: tuple[str, str]) -> tuple[int, str]:
        """Types each answer on a terminal after its prompt, and returns the status and standard error."""
        keyboard, terminal = pty.openpty()
        with self.start(command, terminal) as process, os.fdopen(keyboard, "wb", 0) as keys:
            os.close(terminal)
            assert process.stderr
            shown = b""
            for prompt, answer in dialogue:
                start = len(shown)
                while prompt.encode() not in shown[start:]:
                    piece = os.read(process.stderr.fileno(), 4096)
                    assert piece, shown
                    shown += piece
                keys.write(answer.encode())
            shown += process.communicate()[1]
        return process.returncode, shown.decode()

    def user(self, *actions: str) -> dict[str, str]:
        """Returns the variables of a new IAM user who may perform only `actions`."""
        user = create_user(self.client("iam"), allow(*actions))
        return {"AWS_ACCESS_KEY_ID": user["AccessKeyId"], "AWS_SECRET_ACCESS_KEY": user["SecretAccessKey"]}

    def profile(self, name: str) -> str:
        """Returns a section of ~/.aws/config for this server and account."""
        return (
            f"[profile {name}]\nendpoint_url = {self.endpoint}\nregion = us-east-1\n"
            f"aws_access_key_id = {self.account}\naws_secret_access_key = test\n"
        )
