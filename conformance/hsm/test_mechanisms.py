"""The mechanisms that programs for CloudHSM and SoftHSM need, against another implementation."""

import ctypes
import hashlib
import hmac
import itertools
import mmap
import re

import pytest
from cryptography.hazmat.primitives import hashes, keywrap, serialization
from cryptography.hazmat.primitives.asymmetric import ec, ed448, ed25519, padding, rsa, x25519
from cryptography.hazmat.primitives.ciphers import Cipher, algorithms, modes
from cryptography.hazmat.primitives.ciphers.aead import AESGCM
from cryptography.hazmat.primitives.kdf.hkdf import HKDF
from cryptoki import (
    USER,
    Application,
    Buffer,
    Rv,
    Session,
    Template,
    buffer,
    ecdh,
    fails,
    gcm,
    hkdf,
    mechanism,
    secret,
    structure,
)
from hsm import Hsm
from pages import ROOT
from pkcs11 import Attribute as A
from pkcs11 import KeyType, ObjectClass
from pkcs11 import Mechanism as M

KEK, KEY = bytes(range(32)), bytes(range(32, 64))
HEADER = (ROOT / "crates/clients/pkcs11/include/cloudhsm_pkcs11_vendor_defs.h").read_text()
DEFINED = {name: int(value, 0) for name, value in re.findall(r"#define (\w+) (\w+)UL\n", HEADER)}
PKCS8 = serialization.Encoding.DER, serialization.PrivateFormat.PKCS8, serialization.NoEncryption()
KEY_WRAP = mechanism(M.AES_KEY_WRAP)
JAVA = """
import java.security.*;
public class Raw {
    public static void main(String[] arguments) throws Exception {
        Provider hsm = Security.getProvider("SunPKCS11").configure("--name=Hsm\\nlibrary=" + arguments[0]);
        Security.insertProviderAt(hsm, 1);
        KeyStore.getInstance("PKCS11", hsm).load(null, "1234".toCharArray());
        KeyPairGenerator generator = KeyPairGenerator.getInstance("RSA", hsm);
        generator.initialize(2048);
        KeyPair pair = generator.generateKeyPair();
        Signature raw = Signature.getInstance("NONEwithRSA", hsm);
        raw.initSign(pair.getPrivate());
        raw.update(new byte[36]);
        byte[] signature = raw.sign();
        raw.initVerify(pair.getPublic());
        raw.update(new byte[36]);
        System.out.println("verified " + raw.verify(signature));
    }
}
"""


def private(key_type: int) -> Template:
    return {A.CLASS: ObjectClass.PRIVATE_KEY, A.KEY_TYPE: key_type}


def test_a_zero_iv_is_replaced_even_if_its_buffer_is_reused(user: Session) -> None:
    kek, key, iv, seen = user.import_key(KEK), user.import_key(KEY), buffer(12), {bytes(12)}
    for wraps in False, False, True, True:
        how = gcm(iv, iv_bits=0)
        sealed = user.output("WrapKey", how, kek, key) if wraps else user.run("Encrypt", how, kek, KEY)
        assert bytes(iv) not in seen
        seen.add(bytes(iv))
        assert AESGCM(KEK).decrypt(bytes(iv), sealed, None) == user.run("Decrypt", how, kek, sealed) == KEY


def test_a_reused_iv_buffer_is_recognized_after_finalize(token: Hsm) -> None:
    application, iv, seen = Application(token), buffer(12), set()
    for _ in range(2):
        session = Session(application)
        session.call("Login", USER, b"1234")
        seen.add(session.run("Encrypt", gcm(iv, iv_bits=0), session.import_key(KEK), KEY))
        application.call("Finalize", 0)
        application.initialize(token)
    assert len(seen) == 2


def test_an_explicit_zero_iv_is_used(user: Session) -> None:
    key, sealed = user.import_key(KEK), AESGCM(KEK).encrypt(bytes(12), KEY, None)
    without_iv_bits = mechanism(M.AES_GCM, structure(bytes(12), 12, 0, 0, 128))
    for how in gcm(bytes(12)), without_iv_bits:
        assert user.run("Encrypt", how, key, KEY) == sealed
    assert user.run("Decrypt", gcm(bytes(12), iv_bits=0), key, sealed) == KEY


