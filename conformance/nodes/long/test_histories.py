"""Every fault under load, with the history checker."""

import pathlib
import time

import node_faults as faults
import pytest
from etcd import Etcd
from moved_clock import MovedClock
from node_workload import Workload
from nodes import Node, Nodes

pytestmark = pytest.mark.timeout(900)

# The number of etcd members, and the faults in their order.
CAMPAIGNS: dict[str, tuple[int, list[faults.Fault]]] = {
    "kill": (1, [faults.kill_leader, faults.kill_follower, faults.kill_all]),
    "pause": (1, [faults.pause_leader, faults.pause_follower]),
    "isolated-follower": (1, [faults.isolate_follower]),
    "isolated-leader": (1, [faults.isolate_leader, faults.cut_leader_from_etcd]),
    "one-side-keeps-etcd": (1, [faults.keep_etcd_for_leader, faults.keep_etcd_for_unreached_leader]),
    "one-side-regains-etcd": (1, [faults.return_etcd_to_one_follower]),
    "links": (1, [faults.cut_all_links]),
    "etcd-members": (3, [faults.kill_etcd_leader, faults.pause_etcd_leader, faults.lose_quorum]),
    "compaction": (1, [faults.compact_behind_follower]),
    "snapshot": (1, [faults.restore_snapshot]),
}


@pytest.mark.parametrize("name", CAMPAIGNS)
def test_faults_violate_nothing(name: str, folder: pathlib.Path) -> None:
    members, injected = CAMPAIGNS[name]
    with faults.under_load(folder, members) as workload:
        for fault in injected:
            fault(workload)
            workload.expect_progress()


def test_a_full_etcd_stops_changes_but_not_cryptography(folder: pathlib.Path) -> None:
    with Etcd(folder / "etcd", flags=["--quota-backend-bytes=8000000"]) as etcd, Nodes(folder, etcd) as nodes:
        nodes.grow("abc")
        workload = Workload(nodes, nodes.balance())
        with workload.running():
            workload.expect_progress()
            etcd.fill()
            assert not workload.wait_for_revocations(seconds=faults.OUTAGE_SECONDS)
            assert all(node.is_ready() for node in nodes)
            etcd.free()
            workload.expect_progress()
        assert workload.check()["failed_calls"] == 0


def test_skewed_clocks_violate_nothing(folder: pathlib.Path) -> None:
    """Clocks differ by as much as request signatures allow, during a takeover and a partition.

    No clock goes back by more than four minutes, since `audit verify` reports a large step back as a fault.
    """
    clocks = {}
    with Etcd(folder / "etcd") as etcd, Nodes(folder, etcd, relays=True) as nodes:
        for name in "abc":
            node = nodes.add(name)
            clocks[name] = MovedClock(node.folder)
            node.program = clocks[name].program
            nodes.admit(node)
        workload = Workload(nodes, nodes.balance())
        with workload.running():
            for skews, fault in [((240, -240, 0), faults.kill_leader), ((0, 240, -240), faults.isolate_follower)]:
                for node, seconds in zip(nodes, skews, strict=True):
                    skew_clock(node, clocks[node.name], seconds)
                fault(workload)
                workload.expect_progress()
        workload.check()


def skew_clock(node: Node, clock: MovedClock, seconds: int) -> None:
    """Moves the node's clock, and verifies the effect."""
    clock.set_ahead(seconds)
    if seconds > 0:
        expiration = node.connect("sts").get_session_token(DurationSeconds=900)["Credentials"]["Expiration"]
        assert expiration.timestamp() - time.time() > 900 + seconds / 2
