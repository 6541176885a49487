"""Certificates, public and private keys, long objects, and the attributes that keep a key on the server."""

import hashlib
import os
import shlex
import ssl

import pytest
from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec, rsa
from cryptography.hazmat.primitives.serialization import Encoding, NoEncryption, PrivateFormat, PublicFormat
from kmip.core import enums
from kmip.pie import objects
from kmip_gateway import Dev, Identity, command, pykmip
from kmip_objects import DENIED, locate
from kmip_wire import Connection, attributes, connect, only, step

FORMAT, TYPE, REASON = enums.KeyFormatType, enums.ObjectType, enums.ResultReason
RSA = enums.CryptographicAlgorithm.RSA
PAIR = {"Cryptographic Algorithm": RSA, "Cryptographic Length": 2048}
PROTECTION = ["Sensitive", "Always Sensitive", "Extractable", "Never Extractable"]
KEY = rsa.generate_private_key(65537, 2048)
ENCODED = {
    ("private_key", FORMAT.PKCS_1): KEY.private_bytes(Encoding.DER, PrivateFormat.TraditionalOpenSSL, NoEncryption()),
    ("private_key", FORMAT.PKCS_8): KEY.private_bytes(Encoding.DER, PrivateFormat.PKCS8, NoEncryption()),
    ("public_key", FORMAT.PKCS_1): KEY.public_key().public_bytes(Encoding.DER, PublicFormat.PKCS1),
    ("public_key", FORMAT.X_509): KEY.public_key().public_bytes(Encoding.DER, PublicFormat.SubjectPublicKeyInfo),
}


def registration(kind: str, key_format: enums.KeyFormatType, value: bytes) -> dict[str, object]:
    block = {"key_format_type": key_format, "key_value": {"key_material": value}}
    block |= {"cryptographic_algorithm": RSA, "cryptographic_length": 2048}
    return {"object_type": TYPE[kind.upper()], kind: {"key_block": block}}


def opaque(value: bytes) -> dict[str, object]:
    data = {"opaque_data_type": enums.OpaqueDataType.NONE, "opaque_data_value": value}
    return {"object_type": TYPE.OPAQUE_DATA, "opaque_object": data}


def x509_certificate(value: bytes) -> dict[str, object]:
    fields = {"certificate_type": enums.CertificateType.X_509, "certificate_value": value}
    return {"object_type": TYPE.CERTIFICATE, "certificate": fields}


def templates(**values: dict[str, object]) -> dict[str, object]:
    return {f"{name}_template_attribute": {"attribute": attributes(value)} for name, value in values.items()}


def fetch(client: Connection, key: object, kind: str, **options: object) -> object:
    return only(client.call("get", unique_identifier=key, **options), kind, "key_block", "key_value", "key_material")


def protection(client: Connection, key: object) -> list[object]:
    found = client.call("get_attributes", unique_identifier=key, attribute_name=PROTECTION)
    return [only(attribute, "attribute_value") for attribute in found.get("attribute", [])]


@pytest.mark.long
def test_pykmip_creates_a_pair_and_stores_a_certificate(dev: Dev) -> None:
    identity = dev.enroll("pairs", "--key", dev.client("kms").create_key()["KeyMetadata"]["Arn"])
    der = ssl.PEM_cert_to_DER_cert(identity.certificate.read_text())
    with pykmip(dev.gateway, identity) as client:
        public, private = client.create_key_pair(RSA, 2048, public_name="public", private_name="private")
        key = serialization.load_der_private_key(client.get(private).value, None)
        assert key.public_key() == serialization.load_der_public_key(client.get(public).value)
        found = {one.attribute_name.value: one.attribute_value for one in client.get_attributes(private)[1]}
        assert found["Digest"].digest_value.value == hashlib.sha256(client.get(private).value).digest()
        certificate = client.register(objects.X509Certificate(der))
        assert client.get(certificate).value == der
        found = {one.attribute_name.value: one.attribute_value for one in client.get_attributes(certificate)[1]}
        assert found["Certificate Length"].value == len(der)
    listed = command(dev.env, "objects", "--space", "pairs", "--json")
    assert all(kind in listed for kind in ("Certificate", "Public Key", "Private Key"))


@pytest.mark.parametrize(("kind", "stored"), ENCODED)
def test_an_rsa_key_is_returned_in_each_format(
    dev: Dev, identity: Identity, kind: str, stored: enums.KeyFormatType
) -> None:
    with connect(dev.gateway, identity) as client:
        key = only(client.call("register", **registration(kind, stored, ENCODED[kind, stored])), "unique_identifier")
        assert fetch(client, key, kind) == ENCODED[kind, stored]
        for wanted in (FORMAT.RAW, FORMAT.PKCS_1, FORMAT.PKCS_8, FORMAT.X_509, FORMAT.EC_PRIVATE_KEY):
            if (kind, wanted) in ENCODED:
                assert fetch(client, key, kind, key_format_type=wanted) == ENCODED[kind, wanted]
            else:
                reason = client.reason("get", unique_identifier=key, key_format_type=wanted)
                assert reason == REASON.KEY_FORMAT_TYPE_NOT_SUPPORTED.value


