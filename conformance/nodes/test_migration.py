"""The migration of stores from before version 0.7.0, on the stored data of each release."""

import hashlib
import json
import os
import pathlib
import shutil
import time
from collections.abc import Iterator

import pytest
from botocore.exceptions import ClientError
from cluster import until
from journal_site import assert_decrypts, encrypt, new_key
from nodes import Node, Nodes
from release_checks import BACKUP, StoredRelease, check_content, finalize, start_restored, upgrade_state
from slots import SHARES, Server
from stored_checks import Stored, check_calls, check_reads, install
from stored_services import site

MIGRATED = "migrated the store"
DIGEST = "before-migration.seal-digest"
# The release of stored version 1 that needs no devices.
PLAIN = "15d55315"
LONG = [pytest.param(commit, marks=pytest.mark.long) for commit in ("56d01280", "e282cf23", "c308656c", "7b65f540")]


@pytest.fixture
def nodes(folder: pathlib.Path) -> Iterator[Nodes]:
    with site(folder) as nodes:
        yield nodes


def unpack(nodes: Nodes, monkeypatch: pytest.MonkeyPatch, name: str) -> tuple[Stored, Node]:
    """Returns the data, and a stopped server that has its folder."""
    stored = Stored(nodes, name) if name.startswith(PLAIN) else StoredRelease(nodes, name, monkeypatch)
    stored.clock.sign_requests(monkeypatch)
    if name.endswith("-etcd"):
        nodes.etcd.start()
        nodes.etcd.replace(nodes.etcd.folder / "snapshot.db")
    install(nodes.folder / "data", node := stored.add("a"))
    return stored, node


def check(stored: Stored, node: Node) -> None:
    (check_content if isinstance(stored, StoredRelease) else check_reads)(stored.connect(node), stored.known)


def kill_after_backup(node: Node, seconds: float) -> None:
    """Starts the server, and kills it that long after it has written the backup or become ready."""

    def written() -> int | None:
        try:
            return (node.data / BACKUP).stat().st_mtime_ns
        except FileNotFoundError:
            return None

    before, deadline = written(), time.monotonic() + 120
    node.spawn()
    while written() in (before, None) and not node.is_ready():
        assert node.process.poll() is None and time.monotonic() < deadline, node.log()[-3000:]
        time.sleep(0.001)
    time.sleep(seconds)
    node.kill()


@pytest.mark.long
@pytest.mark.parametrize("kind", ["server", pytest.param("etcd", marks=pytest.mark.long)])
@pytest.mark.parametrize("commit", [PLAIN, *LONG])
def test_kills_lose_nothing(nodes: Nodes, monkeypatch: pytest.MonkeyPatch, commit: str, kind: str) -> None:
    stored, node = unpack(nodes, monkeypatch, f"{commit}-{kind}")
    for milliseconds in (0, 2, 5, 10, 20, 50, 100):
        if MIGRATED not in node.log():
            kill_after_backup(node, milliseconds / 1000)
    node.start()
    assert upgrade_state(node) == (4, "ready")
    if stored.store_version == 1:
        # This release recorded the use only in its audit log.
        reader = stored.known["credentials"]["reader"]["AccessKeyId"]
        assert "LastUsedDate" in node.connect("iam").get_access_key_last_used(AccessKeyId=reader)["AccessKeyLastUsed"]
    check(stored, node)
    until(lambda: node.command("audit", "list", "--operation", "FinalizeUpgrade", "--json"), lambda it: '"4"' in it)


@pytest.mark.long
@pytest.mark.parametrize("commit", [PLAIN, *LONG])
def test_the_backup_restores_and_lasts_until_finalizing(
    nodes: Nodes, monkeypatch: pytest.MonkeyPatch, commit: str
) -> None:
    stored, node = unpack(nodes, monkeypatch, f"{commit}-server")
    node.start()
    node.stop()
    node.start()
    assert node.log().count(MIGRATED) == 1
    backup = str(shutil.copy(node.data / BACKUP, nodes.folder))
    finalize(node)
    until((node.data / BACKUP).exists, False.__eq__)
    node.stop()

    copy = stored.add("copy")
    start_restored(copy, copy.command("restore", backup))
    assert MIGRATED in copy.log()
    assert upgrade_state(copy) == (4, "ready")
    check(stored, copy)


