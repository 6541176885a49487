"""A release without Parameter Store refuses its calls, and keeps its data while it leads or makes a backup."""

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
        ssm, kms = new.connect("ssm"), old.connect("kms")
        key = kms.create_key()["KeyMetadata"]["Arn"]
        refused(put, "UnsupportedService", ssm=old.connect("ssm"), name="/a/b")
        with pytest.raises(ssm.exceptions.ClientError):
            put(ssm, "/a/b")

        old.stop()
        until(new.is_leader, bool)
        old.start()
        assert [put(ssm, "/a/b", text, KeyId=key) for text in ["first", "second"]] == [1, 2]
        kms.disable_key(KeyId=key)
        refused(value, "InvalidKeyId", ssm=ssm, name="/a/b")

        new.stop()
        switch(old, PREVIOUS_RELEASE.program())
        until(old.is_leader, bool)
        kms.enable_key(KeyId=key)
        old.command("backup", "saved")
        new.start()
        assert below(ssm, "/a") == {"/a/b": "second"}

        switch(old, NEW)
        cluster.leader()
        ssm.delete_parameter(Name="/a/b")
        recover(old, "/a/b")
        for node in cluster:
            assert [version["Value"] for version in history(node.connect("ssm"), "/a/b")] == ["first", "second"]
