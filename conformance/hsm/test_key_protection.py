"""Each guard of docs/design/key-protection.md refuses its call, and leaves the safe ones working."""

import sys

import pytest
from cryptography.hazmat.primitives.ciphers.aead import AESGCM
from cryptoki import Buffer, Rv, Session, Template, buffer, ecdh, fails, gcm, hkdf, mechanism, secret, structure
from hsm import Hsm
from pkcs11 import Attribute as A
from pkcs11 import KeyType, ObjectClass
from pkcs11 import Mechanism as M

KEK, KEY = bytes(range(32)), bytes(range(32, 64))
SHARED: Template = {A.TOKEN: True, 0x8000_5301: b"bob"}
WRAP_ONLY: Template = {A.DECRYPT: False, A.UNWRAP: False}
HIDDEN: Template = {A.SENSITIVE: True, A.EXTRACTABLE: False}
GENERIC = secret(KeyType.GENERIC_SECRET)
KEY_WRAP, CBC_PAD = mechanism(M.AES_KEY_WRAP), mechanism(M.AES_CBC_PAD, bytes(16))
ENCRYPT_DATA = mechanism(M.AES_ECB_ENCRYPT_DATA, structure(bytes(16), 16))


def test_a_user_who_cannot_decrypt_gets_ivs_from_the_hsm(user: Session, bob: Session) -> None:
    kek, known = user.import_key(KEK, {**SHARED, **WRAP_ONLY, A.DERIVE: True}), bob.import_key(KEY)
    with fails(Rv.MECHANISM_PARAM_INVALID):
        bob.output("WrapKey", gcm(b"chosen nonce"), kek, known)
    with fails(Rv.MECHANISM_INVALID):
        bob.new("DeriveKey", ENCRYPT_DATA, kek, GENERIC)
    iv = buffer(12)
    wrapped = bob.output("WrapKey", gcm(iv, 0), kek, known)
    assert AESGCM(KEK).decrypt(bytes(iv), wrapped, None) == KEY
    encrypted = bob.run("Encrypt", gcm(iv, 0), kek, b"data")
    assert AESGCM(KEK).decrypt(bytes(iv), encrypted, None) == b"data"
    # The owner could set CKA_DECRYPT.
    wrapped = user.output("WrapKey", gcm(b"chosen nonce"), kek, user.import_key(KEY))
    assert wrapped == AESGCM(KEK).encrypt(b"chosen nonce", KEY, None)


def test_a_former_wrapping_key_stays_guarded(user: Session, bob: Session) -> None:
    never = user.import_key(KEK, {**SHARED, **WRAP_ONLY, A.WRAP: False})
    assert len(bob.run("Encrypt", CBC_PAD, never, b"data")) == 16
    former = user.import_key(KEK, SHARED | WRAP_ONLY)
    user.call("SetAttributeValue", former, {A.WRAP: False})
    with fails(Rv.MECHANISM_INVALID):
        bob.call("EncryptInit", CBC_PAD, former)
    assert user.run("Encrypt", CBC_PAD, former, b"data") == user.run("Encrypt", CBC_PAD, never, b"data")


@pytest.mark.parametrize(
    ("how", "rv"),
    [
        (CBC_PAD, Rv.MECHANISM_INVALID),
        (mechanism(M.AES_CBC, bytes(16)), Rv.MECHANISM_INVALID),
        (gcm(b"chosen nonce", tag_bits=32), Rv.MECHANISM_PARAM_INVALID),
    ],
)
def test_an_unwrap_template_needs_malleable_mechanisms_named(user: Session, how: Buffer, rv: Rv) -> None:
    key = user.import_key(KEY)
    wrapped = user.output("WrapKey", how, user.import_key(KEK), key)
    kek = user.import_key(KEK, {A.UNWRAP_TEMPLATE: HIDDEN})
    with fails(rv):
        user.new("UnwrapKey", how, kek, wrapped, secret())
    with fails(rv):
        user.output("WrapKey", how, kek, key)
    named = {A.ALLOWED_MECHANISMS: [M.AES_CBC_PAD, M.AES_CBC, M.AES_GCM]}
    final = user.new("CopyObject", kek, {A.MODIFIABLE: False})
    with fails(Rv.ACTION_PROHIBITED):
        user.call("SetAttributeValue", final, named)
    user.call("SetAttributeValue", kek, named)
    unwrapped = user.new("UnwrapKey", how, kek, wrapped, secret())
    assert user.get(unwrapped, A.CHECK_VALUE) == user.get(key, A.CHECK_VALUE)
    with fails(Rv.ATTRIBUTE_READ_ONLY):
        user.call("SetAttributeValue", kek, {A.ALLOWED_MECHANISMS: [M.AES_ECB]})


