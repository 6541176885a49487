"""A journal that its server has left does not pass for a complete one."""

import re

import pytest
from deployment import STORE_DOMAIN, STORE_KEYS, client
from journal_site import BUCKET, Site, accept, destroy, keys, new_key, wait
from moved_clock import MovedClock
from nodes import Node
from standbys import create_standby
from system_files import replace_system_file


def restart_with(node: Node, **backup: str) -> None:
    node.stop()
    node.settings["backup"] |= backup
    node.configure()
    node.start()
    wait(node, lambda: (node.status()["backup"]["last"] or {}).get("target") == backup["folder"])


@pytest.mark.parametrize("mode", ["required", pytest.param("off", marks=pytest.mark.long)])
def test_the_former_folder_names_the_new_one_until_the_server_returns(site: Site, mode: str) -> None:
    main, new = site.begin(site.single("a")), str(site.folder / "new é")
    earlier = new_key(main)
    standby = create_standby(site.single("standby"))
    restart_with(main, folder=new, journal=mode)
    later = new_key(main)

    copy = site.single("b")
    for point in (["--standby"], ["--until", "2999-01-01T00:00:00Z"], ["--until", "end"]):
        refusal = copy.command("restore", *point, status=1)
        assert f"changed its backup target to {new}" in refusal
    assert f"changed its backup target to {new}" in standby.command("promote", "--yes", status=1)
    [number] = re.findall(r"--until (\d+)", refusal)
    accept(copy, copy.command("restore", "--until", number))
    assert keys(copy) == {earlier}

    restart_with(main, folder=str(site.target), journal="required")
    assert keys(site.restored("c")) == {earlier, later}


@pytest.mark.parametrize("setting", ["prefix", pytest.param("bucket", marks=pytest.mark.long)])
def test_a_former_place_in_the_same_store_names_the_new_one(site: Site, store_port: int, setting: str) -> None:
    site.use_bucket(store_port)
    main, new = site.begin(site.single("a")), f"{site.folder.name}-new"
    standby = create_standby(site.single("standby"))
    if setting == "bucket":
        s3 = client(f"http://127.0.0.1:{store_port}", STORE_KEYS)
        s3.create_bucket(Bucket=new)
        s3.put_object(Bucket=new, Key="first", Body=bytes(1 << 16))
    main.stop()
    main.settings["backup"][setting] = new
    main.configure()
    main.start()
    key = new_key(main)
    wait(main, lambda: not main.status()["restrictions"])
    destroy(main)

    for refusal in (
        standby.command("promote", "--yes", status=1),
        site.single("b").command("restore", "--until", "end", status=1),
    ):
        assert re.search(rf"changed its backup target to s3://\S*{new}/", refusal)
    site.tables["backup"][setting] = new
    assert keys(site.restored("c")) == {key}


@pytest.mark.long
def test_a_bucket_is_reached_by_its_own_host_name(site: Site, store_port: int) -> None:
    site.use_bucket(store_port)
    main = site.single("a", addressing="virtual")
    assert "needs a host name" in main.command("backup", "list", status=1)
    main.settings["backup.s3"]["endpoint"] = f"http://{STORE_DOMAIN}:{store_port}"
    main.configure()
    replace_system_file(main, "/etc/hosts", f"127.0.0.1 localhost {BUCKET}.{STORE_DOMAIN}\n")
    key = new_key(site.begin(main))
    main.command("backup", "verify")
    destroy(main)
    # By its path, it has the same objects.
    assert keys(site.restored("b")) == {key}


@pytest.mark.long
def test_a_forced_promotion_in_the_former_folder_says_that_the_main_server_goes_on(site: Site) -> None:
    main = site.begin(site.single("a"))
    standby = create_standby(site.single("b"))
    restart_with(main, folder=str(site.folder / "new"))
    assert "stop the former main server" in standby.command("promote", "--yes", "--force")


@pytest.mark.long
def test_another_name_of_the_same_folder_is_no_change(site: Site) -> None:
    main, link = site.begin(site.single("a")), site.folder / "link"
    link.symlink_to(site.target)
    restart_with(main, folder=str(link))
    main.kill()
    assert not list(site.target.glob("live-*"))
    assert "the end of the journal" in site.restore(site.single("b"), "--until", "end")


@pytest.mark.long
def test_a_new_leader_marks_the_folder_of_the_former_one(site: Site) -> None:
    site.etcd.start()
    first, second = site.begin(site.node("a")), site.node("b", folder=str(site.folder / "new"))
    site.admit(second)
    first.stop()
    wait(second, second.is_leader)
    new_key(second)
    assert "changed its backup target" in site.single("c").command("restore", "--until", "end", status=1)


@pytest.mark.long
def test_a_restore_warns_if_the_journal_ended_long_ago(site: Site) -> None:
    site.begin(site.single("a")).stop()
    assert "newer keys are missing" not in site.restore(site.single("b"), "--until", "end")
    late = site.single("c")
    clock = MovedClock(late.folder)
    clock.set_ahead(3 * 24 * 3600)
    late.program = clock.program
    assert "ended 3 days ago" in site.restore(late, "--until", "end")