def test_a_constant_zero_iv_is_refused_without_a_crash(user: Session) -> None:
    iv = (ctypes.c_char * 12).from_buffer(mmap.mmap(-1, mmap.PAGESIZE))
    assert ctypes.CDLL(None).mprotect(iv, mmap.PAGESIZE, mmap.PROT_READ) == 0
    with fails(Rv.MECHANISM_PARAM_INVALID):
        user.call("EncryptInit", gcm(iv, iv_bits=0), user.import_key(KEK))


@pytest.mark.parametrize("length", [0, 33, 59_000, 150_000])
def test_gcm_with_the_iv_in_front(user: Session, length: int) -> None:
    key, data, aad = user.import_key(KEK), bytes(length), bytes(10_000)
    how = gcm(b"", iv_bits=0, aad=aad, number=DEFINED["CKM_CLOUDHSM_AES_GCM"])

    def in_parts(name: str, whole: bytes) -> bytes:
        user.call(f"{name}Init", how, key)
        parts = [user.output(f"{name}Update", part) for part in (b"", whole[:5], whole[5:20], whole[20:])]
        return b"".join(parts) + user.output(f"{name}Final")

    for sealed in user.run("Encrypt", how, key, data), in_parts("Encrypt", data):
        assert AESGCM(KEK).decrypt(sealed[:12], sealed[12:], aad) == data
        assert user.run("Decrypt", how, key, sealed) == in_parts("Decrypt", sealed) == data
    wrapped = user.output("WrapKey", how, key, user.import_key(KEY))
    assert user.get(user.new("UnwrapKey", how, key, wrapped, secret()), A.VALUE) == KEY


def test_key_wrap_variants(user: Session) -> None:
    kek, key = user.import_key(KEK), user.import_key(KEY)
    for number, expected in {
        DEFINED["CKM_CLOUDHSM_AES_KEY_WRAP_NO_PAD"]: keywrap.aes_key_wrap(KEK, KEY),
        DEFINED["CKM_CLOUDHSM_AES_KEY_WRAP_PKCS5_PAD"]: keywrap.aes_key_wrap(KEK, KEY + b"\x08" * 8),
        DEFINED["CKM_CLOUDHSM_AES_KEY_WRAP_ZERO_PAD"]: keywrap.aes_key_wrap_with_padding(KEK, KEY),
        M.AES_KEY_WRAP_PAD: keywrap.aes_key_wrap_with_padding(KEK, KEY),
    }.items():
        assert user.output("WrapKey", mechanism(number), kek, key) == expected
        assert user.get(user.new("UnwrapKey", mechanism(number), kek, expected, secret()), A.VALUE) == KEY


def test_only_seven_zeros_may_follow_a_private_key(user: Session) -> None:
    kek, pkcs8 = user.import_key(KEK), ec.derive_private_key(7, ec.SECP256R1()).private_bytes(*PKCS8)

    def unwrap(rest: bytes) -> int:
        wrapped = keywrap.aes_key_wrap_with_padding(KEK, pkcs8 + rest)
        return user.new("UnwrapKey", mechanism(0x210B), kek, wrapped, {**private(KeyType.EC), A.SENSITIVE: False})

    assert int.from_bytes(user.get(unwrap(bytes(7)), A.VALUE)) == 7
    for rest in bytes(8), b"\0\1":
        with fails(Rv.WRAPPED_KEY_INVALID):
            unwrap(rest)


def test_cloudhsm_counter_kdf(user: Session) -> None:
    base = user.import_key(KEK, {A.DERIVE: True})
    counter, length = ("COUNTER_FORMAT", structure(16)), ("DKM_FORMAT", structure(1, 32))
    cases: list[tuple[list[tuple[str, bytes | Buffer]], bytes]] = [
        ([counter, length, ("PRF_LABEL", b"label"), ("PRF_CONTEXT", b"context")], b"\0\1label\0context\0\0\1\0"),
        ([("BYTE_ARRAY", b"prefix"), counter, length], b"prefix\0\1\0\0\1\0"),
    ]
    for parts, message in cases:
        fields = [field for name, value in parts for field in (DEFINED[f"SP800_108_{name}"], value, len(value))]
        parameter = structure(M.SHA256_HMAC, len(parts), structure(*fields))
        how = mechanism(DEFINED["CKM_CLOUDHSM_SP800_108_COUNTER_KDF"], parameter)
        derived = user.new("DeriveKey", how, base, {A.VALUE_LEN: 32})
        assert user.get(derived, A.VALUE) == hmac.digest(KEK, message, "sha256")


