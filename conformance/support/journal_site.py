"""Production servers that share a backup target with a journal."""

import contextlib
import errno
import fcntl
import json
import os
import pathlib
import shutil
import subprocess
import time
from collections.abc import Callable, Iterator
from typing import Any
from unittest import mock

import pytest
from deployment import STORE_KEYS
from etcd import Etcd
from nodes import Node, Nodes, partition
from relay import Relay

BUCKET = "backups"
SECONDS_MAX = 120
# A single member has nobody to wait for.
FAST_ELECTION = ("--heartbeat-interval=10", "--election-timeout=100")


class Site(Nodes):
    """Its target is the folder `target`, until `use_bucket`. Its etcd is not started."""

    def __init__(self, folder: pathlib.Path) -> None:
        super().__init__(folder, Etcd(folder / "etcd", flags=FAST_ELECTION))
        self.callback(self.etcd.close)
        self._disk = folder / "backup-disk"
        self._disk.mkdir()
        self.target = self._disk / "target"
        self.tables: dict[str, dict[str, object]] = {"backup": {"folder": str(self.target)}}
        self._away = folder / "away"
        self._uplink: Relay | None = None

    def use_bucket(self, port: int, keys: tuple[str, str] = STORE_KEYS) -> None:
        self._uplink = self.enter_context(Relay(port))
        store: dict[str, object] = {"endpoint": f"http://127.0.0.1:{self._uplink.port}", "region": "us-east-1"}
        for setting, key in zip(("access_key_id_file", "secret_access_key_file"), keys, strict=True):
            (self.folder / setting).write_text(key)
            store[setting] = str(self.folder / setting)
        self.tables = {"backup": {"bucket": BUCKET, "prefix": self.folder.name}, "backup.s3": store}

    def node(self, name: str, **backup: object) -> Node:
        """A cluster node without data. `backup` has further settings of its `[backup]` table."""
        node = self.add(name)
        node.settings |= {table: dict(values) for table, values in self.tables.items()}
        node.settings["backup"] |= {"journal": "required", **backup}
        node.configure()
        return node

    def single(self, name: str, **backup: object) -> Node:
        """A single server without data."""
        node = self.node(name, **backup)
        node.settings["cluster"] = {}
        node.configure()
        return node

    def begin(self, node: Node) -> Node:
        """Initializes and starts the first server, and waits for its first backup."""
        self.admit(node)
        wait(node, lambda: node.status()["backup"].get("last"))
        return node

    @contextlib.contextmanager
    def outage(self) -> Iterator[None]:
        """The folder disappears, or requests to the bucket hang and arrive afterwards."""
        with contextlib.ExitStack() as stack:
            if self._uplink:
                stack.enter_context(partition([self._uplink]))
            else:
                # With its parent, or a server that is just starting would create it.
                stack.callback(self._disk.rename(self._away).rename, self._disk)
            yield

    def restore(self, node: Node, *options: str) -> str:
        """Runs `restore`, which reaches the target even during an outage."""
        direct = {"endpoint": f"http://127.0.0.1:{self._uplink.target}"} if self._uplink else {}
        with mock.patch.dict(node.settings.get("backup.s3", {}), direct):
            node.configure()
            moved = self._away / self.target.name
            printed = node.command("restore", *([str(moved)] if moved.exists() else []), *options)
        node.configure()
        return printed

    def restored(self, name: str, until: str = "end") -> Node:
        """A new server that serves the target's state, on hold."""
        node = self.single(name)
        accept(node, self.restore(node, "--until", until))
        return node

    def files(self) -> list[pathlib.Path]:
        return sorted(self.target.glob("journal-*/*.journal"))

    def file(self, number: int) -> pathlib.Path:
        return self.files()[-1].with_stem(f"{number:012}")


def wait(node: Node, condition: Callable[[], object]) -> None:
    """Polls while the node runs, at first more often than `eventually`."""
    start = time.monotonic()
    while not condition():
        waited = time.monotonic() - start
        assert node.process.poll() is None and waited < SECONDS_MAX, f"{node.status()}\n{node.log()[-3000:]}"
        time.sleep(min(0.01 + waited / 10, 0.5))


