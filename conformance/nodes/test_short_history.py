"""A short run of the history checker. `long/` has every fault."""

import pathlib

import node_faults as faults


def test_a_dead_leader_and_an_isolated_follower_violate_nothing(folder: pathlib.Path) -> None:
    with faults.under_load(folder) as workload:
        faults.kill_leader(workload)
        workload.expect_progress()
        faults.isolate_follower(workload)
