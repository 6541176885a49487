"""This version and the previous release read and change each other's parameters, under either leader."""

import os
import pathlib

import nodes
import pytest
from clients import refused
from cluster import until
from parameter_clients import below, history, put, value
from previous_release import PREVIOUS_RELEASE
from recovering import recover
from release_checks import switch

NEW = os.environ["STRONGROOM"]


def test_parameters_survive_a_cluster_of_mixed_versions(folder: pathlib.Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("STRONGROOM", PREVIOUS_RELEASE.program())
    with nodes.running(folder, "ab") as cluster:
        old, [new] = cluster.leader(), cluster.followers()
        switch(new, NEW)
        kms, clients = old.connect("kms"), [node.connect("ssm") for node in (old, new)]
        key = kms.create_key()["KeyMetadata"]["Arn"]
        written: list[str] = []

        for leader, follower in [(old, new), (new, old)]:
            follower.stop()
            until(leader.is_leader, bool)
            follower.start()
            for writer in clients:
                written.append(f"value {len(written)}")
                assert put(writer, "/a/b", written[-1], KeyId=key) == len(written)
                assert [below(reader, "/a") for reader in clients] == [{"/a/b": written[-1]}] * 2

        kms.disable_key(KeyId=key)
        for reader in clients:
            refused(value, "InvalidKeyId", ssm=reader, name="/a/b")
        kms.enable_key(KeyId=key)
        old.command("backup", "saved")

        switch(old, NEW)
        cluster.leader()
        new.connect("ssm").delete_parameter(Name="/a/b")
        recover(old, "/a/b")
        for node in cluster:
            assert [version["Value"] for version in history(node.connect("ssm"), "/a/b")] == written
