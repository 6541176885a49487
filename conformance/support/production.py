"""A production server that is sealed by three of five shares and can be restarted."""

import json
import pathlib
import re
import subprocess
from collections.abc import Iterator
from typing import Any

import boto3
from cluster import ZONES, Cluster, Operator


class Production(Operator):
    def __init__(self, folder: pathlib.Path) -> None:
        super().__init__(folder)
        self.endpoint = ""
        self.credentials = self.operate("init", "--shares", "5", "--threshold", "3")
        self.shares = self.credentials.split("different person:\n")[1].splitlines()[:5]
        # Arguments of `subprocess.Popen`, such as the server's user.
        self.options: dict[str, Any] = {}

    def configure(self, more: str) -> None:
        with (self.folder / "server.toml").open("a") as file:
            file.write(more)

    def start(self) -> None:
        """Starts the server without unsealing it."""
        command = [self.program, "serve", "--config", "server.toml"]
        with (self.folder / "server.log").open("wb") as log:
            self.process = subprocess.Popen(
                command, cwd=self.folder, stdout=subprocess.PIPE, stderr=log, **self.options
            )
        assert self.process.stdout
        self.endpoint = self.process.stdout.readline().decode().split()[3].rstrip(",")
        self.use(self.credentials)

    def use(self, printed: str, region: str = "us-east-1") -> None:
        """Makes `client` use the credentials that `init` or `account create` printed."""
        found = dict(re.findall(r"export AWS_(\w+)=(\S+)", printed))
        self.client = boto3.client(
            "cloudhsmv2",
            endpoint_url=self.endpoint,
            region_name=region,
            aws_access_key_id=found["ACCESS_KEY_ID"],
            aws_secret_access_key=found["SECRET_ACCESS_KEY"],
        )

    def create_account(self) -> str:
        return self.run(self.program, "account", "create", "--config", "server.toml")

    def give(self, *shares: str, status: int = 0) -> str:
        (self.folder / "shares").write_text("\n".join(shares))
        return self.run(self.program, "unseal", "--config", "server.toml", "--secret-file", "shares", status=status)

    def unseal(self) -> str:
        return self.give(*self.shares)

    def hsms(self) -> list[dict[str, Any]]:
        return list(json.loads(self.operate("status", "--json"))["hsms"])

    def active_cluster(self, hsms: int = 1) -> Cluster:
        cluster = Cluster(self)
        for _ in range(hsms):
            cluster.add_hsm(ZONES[0])
        self.unseal()
        cluster.initialize()
        cluster.activate()
        return cluster


def open_server(folder: pathlib.Path) -> Iterator[Production]:
    """The body of a fixture."""
    server = Production(folder)
    server.start()
    server.unseal()
    yield server
    server.stop()
