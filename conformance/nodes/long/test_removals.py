"""Removing a busy node loses no audit event without a warning."""

import contextlib
import pathlib
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor, as_completed

import pytest
from botocore.config import Config
from botocore.exceptions import ClientError
from nodes import NO_RETRIES, Node, Nodes, client, running
from trails import delivered

DELIVERY = '[delivery]\nfolder = "../trails"\ninterval_seconds = 1\ndigest_seconds = 2\n'


@pytest.fixture
def nodes(folder: pathlib.Path) -> Iterator[Nodes]:
    (folder / "trails/audit").mkdir(parents=True)
    with running(folder, configuration=DELIVERY) as nodes:
        yield nodes


def audited_key(node: Node) -> str:
    """Starts a trail, and returns the ID of a new key."""
    trails = node.connect("cloudtrail")
    trails.create_trail(Name="all", S3BucketName="audit")
    trails.start_logging(Name="all")
    return str(node.connect("kms").create_key()["KeyMetadata"]["KeyId"])


def test_calls_during_a_removal_are_refused_or_delivered(nodes: Nodes) -> None:
    leader, [removed, _] = nodes.leader(), nodes.followers()
    key = audited_key(leader)
    kms, answered = removed.connect("kms"), []
    answered.append(kms.encrypt(KeyId=key, Plaintext=b"x")["ResponseMetadata"]["RequestId"])
    with ThreadPoolExecutor() as pool:
        removal = pool.submit(leader.command, "node", "remove", removed.name)
        while not removal.done():
            with contextlib.suppress(ClientError):
                answered.append(kms.encrypt(KeyId=key, Plaintext=b"x")["ResponseMetadata"]["RequestId"])
    assert "Warning" not in removal.result()
    counts = delivered(nodes.folder / "trails")
    assert {counts[request] for request in answered} == {1}


def test_a_removal_waits_for_slow_calls_or_warns(nodes: Nodes) -> None:
    leader, [removed, _] = nodes.leader(), nodes.followers()
    key = audited_key(leader)
    kms = client(removed.endpoint, "kms", nodes.root, NO_RETRIES.merge(Config(read_timeout=240)))
    with ThreadPoolExecutor() as pool:
        calls = [pool.submit(kms.generate_data_key_pair, KeyId=key, KeyPairSpec="RSA_4096") for _ in range(3)]
        next(as_completed(calls)).result()
        printed = leader.command("node", "remove", removed.name)
    answered = [call.result()["ResponseMetadata"]["RequestId"] for call in calls if not call.exception()]
    counts = delivered(nodes.folder / "trails")
    assert "Warning" in printed or {counts[request] for request in answered} == {1}
