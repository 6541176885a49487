"""Loses keys and secrets of a production server, and brings them back with `backup recover`."""

import contextlib
import os
import pty
import shutil
import subprocess
from collections.abc import Iterator

import dev_server
from journal_site import accept
from nodes import Client, Node

REASON = "ticket 4711"


def back_up(node: Node) -> None:
    node.command("backup", "saved", "--force")


def recover(node: Node, name: str, *options: str, status: int = 0) -> str:
    """Recovers from the file of `back_up`, unless `options` name a source."""
    source = options or ("--from", "saved")
    authority = ("--reason", REASON, "--secret-file", "../secret")
    return node.command("backup", "recover", name, *source, *authority, status=status)


def agree_on_terminal(node: Node, words: list[str], question: bytes) -> str:
    """Runs a command, types each share and then yes, and returns its standard output."""
    terminal, device = pty.openpty()
    with subprocess.Popen(
        [node.program, *words], cwd=node.folder, stdin=device, stderr=device, stdout=subprocess.PIPE
    ) as command:
        os.close(device)
        shares = [(b"Share: ", share) for share in (node.nodes.folder / "secret").read_bytes().split()]
        for prompt, answer in [*shares, (question, b"y")]:
            shown = b""
            while prompt not in shown:
                shown += os.read(terminal, 4096)
            os.write(terminal, answer + b"\r")
        printed = command.communicate()[0]
    os.close(terminal)
    return printed.decode()


@contextlib.contextmanager
def lost(node: Node) -> Iterator[None]:
    """Rolls the server back afterwards, so that only the file of `back_up` has the changes."""
    node.command("backup", "before", "--force")
    yield
    back_up(node)
    node.stop()
    shutil.rmtree(node.data)
    accept(node, node.command("restore", "before"))


def in_europe(node: Node, service: str) -> Client:
    return dev_server.client(node.endpoint, service, node.nodes.root, "eu-west-1")


def create_key(kms: Client, **settings: object) -> str:
    return str(kms.create_key(**settings)["KeyMetadata"]["Arn"])


def state(kms: Client, key: str) -> str:
    return str(kms.describe_key(KeyId=key)["KeyMetadata"]["KeyState"])
