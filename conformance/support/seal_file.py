"""A second implementation of `hsm.seal` in format 3, and of the encrypted messages that carry its secrets."""

import dataclasses
import functools
import io
import operator

from cryptography.exceptions import InvalidTag
from cryptography.hazmat.primitives.asymmetric.x25519 import X25519PrivateKey, X25519PublicKey
from cryptography.hazmat.primitives.ciphers.aead import AESGCM
from cryptography.hazmat.primitives.hashes import SHA256
from cryptography.hazmat.primitives.kdf.argon2 import Argon2id
from cryptography.hazmat.primitives.kdf.hkdf import HKDF
from cryptography.hazmat.primitives.kdf.kbkdf import KBKDFHMAC, CounterLocation, Mode

PASSPHRASE, SHARES = 2, 3
ZERO_NONCE = bytes(12)


class Reader(io.BytesIO):
    """Reads big-endian numbers, and byte strings with a length of two bytes."""

    def number(self, size: int) -> int:
        return int.from_bytes(self.read(size))

    def sized(self) -> bytes:
        return self.read(self.number(2))


@dataclasses.dataclass
class Slot:
    node: str
    is_tested: bool
    kind: int
    parameters: bytes
    key_box: bytes


@dataclasses.dataclass
class Contents:
    seal_key: bytes
    root_key: bytes
    public_keys: list[bytes]
    epoch: int
    domain_keys: dict[int, bytes]


class SealFile:
    def __init__(self, data: bytes) -> None:
        reader = Reader(data)
        assert (reader.read(6), reader.number(2)) == (b"SRSEAL", 3)
        self.domain, self.version = reader.read(16), reader.number(8)
        self.slots: dict[str, Slot] = {}
        for _ in range(reader.number(1)):
            name, node = reader.sized().decode(), reader.sized().decode()
            self.slots[name] = Slot(node, bool(reader.number(1)), reader.number(1), reader.sized(), reader.sized())
        self.header = data[: reader.tell()]
        self.body = reader.sized()
        assert not reader.read()

    def key_of(self, name: str, parts: list[bytes]) -> X25519PrivateKey:
        """Derives a slot's key from its passphrase, its shares or the secret of its device."""
        slot, secret = self.slots[name], parts[0]
        if slot.kind == PASSPHRASE:
            reader = Reader(slot.parameters)
            memory, iterations, lanes = (reader.number(4) for _ in range(3))
            hasher = Argon2id(salt=reader.read(), length=32, iterations=iterations, lanes=lanes, memory_cost=memory)
            secret = hasher.derive(secret)
        elif slot.kind == SHARES:
            secret = _combine({share[4]: share[5:37] for share in parts})
        key = _kbkdf(secret, b"strongroom seal v1", bytes([slot.kind]) + self.domain)
        return X25519PrivateKey.from_private_bytes(_kbkdf(key, b"strongroom slot v1", b""))

    def open(self, key: X25519PrivateKey) -> Contents | None:
        """Tries a key on every slot."""
        for slot in self.slots.values():
            if seal_key := _open_box(key, b"strongroom seal key v1", slot.key_box):
                return self.decrypt(seal_key)
        return None

    def decrypt(self, seal_key: bytes) -> Contents | None:
        try:
            reader = Reader(AESGCM(seal_key).decrypt(ZERO_NONCE, self.body, self.header))
        except InvalidTag:
            return None
        root_key, public_keys, epoch = reader.read(32), [reader.read(32) for _ in self.slots], reader.number(4)
        domain_keys = {reader.number(4): reader.read(32) for _ in range(reader.number(1))}
        assert not reader.read()
        return Contents(seal_key, root_key, public_keys, epoch, domain_keys)


def sized(data: bytes) -> bytes:
    return len(data).to_bytes(2) + data


def box(recipient: bytes, purpose: bytes, plaintext: bytes) -> bytes:
    """Encrypts to an X25519 public key."""
    ephemeral = X25519PrivateKey.generate()
    public = ephemeral.public_key().public_bytes_raw()
    cipher = _box_cipher(ephemeral, recipient, public + recipient + purpose)
    return public + cipher.encrypt(ZERO_NONCE, plaintext, None)


def _open_box(key: X25519PrivateKey, purpose: bytes, boxed: bytes) -> bytes | None:
    ephemeral, ciphertext = boxed[:32], boxed[32:]
    cipher = _box_cipher(key, ephemeral, ephemeral + key.public_key().public_bytes_raw() + purpose)
    try:
        return cipher.decrypt(ZERO_NONCE, ciphertext, None)
    except InvalidTag:
        return None


def _box_cipher(own: X25519PrivateKey, peer: bytes, info: bytes) -> AESGCM:
    shared = own.exchange(X25519PublicKey.from_public_bytes(peer))
    return AESGCM(HKDF(SHA256(), 32, b"strongroom sealed box v1", info).derive(shared))


def _kbkdf(key: bytes, label: bytes, context: bytes) -> bytes:
    return KBKDFHMAC(SHA256(), Mode.CounterMode, 32, 4, 4, CounterLocation.BeforeFixed, label, context, None).derive(
        key
    )


def _combine(points: dict[int, bytes]) -> bytes:
    """Lagrange interpolation at zero, for each byte."""
    weights = []
    for x in points:
        factors = (_divide(other, other ^ x) for other in points if other != x)
        weights.append(functools.reduce(_multiply, factors, 1))
    columns = zip(*points.values(), strict=True)
    return bytes(functools.reduce(operator.xor, map(_multiply, column, weights)) for column in columns)


def _multiply(left: int, right: int) -> int:
    """Multiplies in the field of AES."""
    product = 0
    for bit in range(8):
        product ^= left if right >> bit & 1 else 0
        left = left << 1 ^ (0x11B if left & 0x80 else 0)
    return product


def _divide(dividend: int, divisor: int) -> int:
    return next(quotient for quotient in range(256) if _multiply(quotient, divisor) == dividend)
