"""A development server whose audit log a test reads, prunes and alters, optionally on a small disk."""

import contextlib
import datetime
import json
import os
import pathlib
import subprocess
import urllib.request
from collections.abc import Iterator
from typing import Any

import dev_server
import pytest

ACCOUNT = "111122223333"
_DIRECT = urllib.request.build_opener(urllib.request.ProxyHandler({}))


def now() -> str:
    """Returns a time that is later than every record so far."""
    return (datetime.datetime.now(datetime.UTC) + datetime.timedelta(milliseconds=2)).isoformat()


class SmallDisk:
    """A file system in memory, which only commands that start with `enter` see at `folder`."""

    def __init__(self, folder: pathlib.Path, holder: int) -> None:
        self.folder = folder
        self.enter = ["nsenter", f"--target={holder}", "--user", "--mount", "--preserve-credentials"]
        self.from_outside = pathlib.Path(f"/proc/{holder}/root{folder}")

    def free_bytes(self) -> int:
        disk = os.statvfs(self.from_outside)
        return disk.f_bavail * disk.f_frsize

    def fill(self, left: int = 0) -> None:
        with (self.from_outside / "filler").open("ab", buffering=0) as filler, contextlib.suppress(OSError):
            while (surplus := self.free_bytes() - left) > 0:
                filler.write(bytes(min(surplus, 1 << 20)))


@contextlib.contextmanager
def small_disk(folder: pathlib.Path, size: int) -> Iterator[SmallDisk]:
    """Mounts the disk in a namespace, which lasts across restarts of a server."""
    folder.mkdir()
    script = f'mount -t tmpfs -o size={size} none "$0" && echo mounted && exec cat'
    command = ["unshare", "--user", "--map-root-user", "--mount", "sh", "-c", script, str(folder)]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as holder:
        assert holder.stdout
        if not holder.stdout.readline():
            pytest.skip("mounting a small disk needs user namespaces")
        yield SmallDisk(folder, holder.pid)


class AuditedServer(contextlib.ExitStack):
    """The server of a data folder in `folder`, or on `disk`. It is killed on exit."""

    def __init__(self, folder: pathlib.Path, disk: SmallDisk | None = None) -> None:
        super().__init__()
        self.folder = folder
        self.program = [*(disk.enter if disk else []), os.environ["STRONGROOM"]]
        self.data = (disk.folder if disk else folder) / "data"
        self.log = (disk.from_outside if disk else folder) / "data/audit"

    def start(self, *options: str | pathlib.Path) -> None:
        listeners = ["--listen", "127.0.0.1:0", "--metrics", "127.0.0.1:0", "--no-console"]
        with (self.folder / "log").open("a") as log:
            self.process = subprocess.Popen(
                [*self.program, "dev", "--json", "--data", self.data, *listeners, *options],
                stdout=subprocess.PIPE,
                stderr=log,
            )
        self.enter_context(self.process)
        self.callback(self.process.kill)
        assert self.process.stdout
        line = self.process.stdout.readline()
        assert line, (self.folder / "log").read_text()
        self.ready = json.loads(line)
        self.endpoint: str = self.ready["endpoint"]
        self.kms = self.client("kms")

    def stop(self) -> None:
        self.process.terminate()
        assert self.process.wait(timeout=60) == 0

    def kill(self) -> None:
        self.process.kill()
        self.process.wait()

    def client(self, service: str) -> dev_server.Client:
        return dev_server.client(self.endpoint, service, ACCOUNT)

    def call(self) -> str:
        """Causes one audit record, and returns its request ID."""
        return str(self.kms.generate_random(NumberOfBytes=1)["ResponseMetadata"]["RequestId"])

    def command(self, *words: str | pathlib.Path, status: int = 0) -> str:
        """Runs `strongroom WORDS --data …`, and returns its standard output and error."""
        done = self._run(*words)
        assert done.returncode == status, done.stdout + done.stderr
        return done.stdout + done.stderr

    def prune(self, before: str, *options: str, status: int = 0) -> str:
        return self.command("audit", "prune", "--before", before, *options, status=status)

    def verify(self, status: int = 0) -> str:
        return self.command("audit", "verify", status=status)

    def events(self) -> list[dict[str, Any]]:
        lines = self.command("audit", "list", "--json").splitlines()
        return [json.loads(line) for line in lines if not line.startswith("strongroom: ")]

    def request_ids(self) -> set[str]:
        return {event.get("requestID", "") for event in self.events()}

    def segments(self) -> list[pathlib.Path]:
        return sorted(self.log.glob("*.log"))

    def forget_end(self) -> None:
        """Removes the note of where the log ends, so that only the chain reveals a change."""
        (self.data / "chain-end").unlink(missing_ok=True)

    def log_bytes(self) -> int:
        total = 0
        for segment in self.segments():
            with contextlib.suppress(FileNotFoundError):
                total += segment.stat().st_size
        return total

    def status(self) -> dict[str, Any]:
        return dict(json.loads(self._run("status", "--json").stdout))

    def metrics(self) -> str:
        with _DIRECT.open(self.ready["metrics"], timeout=10) as response:
            return str(response.read().decode())

    def _run(self, *words: str | pathlib.Path) -> subprocess.CompletedProcess[str]:
        command = [*self.program, *words, "--data", self.data]
        return subprocess.run(command, capture_output=True, text=True, timeout=120, check=False)
