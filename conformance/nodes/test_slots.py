"""The slots that three nodes share. hardware/long kills a node at every step of a change."""

import json
import os
import pathlib
import subprocess
from collections.abc import Iterator

import pytest
from custodians import Custodian
from nodes import ACCOUNT, running
from pages import free_ports
from slot_kills import interrupt
from slots import SHARES, Server
from swtpm import Swtpm


@pytest.fixture(scope="module")
def servers(tmp_path_factory: pytest.TempPathFactory) -> Iterator[list[Server]]:
    with running(tmp_path_factory.mktemp("slots")) as nodes:
        yield [Server(node) for node in nodes]


def by_role(servers: list[Server]) -> list[Server]:
    """The leader first."""
    leader = servers[0].node.nodes.leader()
    return sorted(servers, key=lambda server: server.node is not leader)


def test_a_slot_stays_until_every_node_has_opened_another(servers: list[Server]) -> None:
    leader, follower, dependent = by_role(servers)
    follower.add("old", *SHARES)
    dependent.configure(file="old")
    assert dependent.restart() == "old"
    assert f": the auto-unseal of node {dependent.node.name} opens no other slot\n" in follower.remove("old", status=1)
    refusal = follower.remove("old", status=1, allow_sealed_start=True)
    assert f"node {dependent.node.name} cannot take the change: it has opened no other slot" in refusal
    assert refusal.count("cannot take the change") == 1
    assert "old" in leader.slots()

    dependent.test("initial")
    dependent.configure(file="initial")
    follower.remove("old")
    assert [list(server.slots()) for server in servers] == [["initial"]] * 3
    # The node opens later versions with the slot that it has tested.
    leader.node.command("domain", "rotate")
    dependent.encrypt()
    dependent.check_data()
    assert len({server.seal_path.read_bytes() for server in servers}) == 1


def test_a_node_that_is_killed_before_it_installs_a_change_does_so_when_it_returns(servers: list[Server]) -> None:
    *_, victim = ordered = by_role(servers)
    assert interrupt(ordered, victim.node, "remove", 1, "hsm.seal.new")


@pytest.mark.long
def test_each_node_has_its_own_tpm_and_node_remove_names_its_slot(servers: list[Server], folder: pathlib.Path) -> None:
    leader, staying, leaving = by_role(servers)
    with Swtpm(folder / "one") as one, Swtpm(folder / "two") as two:
        for server, tpm in [(leaving, one), (staying, two)]:
            server.configure(tpm=tpm)
            server.add(f"tpm-{server.node.name}", "--tpm")
        own, other = f"tpm-{staying.node.name}", f"tpm-{leaving.node.name}"
        assert leader.slots()[own]["node"] == staying.node.name
        assert staying.restart() == own

        leaving.stop()
        assert f"node {leaving.node.name}" in leader.remove(other, status=1)
        printed = leader.node.command("node", "remove", leaving.node.name)
        assert f"strongroom slot remove {other} " in printed and own not in printed
        leader.remove(other)
        assert list(staying.slots()) == ["initial", own]
        assert staying.restart() == own


@pytest.mark.long
def test_custodians_test_their_slot_on_different_nodes(tmp_path_factory: pytest.TempPathFactory) -> None:
    folder = tmp_path_factory.mktemp("held")
    alice, bob = Custodian(folder, "alice"), Custodian(folder, "bob")
    with running(folder) as nodes:
        leader, first, second = by_role([Server(node) for node in nodes])
        first.add("held", "--threshold=2", alice.option, bob.option, f"--share-folder={folder}")
        shares = [alice.decrypt(folder / "held-share-1.age"), bob.decrypt(folder / "held-share-2.age")]
        second.restart()
        for node in nodes:
            node.reports("shares_untested", "slot held")
        assert "have never opened it" in second.remove("initial", status=1, allow_sealed_start=True)

        second.node.command("slot", "acknowledge", shares[1])
        assert [bool(one["acknowledged"]) for one in leader.slots()["held"]["custodians"]] == [False, True]
        for _ in range(2):
            assert "not tested yet" in first.node.command("slot", "test", "held", shares[0])
        assert "now counts as tested" in second.node.command("slot", "test", "held", shares[1])
        for node in nodes:
            node.ends("shares_untested")
        assert "unseals the server" in first.node.command("slot", "test", "held", shares[1])

        # One node's report names the stored secret of another, and the node that cannot be asked.
        first.node.settings["console"] = {"listen": f"127.0.0.1:{free_ports(1)[0]}", "status_accounts": [ACCOUNT]}
        first.node.configure()
        first.restart()
        first.configure()
        second.stop()
        root = nodes.root
        settings = {"AWS_ACCESS_KEY_ID": root["AccessKeyId"], "AWS_SECRET_ACCESS_KEY": root["SecretAccessKey"]}
        command = [first.node.program, "report", "--format", "json", "--endpoint-url", first.node.endpoint]
        report = json.loads(subprocess.check_output(command, env=os.environ | settings))
        stored = [slot["name"] for slot in report["unseal_slots"] if "[seal]" in slot["name"]]
        assert stored == [f"[seal] of node {leader.node.name}"]
        assert f"auto-unseal of node {second.node.name} is not checked" in json.dumps(report)
