#!/usr/bin/env python3
"""Manages LUKS2 volumes whose passphrase is a KMS data key.

The encrypted data key is a token in the volume's header. The plaintext reaches other programs only through pipes.
A source is opened read-only, and a target receives its token only after all its data is durable.
"""

import argparse
import base64
import contextlib
import ctypes
import dataclasses
import errno
import fcntl
import functools
import getpass
import json
import os
import re
import resource
import secrets
import shutil
import signal
import stat
import struct
import subprocess
import sys
import tempfile
import time
import uuid
from collections.abc import Iterator
from pathlib import Path
from typing import Any

try:
    import botocore.config
    import botocore.exceptions
    import botocore.session
except ImportError:
    sys.exit("strongroom-volume: botocore is missing; install python3-botocore")

TOKEN_TYPE = "strongroom-kms"
TOKEN_VERSION = 1
CONTEXT_KEY = "strongroom:volume"
KEY_ARN = re.compile(r"arn:[a-z-]+:kms:[a-z0-9-]+:\d+:key/[\w-]+", re.ASCII)

SECTOR_BYTES = 512
HEADER_BYTES = 16 << 20
CHUNK_BYTES = 4 << 20
ZEROS = bytes(CHUNK_BYTES)
LUKS_MAGIC = b"LUKS\xba\xbe"
# LUKS1 specification, figure 1: the data offset in sectors follows the magic, the version and three names.
LUKS1_DATA_OFFSET = struct.Struct(">104xI")
KEYSLOTS_MAX = 32
# The default limit of a pipe's buffer, through which a passphrase is passed on.
KEY_FILE_BYTES_MAX = 1 << 20
# This folder survives a restart.
BACKUP_FOLDER = "/var/tmp"
# The beginnings of qcow2, QED, VMDK, VHD, VHDX and VDI files.
CONTAINER_MAGICS = (b"QFI\xfb", b"QED\0", b"KDMV", b"# Disk DescriptorFile", b"conectix", b"vhdxfile", b"<<< ")
# struct flock: type, whence, start, length, process.
FLOCK = struct.Struct("hhqqi4x")

AWS_KMS = re.compile(r"[/.]kms(-fips)?\.[^/]*\.(amazonaws\.|api\.aws)")
KMS_TIMEOUT_SECONDS = 10
RETRY_SECONDS_MAX = 30
# udev locks a disk briefly whenever it probes it.
LOCK_SECONDS_MAX = 2
STOP_SIGNALS = (signal.SIGHUP, signal.SIGINT, signal.SIGTERM)

# Every passphrase is random and has at least 192 bits, so slow key derivation would add nothing.
FAST_PBKDF = ("--pbkdf", "pbkdf2", "--pbkdf-force-iterations", "1000")
CIPHER_NAME = "aes-xts-plain64"
CIPHER = ("--cipher", CIPHER_NAME, "--key-size", "512")
# The exit status of cryptsetup.
WRONG_PASSPHRASE = 2
PACKAGES = {"cryptsetup": "cryptsetup-bin", "losetup": "mount", "qemu-img": "qemu-utils", "wipefs": "util-linux"}


class VolumeError(Exception):
    """A failure whose message tells the user its cause. `status` is that of the program that failed, if any."""

    def __init__(self, message: object, status: int | None = None) -> None:
        super().__init__(message)
        self.status = status


class UnavailableError(VolumeError):
    """A missing device or a failed KMS call, which `open --wait` retries."""


@dataclasses.dataclass(frozen=True)
class Secret:
    """A program argument that is replaced by `prefix` and the path of a pipe that contains `value`."""

    value: bytes = dataclasses.field(repr=False)
    prefix: str = ""


@dataclasses.dataclass(frozen=True)
class Token:
    """An encrypted data key, with the KMS key's ARN and the UUID of the volume that it is bound to."""

    key: str
    volume: str
    ciphertext: bytes

    @property
    def context(self) -> dict[str, str]:
        return {CONTEXT_KEY: self.volume}


@dataclasses.dataclass(frozen=True)
class Device:
    """An open and locked block device or image file.

    Other programs receive its descriptor, because the path may come to name another disk: udev moves the links in
    /dev/disk when a signature changes. They thereby also keep the lock if this process is killed.
    """

    path: Path
    descriptor: int
    size: int

    def __str__(self) -> str:
        return str(self.path)


@dataclasses.dataclass(frozen=True)
class Volume:
    """A device, or a header file, that has a token. The token has two keyslots during re-encryption."""

    path: Path | Device
    token: Token
    token_id: str
    keyslots: list[str]


Argument = str | Path | Device | Secret


# Commands


def create(device: Path, key: str, erase: bool) -> None:
    with opened_target(device, HEADER_BYTES + SECTOR_BYTES, erase=erase) as target, header_file() as header:
        token, passphrase = generate_data_key(key)
        format_header(header, target, "luks2", token, passphrase)
        add_token(header, token, passphrase)
        with claimed(target):
            wipe(target)
            write_header(target, header)
    print(token.volume)


