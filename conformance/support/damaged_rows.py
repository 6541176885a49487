"""Damages rows in the SQLite file of a server, as a failing disk would."""

import contextlib
import pathlib
import sqlite3
from collections.abc import Iterable, Iterator

# The first byte of a row's key, from crates/daemon/store/src/sealed.rs.
TABLES = {
    "Keys": 1,
    "Policies": 2,
    "Accounts": 6,
    "AccessKeys": 7,
    "Timers": 8,
    "Clock": 9,
    "AuditKeys": 22,
    "Trails": 23,
    "Series": 26,
    "HsmClusters": 53,
    "Secrets": 80,
    "SecretValues": 81,
    "SecretTimers": 82,
    "KeyStores": 90,
    "Alarms": 110,
    "AlarmHistory": 111,
    "CustomMetrics": 116,
    "CertificateAuthorities": 120,
    "Certificates": 122,
    "Revocations": 123,
    "ManagedCertificates": 136,
    "Backups": 140,
    "Restores": 141,
    "DeferredUses": 232,
}
# Offsets in a value. The anchor covers the salt, while damage to the tag shows only on decryption.
SALT, TAG = 1, -1


def rows(data: pathlib.Path, table: str) -> set[bytes]:
    """Returns the keys of a table's rows."""
    with contextlib.closing(sqlite3.connect(data / "store.db", timeout=60)) as store:
        return {key for (key,) in store.execute("SELECT key FROM kv") if key[0] == TABLES[table]}


def flip(data: pathlib.Path, keys: Iterable[bytes], offset: int = TAG) -> None:
    """Inverts one bit of each row's value."""
    with contextlib.closing(sqlite3.connect(data / "store.db", timeout=60)) as store, store:
        store.execute("PRAGMA synchronous=OFF")
        for key in keys:
            [(value,)] = store.execute("SELECT value FROM kv WHERE key = ?", [key])
            changed = bytearray(value)
            changed[offset] ^= 1
            store.execute("UPDATE kv SET value = ? WHERE key = ?", [changed, key])


@contextlib.contextmanager
def damaged(data: pathlib.Path, keys: set[bytes], offset: int = TAG) -> Iterator[None]:
    """Damages the rows, and repairs them afterwards."""
    assert keys
    flip(data, keys, offset)
    yield
    flip(data, keys, offset)
