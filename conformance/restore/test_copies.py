"""A copy is never taken for its original, and a moved server serves without an operator."""

import json
import re
import shutil
import time

import pytest
from botocore.exceptions import ClientError
from copies import contents
from journal_site import (
    Site,
    accept,
    assert_decrypts,
    copy_of,
    destroy,
    encrypt,
    journal,
    keys,
    live_journals,
    new_key,
    recovery,
    wait,
    wait_for_copy,
)
from moved_clock import MovedClock
from nodes import Node
from snapshots import add_unjournaled_key, revert, take_snapshot
from standbys import create_standby, promote


@pytest.mark.long
@pytest.mark.parametrize(
    ("site", "is_running"), [pytest.param("bucket", True, marks=pytest.mark.long), ("folder", False)], indirect=["site"]
)
def test_staging_with_the_settings_of_production_is_not_recovered(site: Site, is_running: bool) -> None:
    main, staging = site.begin(site.single("a")), site.single("staging")
    secret = main.connect("secretsmanager").create_secret(Name="db", SecretString="kept")["ARN"]
    if not is_running:
        main.stop()
    assert ("this server is a copy" in str(recovery(staging)["doubts"])) == is_running
    staging.start()
    staging.connect("secretsmanager").delete_secret(SecretId=secret, ForceDeleteWithoutRecovery=True)
    wait_for_copy(staging)
    if not is_running:
        main.spawn()
        main.reports("store_behind")
        assert secret in main.command("resume", "--dry-run")
        assert "is running" in main.command("resume", "--keep", "store", "--yes", status=1)
        staging.stop()
        main.command("resume", "--keep", "store", "--yes")
        staging.start()
    assert "original server is running" in staging.command("resume", "--keep", "store", "--yes", status=1)
    new_key(staging)
    wait(main, lambda: not main.status()["restrictions"])
    assert live_journals(main) == [journal(main)["name"]]

    destroy(main)
    assert not recovery(main)["may_lack_keys"]
    main.start()
    assert main.connect("secretsmanager").get_secret_value(SecretId=secret)["SecretString"] == "kept"


def test_a_reverted_server_does_not_adopt_the_history_of_another_machine(site: Site) -> None:
    take_snapshot(main := site.begin(site.single("a")))
    key = new_key(main)
    revert(main)
    recovery(staging := site.single("staging"))
    staging.start()
    new_key(staging)
    staging.stop()
    main.spawn()
    main.reports("store_behind")
    main.command("resume", "--keep", "store", "--yes")
    assert keys(main) == {key}
    assert live_journals(main) == [journal(main)["name"]]


@pytest.mark.long
def test_a_forked_server_becomes_live_only_when_the_other_has_stopped(site: Site) -> None:
    take_snapshot(main := site.begin(site.single("a")))
    new_key(main)
    revert(main)
    key = add_unjournaled_key(main)
    recovery(staging := site.single("staging"))
    staging.start()
    new_key(staging)
    main.start()
    main.reports("store_forked")
    assert keys(main) == {key}
    wait(main, lambda: not live_journals(main))
    refusal = main.command("backup", "verify", status=1)
    assert "needs --journal" in refusal and "choose with --keep" in refusal and "copies back" not in refusal
    assert "this server is a copy" in main.command("resume", "--keep", "store", "--yes")
    new_key(main)
    assert not live_journals(main)
    assert "original server is running" in main.command("resume", "--keep", "store", "--yes", status=1)
    staging.stop()
    main.command("resume", "--keep", "store", "--yes")
    staging.start()
    staging.reports("history_forked", "is a copy")
    assert live_journals(main) == [journal(main)["name"]]


@pytest.mark.long
def test_a_discarded_history_has_only_copies_as_its_successors(site: Site) -> None:
    (main := site.begin(site.single("a"))).stop()
    recovery(staging := site.single("staging"))
    main.spawn()
    main.reports("store_behind")
    main.command("resume", "--keep", "store", "--yes")
    main.stop()
    (staging.data / "restore-hold").touch()
    staging.start()
    assert "is a copy" in staging.command("resume", "--keep", "store", "--yes")


