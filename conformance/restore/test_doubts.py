"""A check of the backups fails if keys or revocations may be missing, and a recovery ends with each reason."""

import shutil

from journal_site import Site, new_key, recovery, unwritable, wait, wait_for_copy
from moved_clock import MovedClock
from nodes import Node
from standbys import create_standby


def assert_doubted(node: Node, doubt: str, *options: str) -> None:
    drill = recovery(node, "--drill", *options, status=1)
    assert drill["may_lack_keys"] and not drill["intact"]
    for command in ["recover", "--drill", "--secret-file=../secret"], ["backup", "verify"]:
        assert doubt in node.command(*command, *options, status=1).partition("keys may be missing:")[2]


def assert_noted(node: Node, doubt: str, *options: str) -> None:
    for command in ["recover", "--drill", "--secret-file=../secret"], ["backup", "verify"]:
        printed = node.command(*command, *options)
        assert doubt in printed and "keys may be missing" not in printed


def verifies(node: Node) -> bool:
    return node.attempt("backup", "verify").returncode == 0


def test_a_journal_that_ends_in_the_future_fails_the_check_of_a_promotion(site: Site) -> None:
    main = site.begin(site.single("a"))
    standby = create_standby(site.single("b"))
    main.stop()
    clock = MovedClock(main.folder)
    main.program = clock.program
    clock.set_ahead(3600)
    main.start()
    wait_for_copy(main)
    main.kill()
    assert "ends in the future" in standby.command("promote", "--dry-run", status=1)


def test_age_fails_a_check_only_of_the_live_target(site: Site) -> None:
    site.begin(site.single("a")).stop()
    copy, late = str(shutil.copytree(site.target, site.folder / "copy")), site.single("b")
    assert not recovery(late, "--drill", copy)["may_lack_keys"]
    clock = MovedClock(late.folder)
    late.program = clock.program
    clock.set_ahead(90 * 86400)
    assert_noted(late, "ended 90 days ago", copy)
    assert_doubted(late, "ended 90 days ago")
    assert_doubted(late, "ended 90 days ago", str(site.target))
    assert "ended 90 days ago" in str(recovery(late)["doubts"])


def test_the_dry_run_of_a_promotion_fails_if_the_journal_has_stopped(site: Site) -> None:
    site.begin(site.single("a")).stop()
    standby = site.single("b")
    clock = MovedClock(standby.folder)
    standby.program = clock.program
    create_standby(standby).command("promote", "--dry-run")
    clock.set_ahead(600)
    assert "keys may be missing" in standby.command("promote", "--dry-run", status=1)
    assert "The server is promoted" in standby.command("promote", "--yes")


def test_a_target_without_a_journal_passes_only_if_that_is_accepted_and_its_backup_is_not_overdue(site: Site) -> None:
    (node := site.begin(site.single("a", journal="off"))).stop()
    assert_noted(node, "only a backup was read")
    clock = MovedClock(node.folder)
    node.program = clock.program
    clock.set_ahead(2 * 86400)
    assert_doubted(node, "older than its schedule allows")
    clock.set_ahead(0)
    del node.settings["health"]
    node.configure()
    assert_doubted(node, "only a backup was read")


def test_an_uncopied_revocation_fails_a_check_only_of_the_live_target(site: Site) -> None:
    main = site.begin(site.single("a"))
    key = new_key(main)
    main.stop()
    copy = str(shutil.copytree(site.target, site.folder / "copy"))
    (main.data / "restore-hold").touch()
    main.start()
    assert_doubted(main, "is on hold")
    main.connect("kms").disable_key(KeyId=key)
    assert_doubted(main, "revocations: 1")
    assert_noted(main, "revocations: 1", copy)
    main.command("resume", "--yes")
    wait_for_copy(main)
    assert not recovery(main, "--drill")["may_lack_keys"]


def test_a_restart_does_not_hide_an_uncopied_revocation(site: Site) -> None:
    main = site.begin(site.single("a"))
    key = new_key(main)
    with unwritable(site.files()[-1].parent):
        main.connect("kms").disable_key(KeyId=key)
        main.kill()
        assert_doubted(main, "revocations: 1")
        main.start()
        main.reports("journal_failing", "may undo 1 revocation")
        assert_doubted(main, "revocations: 1")
    wait_for_copy(main)
    assert not recovery(main, "--drill")["may_lack_keys"]
    main.stop()
    with site.outage():
        main.start()
        assert "revocation" not in main.reports("journal_failing")["cause"]


def test_an_uncopied_revocation_fails_a_drill_on_every_node(site: Site) -> None:
    site.etcd.start()
    first = site.begin(site.node("a"))
    site.admit(site.node("b"))
    key = new_key(first)
    # That doubt lasts until both nodes have proven that they share the target.
    wait(first, lambda: verifies(first))
    with unwritable(site.files()[-1].parent):
        first.connect("kms").disable_key(KeyId=key)
        for node in site:
            assert "revocations" in recovery(node, "--drill", status=1)["error"]
        [follower] = site.followers()
        with site.leader().paused():
            assert "revocations" in follower.command("backup", "verify", status=1)


def test_the_journal_of_another_server_in_the_target_passes_no_check(site: Site) -> None:
    (stopped := site.begin(site.single("a"))).stop()
    other = site.single("b")
    site.initialize(other)
    assert "no journal of this server" in other.command("backup", "verify", status=1)
    clock = MovedClock(other.folder)
    stopped.program = other.program = clock.program
    clock.set_ahead(3 * 86400 + 3600)
    other.start()
    wait(other, lambda: other.status()["backup"].get("last"))
    other.command("backup", "verify")
    assert "ended 3 days ago" in stopped.command("backup", "verify", status=1)
