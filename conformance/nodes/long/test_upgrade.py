"""Upgrades from the real programs of earlier releases, rolls back, upgrades again and finalizes."""

import collections
import json
import os
import pathlib
from collections.abc import Iterator

import inventory
import pytest
from cluster import until
from nodes import Node, Nodes
from previous_release import RELEASES, Release
from release_checks import (
    check_changes,
    check_content,
    check_journal,
    check_slots,
    check_trail,
    finalize,
    switch,
    upgrade_state,
)
from release_site import Equipment, revoke_credential
from stored_release import ReleaseWriter
from stored_services import Api, add_node, site, wait_for_key_store
from upgrade_load import Load

pytestmark = [pytest.mark.timeout(1800), pytest.mark.parametrize("release", RELEASES, ids=str)]

NEW = os.environ["STRONGROOM"]


class Content:
    """Resources of every kind, and what the APIs last said about them."""

    def __init__(self, node: Node) -> None:
        writer = ReleaseWriter(node)
        self.api, self.nodes, self.rounds = writer.api, node.nodes, 0
        self.known = writer.write_all()
        # The inventory has the descriptions and lists, which change with each round.
        calls = [call for call in writer.calls if not call["operation"].startswith("describe")]
        self.known |= {"calls": calls, "listings": []}
        self.apis = {one: Api(one, self.api.credentials) for one in self.nodes}
        self.fields = inventory.describe(self.api)

    def check(self, node: Node) -> None:
        """Has the leader rewrite the records through `node`, compares them there, and adds more."""
        api = self.apis[node]
        wait_for_key_store(api)
        inventory.rewrite(api)
        self.compare(node)
        check_content(self.api, self.known | {"revoked_credentials": self.known["revoked_credentials"][-1:]})
        for one in self.nodes:
            check_trail(one)
        self.rounds += 1
        inventory.extend(api, f"round-{self.rounds}", self.known["authority"]["arn"])
        if node.settings["cluster"]:
            self.known["revoked_credentials"].append(revoke_credential(node))
        self.fields = inventory.describe(api)

    def compare(self, node: Node) -> None:
        assert not inventory.differences(self.fields, inventory.describe(self.apis[node]))


@pytest.fixture
def nodes(folder: pathlib.Path, monkeypatch: pytest.MonkeyPatch, release: Release) -> Iterator[Nodes]:
    """Its servers start with the old program. The token program and the PKCS#11 library stay old."""
    monkeypatch.setenv("STRONGROOM", release.program())
    with site(folder) as nodes:
        yield nodes


def test_three_nodes_under_load_lose_no_call_and_no_field(nodes: Nodes, release: Release) -> None:
    old, equipment = release.program(), Equipment(nodes, release.store_version)
    nodes.etcd.start()
    for name in "abc":
        node = add_node(nodes, name)
        node.settings["cluster"]["zone"] = name
        node.settings["acme"]["url"] = nodes.all[0].settings["acme"]["url"]
        nodes.admit(equipment.attach(node))
    content = Content(nodes.all[0])
    # The leader's program, and the number of new nodes.
    mixtures = set()

    with Load(nodes, [call["request"] for call in content.known["calls"] if call["operation"] == "decrypt"]) as load:
        for program, leader_turn in [(NEW, 2), (old, 2), (NEW, 0)]:
            order = nodes.followers()
            order.insert(leader_turn, nodes.leader())
            for node in order:
                switch(node, program)
                content.check(node)
                load.check()
                mixtures.add((nodes.leader().program, sum(one.program == NEW for one in nodes)))
                assert all(upgrade_state(one)[0] == release.store_version for one in nodes if one.program == NEW)
            check_slots(content.api.node, content.known)
            check_logs(nodes, set(load.created))
        assert mixtures == {(old, 0), (old, 1), (old, 2), (NEW, 1), (NEW, 2), (NEW, 3)}

        if release.needs_finalizing:
            finalize(nodes.followers()[0])
        for node in nodes:
            switch(node, NEW)
            wait_for_key_store(content.apis[node])
            content.compare(node)
        check_content(content.api, content.known)
        load.check()
    load.check_created()
    check_logs(nodes, set(load.created))
    check_journal(nodes.leader())
    print(f"Decrypts by retries: {dict(collections.Counter(load.retries))}")
    print(f"{len(load.created)} keys created, {len(content.fields)} fields compared")


@pytest.mark.parametrize("writer", ["old", "new"])
def test_a_single_server_loses_no_field(nodes: Nodes, release: Release, writer: str) -> None:
    nodes.admit(node := Equipment(nodes, release.store_version).attach(add_node(nodes, "a")))
    if writer == "new":
        switch(node, NEW)
    content = Content(node)
    for program in (NEW, release.program(), NEW):
        switch(node, program)
        content.check(node)
        check_slots(node, content.known)
        node.command("audit", "verify")
    if release.needs_finalizing:
        finalize(node)
    switch(node, NEW)
    content.check(node)
    check_changes(content.api, content.known)
    node.command("audit", "verify")
    check_journal(node)


def check_logs(nodes: Nodes, requests: set[str]) -> None:
    """Each node's present program verifies its log, and the logs have these requests."""

    def missing() -> set[str]:
        logs = (node.run(node.program, "audit", "list", "--json", "--data", "data") for node in nodes)
        return requests - {json.loads(line).get("requestID") for log in logs for line in log.splitlines()}

    until(missing, lambda found: not found)
    for node in nodes:
        node.command("audit", "verify")