def open_restored(node: Node) -> None:
    """Starts a restored server, and waits until it can be accepted."""
    (node.folder / "server.log").unlink(missing_ok=True)
    node.spawn()
    wait(node, node.awaits_acceptance)


def accept(node: Node, printed: str) -> None:
    """Starts a restored server, and runs the command that `restore` printed."""
    open_restored(node)
    node.command("anchor", "accept", "--backup", printed.split("--backup ")[-1].split()[0])
    wait(node, node.is_ready)


def destroy(*nodes: Node) -> None:
    """Kills the nodes at once, and deletes their data."""
    for node in nodes:
        node.process.kill()
    for node in nodes:
        node.kill()
        # Its key process and HSMs may still be creating and removing files.
        while node.data.exists():
            try:
                shutil.rmtree(node.data)
            except OSError as error:
                if error.errno not in (errno.ENOENT, errno.ENOTEMPTY):
                    raise


def journal(node: Node) -> dict[str, Any]:
    return dict(node.status().get("journal") or {})


def wait_for_copy(node: Node) -> None:
    """Waits until the journal has all changes that have returned."""
    wait(node, lambda: journal(node).get("lag_seconds") == 0)


def wait_for_digest_key(node: Node) -> None:
    """Waits for the key that a new server commits by itself, some time after it is ready."""
    trails = node.connect("cloudtrail")
    wait(node, lambda: trails.list_public_keys()["PublicKeyList"])


def new_key(node: Node) -> str:
    return str(node.connect("kms").create_key()["KeyMetadata"]["Arn"])


def keys(node: Node) -> set[str]:
    return {key["KeyArn"] for key in node.connect("kms").list_keys(Limit=1000)["Keys"]}


def encrypt(node: Node, key: str) -> bytes:
    return bytes(node.connect("kms").encrypt(KeyId=key, Plaintext=b"kept")["CiphertextBlob"])


def assert_decrypts(node: Node, *ciphertexts: bytes) -> None:
    kms = node.connect("kms")
    for ciphertext in ciphertexts:
        assert kms.decrypt(CiphertextBlob=ciphertext)["Plaintext"] == b"kept"


def clone(site: Site, main: Node) -> Node:
    """Copies a running server with its anchor, and starts the copy once the original has written again."""
    main.stop()
    copy = site.single("clone")
    shutil.copytree(main.data, copy.data, ignore=shutil.ignore_patterns("*.sock"))
    main.start()
    new_key(main)
    copy.start()
    return copy


def copy_of(site: Site, main: Node, **backup: str) -> Node:
    copy = site.single("copy", **backup)
    shutil.copytree(main.data, copy.data, ignore=shutil.ignore_patterns("*.sock"))
    return copy


def move(site: Site, main: Node, **backup: str) -> Node:
    """Stops a server, and returns one at another path. The former data folder is kept as `aside`."""
    main.stop()
    moved = copy_of(site, main, **backup)
    main.data.rename(main.folder / "aside")
    return moved


def live_journals(node: Node) -> list[str]:
    histories = json.loads(node.command("backup", "list", "--json"))["histories"]
    return [history["journal"] for history in histories if history["is_live"]]


def recovery(node: Node, *options: str, status: int = 0) -> dict[str, Any]:
    """Runs `recover`, and returns its JSON."""
    printed = node.command("recover", *options, "--secret-file", "../secret", "--yes", "--json", status=status)
    return dict(json.JSONDecoder().raw_decode(printed)[0])


@contextlib.contextmanager
def unwritable(folder: pathlib.Path) -> Iterator[None]:
    # Root ignores the mode of a folder.
    tool, forbid, permit = ("chattr", "+i", "-i") if os.geteuid() == 0 else ("chmod", "-w", "u+w")
    if subprocess.run([tool, forbid, folder], check=False).returncode:
        pytest.skip("the file system has no immutable folders")
    try:
        yield
    finally:
        subprocess.run([tool, permit, folder], check=True)


@contextlib.contextmanager
def reading_audit_log(node: Node) -> Iterator[None]:
    """Holds the lock that a backup holds for as long as it reads segments."""
    folder = os.open(node.data / "audit", os.O_RDONLY)
    try:
        fcntl.flock(folder, fcntl.LOCK_SH)
        yield
    finally:
        os.close(folder)