def encrypt(source: Path, device: Path, key: str, erase: bool) -> None:
    require_programs("qemu-img")
    with opened_source(source, device) as plain, header_file() as header:
        if os.pread(plain.descriptor, 6, 0) == LUKS_MAGIC:
            raise VolumeError(f"{source} is already a LUKS volume; use `bind`, or `copy` if it has a KMS key")
        if os.pread(plain.descriptor, 128, 0).startswith(CONTAINER_MAGICS):
            raise VolumeError(f"{source} is a disk image container; convert it with `qemu-img convert -O raw` first")
        with opened_target(device, HEADER_BYTES + plain.size, erase=erase) as target:
            token, passphrase = generate_data_key(key)
            # `cryptsetup reencrypt --encrypt` would need the plaintext on the target first. qemu-img encrypts as it
            # copies, but supports only LUKS1, so the header is converted afterwards.
            format_header(header, target, "luks1", token, passphrase)
            with claimed(target):
                wipe(target)
                write_header(target, header)
                copy_encrypting(plain, target, passphrase)
                cryptsetup("convert", "--type", "luks2", header)
                add_token(header, token, passphrase)
                write_header(target, header)
    print(token.volume)


def copy(source: Path, device: Path, key: str, erase: bool) -> None:
    with opened_source(source, device) as original, header_file() as header:
        volume = read_volume(original)
        offset, sector_bytes = data_layout(original)
        with opened_target(device, original.size, erase=erase) as target:
            if (target.size - offset) % sector_bytes:
                raise VolumeError(f"the size of {device} must be a multiple of {sector_bytes} bytes, as in {source}")
            if sector_bytes < logical_sector_bytes(target):
                raise VolumeError(f"{device} has larger sectors than {source}; use a disk with 512-byte sectors")
            if os.geteuid():
                raise VolumeError("`cryptsetup reencrypt` needs root; run this command as root")
            token, passphrase = generate_data_key(key)
            # The header stays detached until the end. Otherwise an incomplete copy would have the original's UUID,
            # and could be opened in its place.
            keyslot = derive_header(header, volume, token, passphrase)
            with claimed(target):
                wipe(target)
                copy_bytes(original, target, offset)
            replace_volume_key(header, target, keyslot, passphrase)
            add_token(header, token, passphrase)
            with claimed(target):
                write_header(target, header)
    print(token.volume)


def bind(device: Path, key: str, key_file: Path | None) -> None:
    existing = read_existing_passphrase(device, key_file)
    with locked(device, os.O_RDWR, fcntl.LOCK_EX) as target:
        if os.pread(target.descriptor, 6, 0) != LUKS_MAGIC:
            raise VolumeError(f"{device} is not a LUKS volume; use `encrypt`")
        cryptsetup("open", "--test-passphrase", "--key-file", existing, *header_of(target))
        volume = cryptsetup("luksUUID", *header_of(target)).strip()
        if volume != volume.lower():
            raise VolumeError(f"the UUID has capitals; run `cryptsetup luksUUID --uuid {volume.lower()}` on it")
        if is_luks2(target):
            bind_header(target, key, volume, existing)
        else:
            with claimed(target), converted_header(target, volume) as header:
                bind_header(header, key, volume, existing)
    print(volume)


def open_volume(device: Path, name: str, key: str | None, wait: bool) -> None:
    volume, passphrase = wait_for_passphrase(device, key) if wait else read_passphrase(device, key)
    command = ("open", "--type", "luks2", *unlock_options(volume, passphrase))
    # cryptsetup refuses a block device that is in use, but would map an image file twice.
    if device.is_file():
        with locked(device, os.O_RDONLY, fcntl.LOCK_EX) as image:
            refuse_loop_devices(image)
            refuse_range_locks(image)
            # To open a volume during re-encryption, cryptsetup needs its own locks.
            if not is_reencrypting(read_metadata(image)):
                cryptsetup(*command, "--disable-locks", "--", device, name)
                return
    cryptsetup(*command, "--", device, name)


def check(device: Path) -> None:
    with locked(device, os.O_RDONLY, fcntl.LOCK_SH) as source:
        verify_passphrase(*read_passphrase(source))


def show(device: Path) -> None:
    with locked(device, os.O_RDONLY, fcntl.LOCK_SH) as source:
        token = read_volume(source).token
    print(json.dumps({"uuid": token.volume, "key": token.key}))


def change_key(device: Path, key: str) -> None:
    with locked(device, os.O_RDWR, fcntl.LOCK_EX) as target:
        volume = read_volume(target)
        old, region = volume.token, region_of(volume.token.key)
        if key.startswith("arn:") and region_of(key) != region:
            raise VolumeError(f"the key of {device} is in {region}; use `copy` to change the Region")
        reply = call_kms(
            region,
            "re_encrypt",
            CiphertextBlob=old.ciphertext,
            SourceKeyId=old.key,
            SourceEncryptionContext=old.context,
            DestinationKeyId=key,
            DestinationEncryptionContext=old.context,
        )
        new = Token(reply["KeyId"], old.volume, reply["CiphertextBlob"])
        verify_passphrase(volume, decrypt_data_key(new))
        try:
            with uninterrupted():
                write_token(target, new, volume.keyslots, "--token-id", volume.token_id, "--token-replace")
        except (VolumeError, KeyboardInterrupt) as error:
            # LUKS2 has two copies of its header, and the first may have been written.
            cause = str(error) or "interrupted"
            raise VolumeError(f"{cause}; {device} may now use either key; run `show` to check") from None


def add_recovery_key(device: Path) -> None:
    recovery_key = "-".join(secrets.token_hex(3) for _ in range(8))
    with locked(device, os.O_RDWR, fcntl.LOCK_EX) as target:
        _, passphrase = read_passphrase(target)
        options = (*FAST_PBKDF, "--key-file", passphrase)
        secret = Secret(recovery_key.encode())
        with uninterrupted():
            add_keyslot(target, secret, *options)
            try:
                # Without a line break, the saved output works both as a key file and when typed.
                with open(1, "wb", closefd=False) as output:
                    output.write(secret.value + (b"\n" if output.isatty() else b""))
            except OSError as error:
                cryptsetup("luksRemoveKey", *header_of(target), secret)
                raise VolumeError(f"cannot print the recovery key, so it was removed again: {error}") from None


