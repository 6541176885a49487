"""Ed25519 under imported private keys: known signatures are made and verified, and what a careless verifier takes for
one is refused. The service takes no public keys, so the vectors of Wycheproof, which name no private ones, are for the
tests of `crates/libraries/crypto`; the signatures here are wrong in the same ways."""

import hashlib
from collections.abc import Iterator

import published
import rfc8032
from botocore.client import BaseClient
from cryptography.hazmat.primitives.asymmetric import ed25519
from importing import imported, pkcs8, spki
from known import count, refusal

ALGORITHM = "ED25519_SHA_512"
# Of the 1024 signatures of its authors, on messages of 0 to 1023 bytes; the first four are those of RFC 8032 7.1.
STEP = 32
# What is easily taken for 0: of R, y = 0, 1, the order and the prime; of S, a multiple of the order.
EDGES = [0, 1, rfc8032.ORDER - 1, rfc8032.ORDER, rfc8032.P - 1, rfc8032.P, 2**255 - 1, 2**256 - 1]


def key_of(kms: BaseClient, seed: bytes, public: bytes) -> str:
    pair = ed25519.Ed25519PrivateKey.from_private_bytes(seed)
    assert pair.public_key().public_bytes_raw() == public
    key = imported(kms, "ECC_NIST_EDWARDS25519", "SIGN_VERIFY", pkcs8(pair))
    assert kms.get_public_key(KeyId=key)["PublicKey"] == spki(pair.public_key())
    return key


def authors() -> list[tuple[bytes, bytes, bytes, bytes]]:
    """Seed, public key, message and signature."""
    lines = published.text("asymmetric/Ed25519/sign.input").splitlines()
    assert len(lines) == 1024
    fields = [
        [bytes.fromhex(field) for field in line.split(":")[:4]] for line in [*lines[:4], *lines[4::STEP], lines[-1]]
    ]
    return [(secret[:32], public, message, signed[:64]) for secret, public, message, signed in fields]


def refuse(
    kms: BaseClient, key: str, message: bytes, signature: bytes, algorithm: str = ALGORITHM, form: str = "RAW"
) -> None:
    this = {"KeyId": key, "Message": message, "MessageType": form, "SigningAlgorithm": algorithm}
    expected = "KMSInvalidSignatureException" if signature else "ValidationException"
    assert refusal(kms.verify, Signature=signature, **this) == expected, signature.hex()


def changed(signature: bytes) -> bytes:
    return signature[:-1] + bytes([signature[-1] ^ 1])


def test_authors_signatures_are_reproduced(kms: BaseClient) -> None:
    for seed, public, message, signature in authors():
        key = key_of(kms, seed, public)
        this = {"KeyId": key, "Message": message, "SigningAlgorithm": ALGORITHM}
        if not message:
            # KMS API, Sign: Message has at least one byte.
            assert refusal(kms.sign, **this) == "ValidationException"
            count(ALGORITHM, "RFC 8032 and authors", "empty refused")
            continue
        assert kms.sign(**this)["Signature"] == signature
        assert kms.verify(Signature=signature, **this)["SignatureValid"] is True
        refuse(kms, key, message, changed(signature))
        refuse(kms, key, message[:-1] + b"\xff\0", signature)
        count(ALGORITHM, "RFC 8032 and authors", "valid and signed alike")
        # The same key signs other messages as OpenSSL does.
        for other in (message * 2, message * 3, hashlib.sha512(message).digest()):
            signed = ed25519.Ed25519PrivateKey.from_private_bytes(seed).sign(other)
            assert kms.sign(**this | {"Message": other})["Signature"] == signed
            count(ALGORITHM, "cryptography", "signed alike")


def special_values(signature: bytes) -> Iterator[bytes]:
    """R and S that make a careless equation hold."""
    for r in EDGES:
        for s in EDGES:
            yield r.to_bytes(32, "little") + s.to_bytes(32, "little")
        yield r.to_bytes(32, "little") + signature[32:]


def other_lengths(signature: bytes) -> Iterator[bytes]:
    yield from (signature[:length] for length in (0, 32, 62, 63))
    yield from (b"\0" + signature, signature + b"\0", signature[:32] + b"\0" + signature[32:], signature * 2)


def greater_responses(signature: bytes) -> Iterator[bytes]:
    """The same S modulo the order, or without its upper bits (RFC 8032 section 5.1.7)."""
    response = int.from_bytes(signature[32:], "little")
    for more in [*(factor * rfc8032.ORDER for factor in (1, 2, 4, 8)), 2**253, 2**254, 2**255, rfc8032.P]:
        yield signature[:32] + (response + more).to_bytes(32, "little")


def changed_commitments(seed: bytes, message: bytes) -> Iterator[bytes]:
    """S fits the changed R, so that only a comparison of all its bits tells."""
    for mask in [*(1 << bit for bit in (*range(0, 256, 16), 253, 254, 255)), 2**256 - 1]:

        def spoil(commitment: bytes, mask: int = mask) -> bytes:
            return (int.from_bytes(commitment, "little") ^ mask).to_bytes(32, "little")

        yield rfc8032.sign(seed, message, spoil=spoil)
    yield rfc8032.sign(seed, message, spoil=lambda _: bytes(32))


def test_forgeries_are_refused(kms: BaseClient) -> None:
    seed, public, message, signature = authors()[3]
    assert rfc8032.sign(seed, message) == signature
    key = key_of(kms, seed, public)
    for kind, forged in {
        "special values": special_values(signature),
        "other lengths": other_lengths(signature),
        "greater S": greater_responses(signature),
        "changed R": changed_commitments(seed, message),
    }.items():
        for one in forged:
            refuse(kms, key, message, one)
            count(ALGORITHM, "own RFC 8032", f"{kind} refused")


def test_ed25519ph(kms: BaseClient) -> None:
    """The API takes 64 bytes and hashes them again, so RFC 8032 7.3 itself, a message of 3 bytes, cannot be put to
    it: the vector proves the other implementation, and that judges the service."""
    seed = bytes.fromhex("833fe62409237b9d62ec77587520911e9a759cec1d19755b7da901b96dca3d42")
    assert rfc8032.sign_prehashed(seed, b"abc") == bytes.fromhex(
        "98a70222f0b8121aa9d30f813d683f809e462b469c7ff87639499bb94e6dae41"
        "31f85042463c2a355a2003d062adf5aaa10b8c61e636062aaad11c2a26083406"
    )
    for number in range(8):
        seed = hashlib.sha256(bytes([number])).digest()
        pair = ed25519.Ed25519PrivateKey.from_private_bytes(seed)
        key = key_of(kms, seed, pair.public_key().public_bytes_raw())
        message = hashlib.sha512(b"message %d" % number).digest()
        this = {
            "KeyId": key,
            "Message": message,
            "MessageType": "DIGEST",
            "SigningAlgorithm": "ED25519_PH_SHA_512",
        }
        signature = rfc8032.sign_prehashed(seed, message)
        assert kms.sign(**this)["Signature"] == signature
        assert kms.verify(Signature=signature, **this)["SignatureValid"] is True
        for kind, signed in [("RAW", message), ("PRE_HASH", hashlib.sha512(message).digest())]:
            assert kms.sign(**this | {"MessageType": kind, "Message": signed})["Signature"] == signature
        # Neither of the two schemes is the other.
        refuse(kms, key, message, pair.sign(message), "ED25519_PH_SHA_512", "DIGEST")
        refuse(kms, key, message, signature)
        count("ED25519_PH_SHA_512", "own RFC 8032", "signed alike")
