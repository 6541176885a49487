"""The Kubernetes plugin under the load of a starting API server, and against a KMS other than Strongroom."""

import hashlib
import os
import subprocess
import time
from concurrent.futures import ThreadPoolExecutor

import dev_server
import pytest
from clients import fresh_account
from deployment import eventually
from kubernetes_plugin import running
from pages import free_ports, is_free, process_group

DECRYPTS = 5_000


def create_key(endpoint: str) -> dict[str, str]:
    """Returns the environment of a plugin for a new key."""
    account = fresh_account()
    key = dev_server.client(endpoint, "kms", account).create_key()["KeyMetadata"]["Arn"]
    credentials = {"AWS_ACCESS_KEY_ID": account, "AWS_SECRET_ACCESS_KEY": "test"}
    return {"KEY": key, "CLUSTER": "blue", "AWS_ENDPOINT_URL": endpoint, **credentials}


def test_thousands_of_seeds_are_decrypted_at_a_start(tmp_path_factory: pytest.TempPathFactory) -> None:
    folder, seeds = tmp_path_factory.mktemp("k"), [number.to_bytes(32) for number in range(100)]
    with dev_server.running(folder) as endpoint, running(folder, create_key(endpoint)) as plugin:
        stored, repeats = [plugin.encrypt(seed) for seed in seeds], DECRYPTS // len(seeds)
        began = time.monotonic()
        with ThreadPoolExecutor(16) as pool:
            decrypted = list(pool.map(plugin.decrypt, stored * repeats))
        seconds = time.monotonic() - began
    print(f"{DECRYPTS} Decrypt calls through the Kubernetes plugin: {seconds:.1f} s")
    assert decrypted == seeds * repeats


def test_the_plugin_works_with_moto(tmp_path_factory: pytest.TempPathFactory) -> None:
    folder, [port] = tmp_path_factory.mktemp("k"), free_ports(1)
    command = [os.environ["MOTO_SERVER"], "-H", "127.0.0.1", "-p", str(port)]
    with process_group() as group, subprocess.Popen(command, stderr=subprocess.DEVNULL, process_group=group) as moto:
        try:
            eventually(lambda: not is_free(port))
            variables = create_key(f"http://127.0.0.1:{port}")
            with running(folder, variables) as plugin:
                stored = plugin.encrypt(b"seed")
                assert (plugin.call("Status").healthz, plugin.key_id()) == ("ok", stored["key_id"])
            with running(folder, variables) as plugin:
                assert (plugin.decrypt(stored), plugin.key_id()) == (b"seed", stored["key_id"])
            # Without a KeyMaterialId, the key_id depends on the ARN alone.
            assert stored["key_id"] == hashlib.sha256(f"{variables['KEY']}\n".encode()).hexdigest()
        finally:
            moto.kill()
