"""A store that started without the end of its journal is compared with those files when they return."""

import pathlib
import shutil
from concurrent.futures import ThreadPoolExecutor

import pytest
from journal_site import Site, accept, assert_decrypts, encrypt, keys, new_key, reading_audit_log, wait, wait_for_copy
from moved_clock import MovedClock
from nodes import Node
from recovering import recover
from snapshots import key_state, remedy, revert, take_snapshot
from standbys import catch_up, create_standby

DOUBT = "may lack keys and revocations"


class Changes:
    """A new key and a revocation, both copied to the journal."""

    def __init__(self, node: Node, revoked: str) -> None:
        self.revoked, self.created = revoked, new_key(node)
        self.ciphertext = encrypt(node, self.created)
        node.connect("kms").disable_key(KeyId=revoked)
        wait_for_copy(node)

    def assert_listed(self, node: Node) -> None:
        refusal = node.command(*remedy(node, "deletion_held"), "--yes", status=1)
        assert f"that are lost:\n    {self.created}\n" in refusal
        assert f"{self.revoked}: is Enabled instead of Disabled" in refusal

    def recover(self, node: Node) -> None:
        self.assert_listed(node)
        node.command("resume", "--keep", "journal", "--yes")
        self.assert_recovered(node)

    def assert_recovered(self, node: Node) -> None:
        assert_decrypts(node, self.ciphertext)
        assert key_state(node, self.revoked) == "Disabled"
        wait(node, lambda: not node.status()["restrictions"])


def revert_and_lose_target(site: Site, node: Node) -> pathlib.Path:
    """Returns the folder that has the target's files."""
    revert(node)
    return site.target.rename(site.folder / "lost")


def lose_changes(site: Site, node: Node, key: str) -> tuple[Changes, pathlib.Path]:
    """Makes changes that only the returned folder then has."""
    take_snapshot(node)
    return Changes(node, key), revert_and_lose_target(site, node)


def change_target(site: Site, node: Node, name: str) -> None:
    site.target = site.target.with_name(name)
    node.settings["backup"]["folder"] = str(site.target)
    node.configure()


def start_unconfirmed(site: Site, node: Node) -> None:
    node.start()
    wait(node, site.files)
    assert node.status()["restrictions"].get("destroy") == "uncompared"


def assert_does_not_confirm(site: Site, main: Node, key: str, outdated: pathlib.Path) -> None:
    """Reverts the server, and copies back first the files of `outdated`, and then the lost ones."""
    changes, lost = lose_changes(site, main, key)

    start_unconfirmed(site, main)
    shutil.copytree(outdated, site.target, dirs_exist_ok=True)
    assert DOUBT in main.command("resume", "--yes", status=1)
    shutil.copytree(lost, site.target, dirs_exist_ok=True)
    changes.recover(main)


def test_another_path_does_not_confirm_a_reverted_store(site: Site) -> None:
    main = site.begin(site.single("a"))
    changes, lost = lose_changes(site, main, new_key(main))

    change_target(site, main, "other")
    start_unconfirmed(site, main)
    shutil.copytree(lost, site.target, dirs_exist_ok=True)
    changes.recover(main)


@pytest.mark.long
def test_resume_waits_for_a_backup_that_reads_the_audit_log(site: Site) -> None:
    main = site.begin(site.single("a"))
    changes, lost = lose_changes(site, main, new_key(main))
    start_unconfirmed(site, main)
    resume = ("resume", "--keep", "journal", "--yes")

    # Without the lock, the server could replace its log as soon as the archived one returns.
    with ThreadPoolExecutor(1) as pool, reading_audit_log(main):
        shutil.copytree(lost, site.target, dirs_exist_ok=True)
        changes.assert_listed(main)
        assert "a backup is still reading" in main.command(*resume, status=1)
        repeated = pool.submit(main.command, *resume)
        wait(main, lambda: main.log().count("waiting for a backup") == 2)
    repeated.result()
    changes.assert_recovered(main)


def test_a_former_target_that_was_left_does_not_confirm_a_reverted_store(site: Site) -> None:
    main = site.begin(site.single("a"))
    key = new_key(main)
    # This takes effect at the start after the snapshot.
    change_target(site, main, "other")
    take_snapshot(main)
    changes = Changes(main, key)
    assert not main.status()["restrictions"]
    lost = revert_and_lose_target(site, main)

    start_unconfirmed(site, main)
    shutil.copytree(lost, site.target, dirs_exist_ok=True)
    changes.recover(main)


@pytest.mark.long
def test_a_marked_journal_under_another_path_does_not_confirm_a_reverted_store(site: Site) -> None:
    main, former = site.begin(site.single("a")), site.target
    key = new_key(main)
    change_target(site, main, "other")
    take_snapshot(main)
    changes, other = Changes(main, key), site.target
    revert(main)

    change_target(site, main, "renamed")
    former.rename(site.target)
    main.start()
    main.reports("deletion_held", "lacked the end of the journal")
    assert DOUBT in main.command("resume", "--yes", status=1)
    assert main.status()["restrictions"].get("destroy") == "uncompared"
    shutil.copytree(other, site.target, dirs_exist_ok=True)
    changes.recover(main)


