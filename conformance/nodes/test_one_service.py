"""Three nodes look like one service. They reach their etcd over TLS."""

import base64
import datetime
import hmac
import itertools
import json
import struct
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor

import pytest
from botocore.config import Config
from botocore.exceptions import ClientError
from clients import refused
from cluster import until
from etcd import Etcd
from nodes import Client, Credentials, Node, Nodes, client, credentials_in

ALLOW_KMS = json.dumps({"Version": "2012-10-17", "Statement": {"Effect": "Allow", "Action": "kms:*", "Resource": "*"}})
# LookupEvents is throttled.
PATIENT = Config(retries={"mode": "standard", "max_attempts": 8})

_numbers = itertools.count()


@pytest.fixture(scope="module")
def nodes(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Nodes]:
    folder = tmp_path_factory.mktemp("n")
    with Etcd(folder / "etcd", tls=True) as etcd, Nodes(folder, etcd) as nodes:
        nodes.grow("abc")
        yield nodes


class User:
    """A user whose policy allows every KMS call, and a key."""

    def __init__(self, node: Node) -> None:
        self.iam, self.kms = node.connect("iam"), node.connect("kms")
        self.name = f"user-{next(_numbers)}"
        self.arn = self.iam.create_user(UserName=self.name)["User"]["Arn"]
        self.iam.put_user_policy(UserName=self.name, PolicyName="keys", PolicyDocument=ALLOW_KMS)
        self.credentials: Credentials = self.iam.create_access_key(UserName=self.name)["AccessKey"]
        self.key = self.kms.create_key()["KeyMetadata"]["Arn"]

    def disable_key(self) -> None:
        self.kms.disable_key(KeyId=self.key)

    def delete_policy(self) -> None:
        self.iam.delete_user_policy(UserName=self.name, PolicyName="keys")

    def delete_access_key(self) -> None:
        self.iam.delete_access_key(UserName=self.name, AccessKeyId=self.credentials["AccessKeyId"])

    def deny_in_key_policy(self) -> None:
        policy = json.loads(self.kms.get_key_policy(KeyId=self.key)["Policy"])
        policy["Statement"] += [{"Effect": "Deny", "Principal": {"AWS": self.arn}, "Action": "kms:*", "Resource": "*"}]
        self.kms.put_key_policy(KeyId=self.key, Policy=json.dumps(policy))


def test_a_key_works_at_the_next_node_when_its_creation_returns(nodes: Nodes) -> None:
    for first, second, third in itertools.permutations([node.connect("kms") for node in nodes]):
        key = first.create_key()["KeyMetadata"]["Arn"]
        blob = second.encrypt(KeyId=key, Plaintext=b"text")["CiphertextBlob"]
        assert third.decrypt(CiphertextBlob=blob)["Plaintext"] == b"text"


def test_a_missing_alias_is_not_remembered_after_its_creation(nodes: Nodes) -> None:
    clients = [node.connect("kms") for node in nodes]
    for kms in clients:
        refused(kms.describe_key, "NotFoundException", KeyId="alias/late")
    key = clients[1].create_key()["KeyMetadata"]["Arn"]
    clients[2].create_alias(AliasName="alias/late", TargetKeyId=key)
    assert [kms.describe_key(KeyId="alias/late")["KeyMetadata"]["Arn"] for kms in clients] == [key] * 3


def test_the_first_use_of_a_managed_key_creates_one_key_for_all_nodes(nodes: Nodes) -> None:
    with ThreadPoolExecutor() as pool:
        clients = [node.connect("kms") for node in nodes]
        keys = pool.map(lambda kms: kms.describe_key(KeyId="alias/aws/ebs")["KeyMetadata"]["Arn"], clients)
    assert len(set(keys)) == 1


@pytest.mark.parametrize(
    ("revoke", "code"),
    [
        pytest.param(User.disable_key, "DisabledException", marks=pytest.mark.long),
        pytest.param(User.delete_policy, "AccessDeniedException", marks=pytest.mark.long),
        (User.deny_in_key_policy, "AccessDeniedException"),
        (User.delete_access_key, "UnrecognizedClientException"),
    ],
)
def test_a_revocation_holds_at_every_node_when_it_returns(
    nodes: Nodes, revoke: Callable[[User], None], code: str
) -> None:
    for node in nodes:
        user = User(node)
        clients = [other.connect("kms", user.credentials) for other in nodes]
        for kms in clients:
            kms.encrypt(KeyId=user.key, Plaintext=b"fills the caches")
        revoke(user)
        for kms in clients:
            refused(kms.encrypt, code, KeyId=user.key, Plaintext=b"text")


def test_a_session_works_at_every_node(nodes: Nodes) -> None:
    user = User(nodes.all[0])
    session = nodes.all[1].connect("sts", user.credentials).get_session_token()["Credentials"]
    assert {node.connect("sts", session).get_caller_identity()["Arn"] for node in nodes} == {user.arn}