@pytest.mark.long
def test_the_first_history_remains_a_copy_in_a_new_target(site: Site) -> None:
    (former := site.begin(site.single("a"))).stop()
    recovery(main := site.single("b"))
    add_unjournaled_key(former)
    former.start()
    former.reports("history_forked")
    former.stop()
    main.start()
    main.command("resume", "--keep", "store", "--yes")
    former.start()
    former.reports("history_forked", "is a copy")
    for node in (former, main):
        node.stop()
        node.settings["backup"]["folder"] = str(site.folder / "new")
        node.configure()
        node.start()
        new_key(node)
    assert live_journals(main) == [journal(main)["name"]]
    former.reports("history_forked", "is a copy")


@pytest.mark.long
def test_a_copy_that_is_moved_or_resumed_remains_a_copy(site: Site) -> None:
    main = site.begin(site.single("a"))
    recovery(staging := site.single("staging"))
    live = live_journals(main)
    destroy(main)
    moved = copy_of(site, staging)
    shutil.rmtree(staging.data)
    moved.start()
    moved.reports("history_forked", "is a copy")
    moved.stop()
    (moved.data / "restore-hold").touch()
    moved.start()
    assert "is a copy" in moved.command("resume", "--yes")
    assert live_journals(moved) == live
    # As if it had stopped before it entered its new history in the record.
    moved.stop()
    max(site.target.glob("live-*/*")).unlink()
    moved.start()
    moved.reports("history_forked", "is a copy")
    assert live_journals(moved) == live


@pytest.mark.parametrize("loss", ["damaged record", pytest.param("new target", marks=pytest.mark.long)])
def test_a_copy_remains_one_without_the_record(site: Site, loss: str) -> None:
    main = site.begin(site.single("a"))
    recovery(staging := site.single("staging"))
    key, live = new_key(main), live_journals(main)
    main.stop()
    if loss == "damaged record":
        max(site.target.glob("live-*/*")).write_bytes(b"")
    else:
        for node in (staging, main):
            node.settings["backup"]["folder"] = str(site.folder / "new")
            node.configure()
    staging.start()
    staging.reports("history_forked", "is a copy")
    new_key(staging)
    main.start()
    assert keys(main) == {key} and new_key(main)
    assert live_journals(main) == live and not recovery(main, "--drill")["may_lack_keys"]


@pytest.mark.long
def test_a_copy_with_its_own_target_becomes_live_there_when_an_operator_says_so(site: Site) -> None:
    main = site.begin(site.single("a"))
    recovery(staging := site.single("staging"))
    staging.settings["backup"]["folder"] = str(site.folder / "own")
    staging.configure()
    staging.start()
    staging.reports("history_forked", "is a copy")
    staging.command("resume", "--keep", "store", "--yes")
    new_key(staging)
    for node in (main, staging):
        node.ends("history_forked")
        assert live_journals(node) == [journal(node)["name"]]


@pytest.mark.long
def test_a_copy_without_a_journal_replaces_its_stopped_original(site: Site) -> None:
    main = site.begin(site.single("a"))
    recovery(copy := site.single("copy", journal="off"))
    main.stop()
    copy.start()
    copy.reports("history_forked", "is a copy")
    copy.command("resume", "--keep", "store", "--yes")
    copy.ends("history_forked")
    assert "only a backup was read" in str(recovery(copy, "--drill")["doubts"])


def assert_remembers_fork(node: Node) -> None:
    node.start()
    node.reports("history_forked", "nobody has chosen a side")
    assert node.status()["restrictions"] == {"destroy": "other_history"}
    assert "shows no changes" in node.command("resume", "--yes", status=1)
    node.stop()