def test_a_marked_journal_that_is_copied_back_does_not_confirm_a_reverted_store(site: Site) -> None:
    main, former = site.begin(site.single("a")), site.target
    key = new_key(main)
    change_target(site, main, "other")
    assert_does_not_confirm(site, main, key, former)


def test_a_former_target_that_is_ahead_stops_the_journal(site: Site) -> None:
    main = site.begin(site.single("a"))
    key = new_key(main)
    take_snapshot(main)
    changes = Changes(main, key)
    revert(main)

    former = site.target
    change_target(site, main, "other")
    main.start()
    # A backup would mark the former target as outdated.
    wait(main, lambda: "backup_failed" in main.log() or any(site.target.glob("*.backup")))
    assert not list(site.target.glob("*.backup"))
    main.reports("journal_failing", f"{former} has changes that this store lacks")
    assert main.status()["restrictions"].get("destroy") == "uncompared"
    main.stop()
    assert not site.files()

    change_target(site, main, former.name)
    main.start()
    main.command(*remedy(main, "restore_hold"), "--yes")
    changes.assert_recovered(main)


def test_a_stale_copy_of_the_target_does_not_confirm_a_reverted_store(site: Site) -> None:
    main = site.begin(site.single("a"))
    key = new_key(main)
    main.stop()
    stale = shutil.copytree(site.target, site.folder / "stale")
    main.start()
    new_key(main)
    assert_does_not_confirm(site, main, key, stale)


def test_resume_is_refused_until_the_files_are_in_place(site: Site) -> None:
    main = site.begin(site.single("a"))
    changes, lost = lose_changes(site, main, new_key(main))

    start_unconfirmed(site, main)
    shutil.copytree(lost, site.target / "misplaced")
    for choice in ([], ["--keep", "journal"]):
        assert DOUBT in main.command("resume", *choice, "--yes", status=1)
    shutil.copytree(lost, site.target, dirs_exist_ok=True)
    changes.recover(main)


def test_an_earlier_unconfirmed_start_does_not_hide_a_later_one(site: Site) -> None:
    main = site.begin(site.single("a"))
    key = new_key(main)
    main.stop()
    shutil.rmtree(site.target)
    start_unconfirmed(site, main)
    take_snapshot(main)
    standby = create_standby(site.single("b"))
    changes = Changes(main, key)
    catch_up(standby, main)
    lost = revert_and_lose_target(site, main)

    start_unconfirmed(site, main)
    assert "may lack changes that this standby has" in standby.command("promote", "--dry-run", status=1)
    shutil.copytree(lost, site.target, dirs_exist_ok=True)
    changes.recover(main)


def test_a_node_that_never_led_does_not_confirm_a_reverted_cluster(site: Site) -> None:
    site.etcd.start()
    first = site.begin(site.node("a"))
    site.admit(second := site.node("b"))
    key = new_key(first)
    second.stop()
    first.stop()
    site.etcd.kill()
    snapshot = shutil.copytree(site.etcd.folder, site.folder / "snapshot")
    site.etcd.start()
    first.start()
    changes = Changes(first, key)
    first.kill()
    site.etcd.kill()
    shutil.rmtree(site.etcd.folder)
    snapshot.rename(site.etcd.folder)
    lost = site.target.rename(site.folder / "lost")

    site.etcd.start()
    start_unconfirmed(site, second)
    shutil.copytree(lost, site.target, dirs_exist_ok=True)
    changes.assert_listed(second)


def test_a_second_revert_does_not_forget_an_unconfirmed_start(site: Site) -> None:
    main = site.begin(site.single("a"))
    changes, lost = lose_changes(site, main, new_key(main))
    start_unconfirmed(site, main)

    revert(main)
    main.spawn()
    command = remedy(main, "store_behind")
    for attempt in (["resume"], command):
        assert "is missing" in main.command(*attempt, "--yes", status=1)

    revert(main)
    shutil.copytree(lost, site.target, dirs_exist_ok=True)
    main.start()
    assert key_state(main, changes.revoked) == "Disabled"
    main.command(*remedy(main, "restore_hold"), "--yes")
    changes.assert_recovered(main)


def test_files_that_return_after_a_mistaken_confirmation_hold_the_server(site: Site) -> None:
    main = site.begin(site.single("a"))
    changes, lost = lose_changes(site, main, new_key(main))
    start_unconfirmed(site, main)
    main.command("resume", "--keep", "store", "--yes")

    main.stop()
    shutil.copytree(lost, site.target, dirs_exist_ok=True)
    main.start()
    assert changes.created in main.command(*remedy(main, "store_forked"))
    main.command("resume", "--keep", "journal", "--yes")
    changes.assert_recovered(main)