# KMS


def generate_data_key(key: str, volume: str | None = None) -> tuple[Token, Secret]:
    """Returns a token and passphrase, by default for a new volume. Decrypt proves that the caller can open it later."""
    volume = volume or str(uuid.uuid4())
    reply = call_kms(
        region_of(key),
        "generate_data_key_without_plaintext",
        KeyId=key,
        KeySpec="AES_256",
        EncryptionContext={CONTEXT_KEY: volume},
    )
    token = Token(reply["KeyId"], volume, reply["CiphertextBlob"])
    return token, decrypt_data_key(token)


def decrypt_data_key(token: Token) -> Secret:
    """Returns the passphrase: the data key in Base64, because qemu-img accepts only text."""
    reply = call_kms(
        region_of(token.key),
        "decrypt",
        KeyId=token.key,
        CiphertextBlob=token.ciphertext,
        EncryptionContext=token.context,
    )
    return Secret(base64.b64encode(reply["Plaintext"]))


def read_passphrase(device: Path | Device, key: str | None = None) -> tuple[Volume, Secret]:
    volume = read_volume(device)
    if key and volume.token.key != key:
        raise VolumeError(f"{device} is under the key {volume.token.key}, not {key}; check the disk and the key")
    return volume, decrypt_data_key(volume.token)


def wait_for_passphrase(device: Path, key: str | None) -> tuple[Volume, Secret]:
    seconds = 1
    while True:
        try:
            return read_passphrase(device, key)
        except UnavailableError as error:
            report(f"{error}; retrying in {seconds} s")
        time.sleep(seconds)
        seconds = min(2 * seconds, RETRY_SECONDS_MAX)


def region_of(key: str) -> str:
    if arn := re.match(r"arn:[^:]+:kms:([^:]+):", key):
        return arn[1]
    return setting("AWS_REGION", "AWS_DEFAULT_REGION")


def setting(*names: str) -> str:
    for name in names:
        if value := os.environ.get(name):
            return value
    raise VolumeError(f"set {' or '.join(names)}")


def call_kms(region: str, operation: str, **parameters: object) -> dict[str, Any]:
    # Debian 12's botocore ignores these variables, and would send the request to AWS.
    endpoint = setting("AWS_ENDPOINT_URL_KMS", "AWS_ENDPOINT_URL")
    config = botocore.config.Config(
        connect_timeout=KMS_TIMEOUT_SECONDS, read_timeout=KMS_TIMEOUT_SECONDS, retries={"mode": "standard"}
    )
    errors = botocore.exceptions
    try:
        session = botocore.session.get_session()
        if not AWS_KMS.search(endpoint):
            # botocore creates another client to assume a role, which would send the token to AWS.
            session.create_client = functools.partial(session.create_client, endpoint_url=endpoint)
        client = session.create_client("kms", region, endpoint_url=endpoint, config=config)
        return dict(getattr(client, operation)(**parameters))
    except (errors.ClientError, errors.ConnectionError, errors.HTTPClientError) as error:
        raise UnavailableError(error) from None
    except errors.NoCredentialsError:
        raise VolumeError("set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or AWS_PROFILE") from None
    except (errors.BotoCoreError, ValueError) as error:
        raise VolumeError(error) from None


# LUKS headers


def header_of(path: Path | Device) -> tuple[Argument, ...]:
    """Returns the arguments with which cryptsetup accesses a header.

    cryptsetup locks an image file with flock, and would wait forever for this process. Without locks it also does not
    repair a damaged header, which would be a write to a source.
    """
    if isinstance(path, Device):
        is_read_only = fcntl.fcntl(path.descriptor, fcntl.F_GETFL) & os.O_ACCMODE == os.O_RDONLY
        if is_read_only or is_image(path):
            return "--disable-locks", path
    return (path,)


def read_metadata(path: Path | Device) -> dict[str, Any]:
    return dict(json.loads(cryptsetup("luksDump", "--dump-json-metadata", *header_of(path))))


def read_volume(path: Path | Device) -> Volume:
    if isinstance(path, Path) and not path.exists():
        raise UnavailableError(f"{path} does not exist")
    metadata = read_metadata(path) if is_luks2(path) else {"tokens": {}}
    found = kms_tokens(metadata)
    if not found:
        raise VolumeError(f"{path} is not a LUKS2 volume with a KMS token (see `bind`), or is an incomplete copy")
    try:
        [(token_id, fields)] = found.items()
        if fields["version"] != TOKEN_VERSION:
            raise VolumeError(f"the KMS token of {path} has an unknown version; upgrade Strongroom")
        keyslots, key, volume = fields["keyslots"], fields["key"], str(uuid.UUID(printable(fields["volume"])))
        if not keyslots or not KEY_ARN.fullmatch(key):
            raise ValueError
        token = Token(key, volume, base64.b64decode(fields["ciphertext"], validate=True))
    except (KeyError, TypeError, ValueError):
        raise VolumeError(f"the KMS token of {path} is invalid; run `bind` with the recovery key") from None
    if cryptsetup("luksUUID", *header_of(path)).strip() != volume:
        raise VolumeError(f"the KMS token of {path} belongs to volume {volume}; restore that UUID with cryptsetup")
    check_ciphers(path, metadata)
    return Volume(path, token, token_id, keyslots)


