"""Servers whose health conditions a test waits for."""

import contextlib
import functools
import json
import pathlib
import subprocess
import urllib.request
from collections.abc import Iterator
from typing import Any

import dev_server
import health
from cluster import Owner
from dev_server import Client
from nodes import Node
from pages import free_ports

ACCOUNT = "111122223333"
# The machine may be short of secret memory or disk space, which all tests share.
MACHINE_CONDITIONS = {"no_secret_memory", "secret_memory_exhausted", "disk_filling"}
_DIRECT = urllib.request.build_opener(urllib.request.ProxyHandler({}))


def assert_healthy(server: "Node | DevServer", *options: str) -> None:
    """Runs `status --check`."""
    command = [server.program, "status", "--check", "--json", "--data", str(server.data), *options]
    done = subprocess.run(command, capture_output=True, text=True, check=False)
    names = {finding["name"] for finding in json.loads(done.stdout)["conditions"]}
    assert names <= MACHINE_CONDITIONS, done.stdout
    assert done.returncode == (1 if names else 0), done.stderr


class Watch:
    """The functions of `health` for one server."""

    def __init__(self, status: health.Status, metrics: health.Metrics) -> None:
        self.wait_for = functools.partial(health.wait_for, status, metrics)
        self.wait_for_absence = functools.partial(health.wait_for_absence, status, metrics)

    @classmethod
    def of(cls, node: Node) -> "Watch":
        return cls(node.status, lambda: node.monitor("/metrics"))


class DevServer(Owner):
    """A development server with metrics, which keeps its ports across restarts."""

    def __init__(self, folder: pathlib.Path, *options: str) -> None:
        super().__init__(folder)
        self.port, self.metrics_port = free_ports(2)
        self.options, self.endpoint = options, f"http://127.0.0.1:{self.port}"
        self.watch = Watch(self.status, self.metrics)
        self.client = self.connect("cloudhsmv2")

    def start(self) -> None:
        command = [self.program, "dev", "--data", str(self.data), "--json", *self.options]
        command += ["--listen", f"127.0.0.1:{self.port}", "--metrics", f"127.0.0.1:{self.metrics_port}"]
        with (self.folder / "server.log").open("ab") as log:
            self.process = subprocess.Popen(command, stdout=subprocess.PIPE, stderr=log)
        assert self.process.stdout
        assert self.process.stdout.readline(), self.log()

    @contextlib.contextmanager
    def running(self) -> Iterator["DevServer"]:
        self.start()
        try:
            yield self
        finally:
            self.process.kill()
            self.process.wait()

    def restart(self) -> None:
        self.stop()
        self.start()

    def connect(self, service: str, account: str = ACCOUNT) -> Client:
        return dev_server.client(self.endpoint, service, account)

    def operate(self, *words: str, status: int = 0) -> str:
        return str(self.run(self.program, *words, "--data", str(self.data), status=status))

    def status(self) -> dict[str, Any]:
        return dict(json.loads(self.operate("status", "--json")))

    def metrics(self) -> str:
        with _DIRECT.open(f"http://127.0.0.1:{self.metrics_port}/metrics", timeout=30) as response:
            return str(response.read().decode())

    def log(self) -> str:
        return (self.folder / "server.log").read_text()

    def key_process(self) -> int:
        """Returns its process ID. No HSM may be running."""
        return int(self.run("pgrep", "-P", str(self.process.pid), "-f", " hsm "))
