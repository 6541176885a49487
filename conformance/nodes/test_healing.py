"""The cluster recovers from wrong clocks and new addresses, and announces what it cannot repair."""

import pathlib
from collections.abc import Iterator

import pytest
from clients import refused
from cluster import until
from etcd import Etcd
from moved_clock import MovedClock
from nodes import Node, Nodes, running
from pages import free_ports

HOUR = 3600


@pytest.fixture
def nodes(folder: pathlib.Path) -> Iterator[Nodes]:
    with Etcd(folder / "etcd") as etcd, Nodes(folder, etcd) as nodes:
        yield nodes


def grow_with_clocks(nodes: Nodes, names: str) -> dict[Node, MovedClock]:
    clocks = {}
    for name in names:
        node = nodes.add(name)
        clocks[node] = MovedClock(node.folder)
        node.program = clocks[node].program
        nodes.admit(node)
    return clocks


def move(node: Node) -> None:
    [node.link_port] = free_ports(1)
    node.settings["cluster"]["listen"] = f"127.0.0.1:{node.link_port}"
    node.configure()


def test_a_leader_with_a_wrong_clock_neither_leads_nor_serves(nodes: Nodes) -> None:
    clocks = grow_with_clocks(nodes, "abc")
    leader, followers = nodes.leader(), nodes.followers()
    kms = followers[0].connect("kms")
    key = kms.create_key()["KeyMetadata"]["Arn"]
    clocks[leader].set_ahead(2 * HOUR)
    leader.reports("node_clock_wrong")
    followers[0].reports("node_clocks_differ", f"from that of {leader.name}")
    until(nodes.leader, lambda node: node is not leader)
    until(leader.is_ready, lambda is_ready: not is_ready)
    kms.disable_key(KeyId=key)

    # A restart must not carry the wrong time into the domain.
    leader.stop()
    leader.spawn()
    leader.reports("node_clock_wrong")
    assert not leader.is_ready() and all("clock" not in node.status() for node in followers)
    clocks[leader].set_ahead(0)
    leader.wait_until_ready()
    leader.ends("node_clock_wrong")
    refused(leader.connect("kms").encrypt, "DisabledException", KeyId=key, Plaintext=b"a")


@pytest.mark.long
def test_of_two_nodes_the_one_whose_clock_jumped_steps_down(nodes: Nodes) -> None:
    clocks = grow_with_clocks(nodes, "ab")
    leader, [follower] = nodes.leader(), nodes.followers()
    clocks[leader].set_ahead(-2 * HOUR)
    until(follower.is_leader, bool)
    assert follower.connect("kms").create_key()["KeyMetadata"]["Enabled"]
    leader.reports("node_clocks_differ")


@pytest.mark.long
def test_nodes_find_each_other_at_new_addresses(folder: pathlib.Path) -> None:
    with running(folder) as nodes:
        first, second, _ = nodes
        key = first.connect("kms").create_key()["KeyMetadata"]["Arn"]
        for node in nodes:
            node.kill()
            move(node)
        for node in nodes:
            node.spawn()
        nodes.wait_until_ready()
        second.connect("kms").disable_key(KeyId=key)
        until(lambda: [node["state"] for node in first.status("--all")["nodes"]], lambda seen: seen == ["serving"] * 3)

        # Without etcd, a node that has moved tells the others itself.
        nodes.etcd.kill()
        second.kill()
        first.reports("node_unreachable")
        move(second)
        second.spawn()
        first.ends("node_unreachable")


@pytest.mark.long
def test_different_settings_and_an_emptied_etcd_are_announced(nodes: Nodes) -> None:
    nodes.grow("a")
    other = nodes.add("b")
    other.settings["audit"] = {"strict": True}
    other.configure()
    nodes.admit(other)
    first, _ = nodes
    first.reports("node_settings_differ", "[audit] strict")

    first.stop()
    other.stop()
    nodes.etcd.replace(None)
    first.spawn()
    first.reports("etcd_history_lost", next_step="--abandon-etcd")
    first.reports("node_not_serving")