def test_an_rsa_unwrapping_key_does_not_decrypt_by_other_means(user: Session, bob: Session) -> None:
    template = {**SHARED, A.DECRYPT: False, A.UNWRAP_TEMPLATE: HIDDEN}
    public, private = user.pair(M.RSA_PKCS_KEY_PAIR_GEN, {A.MODULUS_BITS: 2048}, template)
    pkcs1 = mechanism(M.RSA_PKCS)
    wrapped = user.output("WrapKey", pkcs1, public, user.import_key(KEY))
    with fails(Rv.MECHANISM_INVALID):
        bob.run("Sign", mechanism(M.RSA_X_509), private, wrapped)
    with fails(Rv.MECHANISM_INVALID):
        bob.run("Sign", pkcs1, private, bytes(84))
    with fails(Rv.MECHANISM_INVALID):
        bob.new("UnwrapKey", pkcs1, private, wrapped, secret())
    assert len(bob.run("Sign", pkcs1, private, bytes(83))) == 256


def test_a_salt_key_is_authorized_like_the_base_key(user: Session) -> None:
    base, salt = user.import_key(KEY, GENERIC), user.import_key(KEK, {**GENERIC, A.DERIVE_TEMPLATE: HIDDEN})
    derived = user.new("DeriveKey", hkdf(salt), base, GENERIC)
    with fails(Rv.ATTRIBUTE_SENSITIVE):
        user.get(derived, A.VALUE)
    with fails(Rv.TEMPLATE_INCONSISTENT):
        user.new("DeriveKey", hkdf(salt, number=0x402B), base, {A.CLASS: ObjectClass.DATA})
    restricted = user.import_key(KEK, {**GENERIC, A.ALLOWED_MECHANISMS: [M.SHA512_HMAC]})
    with fails(Rv.MECHANISM_INVALID):
        user.new("DeriveKey", hkdf(restricted), base, GENERIC)


@pytest.mark.parametrize(
    ("key_type", "function", "number"),
    [
        (KeyType.GENERIC_SECRET, "Sign", M.SHA256_HMAC),
        (KeyType.AES, "Sign", M.SHA256_HMAC),
        (KeyType.AES, "Sign", M.AES_CMAC),
        (KeyType.AES, "Encrypt", M.AES_ECB),
    ],
)
def test_a_derive_template_withholds_the_prf(user: Session, key_type: int, function: str, number: int) -> None:
    base = user.import_key(KEK, {**secret(key_type), A.DERIVE: True, A.DERIVE_TEMPLATE: HIDDEN})
    with fails(Rv.MECHANISM_INVALID):
        user.run(function, mechanism(number), base, bytes(16))
    with fails(Rv.ATTRIBUTE_READ_ONLY):
        user.new("CopyObject", base, {A.ALLOWED_MECHANISMS: [number]})


def test_a_derive_template_withholds_unwrapping_with_short_tags(user: Session) -> None:
    wrapped = AESGCM(KEK).encrypt(b"chosen nonce", KEY, None)
    short = gcm(b"chosen nonce", tag_bits=32)
    base = user.import_key(KEK, {A.DERIVE_TEMPLATE: HIDDEN})
    user.new("UnwrapKey", gcm(b"chosen nonce"), base, wrapped, secret())
    with fails(Rv.MECHANISM_PARAM_INVALID):
        user.new("UnwrapKey", short, base, wrapped[:-12], secret())
    listed = user.import_key(KEK, {A.DERIVE_TEMPLATE: HIDDEN, A.ALLOWED_MECHANISMS: [M.AES_GCM]})
    user.new("UnwrapKey", short, listed, wrapped[:-12], secret())


