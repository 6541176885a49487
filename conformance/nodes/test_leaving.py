"""A node that was cut off never serves old permissions."""

import pathlib
import time

from cluster import until
from nodes import partition, running

LEASE_SECONDS = 5


def test_a_move_waits_for_the_lease_of_a_node_that_is_cut_off(folder: pathlib.Path) -> None:
    with running(folder, "a", relays=True) as nodes:
        [heir] = nodes
        other = nodes.add("b")
        other.settings["cluster"]["lease_seconds"] = 12
        other.configure()
        nodes.admit(other)
        with partition(other.etcd_relays):
            heir.stop()
            assert "waiting 12 seconds" in heir.command("move", "--to", "sqlite")
            assert not other.is_ready()


def test_a_node_that_was_paused_does_not_trust_etcd_alone(folder: pathlib.Path) -> None:
    with running(folder, "ab") as nodes:
        leader, [follower] = nodes.leader(), nodes.followers()
        with follower.paused():
            leader.kill()
            time.sleep(LEASE_SECONDS + 1)
        until(lambda: follower.status()["node"]["problem"] or "", lambda problem: "node resume" in problem)
        assert not follower.is_ready()
        follower.command("node", "resume")
        assert follower.is_ready()


def test_a_node_that_has_never_served_cannot_take_the_store_away(folder: pathlib.Path) -> None:
    with running(folder, "a", relays=True) as nodes:
        late = nodes.add("b")
        nodes.join(late)
        with partition(late.link_relays):
            late.spawn()
            until(lambda: (late.status().get("node") or {}).get("index"), bool)
            late.stop()
        assert "has never served" in late.command("move", "--to", "sqlite", status=1)
