"""Folders, backups, journals and etcd snapshots of earlier releases work before and after the upgrade is finalized.

The servers' clock starts where the writer's stopped, so nothing expires with the age of the data.
"""

import pathlib
from collections.abc import Iterator

import pytest
from cluster import until
from nodes import Nodes
from release_checks import (
    VERSIONS,
    StoredRelease,
    check_changes,
    check_content,
    check_journal,
    check_slots,
    finalize,
    start_restored,
)
from slots import Server
from stored_access import (
    HOURS,
    OF_GROUP,
    OWN,
    check_revoking,
    check_sharing,
    check_transit_changes,
    readable,
)
from stored_checks import check_audit_log, check_reads
from stored_services import site

# Every change opens a folder of stored version 3, the newest journals of versions 2 and 4, and the backups and
# snapshots of these commits. `restore/test_stored_journal.py` opens the journals of the other versions.
QUICK_COMMITS = {"56d01280"}
COMMITS = [pytest.param(commit, marks=() if commit in QUICK_COMMITS else pytest.mark.long) for commit in VERSIONS]
NEWEST_OF_VERSION = {version: commit for commit, version in VERSIONS.items()}
FOLDERS = [
    pytest.param(commit, marks=() if commit == NEWEST_OF_VERSION[3] else pytest.mark.long) for commit in VERSIONS
]
NEWEST = NEWEST_OF_VERSION[max(NEWEST_OF_VERSION)]
NEWEST_ONLY = {commit: pytest.param(commit, marks=() if commit == NEWEST else pytest.mark.long) for commit in VERSIONS}
QUICK_JOURNALS = {NEWEST_OF_VERSION[2], NEWEST}
JOURNALS = [
    pytest.param(commit, marks=() if commit in QUICK_JOURNALS else pytest.mark.long)
    for commit, version in VERSIONS.items()
    if version > 1
]


@pytest.fixture
def nodes(folder: pathlib.Path) -> Iterator[Nodes]:
    with site(folder) as nodes:
        yield nodes


@pytest.mark.parametrize("commit", FOLDERS)
def test_a_folder_works_before_and_after_finalizing(nodes: Nodes, monkeypatch: pytest.MonkeyPatch, commit: str) -> None:
    stored = StoredRelease(nodes, f"{commit}-server", monkeypatch)
    api = stored.open()
    stored.check(api)
    finalize(api.node)
    server = Server(api.node)
    server.configure(tpm=stored.equipment.tpm, token=stored.equipment.token)
    assert server.restart() in {"tpm", "token"}
    stored.check(api)
    check_changes(api, stored.known)
    check_journal(api.node)
    check_audit_log(api.node, stored.known)


@pytest.mark.parametrize("commit", [NEWEST_ONLY[commit] for commit, version in VERSIONS.items() if version > 2])
def test_stored_permissions_can_be_revoked_and_shared_and_still_end(
    nodes: Nodes, monkeypatch: pytest.MonkeyPatch, commit: str
) -> None:
    stored = StoredRelease(nodes, f"{commit}-server", monkeypatch)
    api, transit = stored.open(), stored.known["transit"]
    check_revoking(api)
    finalize(api.node)
    check_sharing(api)
    check_transit_changes(api, transit)
    stored.advance(HOURS * 3600)
    assert readable(api, "dave") == {OWN, OF_GROUP}


@pytest.mark.parametrize("commit", COMMITS)
def test_a_backup_works_before_and_after_finalizing(nodes: Nodes, monkeypatch: pytest.MonkeyPatch, commit: str) -> None:
    stored = StoredRelease(nodes, f"{commit}-server", monkeypatch)
    node = stored.add("a")
    node.run(node.program, "backup", "verify", "../backup", "--secret-file", "../secret-officers")
    start_restored(node, node.command("restore", "../backup"))
    node.command("resume", "--yes", "--keep", "store")
    api = stored.connect(node)
    stored.check(api, "backup_checkpoint")
    finalize(node)
    stored.check(api, "backup_checkpoint")


@pytest.mark.parametrize("commit", COMMITS)
def test_an_etcd_snapshot_works_before_and_after_finalizing(
    nodes: Nodes, monkeypatch: pytest.MonkeyPatch, commit: str
) -> None:
    stored = StoredRelease(nodes, f"{commit}-etcd", monkeypatch)
    assert stored.known["revoked_credentials"]
    nodes.etcd.start()
    nodes.etcd.replace(nodes.etcd.folder / "snapshot.db")
    first = stored.open()
    stored.check(first)
    # This node's copy comes entirely from the snapshot.
    nodes.admit(joined := stored.add("b"))
    second = stored.connect(joined)
    check_reads(second, stored.known)
    finalize(joined)
    stored.check(first)
    check_changes(second, stored.known)
    if "transit" in stored.known:
        check_revoking(second)
        check_sharing(second)
    check_journal(nodes.leader())
    if request := stored.known.get("copied_request"):
        until(lambda: joined.command("audit", "list", "--json", "--all-nodes"), lambda events: request in events)
    joined.stop()
    check_audit_log(first.node, stored.known)


@pytest.mark.parametrize("kind", ["server", pytest.param("etcd", marks=pytest.mark.long)])
@pytest.mark.parametrize("commit", JOURNALS)
def test_a_journal_recovers_every_resource(
    nodes: Nodes, monkeypatch: pytest.MonkeyPatch, commit: str, kind: str
) -> None:
    stored = StoredRelease(nodes, f"{commit}-{kind}", monkeypatch)
    node = stored.add("a")
    node.command("recover", "--yes", "--secret-file", "../secret-officers")
    node.start()
    check_content(stored.connect(node), stored.known | {"revoked_credentials": []})
    check_slots(node, stored.known)
