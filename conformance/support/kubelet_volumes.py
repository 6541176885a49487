"""Volumes with the owners, modes and links that the kubelet gives them."""

import os
import shutil
import stat
import tempfile
from pathlib import Path

from chart import Object


def apply_group(volume: Path, security: Object) -> None:
    """Applies a pod's fsGroup to a writable volume, as the kubelet does before each start of the pod."""
    group, root, folder_bits = security["fsGroup"], volume.stat(), stat.S_ISGID | 0o770
    matches = root.st_gid == group and root.st_mode & folder_bits == folder_bits
    if matches and security.get("fsGroupChangePolicy") == "OnRootMismatch":
        return
    for path in [volume, *volume.rglob("*")]:
        os.chown(path, -1, group)
        path.chmod(path.stat().st_mode | (folder_bits if path.is_dir() else 0o660))


def format_disk(volume: Path) -> None:
    """Creates what a new ext4 volume has."""
    (volume / "lost+found").mkdir(0o700, parents=True)


def project(volume: Path, files: dict[str, bytes], mode: int, group: int) -> None:
    """Writes or updates a Secret or ConfigMap. Its files belong to root, and one link switches them all."""
    current = volume / "..data"
    previous = current.resolve() if current.exists() else None
    if previous and files == {path.name: path.read_bytes() for path in previous.iterdir()}:
        return
    volume.mkdir(exist_ok=True)
    version = Path(tempfile.mkdtemp(prefix="..", dir=volume))
    for name, content in files.items():
        (version / name).write_bytes(content)
    for path, bits in [(volume, 0o3777), (version, 0o2755), *((version / name, mode | 0o440) for name in files)]:
        os.chown(path, 0, group)
        path.chmod(bits)
    (volume / "..data_tmp").symlink_to(version.name)
    (volume / "..data_tmp").rename(current)
    for name in files:
        if not (volume / name).is_symlink():
            (volume / name).symlink_to(f"..data/{name}")
    if previous:
        shutil.rmtree(previous)