def test_a_server_without_a_journal_deletes_no_key_that_another_history_has_saved(
    site: Site, monkeypatch: pytest.MonkeyPatch
) -> None:
    main, clock = site.single("a", journal="off"), MovedClock(site.folder)
    main.program = clock.program
    clock.sign_requests(monkeypatch)
    kms, key = site.begin(main).connect("kms"), new_key(main)
    date = kms.schedule_key_deletion(KeyId=key, PendingWindowInDays=7)["DeletionDate"]
    main.stop()
    main.command("backup", "create", "saved")
    recovery(successor := site.single("b"), "../a/saved")
    successor.start()
    successor.connect("kms").cancel_key_deletion(KeyId=key)
    successor.stop()

    clock.set_ahead(8 * 86400)
    main.start()
    main.command("domain", "confirm-clock")
    # Now the deletion is due before the server has looked at its target, where it cannot use the record.
    main.stop()
    [record] = site.target.glob("live-*")
    saved = record.rename(site.folder / "record")
    record.touch()
    main.start()
    main.reports("history_forked")
    wait(main, lambda: main.status()["restrictions"] == {"destroy": "other_history"})
    record.unlink()
    saved.rename(record)
    # It remembers the fork, wherever its backups go.
    main.stop()
    with site.outage():
        assert_remembers_fork(main)
    backup = main.settings.pop("backup")
    main.configure()
    assert_remembers_fork(main)
    main.settings["backup"] = backup | {"journal": "required", "folder": str(site.folder / "new")}
    main.configure()
    assert_remembers_fork(main)
    main.settings["backup"] = backup
    main.configure()
    main.start()
    assert key in main.command("resume", "--keep", "store", "--yes")
    wait(main, lambda: not main.status()["restrictions"])
    assert (main.connect("kms").describe_key(KeyId=key)["KeyMetadata"]["DeletionDate"] - date).days >= 30

    # Without a journal or a fork, a target that fails holds nothing up.
    main.stop()
    with site.outage():
        clock.set_ahead(40 * 86400)
        main.start()
        main.command("domain", "confirm-clock")
        wait(main, lambda: not keys(main))


def test_a_running_server_without_a_journal_reports_a_fork_until_it_is_resumed(site: Site) -> None:
    main, clock = site.single("a", journal="off", interval="1h"), MovedClock(site.folder)
    main.program = clock.program
    site.begin(main).command("backup", "create", "saved")
    recovery(site.single("b"), "../a/saved")
    clock.set_ahead(5 * 60)
    main.reports("history_forked")
    with site.outage():
        assert "shows no changes" in main.command("resume", "--yes", status=1)
        assert "reported again" in main.command("resume", "--keep", "store", "--yes")
        assert "other_history" not in main.status()["restrictions"].values()
    clock.set_ahead(10 * 60)
    main.reports("history_forked")

    for file in site.files():
        file.write_bytes(b"damaged")
    # It looks at the other history before each backup.
    last = main.status()["backup"]["last"]
    clock.set_ahead(3600)
    wait(main, lambda: main.status()["backup"]["last"]["name"] != last["name"])
    assert main.status()["restrictions"] == {"destroy": "other_history"}
    for path in [*site.target.glob("journal-*"), *site.target.glob("live-*")]:
        shutil.rmtree(path)
    for path in site.target.glob("*-r*.backup"):
        path.unlink()
    assert "shows no changes" in main.command("resume", "--yes", status=1)
    main.command("resume", "--keep", "store", "--yes")
    assert not main.status()["restrictions"]


@pytest.mark.long
def test_a_restored_store_warns_of_the_fork_that_it_remembers(site: Site) -> None:
    main = site.single("a", journal="off")
    site.begin(main).command("backup", "create", "saved")
    main.stop()
    recovery(site.single("b"), "../a/saved")
    main.start()
    wait(main, lambda: main.status()["restrictions"] == {"destroy": "other_history"})
    main.stop()
    main.command("backup", "create", "forked")

    restored = site.single("c", journal="off")
    accept(restored, site.restore(restored, "../a/forked"))
    with site.outage():
        assert "may lack its keys" in restored.command("resume", "--yes")
        wait(restored, lambda: not restored.status()["restrictions"])


