"""Copies of audit logs on a full disk, and under retention."""

import pathlib

import pytest
from audit_history import History, cluster, outbox_length, remove, segments, trail_error, verify, wait_for_copy
from cluster import until
from nodes import Node, Nodes
from small_disk import MIB, SmallDisk


def admit_on_small_disk(nodes: Nodes, name: str) -> tuple[Node, SmallDisk]:
    node = nodes.add(name)
    disk = nodes.enter_context(SmallDisk(node.folder / "disk", 200))
    node.program = disk.program
    node.settings[""]["data"] = "disk/data"
    node.settings["hsm"]["sockets"] = "disk/data/hsm"
    node.configure()
    nodes.admit(node)
    return node, disk


@pytest.mark.long
@pytest.mark.timeout(900)
def test_a_peer_without_room_loses_no_change_and_hides_no_gap(folder: pathlib.Path) -> None:
    with cluster(folder, "a") as nodes:
        [leader] = nodes
        peer, disk = admit_on_small_disk(nodes, "b")
        history = History(leader)
        disk.fill(30 * MIB)
        history.change(leader, 1100)
        leader.reports("audit_copy_lagging", "no room", "free space")
        until(lambda: outbox_length(leader), lambda length: length == 1000)
        del history.requests[20:-20]
        history.encrypt(peer)
        disk.free()
        leader.ends("audit_copy_lagging")
        until(lambda: outbox_length(leader), lambda length: length == 0)
        history.wait_until_listed(peer, "--all-nodes")
        history.check_trail(peer)

        disk.fill(30 * MIB)
        history.requests.clear()
        history.change(leader)
        until(lambda: verify(peer), lambda printed: "lacks the newest records" in printed)
        remove(leader, peer)
        history.wait_until_listed(peer)
        peer.reports("audit_gap", "lacks the newest records")
        assert "GAP" in peer.command("audit", "verify", status=1)
        assert trail_error(peer) == "AuditLogIncomplete"


@pytest.mark.long
@pytest.mark.parametrize("limit", ['max_age = "8s"', "max_bytes = 65536"])
def test_copies_follow_the_retention(folder: pathlib.Path, limit: str) -> None:
    with cluster(folder, "ab", f"[audit]\n{limit}\n") as nodes:
        holder, node = nodes
        history = History(holder)
        holder.connect("cloudtrail").delete_trail(Name="all")
        copy = wait_for_copy(node, holder)
        first = min(segments(copy))
        until(lambda: history.encrypt(node, 50), lambda _: first not in segments(copy))
        wait_for_copy(node, holder)
        holder.command("audit", "verify")
        node.stop()
        remove(node, holder)

        def call_and_verify() -> None:
            history.encrypt(holder, 50)
            holder.command("audit", "verify")

        until(call_and_verify, lambda _: not copy.exists())
