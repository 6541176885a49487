"""A node that takes the store away leaves no other node serving old permissions."""

import pathlib

from nodes import partition, running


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
