"""The journal follows commits, restarts and changes of the seal, and restores to its end or to a time."""

import datetime
import re

import disk_loss
import pytest
from copies import contents
from journal_site import (
    Site,
    accept,
    assert_decrypts,
    destroy,
    encrypt,
    journal,
    keys,
    new_key,
    wait,
    wait_for_copy,
    wait_for_digest_key,
)
from moved_clock import MovedClock
from nodes import Node

DAY = 86400


def pass_a_second(node: Node) -> str:
    """Returns a whole second that is after all files so far, and before all later ones."""
    second = datetime.timedelta(seconds=1)
    moment = datetime.datetime.now(datetime.UTC).replace(microsecond=0) + second
    wait(node, lambda: datetime.datetime.now(datetime.UTC) > moment + second)
    return moment.strftime("%Y-%m-%dT%H:%M:%SZ")


@pytest.mark.parametrize("site", ["folder", pytest.param("bucket", marks=pytest.mark.long)], indirect=True)
def test_a_restore_reaches_a_time_or_the_end(site: Site) -> None:
    main = site.begin(site.single("a"))
    first, kms = new_key(main), main.connect("kms")
    early = encrypt(main, first)
    kms.create_alias(AliasName="alias/removed", TargetKeyId=first)
    wait_for_copy(main)
    moment = pass_a_second(main)
    second = new_key(main)
    kms.rotate_key_on_demand(KeyId=first)
    late = encrypt(main, first)
    kms.disable_key(KeyId=second)
    kms.delete_alias(AliasName="alias/removed")
    wait_for_copy(main)
    shown = journal(main)
    assert (shown["mode"], shown["uncopied_keys"]) == ("required", 0)
    assert re.search(r"^strongroom_journal_lag_seconds \d", main.monitor("/metrics"), re.MULTILINE)
    destroy(main)

    past = site.restored("past", moment)
    assert keys(past) == {first}
    assert_decrypts(past, early, encrypt(past, "alias/removed"))

    printed = main.command("restore", "--until", "end")
    assert shown["name"] in printed and printed.split()[-1] > moment
    accept(main, printed)
    assert_decrypts(main, early, late)
    kms = main.connect("kms")
    assert kms.describe_key(KeyId=second)["KeyMetadata"]["KeyState"] == "Disabled"
    assert "alias/removed" not in {alias["AliasName"] for alias in kms.list_aliases()["Aliases"]}


@pytest.mark.long
def test_a_held_copy_leaves_the_journal_alone_and_a_resumed_one_has_its_own_journal(site: Site) -> None:
    main = site.begin(site.single("a"))
    first, old = new_key(main), journal(main)["name"]
    destroy(main)
    files = site.files()
    copy = site.restored("b")
    kms = copy.connect("kms")
    kms.disable_key(KeyId=first)
    copy.stop()
    assert site.files() == files

    copy.start()
    copy.command("resume", "--yes")
    second, new = new_key(copy), journal(copy)["name"]
    destroy(copy)
    refusal = copy.command("restore", "--until", "1", status=1)
    assert "--journal" in refusal and {old, new} == set(re.findall(r"journal-[-\w]+", refusal))
    moved = site.target.rename(site.folder / "moved")
    accept(copy, copy.command("restore", str(moved), "--until", "end"))
    assert keys(copy) == {first, second}


@pytest.mark.long
def test_the_journal_continues_after_a_stop_and_after_a_crash(site: Site) -> None:
    main = site.begin(site.single("a"))
    stopped, crashed = new_key(main), new_key(main)
    wait_for_digest_key(main)
    main.connect("kms").disable_key(KeyId=stopped)
    main.stop()
    assert not site.restored("b").connect("kms").describe_key(KeyId=stopped)["KeyMetadata"]["Enabled"]

    main.start()
    ciphertexts = [encrypt(main, new_key(main))]
    assert main.log().count("copied the whole store") == 1
    main.connect("kms").disable_key(KeyId=crashed)
    main.kill()
    main.start()
    ciphertexts.append(encrypt(main, new_key(main)))
    destroy(main)
    copy = site.restored("c")
    assert_decrypts(copy, *ciphertexts)
    assert not copy.connect("kms").describe_key(KeyId=crashed)["KeyMetadata"]["Enabled"]


def test_a_restore_has_the_new_domain_key_and_slots(site: Site) -> None:
    main = site.begin(site.single("a"))
    early = encrypt(main, new_key(main))
    wait_for_digest_key(main)
    main.command("domain", "rotate")
    late = encrypt(main, new_key(main))
    main.command("domain", "retire", "1")
    secret = ("--secret-file", "../secret")
    printed = main.command("slot", "add", "second", "--shares", "2", "--threshold", "2", *secret)
    (site.folder / "secret").unlink()
    site.set_secret("\n".join(re.findall(r"srshare1-\S+", printed)))
    main.command("slot", "test", "second", *secret)
    main.command("slot", "remove", "initial", *secret)
    seal = (main.data / "hsm.seal").read_bytes()
    wait(main, lambda: seal in site.files()[-1].read_bytes())
    destroy(main)
    copy = site.restored("b")
    assert_decrypts(copy, early, late)
    assert "initial" not in copy.command("slot", "list")


def test_retention_removes_journal_files_with_their_backup(site: Site, monkeypatch: pytest.MonkeyPatch) -> None:
    clock = MovedClock(site.folder)
    clock.sign_requests(monkeypatch)
    main = site.single("a", keep=2)
    main.program = clock.program
    site.begin(main)
    created, files = [], []
    for backups in (2, 3):
        created.append(new_key(main))
        files.append(site.files()[-1])
        # The next backup must name a later file.
        created.append(new_key(main))
        clock.set_ahead(2 * backups * DAY)
        wait(main, lambda number=backups: list(site.target.glob(f"*-{number:08}-*.backup")))  # type: ignore[misc]
    wait(main, lambda: not files[0].exists())
    created.append(new_key(main))
    destroy(main)

    assert "oldest" in main.command("restore", "--until", files[0].stem, status=1)
    for until, wanted in [(files[1].stem, created[:3]), ("end", created)]:
        accept(main, main.command("restore", "--until", until))
        assert keys(main) == set(wanted)
        destroy(main)


def test_a_journal_that_was_off_begins_when_the_setting_is_removed(site: Site) -> None:
    main = site.begin(site.single("a", journal="off"))
    first = new_key(main)
    main.stop()
    assert [file.suffix for file in contents(site.target)] == [".backup"]
    assert "no journal" in site.single("b").command("restore", "--until", "end", status=1)

    del main.settings["backup"]["journal"]
    main.configure()
    main.start()
    second = new_key(main)
    destroy(main)
    assert keys(site.restored("c")) == {first, second}


def test_a_few_disk_losses_lose_no_key(site: Site) -> None:
    disk_loss.run(site, "a", kills=3, seed=0)