def test_hidden_derived_keys_have_a_minimum_length(user: Session) -> None:
    public, private = user.pair(M.EC_KEY_PAIR_GEN, {A.EC_PARAMS: bytes.fromhex("06082a8648ce3d030107")}, {})
    aes = user.import_key(KEY, {A.DERIVE: True})
    for how, base in (ecdh(user.get(public, A.EC_POINT)), private), (hkdf(), aes), (ENCRYPT_DATA, aes):
        for length in 1, 15:
            with fails(Rv.KEY_SIZE_RANGE):
                user.new("DeriveKey", how, base, {**HIDDEN, A.VALUE_LEN: length})
        user.new("DeriveKey", how, base, {**HIDDEN, A.VALUE_LEN: 16})
    assert len(user.get(user.new("DeriveKey", hkdf(), aes, {A.VALUE_LEN: 12}), A.VALUE)) == 12


def test_templates_bind_decapsulation(user: Session) -> None:
    key_pair_gen, ml_kem, parameter_set = 0x0F, mechanism(0x17), 0x61D
    _, private = user.pair(key_pair_gen, {parameter_set: 1}, {A.DERIVE_TEMPLATE: HIDDEN})
    key = user.new("DecapsulateKey", ml_kem, private, GENERIC, bytes(768))
    with fails(Rv.ATTRIBUTE_SENSITIVE):
        user.get(key, A.VALUE)
    with fails(Rv.KEY_SIZE_RANGE):
        user.new("DecapsulateKey", ml_kem, private, {A.VALUE_LEN: 1}, bytes(768))


def generate_kek(user: Session, template: Template) -> int:
    return user.new("GenerateKey", mechanism(M.AES_KEY_GEN), {A.TOKEN: True, A.VALUE_LEN: 32, **WRAP_ONLY, **template})


def trust(token: Hsm, kek: int) -> str:
    terminal = [sys.executable, "-c", "import pty, sys; sys.exit(pty.spawn(sys.argv[1:]) != 0)"]
    admin = ["env", "CLOUDHSM_ROLE=admin", "CLOUDHSM_PIN=admin:1234", str(token.program), "cloudhsm"]
    return token.run(
        *terminal,
        *admin,
        "key",
        "set-attribute",
        f"--filter=key-reference={kek:#018x}",
        "--name=trusted",
        "--value=true",
    )


@pytest.mark.parametrize("attribute", [A.DECRYPT, A.UNWRAP, A.EXTRACTABLE])
def test_trusting_a_key_that_exposes_others_warns(token: Hsm, user: Session, attribute: int) -> None:
    kek = generate_kek(user, {attribute: True})
    assert "can read the keys that it wraps" in trust(token, kek)


def test_only_an_admin_confers_trust(token: Hsm, user: Session) -> None:
    kek = generate_kek(user, {A.WRAP: False})
    assert "warning" not in trust(token, kek)
    key, copy = user.import_key(KEY, {A.WRAP_WITH_TRUSTED: True}), user.new("CopyObject", kek, {})
    user.call("SetAttributeValue", kek, {A.WRAP: True})
    assert len(user.output("WrapKey", KEY_WRAP, kek, key)) == 40
    with fails(Rv.KEY_NOT_WRAPPABLE):
        user.output("WrapKey", KEY_WRAP, user.new("CopyObject", kek, {}), key)
    for handle in kek, copy:
        for attribute in A.DECRYPT, A.UNWRAP, A.TRUSTED:
            with fails(Rv.ATTRIBUTE_READ_ONLY):
                user.new("CopyObject", handle, {attribute: True})
        with fails(Rv.ATTRIBUTE_READ_ONLY):
            user.call("SetAttributeValue", handle, {A.DECRYPT: True})
        with fails(Rv.MECHANISM_INVALID):
            user.run("Encrypt", CBC_PAD, handle, b"data")


def test_a_denied_usage_cannot_be_enabled_later(user: Session) -> None:
    kek = user.import_key(KEK, {A.UNWRAP_TEMPLATE: {A.DECRYPT: False}})
    wrapped = user.output("WrapKey", KEY_WRAP, kek, user.import_key(KEY))
    unwrapped = user.new("UnwrapKey", KEY_WRAP, kek, wrapped, secret())
    for key in unwrapped, user.import_key(KEY, {A.DECRYPT: False, A.MODIFIABLE: False}):
        with fails(Rv.ATTRIBUTE_READ_ONLY):
            user.new("CopyObject", key, {A.DECRYPT: True})
        assert user.get(user.new("CopyObject", key, {A.LABEL: b"copy"}), A.LABEL) == b"copy"


