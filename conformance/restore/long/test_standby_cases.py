"""A standby beside a running or restored main server, after retention, and in a planned switch."""

import gzip
import json
import shutil
from concurrent.futures import ThreadPoolExecutor

from botocore.exceptions import ClientError
from journal_site import Site, destroy, encrypt, journal, keys, new_key, wait
from snapshots import add_unjournaled_key
from standbys import assert_superseded, create_standby, follow_guide, promote, start_standby


def test_a_promotion_beside_a_running_cluster_has_every_acknowledged_key(site: Site) -> None:
    site.etcd.start()
    first, second = site.begin(site.node("a")), site.begin(site.node("b"))
    created = {new_key(second)}
    standby = create_standby(site.single("c"))
    kms = second.connect("kms")

    def is_refused() -> bool:
        try:
            created.add(kms.create_key()["KeyMetadata"]["Arn"])
        except ClientError:
            return True
        return False

    with ThreadPoolExecutor() as pool:
        creating = pool.submit(wait, second, is_refused)
        promote(standby)
        creating.result()
    assert created <= keys(standby)
    for node in (first, second):
        assert_superseded(node, min(created))


def test_a_mistaken_promotion_is_undone(site: Site) -> None:
    main = site.begin(site.single("a"))
    key, standby = new_key(main), create_standby(site.single("b"))
    promote(standby)
    destroy(standby)
    assert_superseded(main, key)
    main.command("resume", "--yes", status=1)
    main.stop()
    (main.data / "restore-hold").touch()
    main.start()
    main.command("resume", "--yes")
    assert {key, new_key(main)} == keys(main)
    main.ends("superseded")


def test_a_standby_catches_up_after_retention_removed_its_next_file(site: Site) -> None:
    main = site.begin(site.single("a", interval="1s", keep=1))
    main.stop()
    standby = create_standby(site.single("b"))
    standby.stop()
    main.start()
    created = {new_key(main)}
    missed = site.files()[-1]
    created.add(new_key(main))
    wait(main, lambda: not missed.exists())
    created.add(new_key(main))
    destroy(main)
    start_standby(standby)
    promote(standby)
    assert keys(standby) == created


def test_a_standby_follows_a_restored_server_until_the_original_contests_that(site: Site) -> None:
    main = site.begin(site.single("a"))
    standby = site.single("b")
    follow_guide(standby, "restore --standby")
    main.stop()
    successor = site.restored("c")
    successor.command("resume", "--yes")
    start_standby(standby)
    wait(standby, lambda: journal(standby)["name"] == journal(successor)["name"])
    # Without it, the original would be behind instead of contesting.
    own = add_unjournaled_key(main)
    main.start()
    main.reports("history_forked")
    new_key(successor)
    assert "--force" in standby.command("promote", "--yes", status=1)
    key = new_key(main)
    main.command("resume", "--keep", "store", "--yes")
    promote(standby)
    assert keys(standby) == {own, key}


def test_a_planned_switch_delivers_all_events_and_outlasts_the_old_journal(site: Site) -> None:
    (site.folder / "trails").mkdir()
    site.tables["delivery"] = {"folder": str(site.folder / "trails")}
    main = site.begin(site.single("a"))
    standby = create_standby(site.single("b"))
    trails = main.connect("cloudtrail")
    trails.create_trail(Name="all", S3BucketName="audit")
    trails.start_logging(Name="all")
    key, old_journal = new_key(main), site.target / journal(main)["name"]
    encrypt(main, key)
    main.stop()
    files = [json.loads(gzip.decompress(file.read_bytes())) for file in site.folder.glob("trails/**/*.json.gz")]
    assert {"CreateKey", "Encrypt"} <= {event["eventName"] for file in files for event in file["Records"]}

    promote(standby)
    new_key(standby)
    shutil.rmtree(old_journal)
    main.spawn()
    assert_superseded(main, key)
