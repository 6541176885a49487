"""The audit history outlives its nodes, and a gap in it is reported."""

import pathlib
import shutil
import time

import pytest
from audit_history import (
    History,
    accept_gap,
    cluster,
    remove,
    search,
    segments,
    trail_error,
    wait_for_copy,
    wait_for_gap,
)
from cluster import until


@pytest.mark.long
def test_the_history_outlives_every_node_that_wrote_it(folder: pathlib.Path) -> None:
    with cluster(folder, "ab") as nodes:
        leader, [follower] = nodes.leader(), nodes.followers()
        history = History(leader)
        for node in nodes:
            history.encrypt(node, 10)
        before = int(time.time())
        history.change(leader)
        # The gap begins at the time of the last record, which must not be an older one from the outbox.
        until(lambda: leader.command("audit", "list", "--json"), lambda listed: history.requests[-1] in listed)
        # A search includes the whole second in which it ends.
        until(time.time, lambda now: int(now) > before)
        history.encrypt(leader)
        copy = wait_for_copy(leader, follower)
        # Only the outbox has these when the leader dies.
        history.change(leader)
        remove(leader, follower)
        wait_for_gap(follower)
        events, is_incomplete = search(follower, EndTime=before)
        assert events and not is_incomplete
        assert not search(follower, StartTime=time.time() + 1, EndTime=time.time() + 60)[1]
        accept_gap(follower)
        nodes.admit(leader)
        history.check(leader)

        # The only node that made a copy signs off, and its successor becomes a single server.
        history.encrypt(follower)
        wait_for_copy(follower, leader)
        relayed = leader.data / "audit/copies" / copy.name
        until(lambda: segments(relayed) == segments(copy), bool)
        follower.stop()
        leader.stop()
        leader.command("move", "--to", "sqlite")
        leader.settings["cluster"] = {}
        leader.configure()
        leader.start()
        # This waits until the other logs count as those of former nodes.
        history.wait_until_listed(leader)
        history.check(leader)

        shutil.rmtree(relayed)
        accept_gap(leader, "there is no copy")
        assert not search(leader)[1]
        assert not trail_error(leader)
        assert "an operator accepted this gap" in leader.command("audit", "verify")