def test_the_extract_step_passes_its_template_on(user: Session) -> None:
    base = user.import_key(KEK, {**GENERIC, A.DERIVE_TEMPLATE: HIDDEN})
    extract, expand = (mechanism(0x402A, structure(steps, M.SHA256, 1, 0, 0, 0, b"info", 4)) for steps in (1, 0x100))
    pseudorandom = user.new("DeriveKey", extract, base, GENERIC)
    expanded = user.new("DeriveKey", expand, pseudorandom, GENERIC)
    with fails(Rv.ATTRIBUTE_SENSITIVE):
        user.get(expanded, A.VALUE)
    with fails(Rv.MECHANISM_INVALID):
        user.run("Sign", mechanism(M.SHA256_HMAC), pseudorandom, b"info\1")
    with fails(Rv.TEMPLATE_INCONSISTENT):
        user.new("DeriveKey", extract, base, {A.ALLOWED_MECHANISMS: [M.SHA256_HMAC]})


def test_the_temporary_key_of_rsa_with_aes_stays_bound(user: Session) -> None:
    template: Template = {A.DECRYPT: False, A.UNWRAP_TEMPLATE: HIDDEN}
    public, private = user.pair(M.RSA_PKCS_KEY_PAIR_GEN, {A.MODULUS_BITS: 2048}, template)
    oaep, padded = structure(M.SHA_1, 1, 1, 0, 0), mechanism(M.AES_KEY_WRAP_PAD)
    wrapped = user.output("WrapKey", mechanism(0x1054, structure(256, oaep)), public, user.import_key(KEY))
    first_half = mechanism(M.RSA_PKCS_OAEP, oaep), private, wrapped[:256], secret()
    temporary = user.new("UnwrapKey", *first_half)
    key = user.new("UnwrapKey", padded, temporary, wrapped[256:], secret())
    with fails(Rv.ATTRIBUTE_SENSITIVE):
        user.get(key, A.VALUE)
    for how in padded, mechanism(M.AES_ECB):
        for function in "Encrypt", "Decrypt":
            with fails(Rv.MECHANISM_INVALID):
                user.run(function, how, temporary, bytes(32))
    user.call("SetAttributeValue", private, {A.ALLOWED_MECHANISMS: [M.RSA_PKCS_OAEP]})
    assert len(user.run("Decrypt", mechanism(M.AES_ECB), user.new("UnwrapKey", *first_half), bytes(32))) == 32


def test_the_temporary_key_of_rsa_with_aes_does_not_probe_for_zeros(user: Session) -> None:
    template: Template = {A.DECRYPT: False, A.UNWRAP_TEMPLATE: HIDDEN}
    public, private = user.pair(M.RSA_PKCS_KEY_PAIR_GEN, {A.MODULUS_BITS: 2048}, template)
    oaep = structure(M.SHA_1, 1, 1, 0, 0)
    probe: Template = {**secret(), A.UNWRAP_TEMPLATE: {A.VALUE_LEN: 31}}
    for value in KEY, KEY[:31] + bytes(1):
        wrapped = user.output("WrapKey", mechanism(0x1054, structure(256, oaep)), public, user.import_key(value))
        temporary = user.new("UnwrapKey", mechanism(M.RSA_PKCS_OAEP, oaep), private, wrapped[:256], probe)
        with fails(Rv.TEMPLATE_INCONSISTENT):
            user.new("UnwrapKey", mechanism(M.AES_KEY_WRAP_PAD), temporary, wrapped[256:], GENERIC)


