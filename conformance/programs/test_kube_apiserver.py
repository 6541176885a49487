"""The real Kubernetes API server, with etcd and the KMS plugin, configured as the guide says."""

import base64
import contextlib
import json
import time
from collections.abc import Callable
from pathlib import Path

import dev_server
import pytest
from clients import fresh_account
from etcd import Etcd
from kube_apiserver import ApiServer
from kubernetes_plugin import GUIDE, RUNTIME_DIRECTORY, follow_guide, running
from pages import block

SECRETS = "/api/v1/namespaces/default/secrets"
VALUE = "correct horse battery staple"


class EncryptingServer(ApiServer):
    def __init__(self, folder: Path, etcd: Etcd) -> None:
        super().__init__(folder, etcd, {"encryption-provider-config": "encryption.yaml"})
        configuration = block(GUIDE, "EncryptionConfiguration", "yaml")
        (folder / "encryption.yaml").write_text(configuration.replace(RUNTIME_DIRECTORY, str(folder / "run")))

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
        api = EncryptingServer(folder, stack.enter_context(Etcd(folder / "etcd")))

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
