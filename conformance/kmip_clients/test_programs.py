"""Unmodified KMIP clients, with the settings of the guide."""

import hashlib
import os
import subprocess
import sys
from pathlib import Path
from typing import Any

import pytest
from bson.codec_options import CodecOptions
from cryptography.hazmat.primitives.ciphers import Cipher, algorithms, modes
from kmip.core import enums
from kmip.pie import objects
from kmip.pie.exceptions import KmipOperationFailure
from kmip_gateway import GUIDE, Dev, Identity, pykmip
from mongodb import Database
from pages import Shell, answering, block, blocks, free_ports
from pymongo import MongoClient
from pymongo.encryption import ClientEncryption
from pymongo.errors import EncryptionError

AES = enums.CryptographicAlgorithm.AES


@pytest.fixture(scope="module")
def kms_key(dev: Dev) -> str:
    """The KMS key of the guide's client."""
    key: str = dev.client("kms").create_key()["KeyMetadata"]["Arn"]
    dev.enroll("demo", "--key", key)
    return key


def settings(dev: Dev, text: str, language: str) -> str:
    return block(GUIDE, text, language).replace("5696", str(dev.gateway.port)).replace("demo/", f"{dev.folder}/demo/")


@pytest.mark.parametrize("minor", range(5))
def test_pykmip(dev: Dev, identity: Identity, minor: int) -> None:
    with pykmip(dev.gateway, identity, (1, minor)) as client:
        query = client.proxy.query(query_functions=[enums.QueryFunction(number) for number in (1, 2, 3)])
        assert (len(query.operations), query.vendor_identification) == ([14, 15, 17, 17, 17][minor], "Strongroom")
        assert [version.minor for version in client.proxy.discover_versions().protocol_versions] == [4, 3, 2, 1, 0]

        key = client.create(AES, 256, name=f"created-{minor}")
        name = client.attribute_factory.create_attribute(enums.AttributeType.NAME, f"renamed-{minor}")
        client.modify_attribute(key, attribute=name)
        assert client.locate(attributes=[name]) == [key]
        client.activate(key)
        found = {one.attribute_name.value: one.attribute_value for one in client.get_attributes(key)[1]}
        assert found["State"].value == enums.State.ACTIVE
        assert sorted(found) == client.get_attribute_list(key)
        material = client.get(key).value
        assert len(material) == 32
        if minor >= 1:
            assert found["Digest"].digest_value.value == hashlib.sha256(material).digest()
        client.delete_attribute(key, attribute_name="Name")
        assert client.locate(attributes=[name]) == []

        if minor >= 2:
            iv = os.urandom(16)
            cbc = {"block_cipher_mode": enums.BlockCipherMode.CBC, "padding_method": enums.PaddingMethod.PKCS5}
            encrypted, _ = client.encrypt(b"an order", key, cbc, iv)
            decryptor = Cipher(algorithms.AES(material), modes.CBC(iv)).decryptor()
            assert decryptor.update(encrypted) == b"an order" + bytes([8] * 8)
            assert client.decrypt(encrypted, key, cbc, iv) == b"an order"

        for own in (
            objects.SymmetricKey(AES, 128, os.urandom(16), name=f"registered-{minor}"),
            objects.SecretData(b"a password", enums.SecretDataType.PASSWORD, name=f"secret-{minor}"),
            objects.OpaqueObject(b"a blob", enums.OpaqueDataType.NONE, name=f"opaque-{minor}"),
        ):
            assert client.get(client.register(own)) == own

        client.revoke(enums.RevocationReasonCode.CESSATION_OF_OPERATION, key)
        client.destroy(key)
        with pytest.raises(KmipOperationFailure, match="ITEM_NOT_FOUND"):
            client.get(key)


@pytest.mark.parametrize("master_key", [{}, {"delegated": True}])
def test_pymongocrypt(dev: Dev, kms_key: str, master_key: dict[str, bool]) -> None:
    subprocess.run(["sh", "-c", settings(dev, "combined.pem", "sh")], check=True)
    guide: dict[str, Any] = {}
    exec(settings(dev, "PROVIDERS", "python"), guide)
    kms = dev.client("kms")
    with Database() as database, MongoClient[Any](database.uri) as client:

        def without_cache() -> ClientEncryption[Any]:
            return ClientEncryption(guide["PROVIDERS"], "a.keys", client, CodecOptions(), kms_tls_options=guide["TLS"])

        with without_cache() as encryption:
            data_key = encryption.create_data_key("kmip", master_key=master_key)
            field = encryption.encrypt("a number", "AEAD_AES_256_CBC_HMAC_SHA_512-Random", key_id=data_key)
        kms.disable_key(KeyId=kms_key)
        with without_cache() as encryption, pytest.raises(EncryptionError, match="Permission Denied"):
            encryption.decrypt(field)
        kms.enable_key(KeyId=kms_key)
        with without_cache() as encryption:
            assert encryption.decrypt(field) == "a number"


@pytest.mark.long
def test_openbao_unseals_only_while_the_kms_key_is_enabled(dev: Dev, kms_key: str, tmp_path: Path) -> None:
    key = subprocess.check_output([sys.executable, "-c", settings(dev, "ProxyKmipClient", "python")], text=True)
    shell, (port, cluster) = Shell(tmp_path), free_ports(2)
    shell.environment |= {"AWS_ENDPOINT_URL": dev.endpoint, "AWS_ACCESS_KEY_ID": "test"}
    create, start, initialize = (
        text.replace("8200", str(port)).replace("8201", str(cluster)) for text in blocks("recipes/openbao.md")
    )
    seal = settings(dev, "seal", "hcl").replace("KEY_ID", key.strip())
    create = create[create.index("mkdir") : create.index('seal "awskms"')] + seal + "END"
    health = f"http://127.0.0.1:{port}/v1/sys/health"
    printed = shell.run(create, start, answering(f"{health}?uninitcode=200"), initialize, answering(health))
    assert "Recovery Key 5: " in printed

    dev.client("kms").disable_key(KeyId=kms_key)
    refused = "until grep -q 'failed to unseal' printed; do sleep 0.1; done"
    sealed = answering(f"{health}?sealedcode=200&activecode=404")
    shell.run(start, refused, sealed, f"aws kms enable-key --key-id {kms_key}", answering(health))