def test_intermediate_keys_cannot_shed_their_restrictions_by_wrapping(token: Hsm, user: Session) -> None:
    imposed: Template = {A.SENSITIVE: True, A.WRAP_WITH_TRUSTED: True, A.EXTRACTABLE: True}
    kek = generate_kek(user, {A.UNWRAP: True, A.UNWRAP_TEMPLATE: imposed})
    trust(token, kek)
    template: Template = {A.DECRYPT: False, A.UNWRAP_TEMPLATE: imposed}
    public, private = user.pair(M.RSA_PKCS_KEY_PAIR_GEN, {A.MODULUS_BITS: 2048}, template)
    oaep = structure(M.SHA_1, 1, 1, 0, 0)
    rsa_with_aes = mechanism(0x1054, structure(256, oaep))
    wrapped = user.output("WrapKey", rsa_with_aes, public, user.import_key(KEY))
    temporary = user.new("UnwrapKey", mechanism(M.RSA_PKCS_OAEP, oaep), private, wrapped[:256], secret())
    base = user.import_key(KEK, {**GENERIC, A.DERIVE_TEMPLATE: imposed})
    extract = mechanism(0x402A, structure(1, M.SHA256, 1, 0, 0, 0, b"info", 4))
    for key in temporary, user.new("DeriveKey", extract, base, GENERIC):
        for handle in key, user.new("CopyObject", key, {}):
            with fails(Rv.KEY_NOT_WRAPPABLE):
                user.output("WrapKey", KEY_WRAP, kek, handle)
    unwrapped = user.new("UnwrapKey", rsa_with_aes, private, wrapped, secret())
    for key in unwrapped, user.new("DeriveKey", hkdf(), base, GENERIC):
        assert len(user.output("WrapKey", KEY_WRAP, kek, key)) == 40


def test_protected_keys_from_encrypted_data_are_whole_blocks(user: Session) -> None:
    base = user.import_key(
        KEK, {A.DERIVE: True, A.DERIVE_TEMPLATE: HIDDEN, A.ALLOWED_MECHANISMS: [M.AES_ECB_ENCRYPT_DATA]}
    )
    how = mechanism(M.AES_ECB_ENCRYPT_DATA, structure(KEY, 32))
    user.new("DeriveKey", how, base, {A.VALUE_LEN: 32})
    with fails(Rv.KEY_SIZE_RANGE):
        user.new("DeriveKey", how, base, {A.VALUE_LEN: 17})


def test_naming_gcm_does_not_admit_short_tags(user: Session, bob: Session) -> None:
    kek = user.import_key(
        KEK, {**SHARED, A.DECRYPT: False, A.UNWRAP_TEMPLATE: HIDDEN, A.ALLOWED_MECHANISMS: [M.AES_GCM]}
    )
    wrapped = AESGCM(KEK).encrypt(b"chosen nonce", KEY, None)
    bob.new("UnwrapKey", gcm(b"chosen nonce"), kek, wrapped, secret())
    with fails(Rv.MECHANISM_PARAM_INVALID):
        bob.new("UnwrapKey", gcm(b"chosen nonce", tag_bits=32), kek, wrapped[:-12], secret())


def test_a_key_encrypts_only_what_it_may_decrypt(user: Session) -> None:
    key = user.import_key(KEK, {A.DERIVE_TEMPLATE: HIDDEN})
    for how in gcm(buffer(12), 0), gcm(b"", 0, number=0x8000_1087), gcm(b"chosen nonce"), CBC_PAD:
        with fails(Rv.MECHANISM_INVALID):
            user.run("Encrypt", how, key, KEY)
    assert user.run("Decrypt", KEY_WRAP, key, user.run("Encrypt", KEY_WRAP, key, KEY)) == KEY


@pytest.mark.parametrize("is_token", [False, True])
def test_oversized_templates_are_refused_without_losing_keys(user: Session, is_token: bool) -> None:
    base = user.import_key(KEY, {**GENERIC, A.DERIVE_TEMPLATE: {**HIDDEN, A.LABEL: bytes(30_000)}})
    large: Template = {A.TOKEN: is_token, A.LABEL: bytes(32_500)}
    with fails(Rv.DEVICE_MEMORY):
        user.pair(M.RSA_PKCS_KEY_PAIR_GEN, {**large, A.MODULUS_BITS: 2048}, large)
    extract = mechanism(0x402A, structure(1, M.SHA256, 1, 0, 0, 0, b"info", 4))
    with fails(Rv.DEVICE_MEMORY):
        user.new("DeriveKey", extract, base, {**GENERIC, A.DERIVE_TEMPLATE: {A.ID: bytes(40_000)}})
    # A restart of the HSM would have destroyed this session key.
    user.new("DeriveKey", hkdf(), base, GENERIC)
