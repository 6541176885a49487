"""A nearly full etcd refuses ordinary changes, but owners can still end access and cancel deletions."""

import json
from collections.abc import Callable, Iterator

import pytest
from authorities import Authority
from botocore.exceptions import ClientError
from cluster import until
from etcd import Etcd
from nodes import ACCOUNT, Node, Nodes, credentials_in

QUOTA_BYTES = 20_000_000


@pytest.fixture
def nodes(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Nodes]:
    folder = tmp_path_factory.mktemp("f")
    # Only the node knows the small quota. etcd would count its free pages too, and raise its alarm early.
    with Etcd(folder / "etcd") as etcd, Nodes(folder, etcd) as nodes:
        node = nodes.add("a")
        node.settings["cluster.etcd"]["quota_bytes"] = QUOTA_BYTES
        node.configure()
        nodes.admit(node)
        yield nodes


def fill(etcd: Etcd, percent: int) -> None:
    def used_bytes() -> int:
        [member] = json.loads(etcd.control("endpoint", "status", "--write-out=json"))
        return int(member["Status"]["dbSizeInUse"])

    count = 0
    while used_bytes() < QUOTA_BYTES * percent / 100:
        count += 1
        # A write copies its neighbours, and the old copies count as used until later commits free
        # them. With large values, the size would then fall by several percent.
        puts = "".join(f"put /filler/{count}/{number} {'x' * 3000}\n" for number in range(40))
        etcd.control("txn", stdin=f"\n{puts}\n\n".encode())


def is_refused(change: Callable[[], object]) -> bool:
    try:
        change()
    except ClientError as error:
        assert "store is full" in str(error)
        return True
    return False


def new_key(node: Node) -> str:
    return str(node.connect("kms").create_key()["KeyMetadata"]["KeyId"])


def test_owners_can_end_access(nodes: Nodes) -> None:
    [node] = nodes
    kms, root = node.connect("kms"), Authority.root(node.connect("acm-pca"))
    leaf = root.issue()
    fill(nodes.etcd, 62)
    node.reports("etcd_filling")
    fill(nodes.etcd, 84)
    node.reports("etcd_full")
    until(lambda: is_refused(kms.create_key), bool)
    with pytest.raises(ClientError, match="store is full"):
        root.call("revoke_certificate", CertificateSerial="unrecorded:01", RevocationReason="SUPERSEDED")
    root.revoke(leaf)
    root.call("update_certificate_authority", Status="DISABLED")
    kms.disable_key(KeyId=root.id)
    # Calls that end no access cannot use up the reserve.
    assert is_refused(lambda: root.call("update_certificate_authority", Status="DISABLED"))
    assert is_refused(lambda: root.call("update_certificate_authority", Status="ACTIVE"))
    assert is_refused(lambda: root.call("untag_certificate_authority", Tags=[{"Key": "absent"}]))
    # Operators' recoveries can use it.
    authority = ("--reason", "stolen", "--secret-file", "../secret")
    node.command("account", "recover-key", kms.describe_key(KeyId=root.id)["KeyMetadata"]["Arn"], *authority)
    printed = node.command("account", "reset-root", ACCOUNT, *authority)
    node.connect("kms", credentials_in(printed)).list_keys()


def test_owners_can_cancel_deletions(nodes: Nodes) -> None:
    [node] = nodes
    kms, secrets = node.connect("kms"), node.connect("secretsmanager")
    root, key, other = Authority.root(node.connect("acm-pca")), new_key(node), new_key(node)
    kms.schedule_key_deletion(KeyId=key)
    secrets.create_secret(Name="kept", SecretString="value")
    secrets.delete_secret(SecretId="kept")
    root.call("update_certificate_authority", Status="DISABLED")
    root.call("delete_certificate_authority")

    fill(nodes.etcd, 95)
    until(lambda: is_refused(lambda: kms.disable_key(KeyId=other)), bool)
    kms.cancel_key_deletion(KeyId=key)
    assert kms.describe_key(KeyId=key)["KeyMetadata"]["KeyState"] == "Disabled"
    secrets.restore_secret(SecretId="kept")
    assert secrets.get_secret_value(SecretId="kept")["SecretString"] == "value"
    root.call("restore_certificate_authority")
    assert root.describe()["Status"] == "DISABLED"