@pytest.mark.long
def test_a_servers_own_old_journal_does_not_stand_in_for_a_vanished_history(site: Site) -> None:
    (main := site.begin(site.single("a"))).stop()
    own = set(site.target.iterdir())
    recovery(site.single("b"))
    main.settings["backup"]["journal"] = "off"
    main.configure()
    main.start()
    main.reports("history_forked")
    for pattern in ("journal-*", "*.backup", "live-*"):
        for path in set(site.target.glob(pattern)) - own:
            path.rename(site.folder / path.name)
        assert "shows no changes" in main.command("resume", "--keep", "journal", "--yes", status=1)
        assert "--keep store" in main.command("resume", "--yes", status=1)
        assert "may lack its keys" in main.command("resume", "--keep", "store", "--dry-run")
    assert "may lack its keys" in main.command("resume", "--keep", "store", "--yes")
    assert not main.status()["restrictions"]


def test_a_resumed_server_without_a_journal_has_a_backup_to_recover(site: Site) -> None:
    site.begin(site.single("a")).stop()
    accept(successor := site.single("b", journal="off"), site.restore(successor, "--until", "end"))
    assert "resumed store" not in successor.command("resume", "--yes")
    with successor.paused():
        assert "FAULT" not in successor.command("backup", "list")


@pytest.mark.long
@pytest.mark.parametrize("mode", ["required", "off"])
def test_resume_says_if_the_target_lacks_the_resumed_store(site: Site, mode: str) -> None:
    site.begin(site.single("a", journal=mode)).stop()
    accept(successor := site.single("b", journal=mode), site.restore(successor, str(max(site.target.glob("*.backup")))))
    with site.outage():
        comparison = json.loads(successor.command("resume", "--keep", "store", "--yes", "--json"))["comparison"]
    assert comparison["pending_copy"] not in comparison["warnings"]
    wait(successor, lambda: list(site.target.glob("*-r*.backup")))


@pytest.mark.long
def test_a_clone_that_turns_the_journal_on_has_its_own_history_which_its_original_contests(site: Site) -> None:
    (main := site.begin(site.single("a", journal="off"))).stop()
    [backup] = site.target.glob("*.backup")
    clone, aside = copy_of(site, main), main.data.rename(main.folder / "aside")
    clone.start()
    wait(clone, lambda: list(site.target.glob("*-r*.backup")))
    clone.stop()
    assert list(site.target.glob("journal-*")) == list(site.target.glob("journal-*-r*"))
    aside.rename(main.data)
    main.start()
    main.reports("history_forked")
    assert "--journal NAME" in recovery(main, "--drill", status=1)["error"]
    main.command("resume", "--keep", "store", "--yes")
    assert backup.name in main.command("recover", "--drill", "--secret-file", "../secret")


def test_a_journal_that_was_turned_off_does_not_pass_for_complete(site: Site) -> None:
    new_key(main := site.begin(site.single("a")))
    main.stop()
    # The names of backups have whole seconds.
    time.sleep(1)
    main.settings["backup"]["journal"] = "off"
    main.configure()
    main.start()
    wait(main, lambda: len(list(site.target.glob("*.backup"))) == 2)
    main.stop()
    refusal = recovery(main, "--drill", status=1)["error"]
    assert "because it was off" in refusal
    [point] = re.findall(r"--until \d+ --journal \S+", refusal)
    assert "because it was off" in str(recovery(main, "--drill", *point.split(), status=1)["doubts"])
    earlier = str(min(site.target.glob("*.backup")))
    assert "because it was off" in str(recovery(site.single("b"), earlier, "--keep", "journal")["doubts"])


@pytest.mark.long
def test_a_return_to_the_folder_from_before_a_move_in_place_catches_up(site: Site) -> None:
    (main := site.begin(site.single("a"))).stop()
    former = main.data.rename(main.folder / "former")
    shutil.copytree(former, main.data, ignore=shutil.ignore_patterns("*.sock"))
    main.start()
    key = new_key(main)
    main.stop()
    shutil.rmtree(main.data)
    former.rename(main.data)
    main.start()
    assert keys(main) == {key}


