"""Neither a node that lags nor one without the backup target takes the journal."""

import pathlib
from collections.abc import Iterator

import pytest
from journal_site import Site, assert_decrypts, destroy, encrypt, new_key, wait, wait_for_copy


@pytest.fixture
def site(folder: pathlib.Path) -> Iterator[Site]:
    with Site(folder) as site:
        site.etcd.start()
        yield site


@pytest.mark.long
@pytest.mark.parametrize("missed", [pytest.param(1, marks=pytest.mark.long), 2])
def test_a_node_that_abandons_etcd_gets_the_keys_that_it_missed(site: Site, missed: int) -> None:
    """The last key may be only an intent, which the node commits without catching up."""
    first = site.begin(site.node("a"))
    site.admit(second := site.node("b"))
    site.admit(survivor := site.node("c"))
    survivor.stop()
    ciphertexts = [encrypt(first, new_key(first)) for _ in range(missed)]
    destroy(first, second)
    site.etcd.kill()

    survivor.command("move", "--abandon-etcd", "--to", "sqlite")
    survivor.settings["cluster"] = {}
    survivor.configure()
    survivor.start()
    assert_decrypts(survivor, *ciphertexts)
    survivor.command("resume", "--yes")
    assert_decrypts(survivor, *ciphertexts, encrypt(survivor, new_key(survivor)))


def test_a_leader_that_alone_loses_the_target_hands_over(site: Site) -> None:
    first, second = (site.node(name, folder="mount/target") for name in "ab")
    for node in site:
        (node.folder / "mount").symlink_to(site.target.parent)
    site.begin(first)
    site.admit(second)
    [follower] = site.followers()
    leader = first if follower is second else second

    (leader.folder / "mount").unlink()
    leader.reports("backup_target_unusable")
    wait(follower, follower.is_leader)
    wait_for_copy(follower)
    ciphertexts = [encrypt(node, new_key(node)) for node in site]

    (leader.folder / "mount").symlink_to(site.target.parent)
    leader.ends("backup_target_unusable")
    destroy(first, second)
    assert_decrypts(site.restored("c"), *ciphertexts)