def test_the_kdf_length_method_is_honoured_or_refused(user: Session) -> None:
    base, of_keys, of_segments = user.import_key(KEK, {A.DERIVE: True}), 1, 2

    def derive(method: int, length: int) -> bytes:
        parts = structure(1, structure(0, 8), 16, 3, structure(method, 0, 16), 24)
        how = mechanism(0x3AC, structure(M.SHA256_HMAC, 2, parts, 0, 0))
        return user.get(user.new("DeriveKey", how, base, {A.VALUE_LEN: length}), A.VALUE)

    assert derive(of_keys, 16) == hmac.digest(KEK, b"\1\0\x80", "sha256")[:16]
    assert derive(of_segments, 32) == hmac.digest(KEK, b"\1\1\0", "sha256")
    for method, length in (of_segments, 16), (99, 32):
        with fails(Rv.MECHANISM_PARAM_INVALID):
            derive(method, length)


def test_hkdf_data_and_derivation_by_encryption(user: Session) -> None:
    base = user.import_key(KEK, {A.DERIVE: True})
    data = user.new("DeriveKey", hkdf(number=0x402B), base, {A.CLASS: ObjectClass.DATA, A.VALUE_LEN: 12})
    assert user.get(data, A.VALUE) == HKDF(hashes.SHA256(), 12, None, b"info").derive(KEK)
    parameter = structure(1, 2, KEY, len(KEY))
    key = user.new("DeriveKey", mechanism(M.AES_CBC_ENCRYPT_DATA, parameter), base, {A.VALUE_LEN: 24})
    cipher = Cipher(algorithms.AES(KEK), modes.CBC(bytes(parameter)[:16]))
    assert user.get(key, A.VALUE) == cipher.encryptor().update(KEY)[:24]


def test_x25519(user: Session) -> None:
    public, generated = user.pair(0x1056, {A.EC_PARAMS: b"\x13\x0acurve25519"}, {})
    peer, kek = x25519.X25519PrivateKey.from_private_bytes(KEY), user.import_key(KEK)
    point = user.get(public, A.EC_POINT)
    shared = peer.exchange(x25519.X25519PublicKey.from_public_bytes(point[2:]))
    wrapped = keywrap.aes_key_wrap(KEK, peer.private_bytes(*PKCS8))
    imported = user.new("UnwrapKey", KEY_WRAP, kek, wrapped, private(0x41))
    assert user.output("WrapKey", KEY_WRAP, kek, imported) == wrapped
    for key, other in (generated, peer.public_key().public_bytes_raw()), (imported, point):
        assert user.get(user.new("DeriveKey", ecdh(other), key, {}), A.VALUE) == shared
    with fails(Rv.MECHANISM_PARAM_INVALID):
        user.new("DeriveKey", ecdh(bytes(32)), generated, {})


def test_opensc_generates_x25519_keys(token: Hsm) -> None:
    assert "EC_MONTGOMERY" in token.tool("--keypairgen", "--key-type", "EC:curve25519", "--usage-derive")


def test_ecdh_with_a_raw_point_that_looks_like_der(user: Session) -> None:
    raw = serialization.Encoding.X962, serialization.PublicFormat.UncompressedPoint
    points = (ec.derive_private_key(n, ec.SECP256R1()).public_key().public_bytes(*raw) for n in itertools.count(1))
    point = next(point for point in points if point[1] == len(point) - 2)
    one = {**private(KeyType.EC), A.EC_PARAMS: bytes.fromhex("06082a8648ce3d030107"), A.VALUE: b"\1"}
    derived = user.new("DeriveKey", ecdh(point), user.new("CreateObject", one), {})
    assert user.get(derived, A.VALUE) == point[1:33]


