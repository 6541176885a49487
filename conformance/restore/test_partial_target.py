"""A part of the target that cannot be read is no answer, and no choice is made beside a running server."""

import contextlib
import pathlib
import shutil
from collections.abc import Iterator

import pytest
from journal_site import (
    Site,
    copy_of,
    journal,
    live_journals,
    new_key,
    recovery,
    wait,
    wait_for_copy,
    wait_for_digest_key,
)
from snapshots import key_state, revert, take_snapshot
from standbys import create_standby, promote


@contextlib.contextmanager
def unreadable(site: Site, path: pathlib.Path) -> Iterator[None]:
    """Puts a loop of links in place of a folder, or a folder in place of a file. Even root can read neither."""
    aside = path.rename(site.folder / "aside")
    with contextlib.ExitStack() as stack:
        stack.callback(aside.rename, path)
        if aside.is_dir():
            path.symlink_to(path.name)
            stack.callback(path.unlink)
        else:
            path.mkdir()
            stack.callback(path.rmdir)
        yield


def records(site: Site) -> pathlib.Path:
    [folder] = site.target.glob("live-*")
    return folder


@pytest.mark.long
def test_an_unreadable_record_does_not_make_a_test_copy_live(site: Site) -> None:
    main = site.begin(site.single("a"))
    own, copy = journal(main)["name"], site.restored("copy")
    copy.command("resume", "--yes")
    copy.stop()
    new_key(main)
    main.stop()
    with unreadable(site, record := max(records(site).iterdir())):
        main.start()
        assert record.name in main.reports("journal_failing")["cause"]
    wait(main, lambda: not main.status()["restrictions"])
    assert live_journals(main) == [own]


@pytest.mark.parametrize("condition", [pytest.param("superseded", marks=pytest.mark.long), "store_behind"])
def test_an_unreadable_record_does_not_hide_a_successor(site: Site, condition: str) -> None:
    main, successor = site.begin(site.single("a")), site.single("b")
    key = new_key(main)
    wait_for_digest_key(main)
    wait_for_copy(main)
    if condition == "superseded":
        create_standby(successor)
        main.kill()
        promote(successor)
    else:
        main.stop()
        recovery(successor)
        successor.start()
    successor.connect("kms").disable_key(KeyId=key)
    with unreadable(site, max(records(site).iterdir())):
        main.spawn()
        main.reports(condition)
        assert not main.is_ready()


@pytest.mark.parametrize(
    ("fault", "has_change"),
    [
        pytest.param("file", True, marks=pytest.mark.long),
        pytest.param("folder", True, marks=pytest.mark.long),
        ("lost", True),
        pytest.param("lost", False, marks=pytest.mark.long),
    ],
)
def test_a_woken_server_finds_its_successor_without_the_record(site: Site, fault: str, has_change: bool) -> None:
    main, successor = site.begin(site.single("a")), site.single("b")
    key = new_key(main)
    wait_for_digest_key(main)
    wait_for_copy(main)
    with contextlib.ExitStack() as stack:
        with main.paused():
            recovery(successor)
            successor.start()
            if has_change:
                successor.connect("kms").disable_key(KeyId=key)
            wait_for_copy(successor)
            successor.stop()
            if fault == "lost":
                shutil.rmtree(records(site))
            else:
                path = records(site) if fault == "folder" else max(records(site).iterdir())
                stack.enter_context(unreadable(site, path))
        main.reports("store_behind")
        main.stop()
        main.spawn()
        main.reports("store_behind")


@pytest.mark.long
@pytest.mark.parametrize("is_lost", [False, True])
def test_without_the_record_a_test_copy_stops_its_original_until_that_is_chosen(site: Site, is_lost: bool) -> None:
    main = site.begin(site.single("a"))
    key = new_key(main)
    wait_for_digest_key(main)
    wait_for_copy(main)
    copy = site.restored("copy")
    copy.command("resume", "--yes")
    copy.connect("kms").disable_key(KeyId=key)
    copy.stop()
    main.stop()
    with contextlib.ExitStack() as stack:
        if is_lost:
            shutil.rmtree(records(site))
        else:
            stack.enter_context(unreadable(site, max(records(site).iterdir())))
        main.spawn()
        main.reports("store_behind")
    main.command("resume", "--keep", "store", "--yes")
    assert key_state(main, key) == "Enabled"
    assert not recovery(main, "--drill")["may_lack_keys"]


@pytest.mark.long
def test_an_unreadable_record_stops_neither_the_live_journal_nor_a_recovery(site: Site) -> None:
    site.begin(site.single("a")).stop()
    recovery(main := site.single("b"))
    main.start()
    wait_for_copy(main)
    name = journal(main)["name"]
    main.stop()
    with unreadable(site, max(records(site).iterdir())):
        main.start()
        key = new_key(main)
        main.kill()
        recovery(later := site.single("c"), "--journal", name, "--keep", "store")
        later.start()
        assert key_state(later, key) == "Enabled"


def test_a_reverted_store_serves_nothing_although_the_end_of_its_journal_is_unreadable(site: Site) -> None:
    main = site.begin(site.single("a"))
    key = new_key(main)
    take_snapshot(main)
    main.connect("kms").disable_key(KeyId=key)
    new_key(main)
    revert(main)
    with unreadable(site, site.files()[-1]):
        main.spawn()
        main.reports("store_behind")
        assert not main.is_ready()
    main.command("resume", "--yes")
    assert key_state(main, key) == "Disabled"


def test_a_reverted_store_catches_up_although_the_records_cannot_be_listed(site: Site) -> None:
    (main := site.begin(site.single("a"))).stop()
    (main.data / "restore-hold").touch()
    main.start()
    main.command("resume", "--yes")
    key = new_key(main)
    take_snapshot(main)
    main.connect("kms").disable_key(KeyId=key)
    revert(main)
    with unreadable(site, records(site)):
        main.start()
        assert key_state(main, key) == "Disabled"


def test_a_clone_is_not_resumed_on_an_empty_mount_point(site: Site) -> None:
    (main := site.begin(site.single("a"))).stop()
    clone = copy_of(site, main)
    (clone.data / "restore-hold").touch()
    site.target.rename(site.folder / "unmounted")
    site.target.mkdir()
    clone.start()
    assert "--keep store" in clone.command("resume", "--yes", status=1)


def test_a_contester_is_not_chosen_beside_the_live_server(site: Site) -> None:
    main = site.begin(site.single("a"))
    successor = site.restored("b")
    new_key(main)
    main.stop()
    successor.command("resume", "--keep", "store", "--yes")
    main.spawn()
    main.reports("history_forked")
    assert "is running" in main.command("resume", "--keep", "store", "--yes", status=1)
    successor.stop()
    main.command("resume", "--keep", "store", "--yes")
    assert not recovery(main, "--drill")["may_lack_keys"]


@pytest.mark.long
def test_a_self_recovered_server_does_not_follow_its_running_original(site: Site) -> None:
    original, recovered = site.begin(site.single("a")), site.single("b")
    key = new_key(original)
    wait_for_digest_key(original)
    wait_for_copy(original)
    original.kill()
    recovered.command("init", "--unattended", "--secret-file", "../secret")
    recovered.start()
    original.start()
    original.connect("kms").disable_key(KeyId=key)
    recovered.reports("store_behind")
    assert "is running" in recovered.command("resume", "--keep", "journal", "--yes", status=1)
