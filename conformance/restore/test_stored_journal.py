"""The data folders and journals of earlier releases restore and continue."""

import shutil
from typing import Any

import pytest
from journal_site import Site, accept, assert_decrypts, destroy, encrypt, journal, new_key, recovery, wait
from nodes import Node
from release_checks import BACKUP, VERSIONS, finalize, upgrade_state
from snapshots import key_state
from stored_checks import Stored, install
from stored_journal import STAGES
from stored_services import load

Stage = tuple[Node, dict[str, Any]]

# Version 0.4.0 had no branches.
COMMITS = {"e282cf23": STAGES[:2], "c308656c": STAGES, "7b65f540": STAGES, "2d3c8a6d": STAGES}
# Every change opens one unconfirmed branch. The target of a last stage has the histories of the earlier ones.
LONG = {f"{commit}-{name}" for commit, names in COMMITS.items() for name in names[:-1]} - {"c308656c-branched"}
NAMES = [f"{commit}-{name}" for commit, names in COMMITS.items() for name in names]
ALL = [pytest.param(name, id=name, marks=pytest.mark.long if name in LONG else ()) for name in NAMES]
# Every change restores the journals of stored versions 2 and 3. `nodes/test_stored_release.py` has the newest.
QUICK_RESTORES = {"e282cf23-resumed", "7b65f540-confirmed"}
RESTORED = [pytest.param(name, id=name, marks=() if name in QUICK_RESTORES else pytest.mark.long) for name in NAMES]
UNCONFIRMED = [stage for stage in ALL if str(stage.id).endswith("-branched")]


@pytest.fixture
def stage(request: pytest.FixtureRequest, site: Site, monkeypatch: pytest.MonkeyPatch) -> Stage:
    return unpack(request.param, site, monkeypatch)


def unpack(stage: str, site: Site, monkeypatch: pytest.MonkeyPatch, *, keeps_identity: bool = False) -> Stage:
    """Returns a stopped server with the stored folder and target, and what is known about them."""
    commit, name = stage.split("-")
    stored = Stored(site, f"{commit}-journal")
    stored.clock.sign_requests(monkeypatch)
    node = site.single("a", folder="../backup-disk/target")
    node.program = stored.clock.program
    install(site.folder / name / node.data.name, node, keeps_identity=keeps_identity)
    (site.folder / name / site.target.name).rename(site.target)
    return node, stored.known[name]


def restore(node: Node, name: str) -> None:
    accept(node, node.command("restore", "--until", "end", "--journal", name))


def check_continues(node: Node, known: dict[str, Any]) -> str:
    """Finalizes, adds a key, loses the disk, and recovers everything. Returns the journal's name."""
    wait(node, lambda: not node.status()["restrictions"])
    finalize(node)
    ciphertext, name = encrypt(node, new_key(node)), str(journal(node)["name"])
    destroy(node)
    recovery(node)
    node.start()
    assert_decrypts(node, ciphertext, *map(bytes.fromhex, known["ciphertexts"]))
    assert key_state(node, known["disabled"]) == "Disabled"
    return name


@pytest.mark.long
@pytest.mark.parametrize("stage", [stage for stage in ALL if stage not in UNCONFIRMED], indirect=True)
def test_an_upgraded_server_is_not_held_and_continues_its_journal(stage: Stage) -> None:
    node, known = stage
    node.start()
    assert "run_schedules" not in node.status()["restrictions"]
    assert check_continues(node, known) == known["journal"]


@pytest.mark.long
def test_a_stored_identity_reveals_a_move(site: Site, monkeypatch: pytest.MonkeyPatch) -> None:
    node, known = unpack("7b65f540-original", site, monkeypatch, keeps_identity=True)
    node.start()
    node.reports("deletion_held", "moved or copied")
    node.command("resume", "--yes")
    assert check_continues(node, known) != known["journal"]


@pytest.mark.parametrize("stage", UNCONFIRMED, indirect=True)
def test_an_upgrade_does_not_confirm_a_branch(stage: Stage) -> None:
    node, known = stage
    node.start()
    # New key material waits until the server has compared its store with the journal.
    new_key(node)
    assert node.status()["restrictions"] == {"destroy": "uncompared"}
    node.command("resume", "--keep", "store", "--yes")
    assert check_continues(node, known) == known["journal"]


@pytest.mark.parametrize("stage", RESTORED, indirect=True)
def test_a_journal_restores_and_resumes(stage: Stage) -> None:
    node, known = stage
    node.data.rename(node.folder / "lost")
    restore(node, known["journal"])
    node.command("resume", "--yes")
    assert check_continues(node, known) != known["journal"]


@pytest.mark.parametrize("has_outage", [pytest.param(False, marks=pytest.mark.long), True])
def test_an_outdated_folder_is_not_migrated_into_a_fork(
    site: Site, monkeypatch: pytest.MonkeyPatch, *, has_outage: bool
) -> None:
    commit = "7b65f540"
    node, _ = unpack(f"{commit}-original", site, monkeypatch)
    shutil.rmtree(site.target)
    (site.folder / "resumed" / site.target.name).rename(site.target)
    if has_outage:
        with site.outage():
            node.spawn()
            node.reports("migration_pending", "not been compared")
    else:
        node.spawn()
    node.reports("store_behind")
    node.ends("migration_pending")
    assert upgrade_state(node)[0] == VERSIONS[commit] and not (node.data / BACKUP).exists()
    node.command("resume", "--keep", "journal", "--yes")
    wait(node, node.is_ready)
    check_continues(node, load(f"{commit}-journal")["resumed"])
