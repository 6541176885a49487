"""Three nodes behind the documented HAProxy configuration, while nodes are killed or etcd is stopped.

The kills go on for `STRONGROOM_NODES_MINUTES`, by default three.
"""

import os
import pathlib
import random
import signal
import time

import pytest
from node_faults import start_documented_haproxy
from node_workload import Workload
from nodes import running

MINUTES = float(os.environ.get("STRONGROOM_NODES_MINUTES", "3"))
KILL_INTERVAL_SECONDS = 5
DOWNTIME_SECONDS = 2
CALLS_PER_SECOND = 30
ETCD_OUTAGE_SECONDS = 300


@pytest.mark.timeout(MINUTES * 60 + 900)
def test_calls_succeed_while_nodes_are_killed(folder: pathlib.Path) -> None:
    choices = random.Random(1)
    kills = round(MINUTES * 60 / KILL_INTERVAL_SECONDS)
    with running(folder, members=3) as nodes:
        workload = Workload(nodes, start_documented_haproxy(nodes), CALLS_PER_SECOND)
        with workload.running():
            workload.expect_progress()
            start = time.monotonic()
            for number in range(kills):
                time.sleep(max(0, start + number * KILL_INTERVAL_SECONDS - time.monotonic()))
                victim = choices.choice(nodes.all)
                assert victim.process.poll() is None, victim.log()[-3000:]
                was_leader = victim.is_leader()
                victim.kill()
                if was_leader:
                    workload.note_leader_death()
                time.sleep(DOWNTIME_SECONDS)
                victim.spawn()
            print(f"{kills} kills in {time.monotonic() - start:.0f} s")
            workload.expect_progress()
        figures = workload.check()
    assert figures["failed_calls"] <= figures["calls"] / 10_000
    assert figures["leader_deaths"] > 0
    assert figures["outages_over_10_seconds"] == 0


@pytest.mark.timeout(ETCD_OUTAGE_SECONDS + 900)
def test_calls_succeed_while_etcd_is_stopped_and_a_node_restarts(folder: pathlib.Path) -> None:
    with running(folder) as nodes:
        workload = Workload(nodes, start_documented_haproxy(nodes), 2 * CALLS_PER_SECOND)
        with workload.running():
            workload.expect_progress()
            leader = nodes.leader()
            nodes.etcd.signal(signal.SIGTERM, 0)
            nodes.etcd.processes.pop(0).wait()
            time.sleep(ETCD_OUTAGE_SECONDS / 2)
            leader.stop()
            leader.start()
            time.sleep(ETCD_OUTAGE_SECONDS / 2)
            nodes.etcd.start()
            workload.expect_progress()
        figures = workload.check()
    assert figures["calls"] >= 10_000
    assert figures["failed_calls"] <= figures["calls"] / 10_000
