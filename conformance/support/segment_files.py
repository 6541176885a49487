"""Reads the segments of an audit log, which the server may compress at any time after they are closed."""

import functools
import pathlib
import subprocess

# The end of the magic number of a skippable Zstandard frame, which begins a compressed segment.
_SKIPPABLE = b"\x2a\x4d\x18"


def is_compressed(stored: bytes) -> bool:
    return stored[1:4] == _SKIPPABLE


def read_plain(path: pathlib.Path) -> bytes:
    """Returns the content of any file, decompressed if it is an intact compressed segment."""
    stored = path.read_bytes()
    return _decompress(stored) if path.suffix == ".log" and is_compressed(stored) else stored


@functools.lru_cache(maxsize=64)
def _decompress(stored: bytes) -> bytes:
    done = subprocess.run(["zstd", "-dc"], input=stored, capture_output=True, check=False)
    return stored if done.returncode else done.stdout
