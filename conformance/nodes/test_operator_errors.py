"""Operators' mistakes and broken etcd clusters: each gets a cause and a remedy, and loses nothing."""

import datetime
import itertools
import pathlib
import re
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor

import pytest
from botocore.exceptions import ClientError
from clients import refused, status
from cluster import until
from deployment import eventually
from etcd import Etcd
from nodes import Node, Nodes, running
from pages import free_ports

_prefixes = (f"store-{number}" for number in itertools.count())


@pytest.fixture(scope="module")
def etcd(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Etcd]:
    with Etcd(tmp_path_factory.mktemp("n") / "etcd", tls=True) as etcd:
        yield etcd


@pytest.fixture
def nodes(etcd: Etcd, folder: pathlib.Path) -> Iterator[Nodes]:
    """No nodes yet, and a prefix of their own."""
    with Nodes(folder, etcd, prefix=next(_prefixes)) as nodes:
        yield nodes


@pytest.mark.long
def test_init_can_be_repeated_after_each_wrong_address(nodes: Nodes) -> None:
    node, [closed] = nodes.add("a"), free_ports(1)
    init_fails(node, f"etcd://127.0.0.1:{closed}/keys", says=f"127.0.0.1:{closed} is unreachable")
    init_fails(node, nodes.etcd.peers[0].replace("http", "etcd") + "/keys", says="failed the TLS handshake")
    tls = node.settings["cluster.etcd"]
    node.settings["cluster.etcd"] = {}
    node.configure()
    init_fails(node, nodes.location(), says="if it serves TLS")
    init_fails(node, "etcd://etcd.invalid:2379/keys", says="requires TLS")
    node.settings["cluster.etcd"] = tls
    node.configure()
    nodes.admit(node)
    assert decrypts(node, encrypt(node))


def test_a_used_prefix_is_refused_and_left_alone(nodes: Nodes) -> None:
    nodes.grow("a")
    blob, other = encrypt(nodes.all[0]), nodes.add("b")
    init_fails(other, nodes.location(), says="in use")
    assert decrypts(nodes.all[0], blob) and decrypts(nodes.all[0], encrypt(nodes.all[0]))

    nodes.etcd.control("put", "/registry/pods/web", "of another program")
    init_fails(other, nodes.etcd.location("registry"), says="in use")
    assert nodes.etcd.control("get", "--prefix", "/registry/") == "/registry/pods/web\nof another program\n"


@pytest.mark.long
def test_a_repeated_move_says_that_it_is_done(nodes: Nodes) -> None:
    node = nodes.add("a")
    nodes.initialize(node)
    fails(node, "move", "--to", nodes.location(), says="already at .*; start the node")
    node.start()
    assert decrypts(node, encrypt(node))


@pytest.mark.long
def test_an_expired_certificate_is_named_and_can_be_renewed_without_a_restart(nodes: Nodes) -> None:
    authority, node = nodes.etcd.authority, nodes.add("a")
    assert authority
    authority.issue("a", remaining=-datetime.timedelta(days=1))
    init_fails(node, nodes.location(), says=r"a\.pem expired at")
    authority.issue("a")
    nodes.admit(node)
    blob = encrypt(node)
    node.stop()
    authority.issue("a", remaining=-datetime.timedelta(days=1))
    node.spawn()
    stops_serving(node, says=r"a\.pem expired at .*; replace the file")
    authority.issue("a")
    node.wait_until_ready()
    assert decrypts(node, blob)


@pytest.mark.long
def test_an_invitation_works_once(nodes: Nodes) -> None:
    nodes.grow("a")
    invitation = nodes.invite(nodes.all[0])
    second, third = nodes.add("b"), nodes.add("c")
    damaged = nodes.folder / "damaged"
    damaged.write_bytes(pathlib.Path(invitation).read_bytes()[:-40])
    fails(second, "join", str(damaged), says="invitation")
    second.command("join", invitation)
    fails(third, "join", invitation, says="used")
    assert not (third.data / "hsm.seal").exists()
    second.start()
    fails(third, "join", invitation, says="used")
    nodes.admit(third)
    assert decrypts(third, encrypt(second))


def test_a_node_that_was_away_catches_up_before_it_serves(nodes: Nodes) -> None:
    """It misses what a day brings: a revocation, a new key, and a compaction of etcd."""
    nodes.grow("ab")
    first, away = nodes.all
    kms = first.connect("kms")
    revoked = kms.create_key()["KeyMetadata"]["Arn"]
    away.connect("kms").encrypt(KeyId=revoked, Plaintext=b"text")
    away.stop()
    kms.disable_key(KeyId=revoked)
    fails(first, "domain", "rotate", says="node b")
    blob = encrypt(first)
    nodes.etcd.compact()
    away.start()
    refused(away.connect("kms").encrypt, "DisabledException", KeyId=revoked, Plaintext=b"text")
    assert decrypts(away, blob) and decrypts(first, encrypt(away))


