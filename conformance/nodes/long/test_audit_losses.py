"""Copies of audit logs through the runbooks, after damage, and after a return to a snapshot."""

import datetime
import pathlib
import shutil
from collections.abc import Callable

import pytest
from audit_history import (
    History,
    accept_gap,
    cluster,
    outbox_length,
    remove,
    search,
    segments,
    trail_error,
    wait_for_copy,
    wait_for_gap,
)
from cluster import until
from nodes import Node


def start_alone(node: Node) -> None:
    node.spawn()
    until(lambda: node.is_ready() or "node resume" in str(node.status()), bool)
    if not node.is_ready():
        node.command("node", "resume")


def prune(node: Node) -> str:
    return str(node.command("audit", "prune", "--before", datetime.datetime.now(datetime.UTC).isoformat()))


@pytest.mark.parametrize("end", ["stop", "kill"])
def test_the_survivor_of_etcd_and_two_nodes_has_the_whole_history(folder: pathlib.Path, end: str) -> None:
    with cluster(folder) as nodes:
        *lost, survivor = nodes
        history = History(survivor)
        for node in nodes:
            history.encrypt(node)
        history.change(survivor)
        # The last records are then both in the outbox and in the leader's log.
        nodes.stop_etcd()
        for node in lost:
            history.encrypt(node)
        for node in lost:
            if end == "kill":
                wait_for_copy(node, survivor)
            getattr(node, end)()
            shutil.rmtree(node.data)
        survivor.stop()
        nodes.etcd.replace(None)
        survivor.command("move", "--abandon-etcd", "--to", nodes.etcd.location("recovered"))
        survivor.start()
        if end == "kill":
            accept_gap(survivor)
        for node in lost:
            nodes.admit(node)
        for node in nodes:
            history.check(node)


@pytest.mark.parametrize("end", ["stop", "kill"])
def test_a_survivor_that_ended_first_reports_the_gap_until_it_is_filled(folder: pathlib.Path, end: str) -> None:
    with cluster(folder, "ab") as nodes:
        survivor, other = nodes
        history = History(survivor)
        history.encrypt(other)
        copy = wait_for_copy(other, survivor)
        nodes.stop_etcd()
        getattr(survivor, end)()
        other.reports("etcd_unavailable")
        until(other.is_ready, lambda is_ready: not is_ready)
        other.command("node", "serve-read-only", "--accept-risk")
        other.wait_until_ready()
        history.encrypt(other)
        other.stop()
        nodes.etcd.replace(None)
        survivor.command("move", "--abandon-etcd", "--to", nodes.etcd.location("recovered"))
        survivor.start()
        wait_for_gap(survivor)

        for segment in sorted(other.data.glob("audit/*.log")):
            shutil.copy(segment, copy)
        survivor.ends("audit_gap")
        history.check(survivor)


@pytest.mark.parametrize("pause", ["restart", "seal"])
def test_a_sign_off_ends_when_the_node_serves_again(folder: pathlib.Path, pause: str) -> None:
    with cluster(folder, "ab") as nodes:
        holder, node = nodes
        history = History(holder)
        if pause == "restart":
            node.stop()
            node.start()
        else:
            node.command("seal")
            node.command("unseal", "--secret-file", "../secret")
        history.encrypt(node, 1)
        remove(node, holder)
        wait_for_gap(holder, "")


def test_a_node_that_served_alone_after_its_sign_off_leaves_a_gap(folder: pathlib.Path) -> None:
    with cluster(folder, "ab") as nodes:
        holder, node = nodes
        history = History(holder)
        node.stop()
        holder.stop()
        start_alone(node)
        history.encrypt(node, 1)
        node.kill()
        start_alone(holder)
        remove(node, holder)
        wait_for_gap(holder, "lacks the newest records")


def test_removing_a_running_leader_or_a_stopped_node_leaves_no_gap(folder: pathlib.Path) -> None:
    with cluster(folder) as nodes:
        leader, [stopped, survivor] = nodes.leader(), nodes.followers()
        history = History(survivor)
        for node in nodes:
            history.encrypt(node)
        stopped.stop()
        for node in (stopped, leader):
            survivor.command("node", "remove", node.name)
        history.wait_until_listed(survivor)
        history.check(survivor)


def test_an_absent_node_is_read_and_delivered_from_its_copy(folder: pathlib.Path) -> None:
    with cluster(folder) as nodes:
        first, _, last = nodes
        history = History(first)
        history.encrypt(last, 30)
        last.stop()
        events, is_incomplete = search(first)
        assert (history.counts(events), is_incomplete) == ({1}, True)
        history.check_trail(first)
        last.start()
        history.encrypt(last)
        history.check(first)


def test_a_node_that_keeps_no_copies_leaves_a_gap_until_it_expires(folder: pathlib.Path) -> None:
    with cluster(folder, "a") as nodes:
        first, second = nodes.all[0], nodes.add("b")
        second.settings["cluster"]["copy_audit_log"] = False
        second.configure()
        nodes.admit(second)
        history = History(first)
        history.change(first)
        first.reports("audit_copy_lagging", "keeps no copies")
        assert outbox_length(first) == 0
        remove(second, first)
        first.reports("audit_gap", "copy_audit_log")
        assert search(first)[1]
        first.connect("cloudtrail").delete_trail(Name="all")
        prune(first)
        first.ends("audit_gap")
        assert not search(first)[1]


def test_a_copy_keeps_the_records_that_a_snapshot_lacks(folder: pathlib.Path) -> None:
    with cluster(folder, "ab") as nodes:
        holder, node = nodes
        history = History(holder)
        shutil.copytree(node.data / "audit", folder / "snapshot")
        history.encrypt(node)
        copy = wait_for_copy(node, holder)
        node.stop()
        shutil.copytree(folder / "snapshot", node.data / "audit", dirs_exist_ok=True)
        node.start()
        assert wait_for_copy(node, holder) != copy
        history.check(holder)


def damage(segment: pathlib.Path) -> None:
    with segment.open("r+b") as file:
        file.seek(-1000, 2)
        file.write(b"damage")


@pytest.mark.parametrize("harm", [damage, pathlib.Path.unlink])
def test_a_flawed_copy_yields_to_a_whole_one(folder: pathlib.Path, harm: Callable[[pathlib.Path], None]) -> None:
    with cluster(folder) as nodes:
        holder, other, node = nodes
        history = History(holder)
        for _ in range(2):
            node.stop()
            node.start()
            history.encrypt(node, 20)
        copies = [wait_for_copy(node, one) for one in (holder, other)]
        (holder.folder / "checkpoint").write_text(node.command("audit", "checkpoint"))
        middle = sorted(segments(copies[0]))[1]
        harm(copies[0] / middle)
        assert "FAULT" in holder.command("audit", "verify", status=1)
        node.stop()
        remove(node, holder)
        history.check(other)
        holder.reports("audit_copy_lagging", "damaged or lacks segments")
        copies[0].rename(folder / "flawed")
        history.check(holder)
        holder.command("audit", "verify", "--checkpoint", "checkpoint")

        for copy in copies:
            harm(copy / middle)
        assert search(other)[1]
        assert trail_error(other)
        holder.reports("audit_gap")
        holder.command("audit", "accept-gaps")
        assert not search(other)[1]
        assert "an operator accepted" in holder.command("audit", "verify")
