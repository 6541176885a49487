"""A development server with a Vault port, and its users."""

import contextlib
import dataclasses
import json
import os
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import dev_server
import hvac
import requests
from dev_server import Client
from pages import free_ports
from workstation import Workstation


@dataclasses.dataclass
class Port:
    endpoint: str
    url: str

    def client(self, me: Workstation, *actions: str) -> Client:
        """Returns hvac with the token of a new user who is allowed `actions`."""
        return hvac.Client(self.url, me.run("vault-token", **me.user(*actions)).decode().strip())


@contextlib.contextmanager
def running(folder: Path) -> Iterator[Port]:
    url = f"http://127.0.0.1:{free_ports(1)[0]}"
    with dev_server.running(folder, "--vault", url, "--oidc", Path(__file__).with_name("oidc.toml")) as endpoint:
        yield Port(endpoint, url)


def send(client: Client, line: str, body: Any = None) -> tuple[int, Any]:  # noqa: ANN401 (JSON)
    """Returns the status and the `data` of a response, or its errors if it has no data."""
    method, path = line.split()
    headers = {"X-Vault-Token": client.token}
    response = requests.request(method, f"{client.url}/v1/{path}", json=body, headers=headers, timeout=60)
    found = json.loads(response.content or "{}")
    return response.status_code, found.get("data") or found.get("errors")


def sops(client: Client, folder: Path, *arguments: str) -> str:
    environment = {"HOME": str(folder), "PATH": os.environ["PATH"], "VAULT_TOKEN": client.token}
    command = [str(Path(sys.executable).with_name("sops")), *arguments]
    return subprocess.check_output(
        command, cwd=folder, env=environment | {"SOPS_DISABLE_VERSION_CHECK": "1"}, text=True
    )
