"""The calls that a server answers on hold reach the trail, however it catches up afterwards."""

import shutil

import pytest
from audit_history import History, wait_for_gap
from journal_site import Site, accept, encrypt, new_key, reading_audit_log, wait, wait_for_copy, wait_for_digest_key
from nodes import Node
from snapshots import remedy, revert, take_snapshot
from standbys import create_standby, promote
from trails import delivered

# The cause depends on how much of that log the backup target has.
FORMER_LOG = "earlier run of this server"


@pytest.fixture
def main(site: Site) -> Node:
    (site.folder / "trails/audit").mkdir(parents=True)
    site.tables["delivery"] = {"folder": str(site.folder / "trails"), "interval_seconds": 1}
    node = site.begin(site.single("a"))
    wait_for_digest_key(node)
    return node


def advance(node: Node, history: History) -> None:
    """Delivers all calls so far, and copies a change to the journal."""
    history.encrypt(node)
    wait(node, lambda: set(history.requests) <= set(delivered(history.folder)))
    new_key(node)
    wait_for_copy(node)


@pytest.mark.long
def test_a_restore_does_not_take_the_position_of_an_earlier_restore(site: Site, main: Node) -> None:
    history = History(main)
    advance(main, history)
    main.command("backup", "../backup", "--omit-audit-log")
    main.stop()
    first, second = site.single("b"), site.single("c")
    accept(first, first.command("restore", "../backup"))
    first.command("resume", "--keep", "journal", "--yes")
    advance(first, history)
    first.stop()

    accept(second, second.command("restore", "../backup"))
    # Both logs have the same segment numbers, and this one must be the longer.
    history.encrypt(second, 60)
    second.command("resume", "--keep", "journal", "--yes")
    advance(second, history)
    wait_for_gap(second, FORMER_LOG)


@pytest.mark.long
def test_a_second_catch_up_keeps_the_log_that_the_first_replaced(site: Site, main: Node) -> None:
    history, copy = History(main), site.single("b")
    main.stop()
    shutil.copytree(main.data, copy.data, ignore=shutil.ignore_patterns("*.sock"))
    for _ in range(2):
        main.start()
        new_key(main)
        main.stop()
        copy.start()
        history.encrypt(copy)
        wait(copy, lambda: not (copy.data / "audit/replaced").exists())
        copy.stop()

    copy.start()
    copy.command("resume", "--yes")
    advance(copy, history)
    history.wait_until_listed(copy)
    wait_for_gap(copy, FORMER_LOG)
    assert [condition["name"] for condition in copy.status()["conditions"]].count("audit_gap") == 2
    assert "start " not in copy.reports("audit_gap")["next_step"]


@pytest.mark.long
def test_a_reverted_log_that_cannot_be_replaced_at_the_start_is_replaced_later(main: Node) -> None:
    key = new_key(main)
    take_snapshot(main)
    encrypt(main, key)
    main.stop()
    revert(main)
    with reading_audit_log(main):
        main.spawn()
        wait(main, lambda: "a backup is still reading" in main.log())
    main.command(*remedy(main, "store_behind"), "--yes")
    main.reports("audit_gap", FORMER_LOG)


@pytest.mark.long
def test_a_standby_is_not_promoted_until_its_overtaken_log_is_replaced(site: Site, main: Node) -> None:
    standby = create_standby(site.single("b"))
    main.stop()
    # The log of a restored server overtakes the segment numbers of the standby's.
    restored = site.restored("c")
    restored.command("resume", "--yes")
    new_key(restored)
    restored.stop()
    files = site.files()
    with reading_audit_log(standby):
        assert "a backup is still reading" in standby.command("promote", "--force", "--yes", status=1)
    assert site.files() == files, "the journal was ended"

    promote(standby)
    assert standby.command("audit", "list").count("ReplaceAuditLog") == 1
