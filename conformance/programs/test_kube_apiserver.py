"""The real Kubernetes API server, with etcd and the KMS plugin, configured as the guide says."""

import base64
import contextlib
import json
import os
import ssl
import subprocess
import time
import urllib.error
import urllib.request
from collections.abc import Callable, Iterator
from pathlib import Path

import dev_server
import pytest
from clients import fresh_account
from etcd import Authority, Etcd
from kubernetes_plugin import GUIDE, RUNTIME_DIRECTORY, follow_guide, running
from pages import block, free_ports, process_group

TOKEN = "test-token"
SECRETS = "/api/v1/namespaces/default/secrets"
VALUE = "correct horse battery staple"


class ApiServer:
    def __init__(self, folder: Path, etcd: Etcd) -> None:
        self.folder, self.etcd, [self.port] = folder, etcd, free_ports(1)
        Authority(folder).issue("api")
        (folder / "tokens.csv").write_text(f"{TOKEN},admin,1,system:masters\n")
        configuration = block(GUIDE, "EncryptionConfiguration", "yaml")
        (folder / "encryption.yaml").write_text(configuration.replace(RUNTIME_DIRECTORY, str(folder / "run")))
        context = ssl.create_default_context(cafile=folder / "ca.pem")
        context.verify_flags &= ~ssl.VERIFY_X509_STRICT
        handlers = urllib.request.ProxyHandler({}), urllib.request.HTTPSHandler(context=context)
        self.opener = urllib.request.build_opener(*handlers)

    @contextlib.contextmanager
    def running(self) -> Iterator[None]:
        flags = {
            "etcd-servers": f"http://127.0.0.1:{self.etcd.ports[0]}",
            "secure-port": self.port,
            "bind-address": "127.0.0.1",
            "advertise-address": "127.0.0.1",
            "endpoint-reconciler-type": "none",
            "tls-cert-file": "api.pem",
            "tls-private-key-file": "api.key",
            "token-auth-file": "tokens.csv",
            "authorization-mode": "AlwaysAllow",
            "service-cluster-ip-range": "10.0.0.0/24",
            "service-account-issuer": "https://127.0.0.1",
            "service-account-key-file": "api.pem",
            "service-account-signing-key-file": "api.key",
            "encryption-provider-config": "encryption.yaml",
        }
        command = [os.environ["KUBE_APISERVER"], *(f"--{name}={value}" for name, value in flags.items())]
        with (
            (self.folder / "apiserver.log").open("a") as log,
            process_group() as group,
            subprocess.Popen(command, cwd=self.folder, stdout=log, stderr=log, process_group=group) as process,
        ):
            try:
                yield
            finally:
                process.kill()

    def request(self, method: str, path: str, body: object = None) -> tuple[int, str]:
        headers = {"Authorization": f"Bearer {TOKEN}", "Content-Type": "application/json"}
        data = None if body is None else json.dumps(body).encode()
        request = urllib.request.Request(f"https://127.0.0.1:{self.port}{path}", data, headers, method=method)
        try:
            with self.opener.open(request, timeout=60) as response:
                return response.status, response.read().decode()
        except urllib.error.HTTPError as error:
            return error.code, error.read().decode()

    def is_ready(self) -> bool:
        return self.request("GET", "/readyz")[0] == 200

    def write(self, name: str) -> int:
        return self.request("POST", SECRETS, {"metadata": {"name": name}, "stringData": {"password": VALUE}})[0]

    def read(self, name: str) -> str | None:
        status, body = self.request("GET", f"{SECRETS}/{name}")
        return base64.b64decode(json.loads(body)["data"]["password"]).decode() if status == 200 else None

    def rewrite(self, name: str) -> str:
        """Replaces a Secret with itself, and returns what etcd then holds."""
        path = f"{SECRETS}/{name}"
        assert self.request("PUT", path, json.loads(self.request("GET", path)[1]))[0] == 200
        return self.stored(name)

    def stored(self, name: str) -> str:
        return self.etcd.control("get", f"/registry/secrets/default/{name}", "--print-value-only")


def wait_until(condition: Callable[[], object]) -> None:
    """Allows for the plugin's probe, the API server's poll and the three minutes for which it keeps writing."""
    deadline = time.monotonic() + 300
    while time.monotonic() < deadline:
        with contextlib.suppress(OSError):
            if condition():
                return
        time.sleep(1)
    raise AssertionError("the condition was never met")


@pytest.mark.timeout(900)
def test_secrets_follow_the_key(tmp_path_factory: pytest.TempPathFactory) -> None:
    folder, account = tmp_path_factory.mktemp("kube"), fresh_account()
    with contextlib.ExitStack() as stack:
        endpoint = stack.enter_context(dev_server.running(folder))
        variables = follow_guide(folder, endpoint, account)
        kms, key = dev_server.client(endpoint, "kms", account), variables["KEY"]
        plugin = stack.enter_context(running(folder, variables))
        api = ApiServer(folder, stack.enter_context(Etcd(folder / "etcd")))

        with api.running():
            wait_until(lambda: api.is_ready() and api.write("first") == 201)
            assert api.write("second") == 201
            first_id, stored = plugin.key_id(), api.stored("first")
            assert stored.startswith("k8s:enc:kms:v2:strongroom:") and first_id in stored and VALUE not in stored

            kms.rotate_key_on_demand(KeyId=key)
            wait_until(lambda: plugin.key_id() != first_id)
            wait_until(lambda: plugin.key_id() in api.rewrite("second"))

            kms.disable_key(KeyId=key)
            wait_until(lambda: not api.is_ready())
            assert "DisabledException" in api.request("GET", "/readyz/kms-providers")[1]
            assert (api.request("GET", "/livez")[0], api.read("first")) == (200, VALUE)
            names = (f"late-{number}" for number in range(1000))
            wait_until(lambda: api.write(next(names)) == 500)

        with api.running():
            wait_until(lambda: "DisabledException" in api.request("GET", "/readyz/kms-providers")[1])
            assert [api.request("GET", f"{SECRETS}/{name}")[0] for name in ("first", "second")] == [500, 500]
            assert not api.is_ready() and api.write("third") != 201

            kms.enable_key(KeyId=key)
            wait_until(api.is_ready)
            assert api.write("third") == 201
            assert first_id in api.stored("first")
            assert [api.read(name) for name in ("first", "second", "third")] == [VALUE] * 3
