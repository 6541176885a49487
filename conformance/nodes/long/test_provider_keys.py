"""Key discovery and single sign-on with two nodes and an imitated provider."""

import re
import threading
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import mock_issuer
import pytest
from cluster import until
from mock_issuer import METADATA, Issuer, SignIn, assume, create_role
from nodes import ACCOUNT, Node, Nodes, running


@pytest.fixture
def issuer() -> Iterator[Issuer]:
    with mock_issuer.running() as started:
        yield started


@pytest.fixture
def pair(issuer: Issuer, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Nodes]:
    configuration = issuer.table(2) + issuer.enable_sign_in()
    with running(tmp_path_factory.mktemp("n"), "ab", configuration=configuration) as started:
        yield started


def test_rotations_reach_all_nodes_and_a_restored_server(pair: Nodes, issuer: Issuer, tmp_path: Path) -> None:
    a, b = pair
    role = create_role(a.connect("iam"), ACCOUNT, issuer.host)

    def accepted(node: Node, *keys: str) -> list[str]:
        return [key for key in keys if assume(node.endpoint, role, issuer.token(key)) == "OK"]

    def stored_sets() -> int:
        return (a.log() + b.log()).count("stored new keys")

    def rotate(new: str, *nodes: Node) -> None:
        [old], issuer.keys = issuer.keys, [new]
        until(lambda: [accepted(node, old, new) for node in nodes], lambda found: found == [[new]] * len(nodes))

    until(stored_sets, lambda count: count == 1)
    assert accepted(a, "first") == accepted(b, "first") == ["first"]
    a.command("backup", str(tmp_path / "backup"))
    rotate("second", a, b)
    until(stored_sets, lambda count: count == 2)

    # Node b can get the third key only from the store.
    b.stop()
    rotate("third", a)
    until(stored_sets, lambda count: count == 3)
    issuer.faults[METADATA] = (503, "")
    b.start()
    assert accepted(b, "second", "third") == ["third"]
    b.reports("oidc_refresh_failing", "HTTP status 503")
    del issuer.faults[METADATA]
    b.ends("oidc_refresh_failing")

    pair.stop_etcd()
    rotate("fourth", a, b)

    for node in pair:
        node.kill()
    a.data.rename(a.folder / "old")
    a.settings["cluster"] = {}
    a.configure()
    [backup] = re.findall(r"--backup (\S+)", a.command("restore", str(tmp_path / "backup")))
    a.spawn()
    until(a.awaits_acceptance, bool)
    a.command("anchor", "accept", "--backup", backup)
    a.wait_until_ready()
    assert accepted(a, "first", "fourth") == ["fourth"]


def test_a_node_that_waits_for_etcd_misses_no_rotation(issuer: Issuer, folder: Path) -> None:
    with running(folder, "a", configuration=issuer.table(300)) as nodes:
        [node] = nodes
        role = create_role(node.connect("iam"), ACCOUNT, issuer.host)
        until(node.log, lambda log: "stored new keys" in log)
        node.stop()
        nodes.etcd.kill()
        issuer.faults["/keys"] = (503, "")
        before = issuer.connections
        node.spawn()
        until(lambda: issuer.connections, lambda count: count >= before + 2)
        issuer.keys = ["second"]
        assert not node.is_ready()
        del issuer.faults["/keys"]
        nodes.etcd.start()
        node.wait_until_ready()
        assert assume(node.endpoint, role, issuer.token("first")) != "OK"
        assert assume(node.endpoint, role, issuer.token("second")) == "OK"


def test_a_sign_in_ends_at_any_node_and_does_not_delay_sealing(pair: Nodes, issuer: Issuer) -> None:
    a, b = pair
    sign_in = SignIn(a.endpoint)
    issuer.faults["/token"] = (200, {"id_token": issuer.token("first", sign_in.claims)})
    assert sign_in.finish(b.endpoint) == "OK"

    called, sealed = threading.Event(), threading.Event()

    def wait_for_seal() -> None:
        called.set()
        sealed.wait(60)

    issuer.before_post = wait_for_seal
    with ThreadPoolExecutor(1) as pool:
        pending = pool.submit(sign_in.finish, b.endpoint)
        assert called.wait(60)
        b.command("seal")
        sealed.set()
        assert pending.result() == "the server is sealed"