def test_seal_all_succeeds_only_if_every_node_is_sealed(nodes: Nodes) -> None:
    nodes.grow("ab")
    first, other = nodes.all
    assert "All nodes are sealed" in first.command("seal", "--all")
    for node in nodes:
        with pytest.raises(ClientError, match="The server is sealed"):
            node.connect("iam").list_users()
    for node in nodes:
        node.stop()
        node.spawn()
    for node in nodes:
        node.reports("sealed", "an operator sealed it")
    with ThreadPoolExecutor() as pool:
        list(pool.map(lambda node: node.command("unseal", "--secret-file", "../secret"), nodes))
    nodes.wait_until_ready()
    other.kill()
    fails(first, "seal", "--all", says="unseal themselves: b")


@pytest.mark.long
def test_a_silent_node_is_not_reported_as_throttling(nodes: Nodes) -> None:
    # A silent node counts as present for two fifths of the lease.
    for node in map(nodes.add, "ab"):
        node.settings["cluster"]["lease_seconds"] = 120
        node.configure()
        nodes.admit(node)
    leader, [follower] = nodes.leader(), nodes.followers()
    trail = leader.connect("cloudtrail")
    follower.kill()
    with pytest.raises(ClientError, match=r"InternalFailure.*Another node"):
        trail.lookup_events()


def test_a_removed_node_stops_serving_for_good(nodes: Nodes) -> None:
    nodes.grow("ab")
    first, removed = nodes.all
    fails(first, "node", "remove", "c", says="no node")
    first.command("node", "remove", "b")
    assert status(removed.connect("kms").list_keys)[0] == 503
    removed.kill()
    removed.spawn()
    stops_serving(removed, says="removed")
    assert [node["name"] for node in first.status("--all")["nodes"]] == ["a"]


@pytest.mark.long
def test_altered_records_are_still_announced_after_their_repair(nodes: Nodes) -> None:
    nodes.grow("a")
    [node], stray = nodes, f"/{nodes.prefix}/r/stray"
    assert "something other than a node" not in node.log()
    nodes.etcd.control("put", stray, "value")
    eventually(lambda: not nodes.etcd.control("get", stray))
    assert decrypts(node, encrypt(node))
    node.reports("etcd_records_altered", "something other than a node")


@pytest.mark.long
def test_a_full_etcd_refuses_changes_and_new_stores(folder: pathlib.Path) -> None:
    with Etcd(folder / "etcd", flags=["--quota-backend-bytes=4000000"]) as etcd, Nodes(folder, etcd) as nodes:
        nodes.grow("a")
        [node] = nodes
        blob = encrypt(node)
        etcd.fill()
        assert status(node.connect("kms").create_key)[0] >= 500
        init_fails(nodes.add("b"), etcd.location("other"), says="is full; .*alarm disarm")
        assert decrypts(node, blob)
        until(node.status, lambda shown: bool(re.search("etcd.*full.*; ", str(shown))))
        node.reports("no_leader")
        node.reports("etcd_alarm", "NOSPACE")
        etcd.free()
        node.ends("etcd_alarm")
        until(lambda: can_create_key(node), bool)
        assert decrypts(node, blob)


@pytest.mark.long
def test_a_node_reports_a_lost_etcd_and_refuses_a_foreign_one(folder: pathlib.Path) -> None:
    with running(folder, "a") as nodes:
        [node], etcd = nodes, nodes.etcd
        blob = encrypt(node)
        etcd.kill()
        node.reports("etcd_unavailable", next_step="is unreachable")
        node.reports("etcd_member_unreachable", "is unreachable", "check that etcd runs")
        assert decrypts(node, blob)
        etcd.start()
        node.ends("etcd_unavailable")
        assert decrypts(node, blob)

        # Another store takes the same address and prefix.
        node.stop()
        etcd.replace(None)
        with Nodes(folder / "other", etcd) as foreign:
            foreign.grow("x")
            [stranger] = foreign
            foreign_blob = encrypt(stranger)
            node.spawn()
            stops_serving(node, says="--abandon-etcd")
            node.command("node", "serve-read-only", "--accept-risk")
            assert decrypts(node, blob)
            assert decrypts(stranger, foreign_blob) and decrypts(stranger, encrypt(stranger))
        node.stop()
        node.command("move", "--abandon-etcd", "--to", etcd.location("recovered"))
        node.start()
        assert decrypts(node, blob)


def fails(node: Node, *words: str, says: str) -> None:
    """The command must fail with a cause that matches `says`, and a remedy."""
    message = node.command(*words, status=1)
    assert re.search(says, message) and "; " in message, message


def init_fails(node: Node, location: str, says: str) -> None:
    fails(node, "init", "--store", location, "--shares", "2", "--threshold", "2", says=says)
    assert not (node.data / "hsm.seal").exists()


def stops_serving(node: Node, says: str) -> None:
    """Waits until the node rejects calls, and `status` explains why."""
    until(node.status, lambda shown: bool(re.search(says, str(shown))))
    until(node.is_ready, lambda is_ready: not is_ready)
    assert status(node.connect("kms").list_keys)[0] == 503


def encrypt(node: Node) -> bytes:
    kms = node.connect("kms")
    return bytes(kms.encrypt(KeyId=kms.create_key()["KeyMetadata"]["Arn"], Plaintext=b"text")["CiphertextBlob"])


def decrypts(node: Node, blob: bytes) -> bool:
    return bool(node.connect("kms").decrypt(CiphertextBlob=blob)["Plaintext"] == b"text")


def can_create_key(node: Node) -> bool:
    try:
        return bool(node.connect("kms").create_key())
    except ClientError:
        return False
