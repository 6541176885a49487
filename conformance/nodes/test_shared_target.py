"""A cluster has one backup target, or says that it has not."""

import pathlib
import shutil
import threading
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor

import pytest
from journal_site import Site, assert_decrypts, destroy, encrypt, journal, new_key, recovery, wait, wait_for_copy
from node_cli import Cli
from standbys import create_standby, start_standby

UNSHARED = "backup_target_unshared"


@pytest.fixture
def site(folder: pathlib.Path) -> Iterator[Site]:
    with Site(folder) as site:
        site.etcd.start()
        yield site


def test_one_of_several_folders_is_not_recovered_as_if_it_had_all_keys(site: Site) -> None:
    # As on separate machines, one path leads to a different folder on each node.
    first, second = (site.node(name, folder="/proc/self/cwd/backups") for name in "ab")
    site.begin(first)
    site.admit(second)
    for node in site:
        node.reports(UNSHARED, "node b", "shared folder")
    ciphertexts = [encrypt(first, new_key(first))]
    assert "share the target" in recovery(first, "--drill", status=1)["error"]
    first.stop()
    second.reports(UNSHARED, "node a")
    ciphertexts.append(encrypt(second, new_key(second)))
    destroy(second)

    new = site.single("new")
    for node in (first, second):
        shutil.copytree(node.folder / "backups", site.target, dirs_exist_ok=True)
        assert "--accept-risk" in recovery(new, status=1)["error"]
    assert recovery(new, "--accept-risk")["may_lack_keys"]
    new.start()
    assert_decrypts(new, *ciphertexts)


def test_a_standby_remembers_that_the_target_is_unshared_although_that_file_is_damaged(site: Site) -> None:
    first = site.begin(site.node("a"))
    site.admit(second := site.node("b", folder="own"))
    first.reports(UNSHARED)
    standby, key = create_standby(site.single("c")), new_key(first)
    destroy(first, second)
    last = site.files()[-1]
    wait(standby, lambda: journal(standby).get("file") == int(last.stem))
    last.write_bytes(b"")
    assert "share the target" in standby.command("promote", "--yes", status=1)
    standby.stop()
    start_standby(standby)
    assert "share the target" in standby.command("promote", "--yes", status=1)
    standby.command("promote", "--force", "--yes")
    assert_decrypts(standby, encrypt(standby, key))


@pytest.mark.parametrize("has_target", [True, pytest.param(False, marks=pytest.mark.long)])
def test_the_shared_folder_is_not_recovered_after_a_leader_has_left_it(site: Site, has_target: bool) -> None:
    first = site.begin(site.node("a"))
    site.admit(second := site.node("b"))
    new_key(first)
    wait(first, lambda: '"doubts": []' in first.command("backup", "list", "--json"))
    second.stop()
    first.stop()
    second.settings["backup"]["folder"] = str(shutil.copytree(site.target, site.folder / "own"))
    if not has_target:
        del second.settings["backup"]
    second.configure()
    second.start()
    first.start()
    new_key(second)
    first.reports(UNSHARED, "node a")
    wait(first, lambda: "another node" in first.command("backup", "list"))
    assert "that of another node" in recovery(first, "--drill", status=1)["error"]
    destroy(first, second)
    backup = str(min(site.target.glob("*.backup")))
    assert "another node" in str(recovery(site.single("new"), backup, "--keep", "journal")["doubts"])


def test_a_folder_with_another_file_of_the_same_number_is_not_shared(site: Site) -> None:
    first = site.begin(site.node("a"))
    # The running server keeps replacing the files of its audit archive.
    own = shutil.copytree(site.target, site.folder / "own", ignore=shutil.ignore_patterns("audit-*"))
    second = site.node("b", folder=str(own))
    last = max(own.glob("journal-*/*.journal"))
    for number in range(int(last.stem) + 1, 1000):
        last.with_stem(f"{number:012}").hardlink_to(last)
    site.admit(second)
    first.reports(UNSHARED, "node b")


@pytest.mark.long
@pytest.mark.parametrize("mode", ["required", "off"])
def test_the_condition_ends_when_the_nodes_share_a_folder(site: Site, mode: str) -> None:
    first = site.begin(site.node("a", journal=mode))
    site.admit(second := site.node("b", journal=mode, folder="own"))
    first.reports(UNSHARED)
    second.stop()
    second.settings["backup"] = first.settings["backup"]
    second.configure()
    second.start()
    for node in site:
        node.ends(UNSHARED)
    new_key(first)
    assert recovery(first, "--drill")["may_lack_keys"] == (mode == "off")


@pytest.mark.long
def test_everything_decrypts_after_two_staging_copies_and_the_loss_of_all_nodes(site: Site) -> None:
    first = site.begin(site.node("a"))
    site.admit(second := site.node("b"))
    site.admit(third := site.node("c"))
    cli, staging, is_done = Cli(third), site.single("staging"), threading.Event()
    made = [cli.encrypt_under_new_key()]

    def load() -> None:
        while not is_done.wait(1):
            made.append(cli.encrypt_under_new_key())

    with ThreadPoolExecutor() as pool:
        loading = pool.submit(load)
        try:
            for _ in range(2):
                recovery(staging, "--keep", "store")
                staging.start()
                staging.connect("kms").schedule_key_deletion(KeyId=made[0][0])
                wait_for_copy(staging)
                destroy(staging)
        finally:
            is_done.set()
        loading.result()
    first.stop()
    made.append(Cli(site.leader()).encrypt_under_new_key())
    destroy(first, second, third)
    site.etcd.kill()

    new = site.single("new")
    assert not recovery(new)["may_lack_keys"]
    new.start()
    cli = Cli(new)
    assert [cli.decrypt(blob) for _, blob in made] == [key for key, _ in made]
