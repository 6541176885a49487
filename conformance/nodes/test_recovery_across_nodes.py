"""A recovery that an operator runs on a follower is in effect on every node when the command returns."""

import json
import pathlib

import nodes
import pytest
from authorities import events
from clients import refused
from parameter_clients import history, put

AUTHORITY = ("--reason", "drill", "--secret-file", "../secret")
DENY_ALL = {"Statement": [{"Effect": "Deny", "Principal": "*", "Action": "*", "Resource": "*"}]}


def test_a_follower_recovers_the_root_and_a_key_on_all_nodes(folder: pathlib.Path) -> None:
    with nodes.running(folder) as cluster:
        follower, old = cluster.followers()[0], cluster.root
        created = follower.connect("kms").create_key(Policy=json.dumps(DENY_ALL), BypassPolicyLockoutSafetyCheck=True)
        key = created["KeyMetadata"]["Arn"]
        session = follower.connect("sts").get_session_token()["Credentials"]
        # These calls put the credentials, their signing keys and the policy in each node's caches.
        stale = [node.connect("kms", caller) for node in cluster for caller in (old, session)]
        for kms in stale:
            refused(kms.describe_key, "AccessDeniedException", KeyId=key)

        cluster.root = nodes.credentials_in(follower.command("account", "reset-root", nodes.ACCOUNT, *AUTHORITY))
        for kms in stale:
            refused(kms.list_keys, "UnrecognizedClientException")
        session = follower.connect("sts").get_session_token()["Credentials"]
        fresh = [node.connect("kms", caller) for node in cluster for caller in (cluster.root, session)]
        follower.command("account", "recover-key", key, *AUTHORITY)
        for kms in fresh:
            kms.encrypt(KeyId=key, Plaintext=b"data")
        [event] = events(follower.connect("cloudtrail"), "RecoverPolicy", 1)
        assert json.loads(event["responseElements"]["oldPolicy"]) == DENY_ALL


@pytest.mark.long
def test_a_parameter_that_exceeds_one_commit_is_recovered(folder: pathlib.Path) -> None:
    with nodes.running(folder) as cluster:
        follower = cluster.followers()[0]
        ssm, values = follower.connect("ssm"), [f"{number}{'€' * 8000}" for number in range(60)]
        for text in values:
            put(ssm, "/large", text, Type="String")
        backup = str(folder / "large.backup")
        follower.command("backup", backup)
        ssm.delete_parameter(Name="/large")
        follower.command("backup", "recover", "/large", "--from", backup, *AUTHORITY)
        for node in cluster:
            assert [version["Value"] for version in history(node.connect("ssm"), "/large")] == values
