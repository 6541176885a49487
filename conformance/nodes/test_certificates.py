"""CAs, ACME and disks work through every node, and after the leader is lost."""

from collections.abc import Iterator

import pytest
from access_api import AccessApi
from acme_client import Account, fetch
from authorities import Authority, Endpoint, obtain, refused
from etcd import Etcd
from managed import Managed, permit_renewal
from nodes import Node, Nodes
from pages import free_ports
from tang import new_point, recovery_url, send


@pytest.fixture(scope="module")
def nodes(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Nodes]:
    folder = tmp_path_factory.mktemp("n")
    with Etcd(folder / "etcd") as etcd, Nodes(folder, etcd) as nodes:
        for name in "abc":
            node, (crl, acme, disks) = nodes.add(name), (f"127.0.0.1:{port}" for port in free_ports(3))
            node.settings |= {"crl": {"listen": crl}, "acme": {"listen": acme, "url": f"http://{acme}"}}
            node.settings["disks"] = {"listen": disks, "url": f"http://{disks}"}
            node.configure()
            nodes.admit(node)
        yield nodes


def crls(node: Node) -> str:
    return f"http://{node.settings['crl']['listen']}"


def test_every_node_unlocks_a_disk_until_its_key_is_disabled(nodes: Nodes) -> None:
    node, point = nodes.followers()[0], new_point()
    keys = {"AWS_ACCESS_KEY_ID": nodes.root["AccessKeyId"], "AWS_SECRET_ACCESS_KEY": nodes.root["SecretAccessKey"]}
    node.run(node.program, "disk", "add", "web", "--allow", "127.0.0.1", status=0, **keys)
    kms = node.connect("kms")
    key = kms.describe_key(KeyId="alias/disks/web")["KeyMetadata"]
    path = f"/disks/{key['AWSAccountId']}/us-east-1/web"
    urls = [recovery_url(f"{each.settings['disks']['url']}{path}") for each in nodes]
    [(status, _)] = {send(url, point) for url in urls}
    assert status == 200
    kms.disable_key(KeyId=key["Arn"])
    assert [send(url, point)[0] for url in urls] == [404] * 3


def test_a_revocation_is_in_every_crl_when_the_call_returns(nodes: Nodes) -> None:
    root, revoked = Authority.root(nodes.followers()[0].connect("acm-pca")), set()
    for writer in nodes:
        root.client = writer.connect("acm-pca")
        root.revoke(leaf := root.issue())
        revoked.add(leaf.serial_number)
        assert [root.revoked(crls(reader)) for reader in nodes] == [revoked] * 3
        with refused("AccessDenied"):
            writer.connect("kms").sign(KeyId=root.id, Message=b"a", SigningAlgorithm="ECDSA_SHA_256")
    nodes.all[0].connect("kms").disable_key(KeyId=root.id)
    with refused("InvalidState"):
        root.issue()


def test_every_node_lists_a_certificate_when_the_call_returns(nodes: Nodes) -> None:
    root = Authority.root(nodes.leader().connect("acm-pca"))

    def counts(state: str) -> list[int]:
        request = {"CertificateAuthorityArn": root.arn, "State": state, "Name": "web"}
        pages = (AccessApi(node.endpoint, nodes.root).list_issued_certificates(**request) for node in nodes)
        return [len(page["Certificates"]) for page in pages]

    assert counts("ISSUED") == [0] * 3
    leaf = root.issue()
    assert counts("ISSUED") == [1] * 3
    root.revoke(leaf)
    assert (counts("ISSUED"), counts("REVOKED")) == ([0] * 3, [1] * 3)


@pytest.mark.long
def test_different_crls_have_different_times(nodes: Nodes) -> None:
    root = Authority.root(nodes.leader().connect("acm-pca"))
    leaves = [root.issue() for _ in nodes]
    found = []
    for leaf, node in zip(leaves, nodes, strict=True):
        root.revoke(leaf)
        found.append(root.crl(crls(node)))
    assert len({crl.last_update_utc for crl in found}) == len(found)


@pytest.mark.long
def test_acme_through_a_follower_survives_the_leader(nodes: Nodes) -> None:
    leader, (follower, other) = nodes.leader(), nodes.followers()
    root = Authority.root(follower.connect("acm-pca"))
    endpoint = Endpoint(follower.connect("acm"), follower.connect("iam"), root)
    account: Account = endpoint.account()
    root.revoke(first := obtain(account)[0])
    message = account.signed(str(account.url), None)
    assert fetch(str(account.url), "POST", message).status == 200
    leader.kill()
    nodes.leader()
    follower.wait_until_ready()
    other.wait_until_ready()
    assert fetch(str(account.url), "POST", message).problem == "badNonce"
    root.revoke(second := obtain(account)[0])
    assert root.revoked(crls(other)) == {first.serial_number, second.serial_number}


@pytest.mark.long
def test_a_new_leader_renews(nodes: Nodes) -> None:
    for node in nodes:
        if not node.is_running:
            node.start()
    leader, (follower, _) = nodes.leader(), nodes.followers()
    authority = Authority.pending(follower.connect("acm-pca"), "Root")
    managed = Managed.due_soon(follower.connect("acm"), authority)
    first = managed.certificate()
    managed.wait_for_renewal("FAILED", "PCA_ACCESS_DENIED")
    leader.kill()
    nodes.leader()
    follower.wait_until_ready()
    permit_renewal(authority)
    managed.wait_for_renewal("SUCCESS")
    assert first.public_key() != managed.certificate().public_key() == managed.key().public_key()
