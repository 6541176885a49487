"""No address can take all connections of a listener, and no account all of etcd's space."""

import contextlib
import http.client
import json
import pathlib
import re
import resource
import select
import socket
import uuid
from collections.abc import Callable, Iterator
from functools import partial

import pytest
from botocore.exceptions import ClientError
from cluster import until
from etcd import Etcd
from nodes import ACCOUNT, Client, Node, Nodes, credentials_in
from pages import free_ports
from pkcs11 import Attribute
from zones import Zones

QUOTA_BYTES = 20_000_000
API_CONNECTIONS = 40
NEWCOMER = ("127.0.2.1", 0)
REPLICA_REGIONS = ["us-east-2", "us-west-1", "us-west-2", "eu-west-1", "eu-west-2", "eu-west-3", "sa-east-1"]


@pytest.fixture
def node(folder: pathlib.Path) -> Iterator[Node]:
    with Etcd(folder / "etcd") as etcd, Nodes(folder, etcd) as nodes:
        node = nodes.add("a")
        node.settings["cluster.etcd"]["quota_bytes"] = QUOTA_BYTES
        node.settings[""]["connections_max"] = API_CONNECTIONS
        for table, port in zip(["disks", "crl"], free_ports(2), strict=True):
            node.settings[table] = {"listen": f"127.0.0.1:{port}"}
        node.settings["disks"]["url"] = "http://disks.example.com"
        node.configure()
        nodes.admit(node)
        yield node


def metric(node: Node, name: str) -> float:
    [value] = re.findall(rf"^strongroom_{name} (\S+)$", node.monitor("/metrics"), re.MULTILINE)
    return float(value)


def admits_by_eviction(node: Node, table: str, connections: int, addresses: int) -> bool:
    """A newcomer must be answered. Returns false if idle connections had timed out by then."""
    port = int(str(node.settings[table]["listen"]).rpartition(":")[2])
    before = metric(node, "refused_connections_total")
    with contextlib.ExitStack() as stack:
        for number in range(connections):
            source = (f"127.0.1.{1 + number % addresses}", 0)
            stack.enter_context(socket.create_connection(("127.0.0.1", port), source_address=source))
        newcomer = http.client.HTTPConnection("127.0.0.1", port, timeout=60, source_address=NEWCOMER)
        stack.callback(newcomer.close)
        newcomer.request("GET", "/missing")
        assert 400 <= newcomer.getresponse().status < 500
    return metric(node, "refused_connections_total") > before


@pytest.mark.long
def test_a_newcomer_gets_into_a_full_listener(node: Node) -> None:
    _, files_max = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (files_max, files_max))
    for listener in [("", API_CONNECTIONS, 1), ("disks", 1024, 32), ("crl", 1024, 1), ("metrics", 64, 64)]:
        until(partial(admits_by_eviction, node, *listener), bool)


@pytest.mark.long
def test_a_replaced_connection_finishes_its_request(node: Node) -> None:
    port = int(node.endpoint.rpartition(":")[2])
    head = b"POST / HTTP/1.1\r\nHost: a\r\nX-Amz-Target: TrentService.ListKeys\r\nContent-Length: 2\r\n"
    with contextlib.ExitStack() as stack:

        def begin_request(source: tuple[str, int]) -> socket.socket:
            connection = stack.enter_context(socket.create_connection(("127.0.0.1", port), 60, source))
            connection.sendall(head + b"Expect: 100-continue\r\n\r\n")
            assert connection.recv(100) == b"HTTP/1.1 100 Continue\r\n\r\n"
            return connection

        running = [begin_request(("127.0.1.1", 0)) for _ in range(API_CONNECTIONS - 4)]
        running += [begin_request(NEWCOMER) for _ in range(8)]
        closed = 0
        for connection in running:
            connection.sendall(b"{}")
            with http.client.HTTPResponse(connection) as response:
                response.begin()
                assert b"MissingAuthenticationToken" in response.read()
                closed += response.will_close
        assert closed > 0


@pytest.mark.long
def test_an_hsm_has_room_for_a_newcomer_beside_replaced_connections(node: Node) -> None:
    _, files_max = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (files_max, files_max))
    cluster = Zones(node.nodes)
    cluster.begin_everywhere()

    def closed_before_login() -> int:
        """Counts the stalled handshakes that had ended by the time that a newcomer was logged in."""
        stalled = select.poll()
        with contextlib.ExitStack() as stack:
            for source in [("127.0.1.1", 0)] * 1024 + [NEWCOMER] * 60:
                connection = stack.enter_context(socket.create_connection(("127.0.0.1", node.hsm_port), 60, source))
                connection.sendall(b"\x16")
                stalled.register(connection, select.POLLIN)
            with cluster.remote().session("alice"):
                return len(stalled.poll(0))

    until(closed_before_login, lambda closed: closed == 0)


def repeat_until_refused(change: Callable[[], object]) -> int:
    """Returns how often `change` succeeded."""
    for count in range(1000):
        try:
            change()
        except ClientError as error:
            assert "full for this account" in str(error)
            return count
    pytest.fail("the account was never refused")


def create_secret(secrets: Client) -> None:
    secrets.create_secret(Name=str(uuid.uuid4()), SecretBinary=bytes(20_000))


def fill_with_secrets(node: Node, secrets: Client) -> None:
    """A burst is refused early, until etcd has been measured again."""

    def fill() -> float:
        repeat_until_refused(partial(create_secret, secrets))
        return metric(node, "cluster_store_used_ratio")

    until(fill, lambda ratio: ratio >= 0.73)
    fill()