def test_one_mfa_code_at_three_nodes_counts_once(nodes: Nodes) -> None:
    user = User(nodes.all[0])
    device = user.iam.create_virtual_mfa_device(VirtualMFADeviceName=user.name)["VirtualMFADevice"]
    serial, step = device["SerialNumber"], int(time.time()) // 30
    first, second, third = (totp(device["Base32StringSeed"], step + ahead) for ahead in (-1, 0, 1))
    user.iam.enable_mfa_device(
        UserName=user.name, SerialNumber=serial, AuthenticationCode1=first, AuthenticationCode2=second
    )

    def log_in(sts: Client) -> str:
        try:
            sts.get_session_token(SerialNumber=serial, TokenCode=third)
        except ClientError as error:
            return str(error.response["Error"]["Code"])
        return "Success"

    with ThreadPoolExecutor() as pool:
        outcomes = pool.map(log_in, [node.connect("sts", user.credentials) for node in nodes])
    assert sorted(outcomes) == ["AccessDenied", "AccessDenied", "Success"]


@pytest.mark.long
def test_lookup_events_finds_each_event_of_every_node_once(nodes: Nodes) -> None:
    created = nodes.followers()[0].connect("kms").create_key()
    key = created["KeyMetadata"]["Arn"]
    clients = [node.connect("kms") for node in nodes]
    responses = [created, *(kms.encrypt(KeyId=key, Plaintext=b"text") for kms in clients * 3)]
    expected = sorted(response["ResponseMetadata"]["RequestId"] for response in responses)
    query = {"LookupAttributes": [{"AttributeKey": "ResourceName", "AttributeValue": key}]}
    # Each page comes from another node.
    pages = client(nodes.balance(), "cloudtrail", nodes.root, PATIENT).get_paginator("lookup_events")

    def look_up() -> list[dict[str, str]]:
        found = pages.paginate(**query, PaginationConfig={"PageSize": 4}).search("Events[].CloudTrailEvent")
        return [json.loads(event) for event in found]

    # The record of a change reaches the log shortly after its response.
    events = until(look_up, lambda events: len(events) >= len(expected))
    assert sorted(event["requestID"] for event in events) == expected
    times = [event["eventTime"] for event in events]
    assert times == sorted(times, reverse=True)


@pytest.mark.long
def test_metrics_and_last_use_cover_all_nodes(nodes: Nodes) -> None:
    key = nodes.all[0].connect("kms").create_key()["KeyMetadata"]["Arn"]
    for count, node in enumerate(nodes, 1):
        for _ in range(count):
            last = node.connect("kms").encrypt(KeyId=key, Plaintext=b"text")["ResponseMetadata"]["RequestId"]
    now, hour = datetime.datetime.now(datetime.UTC), datetime.timedelta(hours=1)
    dimensions = [{"Name": "KeyArn", "Value": key}, {"Name": "Operation", "Value": "Encrypt"}]
    metric = {"Namespace": "AWS/KMS", "MetricName": "SuccessfulRequest", "Dimensions": dimensions}
    period = {"StartTime": now - hour, "EndTime": now + hour, "Period": 60, "Statistics": ["Sum"]}
    for node in nodes:
        cloudwatch = node.connect("cloudwatch")
        assert sum(point["Sum"] for point in cloudwatch.get_metric_statistics(**metric, **period)["Datapoints"]) == 6
        assert len(cloudwatch.list_metrics(**metric)["Metrics"]) == 1
        assert node.connect("kms").get_key_last_usage(KeyId=key)["KeyLastUsage"]["KmsRequestId"] == last


def test_status_lists_every_node_and_one_leader(nodes: Nodes) -> None:
    for node in nodes:
        listed = node.status("--all")["nodes"]
        assert [(one["name"], one["zone"], one["state"]) for one in listed] == [(n, n, "serving") for n in "abc"]
        assert sorted(one["role"] for one in listed) == ["follower", "follower", "leader"]


def test_operator_commands_at_a_follower_reach_all_nodes(nodes: Nodes) -> None:
    follower = nodes.followers()[0]
    root = credentials_in(follower.command("account", "create", "--id", "444455556666"))
    kms = follower.connect("kms", root)
    blob = kms.encrypt(KeyId=kms.create_key()["KeyMetadata"]["Arn"], Plaintext=b"text")["CiphertextBlob"]
    follower.command("domain", "rotate")
    key = kms.create_key()["KeyMetadata"]["Arn"]
    for node in nodes:
        assert node.connect("kms", root).decrypt(CiphertextBlob=blob)["Plaintext"] == b"text"
        node.connect("kms", root).encrypt(KeyId=key, Plaintext=b"text")


def test_etcd_holds_no_plaintext(nodes: Nodes) -> None:
    nodes.all[0].connect("kms").create_key(Description="a recognizable description")
    stored = nodes.etcd.control("get", "--prefix", "/strongroom/")
    assert "/strongroom/head" in stored
    assert "recognizable" not in stored and nodes.root["AccessKeyId"] not in stored


def totp(seed: bytes, step: int) -> str:
    """RFC 6238."""
    tag = hmac.digest(base64.b32decode(seed), struct.pack(">Q", step), "sha1")
    [number] = struct.unpack_from(">I", tag, tag[-1] & 15)
    return f"{(number & 0x7FFFFFFF) % 1_000_000:06}"
