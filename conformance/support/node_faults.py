"""Faults for a running workload. Each function injects one, waits until it has had its effect, and ends it."""

import contextlib
import pathlib
import signal
import time
from collections.abc import Callable, Iterator

from node_workload import Workload
from nodes import Node, Nodes, partition, running
from pages import ROOT, free_ports

Fault = Callable[[Workload], None]

# Longer than a lease, and than a takeover followed by a lease.
OUTAGE_SECONDS = 9


@contextlib.contextmanager
def under_load(folder: pathlib.Path, members: int = 1) -> Iterator[Workload]:
    """Runs a workload against three nodes with relays, and checks its history at the end."""
    with running(folder, members=members, relays=True) as nodes:
        workload = Workload(nodes, nodes.balance())
        with workload.running():
            workload.expect_progress()
            yield workload
            workload.expect_progress()
        workload.check()


def start_documented_haproxy(nodes: Nodes) -> str:
    [port] = free_ports(1)
    configuration = (ROOT / "packaging/haproxy.cfg").read_text()
    replacements = {"bind :4599": f"bind 127.0.0.1:{port}"}
    for number, node in enumerate(nodes, 1):
        replacements[f"10.0.0.{number}:4599 check port 4600"] = f"127.0.0.1:{node.port} check port {node.metrics_port}"
    for documented, local in replacements.items():
        assert documented in configuration
        configuration = configuration.replace(documented, local)
    assert "10.0.0." not in configuration
    return nodes.start_haproxy(configuration, port)


def kill_leader(workload: Workload) -> None:
    leader = workload.nodes.leader()
    leader.kill()
    workload.note_leader_death()
    _go_on(workload)
    leader.spawn()


def kill_follower(workload: Workload) -> None:
    follower = _follower(workload)
    follower.kill()
    _go_on(workload)
    follower.spawn()


def kill_all(workload: Workload) -> None:
    for node in workload.nodes:
        node.kill()
    for node in workload.nodes:
        node.spawn()


def pause_leader(workload: Workload) -> None:
    with workload.nodes.leader().paused():
        _go_on(workload)


def pause_follower(workload: Workload) -> None:
    with _follower(workload).paused():
        _go_on(workload)


def isolate_follower(workload: Workload) -> None:
    """Clients still reach the follower, which hears neither from etcd nor from the leader."""
    follower = _follower(workload)
    with partition(follower.etcd_relays + follower.link_relays):
        _go_on(workload)


def isolate_leader(workload: Workload) -> None:
    """The leader's last transactions reach etcd after another node has taken over."""
    leader = workload.nodes.leader()
    # The first change postpones the leader's next pulse, so that a change is the transaction that is held back.
    workload.attempt_change(leader)
    with partition(leader.etcd_relays + leader.link_relays):
        workload.attempt_change(leader)
        _go_on(workload)


def cut_leader_from_etcd(workload: Workload) -> None:
    with partition(workload.nodes.leader().etcd_relays):
        _go_on(workload)


def keep_etcd_for_leader(workload: Workload) -> None:
    """The followers reach every node, but not etcd."""
    with partition([relay for node in workload.nodes.followers() for relay in node.etcd_relays]):
        _go_on(workload)


def keep_etcd_for_unreached_leader(workload: Workload) -> None:
    """The leader makes changes of which the followers can learn neither from etcd nor from a node."""
    leader, followers = workload.nodes.leader(), workload.nodes.followers()
    with partition([relay for node in followers for relay in node.etcd_relays + node.link_relays] + leader.link_relays):
        _go_on(workload)


def return_etcd_to_one_follower(workload: Workload) -> None:
    """All nodes serve without etcd. Then one regains it, takes over, and makes changes behind the others' backs."""
    follower = _follower(workload)
    with partition([relay for node in workload.nodes if node is not follower for relay in node.etcd_relays]):
        with partition(follower.etcd_relays):
            time.sleep(OUTAGE_SECONDS)
        with partition(follower.link_relays):
            _go_on(workload)


def cut_all_links(workload: Workload) -> None:
    with partition([relay for node in workload.nodes for relay in node.link_relays]):
        time.sleep(OUTAGE_SECONDS)


def kill_etcd_leader(workload: Workload) -> None:
    etcd = workload.nodes.etcd
    etcd.kill(etcd.leader())
    _go_on(workload)
    etcd.start()


def pause_etcd_leader(workload: Workload) -> None:
    etcd = workload.nodes.etcd
    leader = etcd.leader()
    etcd.signal(signal.SIGSTOP, leader)
    _go_on(workload)
    etcd.signal(signal.SIGCONT, leader)


def lose_quorum(workload: Workload) -> None:
    workload.nodes.etcd.kill(0, 1)
    time.sleep(OUTAGE_SECONDS)
    assert any(node.is_ready() for node in workload.nodes), "no node serves without etcd's quorum"
    workload.nodes.etcd.start()


def compact_behind_follower(workload: Workload) -> None:
    """The follower misses changes that etcd then discards, so it must read its copy again."""
    with partition(_follower(workload).etcd_relays):
        _go_on(workload)
        workload.nodes.etcd.compact()


def restore_snapshot(workload: Workload) -> None:
    """etcd forgets acknowledged changes. No node may lead, and the runbook must recover every change."""
    nodes = workload.nodes
    snapshot = nodes.etcd.snapshot()
    _go_on(workload)
    nodes.etcd.replace(snapshot)
    time.sleep(OUTAGE_SECONDS)
    assert not any(node.is_leader() for node in nodes), "history violation: a node leads a restored etcd"
    newest = max(nodes, key=lambda node: int(node.status()["node"]["index"]))
    for node in sorted(nodes, key=lambda node: node is newest):
        node.stop()
    newest.command("move", "--abandon-etcd", "--to", nodes.etcd.location("recovered"))
    newest.start()
    for node in nodes:
        if node is not newest:
            node.data.rename(node.folder / "data.old")
            nodes.join(node)
            node.start()


def _follower(workload: Workload) -> Node:
    return workload.nodes.followers()[0]


def _go_on(workload: Workload) -> None:
    """Requires that rights are revoked in spite of the fault, and leaves time to probe them."""
    assert workload.wait_for_revocations(3), "history violation: changes stopped although a majority works"