def test_the_backup_does_not_outlast_its_seal(nodes: Nodes, monkeypatch: pytest.MonkeyPatch) -> None:
    _, node = unpack(nodes, monkeypatch, "56d01280-server")
    node.start()
    # A clock that was ahead at the migration makes the backup look newer than any later seal.
    os.utime(node.data / BACKUP, (time.time() + 3600,) * 2)
    Server(node).add("successors", *SHARES, by="officers")
    assert not (node.data / BACKUP).exists()


def test_a_sealed_server_removes_a_backup_with_another_seal(nodes: Nodes, monkeypatch: pytest.MonkeyPatch) -> None:
    _, node = unpack(nodes, monkeypatch, "56d01280-server")
    # This is what a server leaves that is killed just after it has replaced its seal.
    (node.data / BACKUP).write_bytes(b"keys")
    (node.data / DIGEST).write_bytes(hashlib.sha256(b"a former seal").digest())
    Server(node).configure()
    node.spawn()
    node.reports("sealed", "sealed")
    assert not (node.data / BACKUP).exists()


def test_the_backup_does_not_outlast_its_seal_while_the_migration_waits(
    nodes: Nodes, monkeypatch: pytest.MonkeyPatch
) -> None:
    _, node = unpack(nodes, monkeypatch, "56d01280-server")
    node.settings["backup"] = {"folder": "../unmounted/target"}
    node.configure()
    # This is what an attempt leaves that is killed after the backup.
    (node.data / BACKUP).write_bytes(b"keys")
    (node.data / DIGEST).write_bytes(hashlib.sha256((node.data / "hsm.seal").read_bytes()).digest())
    node.spawn()
    node.reports("migration_pending", "not been compared")
    assert (node.data / BACKUP).exists()
    node.command("domain", "rotate")
    assert not (node.data / BACKUP).exists()


def test_no_file_of_the_migration_keeps_keys_for_ever(nodes: Nodes, monkeypatch: pytest.MonkeyPatch) -> None:
    _, node = unpack(nodes, monkeypatch, f"{PLAIN}-server")
    node.start()
    node.stop()
    # This is what a leader leaves that is killed while it writes the backup.
    draft = (node.data / BACKUP).rename(node.data / f"{BACKUP}.new")
    (node.data / DIGEST).unlink()
    content = draft.read_bytes()
    node.start()
    until(draft.exists, False.__eq__)
    node.stop()
    for file in (draft, node.data / BACKUP, node.data / DIGEST):
        file.write_bytes(content)
    node.command("zeroize", "--yes")
    assert not [*node.data.glob("before-migration*")]


def test_nothing_is_served_or_migrated_without_the_backup(nodes: Nodes, monkeypatch: pytest.MonkeyPatch) -> None:
    stored, node = unpack(nodes, monkeypatch, f"{PLAIN}-server")
    (node.data / BACKUP).mkdir()
    node.spawn()
    node.reports("migration_pending", "backup cannot be written")
    assert json.loads(node.monitor("/ready"))["reasons"] == ["unmigrated"]
    with pytest.raises(ClientError, match="migrating its data"):
        node.connect("kms").list_keys()
    for command in (["upgrade", "finalize", "--yes"], ["account", "create"]):
        assert "migrated first" in node.command(*command, status=1)
    assert upgrade_state(node) == (1, "waiting")
    (node.data / BACKUP).rmdir()
    node.wait_until_ready()
    node.ends("migration_pending")
    check(stored, node)


@pytest.mark.parametrize("kind", ["server", pytest.param("etcd", marks=pytest.mark.long)])
def test_a_store_of_version_1_begins_a_journal(nodes: Nodes, monkeypatch: pytest.MonkeyPatch, kind: str) -> None:
    stored, node = unpack(nodes, monkeypatch, f"{PLAIN}-{kind}")
    node.settings["backup"] = {"folder": "../target"}
    node.configure()
    node.start()
    ciphertext = encrypt(node, new_key(node))
    node.kill()
    recovered = stored.add("b")
    recovered.settings |= {"backup": node.settings["backup"], "cluster": {}, "cluster.etcd": {}}
    recovered.configure()
    recovered.command("recover", "--yes", "--secret-file", "../secret")
    recovered.start()
    assert_decrypts(recovered, ciphertext)
    decryptions = [call for call in stored.known["calls"] if call["operation"] == "decrypt"]
    check_calls(stored.connect(recovered), decryptions)
