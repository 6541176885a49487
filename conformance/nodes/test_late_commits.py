"""etcd executes a transaction long after its sender has given up, while nodes serve without it."""

import pathlib

from botocore.config import Config
from clients import refused
from etcd import Etcd
from nodes import Node, Nodes, client, partition, running


def set_lease(node: Node, seconds: int) -> None:
    node.settings["cluster"]["lease_seconds"] = seconds
    node.configure()


def test_a_late_farewell_does_not_excuse_a_node_that_has_restarted(folder: pathlib.Path) -> None:
    with running(folder, "a", relays=True) as nodes:
        [leader] = nodes
        other = nodes.add("b")
        set_lease(other, 15)
        nodes.admit(other)
        kms, other_kms = leader.connect("kms"), other.connect("kms")
        key = kms.create_key()["KeyMetadata"]["Arn"]
        with partition(other.etcd_relays):
            # The relay holds back the transaction which records that the node has stopped.
            with partition(leader.etcd_relays):
                other.stop()
                other.start()
                other_kms.encrypt(KeyId=key, Plaintext=b"text")
            leader.ends("etcd_unavailable")
            kms.disable_key(KeyId=key)
            refused(other_kms.encrypt, "ServiceUnavailableException", KeyId=key, Plaintext=b"text")


def test_a_late_enrollment_does_not_shorten_the_wait_for_a_node_that_has_restarted(folder: pathlib.Path) -> None:
    with Etcd(folder / "etcd") as etcd, Nodes(folder, etcd, relays=True) as nodes:
        for name in "ab":
            node = nodes.add(name)
            set_lease(node, 20)
            nodes.admit(node)
        leader, other = nodes
        kms, other_kms = leader.connect("kms"), other.connect("kms")
        key = kms.create_key()["KeyMetadata"]["Arn"]
        # The relay holds back any transaction which records the shorter lease.
        with partition(leader.etcd_relays):
            other.kill()
            set_lease(other, 5)
            other.start()
            other_kms.encrypt(KeyId=key, Plaintext=b"text")
            other.kill()
            other.etcd_relays[0].cut()
            set_lease(other, 20)
            other.start()
        leader.ends("etcd_unavailable")
        # If the partition has outlasted the leader's own lease, this waits for an election too.
        patient = Config(retries={"total_max_attempts": 1}, read_timeout=90)
        client(leader.endpoint, "kms", nodes.root, patient).disable_key(KeyId=key)
        refused(other_kms.encrypt, "ServiceUnavailableException", KeyId=key, Plaintext=b"text")