def free_space(node: Node) -> None:
    secrets = node.connect("secretsmanager")
    for secret in secrets.get_paginator("list_secrets").paginate().build_full_result()["SecretList"][:120]:
        secrets.delete_secret(SecretId=secret["ARN"], ForceDeleteWithoutRecovery=True)
    until(lambda: metric(node, "cluster_store_used_ratio"), lambda ratio: ratio < 0.7)


def policy(principal: str, padding: int = 1) -> str:
    statement = {"Sid": "a" * padding, "Effect": "Allow", "Principal": {"AWS": principal}}
    return json.dumps({"Version": "2012-10-17", "Statement": [statement | {"Action": "kms:*", "Resource": "*"}]})


@pytest.mark.long
def test_one_account_cannot_fill_etcd(node: Node) -> None:
    kms, secrets = node.connect("kms"), node.connect("secretsmanager")
    key = kms.create_key()["KeyMetadata"]["KeyId"]
    secrets.create_secret(Name="replicated", AddReplicaRegions=[{"Region": region} for region in REPLICA_REGIONS])
    put_parameter = partial(node.connect("ssm").put_parameter, Type="String", Value="a" * 4096)
    put_parameter(Name="early")
    fill_with_secrets(node, secrets)
    repeat_until_refused(lambda: put_parameter(Name=str(uuid.uuid4())))
    node.connect("ssm").delete_parameter(Name="early")
    assert metric(node, "store_share_refusals_total") > 0
    assert re.search(f"share of etcd.*{ACCOUNT}", node.log())
    # Policies can end access, but are no way around the share.
    put_key_policy = partial(kms.put_key_policy, KeyId=key, Policy=policy(ACCOUNT, 20_000))
    put_key_policy()
    # With its replicas, one such policy takes the whole allowance of 200 kB.
    large = policy(ACCOUNT, 15_000).replace("kms:", "secretsmanager:")
    assert repeat_until_refused(partial(secrets.put_resource_policy, SecretId="replicated", ResourcePolicy=large)) <= 2
    repeat_until_refused(put_key_policy)
    kms.disable_key(KeyId=key)

    root = credentials_in(node.command("account", "create", "--id", "444455556666"))
    create_secret(node.connect("secretsmanager", root))
    node.connect("ssm", root).put_parameter(Name="other", Type="SecureString", Value="a")
    other = node.connect("kms", root)
    other.put_key_policy(KeyId=other.create_key()["KeyMetadata"]["KeyId"], Policy=policy("444455556666"))

    # A new term continues the counts.
    until(lambda: metric(node, "audit_outbox_records"), lambda waiting: waiting == 0)
    node.stop()
    node.start()
    until(node.is_leader, bool)
    assert repeat_until_refused(partial(create_secret, secrets)) <= 5

    secrets.remove_regions_from_replication(SecretId="replicated", RemoveReplicaRegions=REPLICA_REGIONS)
    free_space(node)
    create_secret(secrets)


def create_large_cluster(node: Node, objects: int) -> Zones:
    cluster = Zones(node.nodes)
    cluster.begin_everywhere()
    with cluster.remote().session("alice") as session:
        for _ in range(objects):
            session.new("CreateObject", {Attribute.CLASS: 0, Attribute.TOKEN: True, Attribute.VALUE: bytes(10_000)})
    return cluster


@pytest.mark.long
def test_copies_must_fit_the_share(node: Node) -> None:
    """No share exceeds 800 kB. The replicas and the backup each need 900 kB."""
    other = node.connect("secretsmanager", credentials_in(node.command("account", "create", "--id", "444455556666")))
    other.create_secret(Name="large", SecretBinary=bytes(65_000))
    other.put_secret_value(SecretId="large", SecretBinary=bytes(65_001))
    cluster = create_large_cluster(node, 90)
    backups = len(node.client.describe_backups()["Backups"])
    fill_with_secrets(node, node.connect("secretsmanager"))

    replicas = [{"Region": region} for region in REPLICA_REGIONS]
    with pytest.raises(ClientError, match="full for this account"):
        other.replicate_secret_to_regions(SecretId="large", AddReplicaRegions=replicas)
    assert not other.describe_secret(SecretId="large").get("ReplicationStatus")
    create_secret(other)

    [hsm] = node.client.describe_clusters()["Clusters"][0]["Hsms"]
    node.client.delete_hsm(ClusterId=cluster.id, HsmId=hsm["HsmId"])
    until(lambda: re.search("cannot maintain the HSM clusters.*share of etcd", node.log()), bool)
    assert len(node.client.describe_backups()["Backups"]) == backups
    free_space(node)
    cluster.wait("ACTIVE", 0)
    assert len(node.client.describe_backups()["Backups"]) == backups + 1


@pytest.mark.long
def test_a_cluster_whose_restore_does_not_fit_can_be_deleted(node: Node) -> None:
    other = node.connect("secretsmanager", credentials_in(node.command("account", "create", "--id", "444455556666")))
    # 15% of the quota, which no compaction makes room for.
    source = create_large_cluster(node, 300)
    node.client.delete_hsm(ClusterId=source.id, HsmId=source.shown()["Hsms"][0]["HsmId"])
    source.wait("ACTIVE", 0)
    backups = node.client.describe_backups()["Backups"]
    fill_with_secrets(node, other)

    copy = Zones(node.nodes, SourceBackupId=max(backups, key=lambda backup: backup["CreateTimestamp"])["BackupId"])
    until(lambda: re.search("cannot maintain the HSM clusters.*share of etcd", node.log()), bool)
    node.client.delete_hsm(ClusterId=copy.id, HsmId=copy.add_hsm("us-east-1a"))
    copy.wait("CREATE_IN_PROGRESS", 0)
    copy.delete()
    assert node.client.describe_backups()["Backups"] == backups