def kms_tokens(metadata: dict[str, Any]) -> dict[str, Any]:
    return {token_id: fields for token_id, fields in metadata["tokens"].items() if fields["type"] == TOKEN_TYPE}


def check_ciphers(name: object, metadata: dict[str, Any]) -> None:
    # A header is not authenticated. With `cipher_null`, it would accept the passphrase and store plaintext.
    areas = [keyslot["area"] for keyslot in metadata["keyslots"].values() if keyslot["type"] != "reencrypt"]
    if any(part.get("encryption") != CIPHER_NAME for part in [*areas, *metadata["segments"].values()]):
        raise VolumeError(f"{name} uses a cipher other than {CIPHER_NAME}; inspect it with `cryptsetup luksDump`")


def printable(value: object) -> str:
    if not isinstance(value, str) or not value.isprintable():
        raise ValueError
    return value


def is_luks2(path: Path | Device) -> bool:
    # cryptsetup reports an unreadable device, and any other format, in the same way.
    if isinstance(path, Path):
        os.close(open_device(path, os.O_RDONLY))
    try:
        cryptsetup("isLuks", "--type", "luks2", *header_of(path))
    except VolumeError:
        return False
    return True


def data_layout(path: Device) -> tuple[int, int]:
    """Returns the data offset and the sector size, in bytes, of a volume that can be copied."""
    metadata = read_metadata(path)
    if is_reencrypting(metadata):
        raise VolumeError(f"{path} is being re-encrypted; complete that with `cryptsetup reencrypt`")
    segment, *others = metadata["segments"].values()
    if others or segment["size"] != "dynamic" or "integrity" in segment or segment["offset"] == "0":
        raise VolumeError(f"{path} has a detached header, a fixed size or integrity protection, and cannot be copied")
    if path.size <= int(segment["offset"]):
        raise VolumeError(f"{path} is only a header, without data; specify the whole volume")
    return int(segment["offset"]), segment["sector_size"]


def is_reencrypting(metadata: dict[str, Any]) -> bool:
    return any(keyslot["type"] == "reencrypt" for keyslot in metadata["keyslots"].values())


@contextlib.contextmanager
def header_file() -> Iterator[Path]:
    """Yields the path for a detached header, which holds only encrypted keys."""
    with tempfile.TemporaryDirectory(prefix="strongroom-volume-") as folder:
        yield Path(folder) / "header"


