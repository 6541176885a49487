"""A standby follows the journal, and the drill, the fire and the way back work as the guide prints them."""

import shutil
import time

import pytest
from access_api import AccessApi
from botocore.exceptions import ClientError
from cluster import Cluster
from copies import contents, remove_audit_archive
from journal_site import (
    Site,
    assert_decrypts,
    destroy,
    encrypt,
    journal,
    keys,
    new_key,
    unwritable,
    wait_for_digest_key,
)
from standbys import assert_superseded, catch_up, create_standby, promote, start_standby
from zones import SigningKey, Zones


@pytest.mark.parametrize("site", ["bucket"], indirect=True)
def test_the_fire_and_the_way_back(site: Site) -> None:
    main = site.begin(site.single("a"))
    key = new_key(main)
    ciphertexts = [encrypt(main, key)]
    standby = create_standby(site.single("b"))
    assert not standby.is_ready()
    with pytest.raises(ClientError):
        encrypt(standby, key)

    zones = Zones(site)
    zones.begin(("us-east-1a",))
    zones.keep_authority()
    wait_for_digest_key(main)
    main.command("domain", "rotate")
    main.command("domain", "retire", "1")
    with zones.remote(main).session("alice") as session:
        signing = SigningKey(session)
    catch_up(standby, main)
    main.connect("kms").rotate_key_on_demand(KeyId=key)
    ciphertexts.append(encrypt(main, key))
    main.kill()

    promote(standby)
    ciphertexts.append(encrypt(standby, new_key(standby)))
    assert_decrypts(standby, *ciphertexts)
    standby.client = standby.connect("cloudhsmv2")
    Cluster(standby, zones.id).wait("ACTIVE", 1)
    with zones.remote(standby).session("alice") as session:
        signing.sign(session)
    assert standby.command("audit", "list", "--json").count('"eventName":"PromoteStandby"') == 1
    standby.ends("restore_hold")

    main.spawn()
    assert_superseded(main, key)
    main.stop()
    main.data.rename(main.folder / "old")
    create_standby(main)
    ciphertexts.append(encrypt(standby, new_key(standby)))
    standby.stop()
    promote(main)
    assert_decrypts(main, *ciphertexts, encrypt(main, new_key(main)))


@pytest.mark.long
def test_a_drill_on_a_copy_of_the_target_leaves_the_main_server_alone(site: Site) -> None:
    main = site.begin(site.single("a"))
    ciphertext = encrypt(main, new_key(main))
    main.stop()
    before = contents(site.target)
    standby = create_standby(site.single("b"))
    standby.command("promote", "--dry-run")
    standby.command("resume", "--yes", status=1)
    assert standby.status()["state"] == "standby"

    drill = create_standby(site.single("c", folder=str(shutil.copytree(site.target, site.folder / "copy"))))
    promote(drill)
    assert_decrypts(drill, ciphertext)
    assert contents(site.target) == before
    main.start()
    assert "not a standby" in main.command("promote", "--yes", status=1)
    new_key(main)
    catch_up(standby, main)


@pytest.mark.parametrize("level", [0, pytest.param(1, marks=pytest.mark.long)], ids=["journal", "target"])
def test_a_dry_run_fails_if_the_standby_cannot_write_to_the_target(site: Site, level: int) -> None:
    main = site.begin(site.single("a"))
    main.stop()
    standby, folder = create_standby(site.single("b")), site.files()[-1].parents[level]
    with unwritable(folder):
        assert "cannot write" in standby.command("promote", "--dry-run", status=1)
    standby.command("promote", "--dry-run")


def test_a_standby_stops_at_a_bad_file_and_only_force_promotes_it(site: Site) -> None:
    main = site.begin(site.single("a"))
    key, standby = new_key(main), create_standby(site.single("b"))
    standby.kill()
    last_good = int(site.files()[-1].stem)
    new_key(main)
    new_key(main)
    destroy(main)
    remove_audit_archive(site.target)
    file = site.file(last_good + 1)
    file.write_bytes(file.read_bytes()[:-1])

    start_standby(standby)
    standby.reports("standby_behind")
    assert journal(standby)["file"] == last_good
    assert "--force" in standby.command("promote", "--yes", status=1)
    assert not standby.is_ready()
    before_promotion = int(time.time())
    standby.command("promote", "--yes", "--force")
    assert keys(standby) == {key}

    start = AccessApi(standby.endpoint, site.root).search_events()["HistoryStart"]
    assert before_promotion <= start <= time.time()
    later = time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime(time.time() + 1))
    standby.stop()
    standby.start()
    assert AccessApi(standby.endpoint, site.root).search_events()["HistoryStart"] == start
    assert "lost in a restore" in standby.command("audit", "list", "--output=events", status=1)
    assert not (standby.folder / "events").exists()
    standby.command("audit", "list", "--output=events", f"--from={later}")
