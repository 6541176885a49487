"""Snapshots of a server's machine, and the remedies that a reverted server prints."""

import pathlib
import re
import shutil
import tempfile
from unittest import mock

from journal_site import new_key, wait_for_digest_key
from nodes import Node


def take_snapshot(node: Node) -> None:
    """Copies the data folder with its anchor, and starts the server again."""
    wait_for_digest_key(node)
    node.stop()
    shutil.copytree(node.data, node.folder / "snapshot", ignore=shutil.ignore_patterns("*.sock"))
    node.start()


def revert(node: Node) -> None:
    """Kills the server, and puts its snapshot back. As on a reverted disk, the folder keeps its inode."""
    node.kill()
    aside = pathlib.Path(tempfile.mkdtemp(dir=node.folder))
    for entry in list(node.data.iterdir()):
        entry.rename(aside / entry.name)
    shutil.copytree(node.folder / "snapshot", node.data, dirs_exist_ok=True)


def add_unjournaled_key(node: Node) -> str:
    """Runs a stopped server once without its backup target, so that its store has a key of its own."""
    with mock.patch.dict(node.settings, {"backup": {}, "backup.s3": {}}):
        node.configure()
        node.start()
        key = new_key(node)
        node.stop()
    node.configure()
    return key


def remedies(text: str) -> list[list[str]]:
    """Returns the arguments of each command for this server that a message names. `Node` adds `--config` again."""
    return [command.split() for command in re.findall(r"`strongroom ([^`]+?)(?: --config server\.toml)?`", text)]


def remedy(node: Node, condition: str) -> list[str]:
    """Waits for a health condition, and returns the first command of its next step."""
    return remedies(node.reports(condition)["next_step"])[0]


def key_state(node: Node, key: str) -> str:
    return str(node.connect("kms").describe_key(KeyId=key)["KeyMetadata"]["KeyState"])
