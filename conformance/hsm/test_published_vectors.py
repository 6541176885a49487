"""Wycheproof's vectors through the whole way: an application in Python, the library, the HSM."""

from collections.abc import Callable, Iterator
from typing import Any

import pkcs11
import pytest
from hsm import Hsm
from pkcs11 import Attribute, KeyType, Mechanism, ObjectClass
from pkcs11.mechanisms import KDF, GCMParams
from pkcs11.util.ec import encode_named_curve_parameters
from published import wycheproof

# A test of a vector: whether the result is the published one.
Try = Callable[[pkcs11.Session, dict[str, Any], dict[str, bytes]], bool]


@pytest.fixture(scope="module")
def session(tmp_path_factory: pytest.TempPathFactory) -> Iterator[pkcs11.Session]:
    hsm = Hsm(tmp_path_factory.mktemp("vectors"))
    hsm.start()
    with pytest.MonkeyPatch.context() as patch:
        patch.setenv("STRONGROOM_PKCS11", hsm.environment()["STRONGROOM_PKCS11"])
        token = pkcs11.lib(hsm.module).get_token(token_label="development")
        with token.open(rw=True, user_pin="1234") as session:
            yield session
    hsm.stop()


def secret(key_type: KeyType, value: bytes) -> dict[Attribute, object]:
    return {Attribute.CLASS: ObjectClass.SECRET_KEY, Attribute.KEY_TYPE: key_type, Attribute.VALUE: value}


def gcm(session: pkcs11.Session, group: dict[str, Any], test: dict[str, bytes]) -> bool:
    key: Any = session.create_object(secret(KeyType.AES, test["key"]))
    how: dict[str, Any] = {
        "mechanism": Mechanism.AES_GCM,
        "mechanism_param": GCMParams(test["iv"], test["aad"], group["tagSize"]),
    }
    sealed = test["ct"] + test["tag"]
    # Who encrypts gets the published bytes, unless those are wrong.
    return bool(key.decrypt(sealed, **how) == test["msg"] and key.encrypt(test["msg"], **how) == sealed)


def cbc(session: pkcs11.Session, group: dict[str, Any], test: dict[str, bytes]) -> bool:
    key: Any = session.create_object(secret(KeyType.AES, test["key"]))
    how: dict[str, Any] = {"mechanism": Mechanism.AES_CBC_PAD, "mechanism_param": test["iv"]}
    return bool(key.decrypt(test["ct"], **how) == test["msg"] and key.encrypt(test["msg"], **how) == test["ct"])


def cmac(session: pkcs11.Session, group: dict[str, Any], test: dict[str, bytes]) -> bool:
    key: Any = session.create_object(secret(KeyType.AES, test["key"]))
    tag: bytes = key.sign(test["msg"], mechanism=Mechanism.AES_CMAC)
    return tag[: group["tagSize"] // 8] == test["tag"]


def hmac(session: pkcs11.Session, group: dict[str, Any], test: dict[str, bytes]) -> bool:
    key: Any = session.create_object(secret(KeyType.GENERIC_SECRET, test["key"]))
    tag: bytes = key.sign(test["msg"], mechanism=Mechanism.SHA256_HMAC)
    return tag[: group["tagSize"] // 8] == test["tag"]


def ecdh(session: pkcs11.Session, group: dict[str, Any], test: dict[str, bytes]) -> bool:
    private: Any = session.create_object(
        {
            Attribute.CLASS: ObjectClass.PRIVATE_KEY,
            Attribute.KEY_TYPE: KeyType.EC,
            Attribute.EC_PARAMS: encode_named_curve_parameters("secp256r1"),
            Attribute.VALUE: test["private"][-32:],
            Attribute.DERIVE: True,
        }
    )
    shown = {Attribute.SENSITIVE: False, Attribute.EXTRACTABLE: True}
    agreed = private.derive_key(
        KeyType.GENERIC_SECRET, 256, mechanism_param=(KDF.NULL, None, test["public"]), template=shown
    )
    return bytes(agreed[Attribute.VALUE]) == test["shared"]


@pytest.mark.parametrize(
    ("name", "attempt", "least"),
    [
        ("aes_gcm", gcm, 200),
        ("aes_cbc_pkcs5", cbc, 200),
        ("aes_cmac", cmac, 280),
        ("hmac_sha256", hmac, 170),
        ("ecdh_secp256r1_ecpoint", ecdh, 300),
    ],
)
@pytest.mark.long
def test_vectors(session: pkcs11.Session, name: str, attempt: Try, least: int) -> None:
    count = 0
    for group in wycheproof(name):
        for test in group["tests"]:
            fields = {field: bytes.fromhex(text) for field, text in test.items() if is_bytes(field)}
            # There are no AES keys of other lengths, and python-pkcs11 takes no longer IVs for GCM.
            if name.startswith("aes") and len(fields["key"]) not in (16, 24, 32):
                continue
            if name == "aes_gcm" and len(fields["iv"]) > 12:
                continue
            try:
                is_right = attempt(session, group, fields)
            except pkcs11.PKCS11Error:
                is_right = False
            expected = {"valid": (True,), "invalid": (False,), "acceptable": (True, False)}[test["result"]]
            assert is_right in expected, f"{name} {test['tcId']}: {test['comment']}"
            count += 1
    print(f"{name}: {count} vectors")
    assert count >= least


def is_bytes(field: str) -> bool:
    return field in ("key", "iv", "aad", "msg", "ct", "tag", "public", "private", "shared")
