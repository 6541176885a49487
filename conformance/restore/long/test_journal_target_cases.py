"""A hanging target, a journal that is moved aside, and a rolled-back server cost no acknowledged key."""

import shutil
from concurrent.futures import ThreadPoolExecutor

import pytest
from cluster import until
from deployment import STORE_KEYS, client
from journal_site import (
    BUCKET,
    Site,
    assert_decrypts,
    clone,
    destroy,
    encrypt,
    journal,
    keys,
    new_key,
    wait,
    wait_for_copy,
    wait_for_digest_key,
)
from relay import Relay


def test_a_new_key_waits_while_many_histories_are_read(site: Site, store_port: int) -> None:
    with Relay(store_port) as link:
        site.use_bucket(link.port)
        main = site.begin(site.single("a"))
        first = journal(main)["name"]
        main.stop()
        (main.data / "restore-hold").touch()
        main.start()
        main.command("resume", "--yes")
        new_key(main)
        main.stop()
        # Two listings of each take more than the five seconds that a call waits for a silent target.
        store = client(f"http://127.0.0.1:{store_port}", STORE_KEYS)
        for number in range(1, 81):
            store.put_object(Bucket=BUCKET, Key=f"{site.folder.name}/{first}-r{number:016x}/probe", Body=b"probe")
        link.delay_seconds = 0.025
        main.start()
        assert new_key(main) in keys(main)


@pytest.mark.parametrize("site", ["bucket"], indirect=True)
def test_nothing_is_encrypted_under_a_rotation_that_a_hanging_target_lacks(site: Site) -> None:
    main = site.begin(site.single("a"))
    key, revoked, kms = new_key(main), new_key(main), main.connect("kms")
    ciphertexts = []
    with site.outage(), ThreadPoolExecutor() as pool:
        rotation = pool.submit(kms.rotate_key_on_demand, KeyId=key)
        revocation = pool.submit(kms.disable_key, KeyId=revoked)

        def encrypt_and_check() -> bool:
            is_done = rotation.done()
            ciphertexts.append(encrypt(main, key))
            return is_done

        wait(main, encrypt_and_check)
        revocation.result()
        assert_decrypts(site.restored("b"), *ciphertexts)
        assert "backup journal" in str(rotation.exception())
        main.reports("journal_failing")

    # The request that hung now arrives late.
    main.ends("journal_failing")
    kms.rotate_key_on_demand(KeyId=key)
    ciphertexts.append(encrypt(main, key))
    destroy(main)
    assert_decrypts(site.restored("c"), *ciphertexts)


def test_a_server_begins_again_when_the_journal_of_another_is_moved_aside(site: Site) -> None:
    main = site.begin(site.single("a"))
    copy = clone(site, main)
    copy.reports("journal_failing", "another server")
    created = keys(main)
    main.stop()
    site.files()[0].parent.rename(site.folder / "aside")
    assert "--keep store" in copy.command("resume", "--yes", status=1)
    assert "may lack keys" in copy.command("resume", "--keep", "store", "--yes")
    copy.ends("journal_failing")
    created.add(new_key(copy))
    destroy(copy)
    assert keys(site.restored("b")) == created


def test_a_rolled_back_server_never_continues_the_journal(site: Site) -> None:
    main = site.begin(site.single("a"))
    rolled_back = site.single("old")
    wait_for_digest_key(main)
    wait_for_copy(main)
    with main.paused():
        shutil.copytree(main.data, rolled_back.data, ignore=shutil.ignore_patterns("*.sock"))
    acknowledged = {new_key(main), new_key(main)}
    destroy(main)
    backups = set(site.target.glob("*.backup"))

    # Without the journal, its store makes more commits than the original did.
    table, rolled_back.settings["backup"] = rolled_back.settings["backup"], {}
    rolled_back.configure()
    rolled_back.start()
    for _ in range(20):
        new_key(rolled_back)
    rolled_back.stop()
    rolled_back.settings["backup"] = table | {"interval": "1s", "keep": 1}
    rolled_back.configure()
    rolled_back.start()
    rolled_back.reports("journal_failing", "another server")
    rolled_back.reports("store_forked")
    assert rolled_back.status()["restrictions"]["run_schedules"] == "forked"
    assert set(site.target.glob("*.backup")) == backups
    assert keys(site.restored("b")) == acknowledged


def test_backups_beside_a_failing_journal_keep_its_base_and_are_not_overlooked(site: Site) -> None:
    main = site.begin(site.single("a", interval="1s", keep=1))
    key = new_key(main)
    wait(main, lambda: any(site.target.glob("*.backup")))
    folder, earlier = site.files()[-1].parent, set(site.target.glob("*.backup"))
    with main.paused():
        aside = folder.rename(site.folder / "aside")
        folder.touch()
    main.connect("kms").disable_key(KeyId=key)
    later = until(lambda: set(site.target.glob("*.backup")) - earlier, bool)
    wait(main, lambda: not any(backup.exists() for backup in later))
    destroy(main)
    folder.unlink()
    aside.rename(folder)

    refusal = main.command("restore", "--until", "end", status=1)
    assert ".backup is newer" in refusal
    assert keys(site.restored("b", refusal.split("--until ")[1].split()[0])) == {key}
