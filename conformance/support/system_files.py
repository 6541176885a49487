"""Gives one server system files of its own, such as another machine ID."""

import pathlib
import shlex
import subprocess

import pytest
from nodes import Node


def replace_system_file(node: Node, path: str, content: str) -> pathlib.Path:
    """Shows `content` at `path` to the node's later processes. Returns the file that holds it."""
    file = node.folder / f"own-{pathlib.Path(path).name}"
    file.write_text(content)
    mount_for(node, file, path)
    return file


def mount_for(node: Node, source: pathlib.Path, path: str) -> None:
    """Shows the file or folder `source` at `path` to the node's later processes."""
    wrapper = node.folder / f"with-{pathlib.Path(path).name}"
    mount = f'mount --no-mtab --bind {shlex.join([str(source), path])} && exec "$@"'
    private = ["unshare", "--mount", "sh", "-c", mount, "sh"]
    if subprocess.run([*private, "true"], capture_output=True, check=False).returncode:
        pytest.skip(f"replacing {path} needs that file, and a mount namespace")
    wrapper.write_text(f'#!/bin/sh\nexec {shlex.join([*private, node.program])} "$@"\n')
    wrapper.chmod(0o700)
    node.program = str(wrapper)
