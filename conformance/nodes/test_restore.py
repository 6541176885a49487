"""A backup of a node is restored on one machine, which then becomes a cluster again."""

import pathlib
import re

from cluster import until
from deployment import eventually
from nodes import running
from zones import SigningKey, Zones


def test_each_hsm_returns_to_its_node(folder: pathlib.Path) -> None:
    with running(folder, "ab") as nodes:
        first, second = nodes
        zones, backup = Zones(nodes), str(folder / "backup")
        zones.begin_everywhere()
        with zones.remote().session("alice") as session:
            key = SigningKey(session)
        assert "omits the CloudWatch samples" in second.command("backup", backup)
        for node in nodes:
            node.stop()
            node.data.rename(node.folder / "old")

        cluster, first.settings["cluster"] = first.settings["cluster"], {}
        first.configure()
        [made] = re.findall(r"--backup (\S+)", first.command("restore", backup))
        first.spawn()
        eventually(first.awaits_acceptance)
        first.command("anchor", "accept", "--backup", made)
        first.wait_until_ready()
        until(lambda: zones.states(first), lambda states: states == {"a": "ACTIVE", "b": "ACTIVE"})
        first.stop()

        first.settings["cluster"] = cluster
        first.configure()
        first.command("move", "--to", nodes.etcd.location("restored"))
        first.start()
        until(lambda: zones.states(first), lambda states: states == {"a": "ACTIVE", "b": "DEGRADED"})
        nodes.admit(second)
        until(lambda: zones.states(first), lambda states: states == {"a": "ACTIVE", "b": "ACTIVE"})
        for node in nodes:
            assert len(node.hsm_processes()) == 1
            with zones.local(node).session("alice") as session:
                key.sign(session)

        # The hold has reached the new node, and any node can end it.
        assert all("restore_hold" in node.command("status") for node in nodes)
        nodes.followers()[0].command("resume", "--yes")
        assert not any("restore_hold" in node.command("status") for node in nodes)

        # A snapshot of a node stays out of the live cluster.
        second.stop()
        (second.data / "restore-hold").touch()
        assert "--abandon-etcd --to sqlite" in second.command("serve", status=1)
        assert "restored copy" in second.command("move", "--to", nodes.etcd.location("copy"), status=1)
        second.command("move", "--abandon-etcd", "--to", "sqlite")
        second.settings["cluster"] = {}
        second.configure()
        second.start()
        assert "restore_hold" in second.command("status") and "restore_hold" not in first.command("status")
        first.connect("kms").create_key()