def test_a_supplied_public_key_info_must_match(user: Session) -> None:
    key: Template = {**private(KeyType.EC_EDWARDS), A.EC_PARAMS: b"\x13\x0cedwards25519", A.VALUE: KEY}
    public_key_info = 0x129
    own = user.get(user.new("CreateObject", key), public_key_info)
    for given in own, b"":
        assert user.get(user.new("CreateObject", {**key, public_key_info: given}), public_key_info) == own
    for given in own[:-32] + KEK, b"not DER":
        with fails(Rv.ATTRIBUTE_VALUE_INVALID):
            user.new("CreateObject", {**key, public_key_info: given})


def test_ed25519_signs_more_than_a_mebibyte(user: Session) -> None:
    key = user.new("CreateObject", {**private(KeyType.EC_EDWARDS), A.EC_PARAMS: b"\x13\x0cedwards25519", A.VALUE: KEY})
    message = KEK * 40_000
    expected = ed25519.Ed25519PrivateKey.from_private_bytes(KEY).sign(message)
    assert user.run("Sign", mechanism(M.EDDSA), key, message) == expected


def test_ed448_keys_are_unwrapped_and_sign(user: Session) -> None:
    kek, how = user.import_key(KEK), mechanism(M.AES_KEY_WRAP_PAD)
    reference = ed448.Ed448PrivateKey.from_private_bytes(bytes(range(57)))
    wrapped = keywrap.aes_key_wrap_with_padding(KEK, reference.private_bytes(*PKCS8))
    key = user.new("UnwrapKey", how, kek, wrapped, private(KeyType.EC_EDWARDS))
    assert user.run("Sign", mechanism(M.EDDSA), key, KEY) == reference.sign(KEY)
    assert user.output("WrapKey", how, kek, key) == wrapped


@pytest.mark.long
def test_rsa_keys_have_exactly_the_requested_size(user: Session) -> None:
    public, key = user.pair(M.RSA_X9_31_KEY_PAIR_GEN, {A.MODULUS_BITS: 2068}, {})
    verifier = rsa.RSAPublicNumbers(65537, int.from_bytes(user.get(public, A.MODULUS))).public_key()
    assert verifier.key_size == 2068
    verifier.verify(user.run("Sign", mechanism(M.SHA256_RSA_PKCS), key, KEY), KEY, padding.PKCS1v15(), hashes.SHA256())


@pytest.mark.long
@pytest.mark.parametrize(
    ("name", "number"),
    {
        "sha1": 0x220,
        "sha224": 0x255,
        "sha256": 0x250,
        "sha384": 0x260,
        "sha512": 0x270,
        "sha3_224": 0x2B5,
        "sha3_256": 0x2B0,
        "sha3_384": 0x2C0,
        "sha3_512": 0x2D0,
    }.items(),
)
def test_a_digest_resumes_in_another_application(user: Session, officer: Session, name: str, number: int) -> None:
    user.call("DigestInit", mechanism(number))
    user.call("DigestUpdate", KEY * 7)
    state = user.output("GetOperationState")
    with fails(Rv.SAVED_STATE_INVALID):
        officer.call("SetOperationState", state[:-1] + bytes([state[-1] ^ 1]), 0, 0)
    officer.call("SetOperationState", state, 0, 0)
    officer.call("DigestUpdate", b"rest")
    assert officer.output("DigestFinal") == hashlib.new(name, KEY * 7 + b"rest").digest()
    user.call("EncryptInit", mechanism(M.AES_ECB), user.import_key(KEY))
    with fails(Rv.STATE_UNSAVEABLE):
        user.output("GetOperationState")


@pytest.mark.long
def test_java_verifies_none_with_rsa(token: Hsm) -> None:
    (token.folder / "Raw.java").write_text(JAVA)
    assert "verified true" in token.run("java", "Raw.java", token.module)


def test_a_mechanism_without_parameters_ignores_both_fields(user: Session) -> None:
    def uninitialized(number: int) -> Buffer:
        return structure(number, 8, 0x7FFF_DEAD_BEEF)

    user.call("DigestInit", uninitialized(M.SHA256))
    assert user.output("Digest", KEY) == hashlib.sha256(KEY).digest()
    key = user.import_key(KEK, {A.SIGN: True})
    assert user.run("Sign", uninitialized(M.SHA256_HMAC), key, KEY) == hmac.digest(KEK, KEY, "sha256")
    user.new("GenerateKey", uninitialized(M.AES_KEY_GEN), {A.VALUE_LEN: 16})
