"""etcd executes a transaction long after its sender has given up, while nodes serve without it."""

import pathlib

from clients import refused
from nodes import partition, running


def test_a_late_farewell_does_not_excuse_a_node_that_has_restarted(folder: pathlib.Path) -> None:
    with running(folder, "a", relays=True) as nodes:
        [leader] = nodes
        other = nodes.add("b")
        other.settings["cluster"]["lease_seconds"] = 15
        other.configure()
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