def test_a_move_to_another_target_stops_a_recovery_but_not_a_returning_original(site: Site) -> None:
    (main := site.begin(site.single("a"))).stop()
    moved, aside = copy_of(site, main, folder="own"), main.data.rename(main.folder / "aside")
    moved.start()
    new_key(moved)
    assert "changed its backup target" in recovery(main, "--drill", status=1)["error"]
    aside.rename(main.data)
    main.start()
    new_key(main)
    assert not main.status()["restrictions"] and not recovery(main, "--drill")["may_lack_keys"]


@pytest.mark.long
def test_a_file_copy_with_its_own_folder_leaves_the_original_target_alone(site: Site) -> None:
    (main := site.begin(site.single("a"))).stop()
    copy, before = copy_of(site, main, folder=str(site.folder / "own")), contents(site.target)
    copy.start()
    copy.reports("restore_hold", "copy")
    shown = copy.command("status")
    assert "journal_failing" in shown and "resolve restore_hold" not in shown
    assert f"the former target {site.target} will not get" in copy.command("resume", "--yes")
    new_key(copy)
    wait(copy, lambda: copy.status()["backup"]["last"])
    assert contents(site.target) == before
    main.start()
    assert {new_key(main)} == keys(main)


def test_a_clone_that_looks_like_a_reboot_is_stopped_by_the_answer_of_its_original(site: Site) -> None:
    main = site.begin(site.single("a"))
    with main.paused():
        copy = copy_of(site, main)
    (copy.data / "identity").unlink()
    (copy.data / "journal-last").touch()
    copy.start()
    with pytest.raises(ClientError):
        new_key(copy)
    assert "lead" in copy.status()["restrictions"]
    assert {new_key(main)} == keys(site.restored("b"))


@pytest.mark.parametrize("mode", [pytest.param("required", marks=pytest.mark.long), "off"])
def test_a_moved_server_begins_a_history_and_destroys_nothing_until_it_is_resumed(site: Site, mode: str) -> None:
    (main := site.begin(site.single("a", journal=mode))).stop()
    moved, before = copy_of(site, main, journal=mode), contents(site.target)
    shutil.rmtree(main.data)
    moved.start()
    new_key(moved)
    wait(moved, lambda: list(site.target.glob("*-r*.backup")))
    moved.reports("deletion_held", "moved or copied")
    assert moved.status()["restrictions"] == {"destroy": "uncompared"}
    assert "The data folder was moved or copied" in moved.command("resume", "--yes")
    wait(moved, lambda: not moved.status()["restrictions"])
    moved.stop()
    assert before.items() <= contents(site.target).items()
    assert recovery(moved, "--drill")["may_lack_keys"] == (mode == "off")


@pytest.mark.long
def test_a_standby_has_the_keys_of_a_server_that_was_reverted_and_resumed(site: Site) -> None:
    main = site.begin(site.single("a"))
    standby = create_standby(site.single("b"))
    take_snapshot(main)
    ciphertexts = [encrypt(main, new_key(main))]
    revert(main)
    main.start()
    main.command("resume", "--yes")
    ciphertexts.append(encrypt(main, new_key(main)))
    destroy(main)
    promote(standby)
    assert_decrypts(standby, *ciphertexts)


def test_a_bad_record_leaves_no_default_until_the_server_has_replaced_it(site: Site) -> None:
    destroy(main := site.begin(site.single("a")))
    assert "S3 objects" in {omitted["data"] for omitted in recovery(main)["not_restored"]}
    [record] = site.target.glob("live-*/*")
    record.write_bytes(record.read_bytes()[:-1])
    assert "is damaged" in recovery(main, "--drill", status=1)["error"]
    assert recovery(main, "--drill", "--journal", site.files()[-1].parent.name, status=1)["may_lack_keys"]
    record.unlink()
    assert "is missing" in recovery(main, "--drill", status=1)["error"]
    main.start()
    new_key(main)
    assert live_journals(main) == [journal(main)["name"]]
