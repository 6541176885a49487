"""The faults of `long/test_endurance.py`, without its rates and time limits, which need an idle machine."""

import pathlib

import pytest
from cluster import until
from node_faults import start_documented_haproxy
from node_workload import Workload
from nodes import running

pytestmark = pytest.mark.timeout(600)

CONSECUTIVE_CALLS = 30


def expect_consecutive_successes(workload: Workload) -> None:
    errors = workload.history.calls
    start = len(errors)
    until(lambda: errors[start:][-CONSECUTIVE_CALLS:], lambda newest: newest == [None] * CONSECUTIVE_CALLS)


@pytest.mark.long
def test_calls_and_changes_succeed_while_each_node_is_dead(folder: pathlib.Path) -> None:
    with running(folder) as nodes:
        workload = Workload(nodes, start_documented_haproxy(nodes))
        with workload.running():
            workload.expect_progress()
            for node in [nodes.leader(), *nodes.followers()]:
                node.kill()
                assert workload.wait_for_revocations(), f"changes did not resume without {node.name}"
                expect_consecutive_successes(workload)
                node.start()
            workload.expect_progress()
        workload.check()


@pytest.mark.long
def test_calls_succeed_without_etcd_before_and_after_a_restart(folder: pathlib.Path) -> None:
    with running(folder) as nodes:
        workload, leader = Workload(nodes, start_documented_haproxy(nodes)), nodes.leader()
        nodes.stop_etcd()
        with workload.running():
            leader.reports("etcd_unavailable")
            expect_consecutive_successes(workload)
            leader.stop()
            leader.start()
            expect_consecutive_successes(workload)
            nodes.etcd.start()
            workload.expect_progress()
        workload.check()
