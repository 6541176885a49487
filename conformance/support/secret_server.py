"""A production server with a Vault port, metrics and rotation functions, which keeps its ports across restarts."""

import base64
import contextlib
import http.client
import json
import pathlib
import re
import urllib.request
from typing import Any

import dev_server
import secret_clients
from deployment import eventually
from dev_server import Client
from pages import free_ports
from production import Production
from rotation_runner import TOKEN


class SecretServer(Production):
    def __init__(self, folder: pathlib.Path) -> None:
        super().__init__(folder)
        api, vault, metrics = free_ports(3)
        self.vault = f"http://127.0.0.1:{vault}"
        self.metrics_url = f"http://127.0.0.1:{metrics}/metrics"
        exported = dict(re.findall(r"export AWS_(\w+)=(\S+)", self.credentials))
        self.root = {"AccessKeyId": exported["ACCESS_KEY_ID"], "SecretAccessKey": exported["SECRET_ACCESS_KEY"]}
        [self.account, *_] = re.findall(r"\b\d{12}\b", self.credentials)
        (folder / "rotation.token").touch(0o600)
        (folder / "rotation.token").write_text(f"{TOKEN}\n")
        (folder / "server.toml").write_text(
            f'data = "data"\nlisten = "127.0.0.1:{api}"\n'
            f'[vault]\nlisten = "127.0.0.1:{vault}"\n[metrics]\nlisten = "127.0.0.1:{metrics}"\n'
        )

    def function_arn(self, name: str) -> str:
        return f"arn:aws:lambda:us-east-1:{self.account}:function:{name}"

    def add_function(self, name: str, url: str, timeout_seconds: int = 60) -> None:
        self.configure(
            f'[[rotation]]\nfunction = "{self.function_arn(name)}"\nurl = "{url}"\n'
            f'token_file = "rotation.token"\ntimeout_seconds = {timeout_seconds}\n'
        )

    def open(self) -> None:
        self.start()
        self.unseal()
        self.secrets = secret_clients.client(self.root, endpoint=self.endpoint)

    def kill(self) -> None:
        self.process.kill()
        self.process.wait()

    def client_of(self, service: str) -> Client:
        return dev_server.client(self.endpoint, service, self.root)

    def create_user(self, *statements: dict[str, Any]) -> dict[str, str]:
        return secret_clients.create_user(self.client_of("iam"), *statements)

    def vault_token(self, user: dict[str, str]) -> str:
        keys = {"AWS_ACCESS_KEY_ID": user["AccessKeyId"], "AWS_SECRET_ACCESS_KEY": user["SecretAccessKey"]}
        return self.run(self.program, "vault-token", status=0, **keys).strip()

    def events(self) -> list[dict[str, Any]]:
        """The audit log, as CloudTrail events. Changes reach it in order, but after their response."""
        last = self.client_of("iam").create_user(UserName=secret_clients.token())["ResponseMetadata"]["RequestId"]
        eventually(lambda: last in self.operate("audit", "list", "--json"))
        return [json.loads(line) for line in self.operate("audit", "list", "--json").splitlines()]

    def operate(self, command: str, *more: str) -> str:
        return self.run(self.program, command, *more, "--config", "server.toml")

    def metrics(self) -> str:
        with urllib.request.urlopen(self.metrics_url) as response:
            return str(response.read().decode())

    def log(self) -> str:
        return (self.folder / "server.log").read_text()


class Vault:
    """The Vault port, as a new user with the given policy statements."""

    def __init__(self, server: SecretServer, *statements: dict[str, Any]) -> None:
        self.address = server.vault.removeprefix("http://")
        self.user = server.create_user(*statements)
        self.token = server.vault_token(self.user)

    def request(self, path: str, body: str | None = None) -> tuple[int, Any]:
        with contextlib.closing(http.client.HTTPConnection(self.address)) as connection:
            headers = {"X-Vault-Token": self.token, "Content-Type": "application/json"}
            connection.request("GET" if body is None else "POST", f"/v1/{path}", body, headers)
            response = connection.getresponse()
            return response.status, json.loads(response.read() or "null")

    def status(self, path: str, body: str | None = None) -> int:
        return self.request(path, body)[0]

    def data(self, path: str) -> Any:  # noqa: ANN401 (JSON)
        status, response = self.request(path)
        assert status == 200, response
        return response["data"]


def encodings(text: str) -> list[bytes]:
    """The text, in hexadecimal, and in Base64 at each alignment."""
    data = text.encode()
    return [data, data.hex().encode(), *(base64.b64encode(data[skip:])[:-4] for skip in range(3))]
