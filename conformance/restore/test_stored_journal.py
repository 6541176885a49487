"""The data folders and journals of commit e282cf23 restore and continue."""

from typing import Any

import pytest
from journal_site import Site, accept, assert_decrypts, destroy, encrypt, journal, new_key, wait
from nodes import Node
from snapshots import key_state
from stored_checks import Stored
from stored_journal import STAGES

Stage = tuple[Node, dict[str, Any]]


@pytest.fixture(params=STAGES)
def stage(request: pytest.FixtureRequest, site: Site, monkeypatch: pytest.MonkeyPatch) -> Stage:
    """A stopped server with the stored folder and target, and what is known about them."""
    stored = Stored(site, "e282cf23-journal")
    stored.clock.sign_requests(monkeypatch)
    node = site.single("a", folder="../backup-disk/target")
    node.program = stored.clock.program
    for folder in (node.data, site.target):
        (site.folder / request.param / folder.name).rename(folder)
    return node, stored.known[request.param]


def restore(node: Node, name: str) -> None:
    accept(node, node.command("restore", "--until", "end", "--journal", name))


def check_continues(node: Node, known: dict[str, Any]) -> str:
    """Adds a key, loses the disk, and restores everything. Returns the journal's name."""
    wait(node, lambda: not node.status()["restrictions"])
    ciphertext, name = encrypt(node, new_key(node)), str(journal(node)["name"])
    destroy(node)
    restore(node, name)
    assert_decrypts(node, ciphertext, *map(bytes.fromhex, known["ciphertexts"]))
    assert key_state(node, known["disabled"]) == "Disabled"
    return name


def test_an_upgraded_server_is_not_held_and_continues_its_journal(stage: Stage) -> None:
    node, known = stage
    node.start()
    assert "run_schedules" not in node.status()["restrictions"]
    assert check_continues(node, known) == known["journal"]


def test_a_journal_restores_and_resumes(stage: Stage) -> None:
    node, known = stage
    node.data.rename(node.folder / "lost")
    restore(node, known["journal"])
    node.command("resume", "--yes")
    assert check_continues(node, known) != known["journal"]
