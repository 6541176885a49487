"""A full, shared or unsuitable target is reported, and costs no acknowledged key."""

import os

import pytest
import s3
from botocore.exceptions import ClientError
from deployment import Deployment, client
from journal_site import (
    BUCKET,
    Site,
    accept,
    clone,
    destroy,
    journal,
    keys,
    new_key,
    recovery,
    wait,
    wait_for_copy,
    wait_for_digest_key,
)
from nodes import Node
from small_disk import SmallDisk


def assert_refuses_keys(node: Node) -> None:
    with pytest.raises(ClientError, match=r"KMSInternalException.*backup journal"):
        new_key(node)


# Version 0.7.0 accepted keys without a copy under this setting, which its `setup` wrote.
@pytest.mark.parametrize("mode", [pytest.param(None, marks=pytest.mark.long), "preferred"])
def test_a_full_target_is_reported_and_the_journal_catches_up(site: Site, mode: str | None) -> None:
    disk = site.enter_context(SmallDisk(site.target, 8))
    main, copy = site.single("a", journal="preferred"), site.single("b")
    if mode is None:
        del main.settings["backup"]["journal"]
        main.configure()
    main.program = copy.program = disk.program
    site.begin(main)
    created = {new_key(main)}
    wait_for_digest_key(main)
    wait_for_copy(main)
    with disk.kept_full():
        assert_refuses_keys(main)
        main.reports("journal_failing", "No space left on device")
        main.connect("kms").disable_key(KeyId=min(created))
        wait(main, lambda: journal(main)["lag_seconds"] > 0)
    disk.free()
    main.ends("journal_failing")
    wait_for_copy(main)
    destroy(main)
    accept(copy, copy.command("restore", "--until", "end"))
    assert keys(copy) == created
    assert not copy.connect("kms").describe_key(KeyId=min(created))["KeyMetadata"]["Enabled"]


@pytest.mark.parametrize("site", [pytest.param("folder", marks=pytest.mark.long), "bucket"], indirect=True)
def test_a_second_server_cannot_write_the_journal(site: Site) -> None:
    main = site.begin(site.single("a"))
    copy = clone(site, main)
    assert_refuses_keys(copy)
    copy.reports("journal_failing", "was moved or copied")
    new_key(main)
    assert keys(site.restored("b")) == keys(main)


@pytest.mark.long
def test_the_gateway_of_another_server_stores_a_journal(site: Site) -> None:
    with Deployment(site.folder) as other:
        other.dev()
        _, endpoint = other.gateway("--folder", "objects")
        client(endpoint).create_bucket(Bucket=BUCKET)
        site.use_bucket(int(endpoint.rsplit(":", 1)[1]), ("test", "test"))
        main = site.begin(site.single("a"))
        assert "journal_failing" not in main.command("status")
        key = new_key(main)
        destroy(main)
        assert keys(site.restored("b")) == {key}


def test_a_store_that_ignores_conditional_writes_is_refused(site: Site) -> None:
    # SeaweedFS honors the condition, so this needs the imitation.
    with s3.Server(BUCKET) as store:
        site.use_bucket(store.http.server_address[1])
        main = site.single("a")
        site.admit(main)
        main.reports("journal_failing", "If-None-Match")
        assert_refuses_keys(main)
        main.kill()


def test_a_new_leader_does_not_write_into_an_empty_mount_point(site: Site) -> None:
    disk = site.enter_context(SmallDisk(site.target, 8))
    site.etcd.start()
    first, second = site.node("a"), site.node("b")
    first.program = second.program = disk.program
    site.begin(first)
    site.admit(second)
    wait(second, (second.data / "backup.mount").exists)
    assert site.leader() is first
    disk.unmount()
    first.stop()
    second.reports("journal_failing", "no disk is mounted")
    assert_refuses_keys(second)
    assert list(site.target.iterdir()) == []


def test_a_resumed_server_does_not_write_into_an_empty_mount_point(site: Site) -> None:
    disk = site.enter_context(SmallDisk(site.target, 8))
    main, copy = site.single("a"), site.single("b")
    main.program = copy.program = disk.program
    site.begin(main).stop()
    accept(copy, site.restore(copy, "--until", "end"))
    wait(copy, (copy.data / "backup.mount").exists)
    disk.unmount()
    assert "--keep store" in copy.command("resume", "--yes", status=1)
    copy.command("resume", "--yes", "--keep", "store")
    copy.reports("journal_failing", "no disk is mounted")
    assert_refuses_keys(copy)


@pytest.mark.long
def test_an_empty_mount_point_does_not_end_a_fork_of_a_server_without_a_journal(site: Site) -> None:
    disk = site.enter_context(SmallDisk(site.target, 8))
    main, other = site.single("a", journal="off"), site.single("b")
    main.program = other.program = disk.program
    site.begin(main).command("backup", "create", "saved")
    main.stop()
    recovery(other, "../a/saved")
    main.start()
    main.reports("history_forked")
    disk.unmount()
    assert "shows no changes" in main.command("resume", "--yes", status=1)
    assert main.status()["restrictions"] == {"destroy": "other_history"}
    assert "reported again" in main.command("resume", "--keep", "store", "--yes")
    assert list(site.target.iterdir()) == []


@pytest.mark.skipif(os.geteuid() != 0 or not os.path.exists("/dev/fuse"), reason="a hanging disk needs root and FUSE")
@pytest.mark.long
def test_a_server_starts_and_stops_while_its_output_disk_hangs(site: Site) -> None:
    site.tables["delivery"] = {"folder": str(site.target.with_name("trails"))}
    main = site.begin(site.single("a"))
    key = new_key(main)
    main.stop()
    # Nothing reads the FUSE device, so every access to the disk waits.
    mount = f"mount -i -t fuse -o fd=9,rootmode=40000,user_id=0,group_id=0 none {site.target.parent}"
    wrapper = site.folder / "hanging"
    wrapper.write_text(
        f'#!/usr/bin/env -S unshare --mount sh -e\nexec 9<>/dev/fuse\n{mount}\nexec {main.program} "$@"\n'
    )
    wrapper.chmod(0o700)
    main.program = str(wrapper)
    main.start()
    kms = main.connect("kms")
    blob = kms.encrypt(KeyId=key, Plaintext=b"a")["CiphertextBlob"]
    assert kms.decrypt(CiphertextBlob=blob)["Plaintext"] == b"a"
    main.stop()
