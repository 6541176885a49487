"""While etcd does not answer, the nodes serve everything that changes nothing."""

import pathlib
from collections.abc import Iterator

import pytest
from clients import refused
from deployment import eventually
from etcd import Etcd
from nodes import Node, Nodes, partition

UNAVAILABLE = "ServiceUnavailableException"


@pytest.fixture
def nodes(folder: pathlib.Path) -> Iterator[Nodes]:
    with Etcd(folder / "etcd") as etcd, Nodes(folder, etcd, relays=True) as nodes:
        yield nodes


def grow(nodes: Nodes, names: str, **settings: object) -> tuple[str, bytes]:
    """Starts nodes. Returns a key, and a ciphertext under it."""
    for name in names:
        node = nodes.add(name)
        node.settings["cluster"] |= settings
        node.configure()
        nodes.admit(node)
    kms = nodes.all[0].connect("kms")
    key = kms.create_key()["KeyMetadata"]["Arn"]
    return key, kms.encrypt(KeyId=key, Plaintext=b"text")["CiphertextBlob"]


def decrypts(node: Node, blob: bytes) -> bool:
    return bool(node.connect("kms").decrypt(CiphertextBlob=blob)["Plaintext"] == b"text")


def test_nodes_serve_until_one_is_lost_and_then_by_an_operator_s_command(nodes: Nodes) -> None:
    key, blob = grow(nodes, "abc")
    first, second, third = nodes
    assert "has not lost etcd" in first.command("node", "serve-read-only", "--accept-risk", status=1)
    nodes.stop_etcd()
    logged = len(first.log())
    for node in nodes:
        node.reports("etcd_unavailable", "etcd")
        assert node.is_ready() and decrypts(node, blob)
        refused(node.connect("kms").disable_key, UNAVAILABLE, KeyId=key)

    second.stop()
    second.start()
    nodes.wait_until_ready()
    session = second.connect("sts").get_session_token()["Credentials"]
    assert first.connect("kms", session).decrypt(CiphertextBlob=blob)["Plaintext"] == b"text"

    third.kill()
    for node in (first, second):
        node.reports("node_unreachable", "node c")
        node.reports("node_not_serving", "these do not: c", "serve-read-only")
        refused(node.connect("kms").decrypt, UNAVAILABLE, CiphertextBlob=blob)
    assert "revoked credentials keep working" in first.command("node", "serve-read-only", status=1)
    assert not first.is_ready()
    printed = first.command("node", "serve-read-only", "--accept-risk")
    assert "until etcd answers: a, b" in printed and "Missing: c" in printed
    for node in (first, second):
        node.reports("node_read_only")
        node.wait_until_ready()
        assert decrypts(node, blob)
    eventually(lambda: all("ServeReadOnly" in node.command("audit", "list") for node in (first, second)))
    assert 'has ended condition="etcd_unavailable"' not in first.log()[logged:]

    nodes.etcd.start()
    for node in (first, second):
        node.ends("node_read_only")
        node.ends("etcd_unavailable")
        node.wait_until_ready()
    second.connect("kms").disable_key(KeyId=key)
    refused(first.connect("kms").decrypt, "DisabledException", CiphertextBlob=blob)


def test_a_revocation_holds_on_nodes_that_have_lost_etcd(nodes: Nodes) -> None:
    key, blob = grow(nodes, "abc")
    leader, followers = nodes.leader(), nodes.followers()
    with partition([relay for node in followers for relay in node.etcd_relays]):
        followers[0].reports("etcd_unavailable")
        leader.connect("kms").disable_key(KeyId=key)
        for node in followers:
            refused(node.connect("kms").decrypt, UNAVAILABLE, CiphertextBlob=blob)
            node.reports("node_not_serving", "has changes that this node lacks")
        # Not even an operator can make a node serve that is known to be behind.
        assert "has changes" in followers[0].command("node", "serve-read-only", "--accept-risk", status=1)
        followers[0].ends("node_read_only")
    nodes.wait_until_ready()
    refused(followers[0].connect("kms").decrypt, "DisabledException", CiphertextBlob=blob)


def test_nodes_serve_while_etcd_has_lost_its_data_but_not_after_a_move(nodes: Nodes) -> None:
    key, blob = grow(nodes, "ab")
    first, second = nodes
    kms, etcd, head = first.connect("kms"), nodes.etcd, f"/{nodes.prefix}/head"
    revoked = kms.create_key()["KeyMetadata"]["Arn"]
    snapshot = etcd.snapshot()
    kms.disable_key(KeyId=revoked)
    nodes.stop_etcd()

    def check(cause: str) -> None:
        # A restart leaves no lease that etcd has granted.
        second.kill()
        second.start()
        for node in nodes:
            node.reports("etcd_history_lost", cause, "--abandon-etcd")
            node.wait_until_ready()
            assert decrypts(node, blob)
            refused(node.connect("kms").encrypt, "DisabledException", KeyId=revoked, Plaintext=b"text")
            refused(node.connect("kms").disable_key, UNAVAILABLE, KeyId=key)

    etcd.replace(snapshot)
    check("older than this node's copy")
    etcd.replace(None)
    check("no store")
    assert not etcd.control("get", "--prefix", "/")
    etcd.control("put", head, "the head of another cluster")
    check("another cluster")

    second.kill()
    assert "Missing: b" in first.command("node", "serve-read-only", "--accept-risk")
    assert decrypts(first, blob)
    etcd.control("put", head, "moved")
    first.reports("node_not_serving", "has closed this prefix")
    assert "has closed this prefix" in first.command("node", "serve-read-only", "--accept-risk", status=1)


def test_a_setting_turns_it_off(nodes: Nodes) -> None:
    _, blob = grow(nodes, "a", serve_without_etcd=False)
    [node] = nodes
    nodes.etcd.kill()
    node.reports("node_not_serving", "serve_without_etcd is off")
    refused(node.connect("kms").decrypt, UNAVAILABLE, CiphertextBlob=blob)
    eventually(lambda: any("ERROR" in line and "etcd_unavailable" in line for line in node.log().splitlines()))