def test_another_algorithm_is_not_returned_as_pkcs_1(dev: Dev, identity: Identity) -> None:
    value = ec.generate_private_key(ec.SECP256R1()).private_bytes(Encoding.DER, PrivateFormat.PKCS8, NoEncryption())
    with connect(dev.gateway, identity) as client:
        key = only(client.call("register", **registration("private_key", FORMAT.PKCS_8, value)), "unique_identifier")
        assert fetch(client, key, "private_key") == value
        reason = client.reason("get", unique_identifier=key, key_format_type=FORMAT.PKCS_1)
        assert reason == REASON.KEY_FORMAT_TYPE_NOT_SUPPORTED.value


@pytest.mark.long
def test_a_refused_object_leaves_nothing(dev: Dev) -> None:
    private = ENCODED["private_key", FORMAT.PKCS_1]
    request = x509.CertificateSigningRequestBuilder(x509.Name([])).sign(KEY, hashes.SHA256())
    with connect(dev.gateway, dev.enroll("refused")) as client:
        taken = client.call("register", **opaque(b"a"), template_attribute={"attribute": attributes({"Name": "taken"})})
        for operation, payload in [
            ("register", registration("private_key", FORMAT.PKCS_1, private[:-1])),
            ("register", registration("private_key", FORMAT.PKCS_8, private)),
            ("register", registration("public_key", FORMAT.PKCS_1, private)),
            ("register", x509_certificate(private)),
            ("register", x509_certificate(request.public_bytes(Encoding.DER))),
            ("register", opaque(bytes(32769))),
            ("create_key_pair", templates(common=PAIR | {"Name": "both"})),
            ("create_key_pair", templates(common=PAIR | {"Cryptographic Length": 1024})),
            ("create_key_pair", templates(common=PAIR, public_key={"Cryptographic Length": 3072})),
            ("create_key_pair", templates(common=PAIR, public_key={"Name": "taken"})),
        ]:
            assert client.reason(operation, **payload) == REASON.INVALID_FIELD.value, payload
        assert locate(client) == taken["unique_identifier"]


def test_long_objects_survive_a_move_to_another_key(dev: Dev) -> None:
    kms = dev.client("kms")
    first, second = (kms.create_key()["KeyMetadata"]["Arn"] for _ in range(2))
    values = [os.urandom(size) for size in (4096, 4097, 32768)]
    identity = dev.enroll("long", "--key", first)
    with pykmip(dev.gateway, identity) as client:
        keys = [
            client.register(objects.SecretData(one, enums.SecretDataType.SEED, name=str(len(one)))) for one in values
        ]
        command(dev.env, "move", "long", "--key", second)
        kms.disable_key(KeyId=first)
        assert [client.get(key).value for key in keys] == values
        digests = [client.get_attributes(key, ["Digest"])[1][0].attribute_value.digest_value.value for key in keys]
        assert digests == [hashlib.sha256(value).digest() for value in values]


def test_protection_is_reported_and_cannot_be_lifted(dev: Dev) -> None:
    identity, locked = dev.enroll("protected"), {"Sensitive": True, "Extractable": False}
    with connect(dev.gateway, identity) as client:
        pair, found = client.batch(
            step("create_key_pair", **templates(common=PAIR, private_key=dict(locked))),
            step("get_attributes", attribute_name="Link"),
        )
        private, public = (only(pair, f"{half}_key_unique_identifier") for half in ("private", "public"))
        assert only(found, "attribute", "attribute_value", "linked_object_identifier") == public
        assert (protection(client, private), protection(client, public)) == ([1, 1, 0, 1], [0, 0, 1, 0])
        for flag, expected in ((True, public), (False, private)):
            assert (
                only(client.call("locate", attribute=attributes({"Extractable": flag})), "unique_identifier")
                == expected
            )
        assert client.reason("get", unique_identifier=private) == REASON.NOT_EXTRACTABLE.value
        for name, flag in zip(PROTECTION, (False, False, True, False), strict=True):
            changed = attributes({name: flag})
            assert client.reason("modify_attribute", unique_identifier=private, attribute=changed) == DENIED
            assert client.reason("delete_attribute", unique_identifier=private, attribute_name=name) == DENIED

        client.call("modify_attribute", unique_identifier=public, attribute=attributes({"Sensitive": True}))
        assert protection(client, public) == [1, 0, 1, 0]
        assert client.reason("get", unique_identifier=public) == REASON.SENSITIVE.value
    with connect(dev.gateway, identity, 3) as client:
        assert protection(client, private) == []
        assert client.reason("get", unique_identifier=private) == DENIED


@pytest.mark.long
def test_only_the_first_object_gets_pykmips_default_name(dev: Dev) -> None:
    identity, values = dev.enroll("unnamed"), [b"first", b"second"]
    with pykmip(dev.gateway, identity) as client:
        keys = [client.register(objects.SecretData(value, enums.SecretDataType.PASSWORD)) for value in values]
        assert [client.get(key).value for key in keys] == values
    with connect(dev.gateway, identity) as raw:
        assert locate(raw, "Secret Data") == keys[:1]


@pytest.mark.long
def test_restore_names_the_lock_of_a_client_and_removes_it(dev: Dev) -> None:
    identity = dev.enroll("locked")
    with pykmip(dev.gateway, identity) as client, connect(dev.gateway, identity) as raw:
        key = client.create(enums.CryptographicAlgorithm.AES, 256)
        value = client.get(key).value
        raw.call("modify_attribute", unique_identifier=key, attribute=attributes({"Extractable": False}))
        refusal = command(dev.env, "restore", "locked", key, "--activate", status=1)
        command(dev.env, "restore", "locked", key, "--activate", *shlex.split(refusal.partition("command with")[2]))
        assert client.get(key).value == value
