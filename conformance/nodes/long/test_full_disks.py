"""A node with a full disk applies each revocation, or stops serving."""

import os
from collections.abc import Iterator

import pytest
from botocore.exceptions import ClientError
from deployment import eventually
from nodes import Node, Nodes, running
from small_disk import MIB, SmallDisk

Cluster = tuple[Nodes, dict[Node, SmallDisk]]


@pytest.fixture
def cluster(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Cluster]:
    with running(tmp_path_factory.mktemp("d"), "") as nodes:
        disks = {}
        for node in map(nodes.add, "ab"):
            disks[node] = nodes.enter_context(SmallDisk(node.folder / "disk", 160))
            node.program = disks[node].program
            node.settings[""]["data"] = "disk/data"
            node.settings["hsm"]["sockets"] = "disk/data/hsm"
            node.configure()
            nodes.admit(node)
        yield nodes, disks


def new_key(node: Node) -> str:
    return str(node.connect("kms").create_key()["KeyMetadata"]["KeyId"])


def refusal(node: Node, key: str) -> str:
    with pytest.raises(ClientError) as refused:
        node.connect("kms").encrypt(KeyId=key, Plaintext=b"text")
    return str(refused.value.response["Error"]["Code"])


def test_access_ends_although_every_disk_is_full(cluster: Cluster) -> None:
    nodes, disks = cluster
    first, second = nodes
    key = new_key(first)
    for disk in disks.values():
        disk.fill(4 * MIB)
    with pytest.raises(ClientError, match="disk is full"):
        new_key(second)
    second.connect("kms").disable_key(KeyId=key)
    assert [refusal(node, key) for node in nodes] == ["DisabledException"] * 2
    second.kill()
    eventually(first.is_leader)
    first.command("node", "remove", second.name)


def test_a_follower_stops_serving_when_its_reserve_is_used_up(cluster: Cluster) -> None:
    nodes, disks = cluster
    leader, [follower] = nodes.leader(), nodes.followers()
    key, secrets = new_key(leader), leader.connect("secretsmanager")
    with disks[follower].kept_full():
        for number in range(1000):
            secrets.create_secret(Name=f"s{number}", SecretBinary=os.urandom(60_000))
            if not follower.is_ready():
                break
        assert 50 < number < 999
        leader.connect("kms").disable_key(KeyId=key)
        assert not follower.is_ready()
    disks[follower].free()
    follower.wait_until_ready()
    assert refusal(follower, key) == "DisabledException"