def format_header(header: Path, target: Device, version: str, token: Token, passphrase: Secret) -> None:
    with header.open("xb") as file:
        file.truncate(HEADER_BYTES)
    layout = ("--type", version, "--uuid", token.volume, "--offset", str(HEADER_BYTES // SECTOR_BYTES))
    cryptsetup("luksFormat", *layout, *CIPHER, *FAST_PBKDF, "--key-file", passphrase, "--header", header, target)


def derive_header(header: Path, original: Volume, token: Token, passphrase: Secret) -> str:
    """Copies a header without its identity and tokens. Returns the number of a new keyslot for `passphrase`."""
    old_passphrase = decrypt_data_key(original.token)
    cryptsetup("luksHeaderBackup", "--header-backup-file", header, *header_of(original.path))
    header.chmod(0o600)
    metadata = read_metadata(header)
    for token_id in metadata["tokens"]:
        cryptsetup("token", "remove", "--token-id", token_id, header)
    for keyslot in metadata["keyslots"].keys() - {original.keyslots[0]}:
        cryptsetup("luksKillSlot", header, keyslot)
    cryptsetup("luksChangeKey", *FAST_PBKDF, "--key-file", old_passphrase, header, passphrase)
    cryptsetup("luksUUID", "--uuid", token.volume, header)
    cryptsetup("config", "--label", "", "--subsystem", "", header)
    return only_keyslot(header)


def only_keyslot(header: Path) -> str:
    [keyslot] = read_metadata(header)["keyslots"]
    return str(keyslot)


def add_keyslot(path: Path | Device, passphrase: Secret, *options: Argument) -> None:
    try:
        cryptsetup("luksAddKey", *options, *header_of(path), passphrase)
    except VolumeError as error:
        raise VolumeError(f"{error} If the header is full, free a keyslot with `cryptsetup luksKillSlot`.") from None


def add_token(header: Path, token: Token, passphrase: Secret) -> None:
    write_token(header, token, [only_keyslot(header)])
    verify_passphrase(read_volume(header), passphrase)


def write_token(path: Path | Device, token: Token, keyslots: list[str], *options: str) -> None:
    fields = {
        "type": TOKEN_TYPE,
        "keyslots": keyslots,
        "version": TOKEN_VERSION,
        "key": token.key,
        "volume": token.volume,
        "ciphertext": base64.b64encode(token.ciphertext).decode(),
    }
    cryptsetup("token", "import", *options, "--json-file", Secret(json.dumps(fields).encode()), *header_of(path))


def verify_passphrase(volume: Volume, passphrase: Secret) -> None:
    cryptsetup("open", "--test-passphrase", *unlock_options(volume, passphrase), *header_of(volume.path))


def unlock_options(volume: Volume, passphrase: Secret) -> tuple[Argument, ...]:
    keyslot = ("--key-slot", *volume.keyslots) if len(volume.keyslots) == 1 else ()
    return *keyslot, "--key-file", passphrase


# Existing volumes


def read_existing_passphrase(device: Path, key_file: Path | None) -> Secret:
    """Reads a whole key file, or else one line, as cryptsetup does."""
    if key_file:
        with key_file.open("rb") as file:
            value = file.read(KEY_FILE_BYTES_MAX + 1)
    elif not sys.stdin:
        value = b""
    elif sys.stdin.isatty():
        try:
            value = os.fsencode(getpass.getpass(f"Passphrase or recovery key of {device}: "))
        except EOFError:
            value = b""
        except UnicodeError:
            raise VolumeError("the passphrase is not in the locale's encoding; pass --key-file") from None
    else:
        value = sys.stdin.buffer.readline(KEY_FILE_BYTES_MAX + 1).removesuffix(b"\n")
    if not 0 < len(value) <= KEY_FILE_BYTES_MAX:
        raise VolumeError(f"the passphrase must have 1 to {KEY_FILE_BYTES_MAX} bytes; type it, or pass --key-file")
    return Secret(value)


def bind_header(path: Path | Device, key: str, volume: str, existing: Secret) -> None:
    """Adds a keyslot and its token, which replace those of an earlier KMS key. Each step leaves a valid header."""
    metadata = read_metadata(path)
    check_ciphers("the volume", metadata)
    if is_reencrypting(metadata):
        raise VolumeError("the volume is being re-encrypted; complete that with `cryptsetup reencrypt`")
    if any(segment["offset"] == "0" for segment in metadata["segments"].values()):
        raise VolumeError("`open` cannot use a detached header; specify a volume that contains its header")
    keyslot = next((str(n) for n in range(KEYSLOTS_MAX) if str(n) not in metadata["keyslots"]), None)
    if keyslot is None:
        raise VolumeError("the volume has no free keyslot; remove one with `cryptsetup luksKillSlot`")
    old_tokens = kms_tokens(metadata)
    old_keyslots = {slot for fields in old_tokens.values() for slot in fields["keyslots"]}
    obsolete = {slot for slot in data_key_keyslots(path) if not opens_keyslot(path, slot, existing)}
    token, passphrase = generate_data_key(key, volume)
    with uninterrupted():
        options = (*FAST_PBKDF, "--key-slot", keyslot, "--key-file", existing)
        add_keyslot(path, passphrase, *options)
        replacing = ("--token-id", old_tokens.popitem()[0], "--token-replace") if old_tokens else ()
        write_token(path, token, [keyslot], *replacing)
        for token_id in old_tokens:
            cryptsetup("token", "remove", "--token-id", token_id, *header_of(path))
        verify_passphrase(read_volume(path), passphrase)
        for slot in obsolete:
            cryptsetup("luksKillSlot", *header_of(path), slot)
    for slot in sorted(old_keyslots - obsolete):
        report(f"kept keyslot {slot} of the old token; if nobody uses it, remove it with `cryptsetup luksKillSlot`")


def data_key_keyslots(path: Path | Device) -> list[str]:
    """Returns the keyslots that the token's data key provably opens. A token may also name a person's keyslot."""
    try:
        volume, passphrase = read_passphrase(path)
    except VolumeError:
        return []
    return [slot for slot in volume.keyslots if opens_keyslot(path, slot, passphrase)]


def opens_keyslot(path: Path | Device, keyslot: str, passphrase: Secret) -> bool:
    try:
        cryptsetup("open", "--test-passphrase", "--key-slot", keyslot, "--key-file", passphrase, *header_of(path))
    except VolumeError as error:
        if error.status != WRONG_PASSPHRASE:
            raise
        return False
    return True


@contextlib.contextmanager
def converted_header(target: Device, volume: str) -> Iterator[Path]:
    """Yields a LUKS2 copy of a LUKS1 header, which has no room for tokens, and then writes it to the volume."""
    [sectors] = LUKS1_DATA_OFFSET.unpack(os.pread(target.descriptor, LUKS1_DATA_OFFSET.size, 0))
    offset = sectors * SECTOR_BYTES
    if not 0 < offset < target.size:
        raise VolumeError(f"{target} is only a header, without data; specify the whole volume")
    # The keyslots end within the first chunk.
    original = read_chunk(target, 0)[:offset]
    with header_file() as header:
        with header.open("xb") as file:
            file.write(original)
            file.truncate(offset)
        try:
            cryptsetup("convert", "--type", "luks2", header)
        except VolumeError as error:
            raise VolumeError(f"{error} If the header is too small, `encrypt` the opened volume instead.") from None
        yield header
        os.truncate(header, len(original))
        # cryptsetup does not lock a LUKS1 block device, so someone may have added a passphrase meanwhile.
        if not read_chunk(target, 0).startswith(original):
            raise VolumeError(f"another program changed the header of {target}; repeat the command")
        # The conversion moves the keyslots, so a partial write destroys them. SIGKILL can cut a write short, so
        # another session makes it. Only a backup helps after a power failure.
        with uninterrupted(), header.open("rb") as converted:
            backup = save_durably(original, volume)
            operands = (f"of=/dev/fd/{target.descriptor}", f"bs={CHUNK_BYTES}", "conv=notrunc,fsync", "status=none")
            descriptors = [target.descriptor]
            if subprocess.call(["dd", *operands], stdin=converted, pass_fds=descriptors, start_new_session=True):
                raise VolumeError(f"cannot write {target}; restore {backup} with `cryptsetup luksHeaderRestore`")
            backup.unlink()
    report(f"converted {target} from LUKS1 to LUKS2")


def save_durably(header: bytes, volume: str) -> Path:
    """The name contains the UUID, because restoring another volume's header would destroy the keyslots."""
    descriptor, name = tempfile.mkstemp(prefix=f"strongroom-volume-{volume}-", suffix=".header", dir=BACKUP_FOLDER)
    try:
        with open(descriptor, "wb") as file:
            file.write(header)
            file.flush()
            os.fsync(descriptor)
    except OSError as error:
        Path(name).unlink()
        raise VolumeError(f"cannot save the header in {BACKUP_FOLDER}: {error.strerror}; nothing has changed") from None
    folder = os.open(BACKUP_FOLDER, os.O_RDONLY)
    try:
        os.fsync(folder)
    finally:
        os.close(folder)
    return Path(name)


# Devices


@contextlib.contextmanager
def opened_source(path: Path, target: Path) -> Iterator[Device]:
    if path.exists() and target.exists() and path.samefile(target):
        raise VolumeError("the source and the target must be different devices")
    with locked(path, os.O_RDONLY, fcntl.LOCK_SH) as source, claimed(source):
        if not source.size:
            raise VolumeError(f"{path} is empty")
        yield source


@contextlib.contextmanager
def opened_target(path: Path, size_min: int, *, erase: bool) -> Iterator[Device]:
    if not path.exists():
        raise VolumeError(f"{path} does not exist; use a disk, or create an image file of at least {size_min} bytes")
    with locked(path, os.O_RDWR, fcntl.LOCK_EX) as target:
        with claimed(target):
            if target.size < size_min:
                raise VolumeError(f"{path} has {target.size} bytes, but needs at least {size_min}")
            if not erase and not is_blank(target):
                raise VolumeError(f"{path} holds data; pass --erase to overwrite it")
        yield target


def open_device(path: Path, mode: int) -> int:
    kind = path.stat().st_mode
    if not stat.S_ISREG(kind) and not stat.S_ISBLK(kind):
        raise VolumeError(f"{path} is neither a block device nor a regular file")
    return os.open(path, mode)


@contextlib.contextmanager
def locked(path: Path, mode: int, lock: int) -> Iterator[Device]:
    """Opens a device and keeps concurrent runs of this program from writing to it."""
    descriptor = open_device(path, mode)
    try:
        deadline = time.monotonic() + LOCK_SECONDS_MAX
        while not try_lock(descriptor, lock):
            if time.monotonic() > deadline:
                raise VolumeError(f"{path} is locked by another program")
            time.sleep(0.1)
        size = os.lseek(descriptor, 0, os.SEEK_END)
        if size % SECTOR_BYTES:
            raise VolumeError(f"the size of {path} must be a multiple of {SECTOR_BYTES} bytes")
        yield Device(path, descriptor, size)
    finally:
        os.close(descriptor)


def try_lock(descriptor: int, lock: int) -> bool:
    try:
        fcntl.flock(descriptor, lock | fcntl.LOCK_NB)
    except BlockingIOError:
        return False
    return True


@contextlib.contextmanager
def claimed(device: Device) -> Iterator[None]:
    """Fails if the device is in use, and keeps a block device from being mounted or mapped meanwhile."""
    refuse_loop_devices(device)
    refuse_range_locks(device)
    try:
        # open(2): without O_CREAT, O_EXCL claims a block device. Linux ignores it for regular files.
        claim = os.open(f"/dev/fd/{device.descriptor}", os.O_RDONLY | os.O_EXCL)
    except OSError as error:
        if error.errno == errno.EBUSY:
            raise VolumeError(f"{device.path} is in use; unmount or close it first") from None
        raise
    try:
        yield
    finally:
        os.close(claim)


def refuse_range_locks(device: Device) -> None:
    """Fails if another program has locked a byte range, as QEMU does for its disks. flock does not see such locks."""
    whole_file = FLOCK.pack(fcntl.F_WRLCK, os.SEEK_SET, 0, 0, 0)
    kind, *_ = FLOCK.unpack(fcntl.fcntl(device.descriptor, fcntl.F_OFD_GETLK, whole_file))
    if kind != fcntl.F_UNLCK:
        raise VolumeError(f"{device.path} is in use by another program; stop its virtual machine first")


def refuse_loop_devices(device: Device) -> None:
    """Fails if a loop device shares the device's storage. Loop devices make no claim, so O_EXCL misses them."""
    paths: list[Argument] = [device]
    if backing_file := block_attribute(device, "loop/backing_file"):
        paths.append(backing_file)
    listing = ("--list", "--noheadings", "--output", "NAME", "--associated")
    loops = {loop for path in paths for loop in run("losetup", *listing, path).split()}
    if others := sorted(loops - {os.readlink(f"/dev/fd/{device.descriptor}")}):
        raise VolumeError(f"{device.path} is in use by {', '.join(others)}; close or detach it first")


def block_attribute(device: Device, name: str) -> str | None:
    number = os.fstat(device.descriptor).st_rdev
    path = Path(f"/sys/dev/block/{os.major(number)}:{os.minor(number)}/{name}")
    return os.fsdecode(path.read_bytes()).removesuffix("\n") if path.exists() else None


def logical_sector_bytes(device: Device) -> int:
    # A partition has the queue of its disk.
    size = block_attribute(device, "queue/logical_block_size") or block_attribute(device, "../queue/logical_block_size")
    return int(size or SECTOR_BYTES)


def is_image(device: Device) -> bool:
    return stat.S_ISREG(os.fstat(device.descriptor).st_mode)


def is_blank(device: Device) -> bool:
    """Reads the whole device, because raw databases and volumes with detached headers have no signature."""
    is_file = is_image(device)
    if not is_file:
        report(f"checking that {device.path} contains only zeros; --erase skips this check")
    offset = 0
    while offset < device.size:
        if is_file and (offset := skip_hole(device, offset)) == device.size:
            break
        chunk = read_chunk(device, offset)
        if chunk != ZEROS[: len(chunk)]:
            return False
        offset += len(chunk)
    return True


def skip_hole(device: Device, offset: int) -> int:
    try:
        return os.lseek(device.descriptor, offset, os.SEEK_DATA)
    except OSError as error:
        if error.errno == errno.ENXIO:
            return device.size
        raise


def read_chunk(device: Device, offset: int) -> bytes:
    if chunk := os.pread(device.descriptor, min(CHUNK_BYTES, device.size - offset), offset):
        return chunk
    raise VolumeError(f"{device.path} shrank while it was being read")


def write_all(target: Device, data: bytes, offset: int) -> None:
    written = 0
    try:
        while written < len(data):
            written += os.pwrite(target.descriptor, memoryview(data)[written:], offset + written)
    except OSError as error:
        raise VolumeError(f"cannot write {target}: {error.strerror}; repeat the command with --erase") from None


def wipe(target: Device) -> None:
    """Removes old headers and signatures, including those that GPT and RAID keep at the end of a disk."""
    run("wipefs", "--all", "--force", "--lock=no", target)
    write_all(target, bytes(min(HEADER_BYTES, target.size)), 0)
    os.fsync(target.descriptor)


def write_header(target: Device, header: Path) -> None:
    os.fsync(target.descriptor)
    write_all(target, header.read_bytes(), 0)
    os.fsync(target.descriptor)


def copy_bytes(source: Device, target: Device, offset: int) -> None:
    while offset < source.size:
        chunk = read_chunk(source, offset)
        write_all(target, chunk, offset)
        offset += len(chunk)
    os.fsync(target.descriptor)


def copy_encrypting(source: Device, target: Device, passphrase: Secret) -> None:
    secret = Secret(passphrase.value, prefix="secret,id=passphrase,file=")
    output = f"driver=luks,key-secret=passphrase,file.filename=/dev/fd/{target.descriptor}"
    options = ("-n", "-S", "0", "-f", "raw", "--object", secret, "--target-image-opts")
    run("qemu-img", "convert", *options, source, output, devices=(target,))


def replace_volume_key(header: Path, target: Device, keyslot: str, passphrase: Secret) -> None:
    # An interrupted copy is discarded, so it needs no journal.
    options = ("--force-offline-reencrypt", "--resilience", "none", *FAST_PBKDF, "--key-slot", keyslot)
    cryptsetup("reencrypt", *options, "--key-file", passphrase, "--header", header, target)
    # cryptsetup can report success when a signal pauses it.
    if is_reencrypting(read_metadata(header)):
        raise VolumeError(f"the copy was interrupted; repeat it with --erase to overwrite {target.path}")


# Processes


def cryptsetup(*arguments: Argument) -> str:
    return run("cryptsetup", "--batch-mode", *arguments)


def run(program: str, *arguments: Argument, devices: tuple[Device, ...] = ()) -> str:
    """Returns a program's output. It inherits the devices among its arguments, and `devices`."""
    command, descriptors = [program], [device.descriptor for device in devices]
    with contextlib.ExitStack() as pipes:
        for argument in arguments:
            if isinstance(argument, Secret):
                descriptors.append(pipes.enter_context(pipe_with(argument.value)))
                command.append(f"{argument.prefix}/dev/fd/{descriptors[-1]}")
            elif isinstance(argument, Device):
                descriptors.append(argument.descriptor)
                command.append(f"/dev/fd/{argument.descriptor}")
            else:
                command.append(str(argument))
        environment = {name: value for name, value in os.environ.items() if not name.startswith("AWS_")}
        result = subprocess.run(
            command, stdin=subprocess.DEVNULL, capture_output=True, pass_fds=descriptors, env=environment, check=False
        )
    if result.returncode:
        message = result.stderr.decode(errors="replace").strip() or f"exit status {result.returncode}"
        raise VolumeError(f"{program} failed: {message}", result.returncode)
    return result.stdout.decode(errors="replace")


@contextlib.contextmanager
def pipe_with(value: bytes) -> Iterator[int]:
    """Yields the read end of a pipe that contains `value`."""
    reader, writer = os.pipe()
    try:
        with os.fdopen(writer, "wb") as file:
            if len(value) > fcntl.fcntl(writer, fcntl.F_GETPIPE_SZ):
                fcntl.fcntl(writer, fcntl.F_SETPIPE_SZ, len(value))
            file.write(value)
        yield reader
    finally:
        os.close(reader)


def require_programs(*programs: str) -> None:
    for program in programs:
        if not shutil.which(program):
            raise VolumeError(f"{program} is missing; install {PACKAGES[program]}")


def reserve_standard_descriptors() -> None:
    """Keeps a device from getting descriptor 0, 1 or 2, which `run` replaces in the programs that it starts."""
    while (descriptor := os.open(os.devnull, os.O_RDONLY)) <= 2:
        pass
    os.close(descriptor)


def raise_on_stop_signals() -> None:
    """An exception also ends the running program and removes the detached header. `nohup` keeps its effect."""
    for number in STOP_SIGNALS:
        if signal.getsignal(number) != signal.SIG_IGN:
            signal.signal(number, signal.default_int_handler)


@contextlib.contextmanager
def uninterrupted() -> Iterator[None]:
    """Delays the signals that stop this process and the programs that it starts."""
    previous = signal.pthread_sigmask(signal.SIG_BLOCK, STOP_SIGNALS)
    try:
        yield
    finally:
        signal.pthread_sigmask(signal.SIG_SETMASK, previous)


def protect_memory() -> None:
    """Keeps data keys out of core dumps and, where the limit on locked memory allows it, out of swap."""
    resource.setrlimit(resource.RLIMIT_CORE, (0, 0))
    # core(5): the limit does not apply to a dump that is piped to a program. Child processes inherit the filter.
    with contextlib.suppress(FileNotFoundError):
        Path("/proc/self/coredump_filter").write_text("0")
    current_future_on_fault = 1 | 2 | 4
    with contextlib.suppress(ValueError):
        resource.setrlimit(resource.RLIMIT_MEMLOCK, (resource.RLIM_INFINITY, resource.RLIM_INFINITY))
    # Under a finite limit, locking future pages would make allocations fail.
    is_unlimited = resource.getrlimit(resource.RLIMIT_MEMLOCK)[0] == resource.RLIM_INFINITY or has_ipc_lock()
    if not is_unlimited or ctypes.CDLL(None).mlockall(current_future_on_fault):
        report("warning: cannot lock memory, so keys may reach swap; run as root")


def has_ipc_lock() -> bool:
    cap_ipc_lock = 1 << 14
    [capabilities] = re.findall(r"^CapEff:\s*(\w+)$", Path("/proc/self/status").read_text(), re.MULTILINE)
    return bool(int(capabilities, 16) & cap_ipc_lock)


def report(message: str) -> None:
    # If standard error is closed, print would use standard output, which may be receiving a recovery key.
    if sys.stderr:
        print(f"strongroom-volume: {message}", file=sys.stderr)


# Command line


def device_path(text: str) -> Path:
    if not text:
        raise argparse.ArgumentTypeError("the path is empty")
    # Other programs cannot mistake an absolute path for an option.
    return Path(text).absolute()


def mapping_name(text: str) -> str:
    if not re.fullmatch(r"\w[\w.-]{0,126}", text, re.ASCII):
        raise argparse.ArgumentTypeError("use at most 127 letters, digits, dots, hyphens and underscores")
    return text


def key_arn(text: str) -> str:
    if not KEY_ARN.fullmatch(text):
        raise argparse.ArgumentTypeError("expected a key ARN, as printed by `show`")
    return text


def parser() -> argparse.ArgumentParser:
    root = argparse.ArgumentParser(
        prog="strongroom-volume",
        description="Manages LUKS2 volumes under KMS keys.",
        epilog="Set AWS_ENDPOINT_URL and AWS credentials. A key ARN selects the Region; otherwise AWS_REGION does.",
    )
    commands = root.add_subparsers(required=True, metavar="COMMAND")
    arguments: dict[str, dict[str, Any]] = {
        "source": {"type": device_path, "help": "the block device or raw image file to read"},
        "device": {"type": device_path, "help": "the volume's block device or raw image file"},
        "name": {"type": mapping_name, "help": "the name to create in /dev/mapper"},
        "--key": {"required": True, "help": "the ID, ARN or alias of a symmetric KMS key"},
        "--expect-key": {"dest": "key", "type": key_arn, "help": "refuse a volume that is not under this key ARN"},
        "--key-file": {"type": device_path, "help": "a file whose whole content is the volume's passphrase"},
        "--erase": {"action": "store_true", "help": "overwrite the device even if it holds data"},
        "--wait": {"action": "store_true", "help": "retry until the device exists and KMS decrypts its key"},
    }
    for name, function, names, summary in [
        ("create", create, "device --key --erase", "create an empty volume and print its UUID"),
        ("open", open_volume, "device name --expect-key --wait", "map a volume to /dev/mapper/NAME"),
        ("check", check, "device", "verify that KMS unlocks a volume, without mapping it"),
        ("show", show, "device", "print a volume's UUID and KMS key as JSON"),
        ("encrypt", encrypt, "source device --key --erase", "copy an unencrypted disk to a new volume"),
        ("copy", copy, "source device --key --erase", "copy a volume under a new volume key and any KMS key"),
        ("bind", bind, "device --key --key-file", "put a LUKS volume under a KMS key, given one of its passphrases"),
        ("change-key", change_key, "device --key", "re-encrypt a volume's data key under another KMS key"),
        ("add-recovery-key", add_recovery_key, "device", "add and print a passphrase that works without KMS"),
    ]:
        command = commands.add_parser(name, help=summary, description=summary, allow_abbrev=False)
        command.set_defaults(function=function)
        for argument in names.split():
            command.add_argument(argument, **arguments[argument])
    return root


def main() -> int:
    reserve_standard_descriptors()
    arguments = vars(parser().parse_args())
    os.environ["PATH"] = os.pathsep.join([*os.get_exec_path(), "/usr/sbin", "/sbin"])
    os.environ.setdefault("AWS_EC2_METADATA_DISABLED", "true")
    raise_on_stop_signals()
    try:
        protect_memory()
        require_programs("cryptsetup", "losetup", "wipefs")
        arguments.pop("function")(**arguments)
    except (VolumeError, OSError) as error:
        report(str(error))
        return 1
    except KeyboardInterrupt:
        report("interrupted")
        return 130
    return 0


if __name__ == "__main__":
    sys.exit(main())