def test_a_snapshot_from_before_a_new_backup_disk_catches_up(site: Site) -> None:
    main = site.begin(site.single("a"))
    key = new_key(main)
    take_snapshot(main)
    main.stop()
    shutil.rmtree(site.target)
    start_unconfirmed(site, main)
    main.command("resume", "--keep", "store", "--yes")
    changes = Changes(main, key)

    revert(main)
    main.start()
    assert key_state(main, key) == "Disabled"
    main.command(*remedy(main, "restore_hold"), "--yes")
    changes.assert_recovered(main)


def test_retention_removes_the_former_history_only_after_the_confirmation(site: Site) -> None:
    main = site.begin(site.single("a", keep=1, interval="1s"))
    key = new_key(main)
    main.stop()
    former = [*site.files(), *site.target.glob("*.backup")]
    aside = site.target.rename(site.folder / "aside")
    start_unconfirmed(site, main)
    shutil.copytree(aside, site.target, dirs_exist_ok=True)
    backups = main.log().count("backup created")
    wait(main, lambda: main.log().count("backup created") >= backups + 2)
    assert all(file.exists() for file in former)

    assert "now ends at" in main.command("resume", "--keep", "store", "--yes")
    wait(main, lambda: not any(file.exists() for file in former))
    main.stop()
    assert keys(site.restored("b")) == {key}


@pytest.mark.parametrize("mode", [pytest.param("required", marks=pytest.mark.long), "off"])
def test_a_confirmation_postpones_the_deletions_that_are_due(
    site: Site, mode: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    main, clock = site.single("a"), MovedClock(site.folder)
    main.program = clock.program
    clock.sign_requests(monkeypatch)
    kms, key = site.begin(main).connect("kms"), new_key(main)
    date = kms.schedule_key_deletion(KeyId=key, PendingWindowInDays=7)["DeletionDate"]
    take_snapshot(main)
    revert_and_lose_target(site, main)
    start_unconfirmed(site, main)
    main.stop()
    main.settings["backup"]["journal"] = mode
    main.configure()
    start_unconfirmed(site, main)
    main.reports("deletion_held", "lacked the end of the journal")
    clock.set_ahead(8 * 86400)
    main.command("domain", "confirm-clock")

    for decision in ("--dry-run", "--yes"):
        assert key in main.command("resume", "--keep", "store", decision)
    wait(main, lambda: not main.status()["restrictions"])
    assert (main.connect("kms").describe_key(KeyId=key)["KeyMetadata"]["DeletionDate"] - date).days >= 30
    wait(main, lambda: "ResumeServer" in main.command("audit", "list"))


def test_a_backup_shows_that_a_journal_is_incomplete(site: Site) -> None:
    main = site.begin(site.single("a", keep=100, interval="1s"))
    take_snapshot(main)
    new_key(main)
    last, made = site.files()[-1], main.log().count("backup created")
    wait(main, lambda: main.log().count("backup created") >= made + 2)
    revert(main)
    for file in site.files()[site.files().index(last) + 1 :]:
        file.unlink()
    main.start()
    assert f"{max(site.target.glob('*.backup')).name} is newer" in main.command("resume", "--yes", status=1)


def test_a_snapshot_from_before_the_journal_notices_an_emptied_target(site: Site) -> None:
    main = site.begin(site.single("a", journal="off"))
    key = new_key(main)
    main.settings["backup"]["journal"] = "required"
    main.configure()
    changes, lost = lose_changes(site, main, key)
    start_unconfirmed(site, main)
    shutil.copytree(lost, site.target, dirs_exist_ok=True)
    changes.recover(main)


@pytest.mark.long
def test_the_keys_of_three_branches_can_be_united(site: Site) -> None:
    main = site.begin(site.single("a"))
    take_snapshot(main)
    created, copies = {}, []
    for name in ("first", "second"):
        created[site.files()[-1].parent.name] = new_key(main)
        copies.append(revert_and_lose_target(site, main).rename(site.folder / name))
        start_unconfirmed(site, main)
    own = new_key(main)
    for copy in copies:
        shutil.copytree(copy, site.target, dirs_exist_ok=True)

    assert "several journals" in main.command("resume", "--keep", "journal", "--yes", status=1)
    main.command("resume", "--keep", "store", "--yes")
    for name, key in created.items():
        recover(main, key, "--until", "end", "--journal", name)
    assert keys(main) == {own, *created.values()}


def test_a_move_to_a_server_without_a_journal_still_catches_up(site: Site) -> None:
    main, new = site.begin(site.single("a")), site.single("b", journal="off")
    key = new_key(main)
    accept(new, site.restore(new, "--until", "end"))
    changes = Changes(main, key)
    main.stop()
    new.command("resume", "--yes")
    changes.assert_recovered(new)
