"""What each node keeps for itself, its audit log and its metrics, adds up to one service."""

import base64
import datetime
import json
import pathlib
import subprocess
from collections.abc import Iterator

import pytest
from cluster import until
from etcd import Etcd
from nodes import Node, Nodes
from trails import delivered


@pytest.fixture
def nodes(folder: pathlib.Path) -> Iterator[Nodes]:
    """A single server that delivers to a folder which later nodes share."""
    (folder / "trails/audit").mkdir(parents=True)
    delivery = '[delivery]\nfolder = "../trails"\ninterval_seconds = 1\ndigest_seconds = 2\n'
    with Etcd(folder / "etcd") as etcd, Nodes(folder, etcd, configuration=delivery) as nodes:
        first = nodes.add("a")
        cluster, first.settings["cluster"] = first.settings["cluster"], {}
        first.configure()
        nodes.admit(first)
        first.settings["cluster"] = cluster
        yield nodes


def grow(nodes: Nodes) -> None:
    """Makes the single server the first of three nodes."""
    [first] = nodes
    first.stop()
    first.configure()
    first.command("move", "--to", nodes.location())
    first.start()
    nodes.grow("bc")


def shrink(nodes: Nodes, last: Node) -> None:
    """Makes `last` a single server."""
    for node in sorted(nodes, key=lambda node: node is last):
        node.stop()
    last.command("move", "--to", "sqlite")
    last.settings["cluster"] = {}
    last.configure()
    last.start()


def encrypt(node: Node, key: str) -> str:
    """Returns the ID of the request."""
    return str(node.connect("kms").encrypt(KeyId=key, Plaintext=b"x")["ResponseMetadata"]["RequestId"])


@pytest.mark.long
def test_a_trail_has_each_call_once_in_one_chain_of_digests(nodes: Nodes) -> None:
    [first] = nodes
    trails = first.connect("cloudtrail")
    trails.create_trail(Name="all", S3BucketName="audit", EnableLogFileValidation=True)
    trails.start_logging(Name="all")
    key = first.connect("kms").create_key()["KeyMetadata"]["KeyId"]
    folder, sent = nodes.folder / "trails", []

    def call(*where: Node) -> None:
        for node in where * 3:
            sent.append(encrypt(node, key))
            sent.append(node.connect("kms").enable_key(KeyId=key)["ResponseMetadata"]["RequestId"])
        until(lambda: set(sent) - set(delivered(folder)), lambda missing: not missing)

    call(first)
    grow(nodes)
    call(*nodes)
    first.stop()
    call(*nodes.all[1:])
    first.start()
    call(*nodes)
    last = nodes.all[2]
    shrink(nodes, last)
    call(last)
    assert {delivered(folder)[request] for request in sent} == {1}

    trails = last.connect("cloudtrail")
    trails.stop_logging(Name="all")
    keys = {
        "PublicKeyList": [
            {"Fingerprint": one["Fingerprint"], "Value": base64.b64encode(one["Value"]).decode()}
            for one in trails.list_public_keys()["PublicKeyList"]
        ]
    }
    (nodes.folder / "keys.json").write_text(json.dumps(keys))
    verify = [last.program, "audit", "verify", str(folder), "--public-key", str(nodes.folder / "keys.json")]
    until(
        lambda: subprocess.run(verify, capture_output=True, text=True, check=False), lambda done: done.returncode == 0
    )


@pytest.mark.long
def test_a_stopped_trail_resumes_in_the_log_of_an_invited_node(nodes: Nodes) -> None:
    [first] = nodes
    # Its position is then beyond the segments of a new node.
    for _ in range(3):
        first.stop()
        first.start()
    trails = first.connect("cloudtrail")
    trails.create_trail(Name="all", S3BucketName="audit")
    trails.start_logging(Name="all")
    key = first.connect("kms").create_key()["KeyMetadata"]["KeyId"]
    trails.stop_logging(Name="all")
    # A trail's last attempt is five seconds after its stop.
    end = trails.get_trail_status(Name="all")["StopLoggingTime"] + datetime.timedelta(seconds=4)
    until(
        lambda: trails.get_trail_status(Name="all")["LatestDeliveryAttemptTime"],
        lambda time: bool(time) and datetime.datetime.fromisoformat(time) > end,
    )
    grow(nodes)
    last = nodes.all[2]
    shrink(nodes, last)
    last.connect("cloudtrail").start_logging(Name="all")
    request = encrypt(last, key)
    until(lambda: delivered(nodes.folder / "trails")[request], lambda count: count == 1)


@pytest.mark.long
def test_metrics_survive_restarts_and_moves_and_are_listed_once(nodes: Nodes) -> None:
    [first] = nodes
    keys = [first.connect("kms").create_key()["KeyMetadata"]["Arn"] for _ in range(2)]

    def requests(node: Node) -> list[float]:
        metrics, now = node.connect("cloudwatch"), datetime.datetime.now(datetime.UTC)
        span = {"StartTime": now - datetime.timedelta(minutes=9), "EndTime": now + datetime.timedelta(minutes=1)}
        listed = metrics.get_paginator("list_metrics").paginate(MetricName="SuccessfulRequest").search("Metrics")
        found = (metrics.get_metric_statistics(**one, **span, Period=60, Statistics=["Sum"]) for one in listed)
        return sorted(sum(point["Sum"] for point in one["Datapoints"]) for one in found)

    encrypt(first, keys[0])
    grow(nodes)
    for node in nodes:
        encrypt(node, keys[0])
    last = nodes.all[2]
    encrypt(last, keys[1])
    assert [requests(node) for node in nodes] == [[1, 4]] * 3
    last.stop()
    assert requests(first) == [3]
    last.start()
    assert requests(first) == [1, 4]
    shrink(nodes, last)
    assert requests(last) == [1, 2]


@pytest.mark.long
def test_a_removed_leader_delivers_its_log_and_its_removal_is_audited(nodes: Nodes) -> None:
    nodes.more_configuration = nodes.more_configuration.replace("interval_seconds = 1", "interval_seconds = 3600")
    grow(nodes)
    leader, [other, _] = nodes.leader(), nodes.followers()
    trails = leader.connect("cloudtrail")
    trails.create_trail(Name="all", S3BucketName="audit")
    started = trails.start_logging(Name="all")["ResponseMetadata"]["RequestId"]
    key = leader.connect("kms").create_key()["KeyMetadata"]["KeyId"]
    last = encrypt(leader, key)
    assert "Warning" not in other.command("node", "remove", leader.name)
    assert [delivered(nodes.folder / "trails")[request] for request in (started, last)] == [1, 1]
    others = [node for node in nodes if node is not leader]
    until(lambda: "".join(node.command("audit", "list") for node in others), lambda log: "RemoveNode" in log)

    leader.stop()
    assert "is not serving" in leader.command("backup", "stale", status=1)
    leader.command("backup", "stale", "--allow-stale")
    assert "was removed" in leader.command("move", "--to", "sqlite", status=1)
    other.stop()
    assert "are running" in other.command("move", "--to", "sqlite", "--abandon-etcd", status=1)


@pytest.mark.long
def test_removing_a_stopped_node_warns_of_undelivered_events(nodes: Nodes) -> None:
    grow(nodes)
    leader, [stopped, _] = nodes.leader(), nodes.followers()
    stopped.stop()
    assert "trails may lack its latest events" in leader.command("node", "remove", stopped.name)
