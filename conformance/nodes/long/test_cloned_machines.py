"""Copies of running nodes, with and without etcd."""

import pathlib

import pytest
from clients import refused
from etcd import Etcd
from node_clones import check_refused
from nodes import Nodes, partition, running


@pytest.mark.parametrize("names", ["a", "abc"])
def test_a_copy_of_any_node_is_refused_whoever_reaches_etcd(folder: pathlib.Path, names: str) -> None:
    with running(folder, names, relays=True) as nodes:
        leader = nodes.leader()
        for original in [leader, *nodes.followers()[:1]]:
            copy = nodes.clone(original, f"{original.name}2")
            for address in [node.settings["cluster"]["advertise"] for node in (copy, original)]:
                copy.settings["cluster"]["advertise"] = address
                copy.configure()
                check_refused(copy, original)
                copy.stop()
                with partition(copy.etcd_relays):
                    check_refused(copy, original)
                    copy.stop()
                assert original.status()["node"]["present"] and leader.is_leader()
        with partition(original.etcd_relays):
            copy.spawn()
            copy.reports("node_duplicated", "another process already runs")
        copy.stop()
        nodes.wait_until_ready()
        nodes.stop_etcd()
        check_refused(copy, original)
        assert "another process" in copy.command("node", "serve-read-only", "--accept-risk", status=1)
        copy.stop()
        original.ends("node_duplicated")


def test_etcd_alone_exposes_a_copy(folder: pathlib.Path) -> None:
    with running(folder, "a", relays=True) as nodes:
        [original] = nodes
        with partition(original.link_relays):
            check_refused(nodes.clone(original, "copy"), original)


def test_a_lone_node_that_was_replaced_while_cut_off_learns_of_it_without_etcd(folder: pathlib.Path) -> None:
    with running(folder, "a", relays=True) as nodes:
        [original] = nodes
        copy = nodes.clone(original, "copy")
        with partition(original.etcd_relays):
            with partition(original.link_relays):
                copy.start()
            original.reports("node_duplicated", "another process already runs")
            assert copy.is_ready() and not original.is_ready(), copy.log()


def test_another_node_alone_exposes_a_copy(folder: pathlib.Path) -> None:
    with running(folder, "ab", relays=True) as nodes:
        other, original = nodes
        copy = nodes.clone(original, "copy")
        nodes.stop_etcd()
        with partition(original.link_relays):
            copy.spawn()
            copy.reports("node_duplicated", "another process already runs")
            other.reports("node_duplicated", "node b")
            assert original.is_ready() and not copy.is_ready()


def test_a_frozen_node_that_was_replaced_serves_no_old_rights_and_can_join_again(folder: pathlib.Path) -> None:
    with running(folder, "ab", relays=True) as nodes:
        leader, original = nodes
        kms = leader.connect("kms")
        key = kms.create_key()["KeyMetadata"]["Arn"]
        copy = nodes.clone(original, "copy")
        with partition(original.etcd_relays):
            with original.paused():
                copy.start()
                kms.disable_key(KeyId=key)
            refused(original.connect("kms").encrypt, "ServiceUnavailableException", KeyId=key, Plaintext=b"a")
            original.reports("node_duplicated", "another process already runs")

        # Both remedies work.
        copy.stop()
        original.stop()
        logged = len(original.log())
        original.start()
        assert "no other process runs" not in original.log()[logged:]
        copy.data.rename(copy.folder / "old")
        copy.settings["cluster"]["name"] = "c"
        copy.configure()
        nodes.admit(copy)
        for node in (original, copy):
            refused(node.connect("kms").encrypt, "DisabledException", KeyId=key, Plaintext=b"a")


@pytest.mark.parametrize("etcd", ["running", "stopped"])
def test_a_crashed_node_returns_on_another_machine(folder: pathlib.Path, etcd: str) -> None:
    with running(folder, "ab") as nodes:
        crashed, other = nodes
        if etcd == "stopped":
            nodes.stop_etcd()
        crashed.kill()
        moved = nodes.all[0] = nodes.clone(crashed, "moved")
        moved.start()
        other.wait_until_ready()
        nodes.etcd.start()
        for node in nodes:
            node.ends("etcd_unavailable")
        nodes.wait_until_ready()
        assert moved.connect("kms").create_key()["KeyMetadata"]["Enabled"]
        assert "node_duplicated" not in moved.log() + other.log()


def test_a_full_etcd_refuses_a_copy_but_not_a_node_that_returns(folder: pathlib.Path) -> None:
    with Etcd(folder / "etcd", flags=["--quota-backend-bytes=4000000"]) as etcd, Nodes(folder, etcd) as nodes:
        nodes.grow("abc")
        _, original, lost = nodes
        etcd.fill()
        lost.kill()
        copy = nodes.clone(original, "copy")
        check_refused(copy, original)
        original.kill()
        copy.stop()
        copy.start()
        assert copy.connect("kms").list_keys()["Keys"] == []
