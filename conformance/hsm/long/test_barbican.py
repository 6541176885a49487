"""Barbican keeps its secrets behind KMIP, or under keys in the HSM."""

import base64
import contextlib
import http.client
import json
import os
import pathlib
import subprocess
from collections.abc import Iterator

import pytest
from cryptography.hazmat.primitives import serialization
from cryptography.hazmat.primitives.asymmetric import rsa
from cryptography.hazmat.primitives.serialization import Encoding, NoEncryption, PrivateFormat, PublicFormat
from deployment import eventually
from hsm import Hsm
from kmip_gateway import development
from pages import block, free_ports, is_free

RECIPE = "recipes/barbican.md"
PYTHON = "/usr/bin/python3"
RSA: dict[str, object] = {"algorithm": "rsa", "bit_length": 2048}
AES: dict[str, object] = {"algorithm": "aes", "bit_length": 256}


class Barbican:
    """A client of its API."""

    def __init__(self, port: int) -> None:
        self.port = port

    def send(self, url: str, body: object = None, accept: str = "application/json") -> bytes:
        headers = {"X-Project-Id": "project", "Content-Type": "application/json", "Accept": accept}
        with contextlib.closing(http.client.HTTPConnection("127.0.0.1", self.port)) as connection:
            path = "/" + url.rpartition("/v1/")[2]
            connection.request("POST" if body else "GET", path, json.dumps(body) if body else None, headers)
            response = connection.getresponse()
            content = response.read()
        assert response.status < 300, content
        return content

    def store(self, kind: str, value: bytes, more: dict[str, object]) -> str:
        payload = {"payload": base64.b64encode(value).decode(), "payload_content_encoding": "base64"}
        secret = {"secret_type": kind, "payload_content_type": "application/octet-stream", **payload, **more}
        return str(json.loads(self.send("secrets", secret))["secret_ref"])

    def read(self, secret: str) -> bytes:
        return self.send(f"{secret}/payload", accept="application/octet-stream")

    def order(self, kind: str, meta: dict[str, object]) -> dict[str, str]:
        created = json.loads(self.send("orders", {"type": kind, "meta": meta}))
        order: dict[str, str] = json.loads(self.send(created["order_ref"]))
        assert order["status"] == "ACTIVE", order
        return order


def configure(folder: pathlib.Path, settings: str) -> None:
    database = f"sql_connection = sqlite:///{folder}/barbican.db\ndb_auto_create = true"
    limits = "max_allowed_secret_in_bytes = 50000\nmax_allowed_request_size_in_bytes = 100000"
    (folder / "barbican.conf").write_text(f"[DEFAULT]\n{database}\n{limits}\n{settings}")


@contextlib.contextmanager
def serving(folder: pathlib.Path, environment: dict[str, str]) -> Iterator[Barbican]:
    [port] = free_ports(1)
    command = [PYTHON, str(pathlib.Path(__file__).with_name("barbican_api.py")), str(port)]
    with subprocess.Popen(command, env=environment | {"HOME": str(folder)}) as server:
        try:
            eventually(lambda: server.poll() is not None or not is_free(port))
            yield Barbican(port)
        finally:
            server.kill()


def test_every_secret_type_is_stored_through_kmip(tmp_path_factory: pytest.TempPathFactory) -> None:
    folder, key = tmp_path_factory.mktemp("b"), rsa.generate_private_key(65537, 2048)
    with development(folder) as dev:
        identity = dev.enroll("barbican")
        identity.key.chmod(0o400)
        settings = block(RECIPE, "kmip_plugin", "ini").replace("kms.example.com", "127.0.0.1")
        configure(
            folder, settings.replace("5696", str(dev.gateway.port)).replace("/etc/kmip", str(identity.key.parent))
        )
        secrets: list[tuple[str, bytes, dict[str, object]]] = [
            ("symmetric", os.urandom(32), AES),
            ("passphrase", b"correct horse", {}),
            ("opaque", os.urandom(32 << 10), {}),
            ("certificate", identity.certificate.read_bytes(), {}),
            ("private", key.private_bytes(Encoding.PEM, PrivateFormat.PKCS8, NoEncryption()), RSA),
            ("public", key.public_key().public_bytes(Encoding.PEM, PublicFormat.SubjectPublicKeyInfo), RSA),
        ]
        with serving(folder, dict(os.environ)) as barbican:
            for kind, value, more in secrets * 2:
                assert barbican.read(barbican.store(kind, value, more)) == value, kind
            assert len(barbican.read(barbican.order("key", AES)["secret_ref"])) == 32
            pair = json.loads(barbican.send(barbican.order("asymmetric", RSA)["container_ref"]))
            halves = {half["name"]: barbican.read(half["secret_ref"]) for half in pair["secret_refs"]}
    private = serialization.load_pem_private_key(halves["private_key"], None)
    assert private.public_key() == serialization.load_pem_public_key(halves["public_key"])


def test_keys_are_stored_through_pkcs11_in_the_default_slot(tmp_path_factory: pytest.TempPathFactory) -> None:
    hsm, value = Hsm(tmp_path_factory.mktemp("b")), os.urandom(32)
    settings = block(RECIPE, "p11_crypto", "ini").replace("USER:PASSWORD", "user:1234")
    configure(hsm.folder, settings.replace("/usr/lib/strongroom/libstrongroom_pkcs11.so", hsm.module))
    hsm.start()
    try:
        with pathlib.Path(hsm.environment()["STRONGROOM_PKCS11"]).open("a") as file:
            file.write("slot = 1\n")
        commands = block(RECIPE, "gen_mkek").replace("barbican-manage", f"{PYTHON} -m barbican.cmd.barbican_manage")
        hsm.run("env", f"HOME={hsm.folder}", "sh", "-ec", commands)
        with serving(hsm.folder, hsm.environment()) as barbican:
            assert barbican.read(barbican.store("symmetric", value, AES)) == value
            assert len(barbican.read(barbican.order("key", AES)["secret_ref"])) == 32
    finally:
        hsm.stop()
