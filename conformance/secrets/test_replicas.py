"""Replicas in other Regions and in another account."""

import itertools
import json
import re
from collections.abc import Mapping

import clients
import dev_server
import pytest
from clients import refused
from deployment import eventually
from dev_server import Client
from secret_clients import add_foreign_replica, allow, client, create_user, labels, policy, value
from secret_server import SecretServer

REGION = "eu-west-1"
DENIED = "AccessDeniedException"
GET = "secretsmanager:GetSecretValue"
KEEP = [{"Key": "strongroom:keep-versions", "Value": "true"}]


@pytest.fixture
def remote(account: str) -> Client:
    return client(account, REGION)


def await_status(secrets: Client, status: str) -> None:
    def statuses() -> list[str]:
        return [entry["Status"] for entry in secrets.describe_secret(SecretId="app")["ReplicationStatus"]]

    eventually(lambda: statuses() == [status])


def replicate(secrets: Client, **more: object) -> None:
    secrets.replicate_secret_to_regions(SecretId="app", AddReplicaRegions=[{"Region": REGION}], **more)


def test_a_replica_follows_its_primary(secrets: Client, remote: Client, arn: str) -> None:
    replicate(secrets)
    await_status(secrets, "InSync")
    replica = remote.describe_secret(SecretId="app")
    assert replica["ARN"] == arn.replace("us-east-1", REGION)
    assert (replica["PrimaryRegion"], replica["KmsKeyId"]) == ("us-east-1", "alias/aws/secretsmanager")
    assert value(remote, "app") == "first"
    secrets.tag_resource(SecretId=arn, Tags=[{"Key": "team", "Value": "a"}])
    secrets.update_secret(SecretId=arn, Description="text", SecretString="second")
    eventually(lambda: labels(remote, "app") == labels(secrets, arn))
    replica = remote.describe_secret(SecretId="app")
    assert (replica["Description"], replica["Tags"]) == ("text", [{"Key": "team", "Value": "a"}])
    assert (value(remote, "app"), value(remote, "app", VersionStage="AWSPREVIOUS")) == ("second", "first")
    listed = remote.list_secrets(Filters=[{"Key": "primary-region", "Values": ["us-east"]}])["SecretList"]
    assert [entry["ARN"] for entry in listed] == [replica["ARN"]]


@pytest.mark.parametrize("is_old_key_disabled", [False, True])
@pytest.mark.long
def test_a_replica_changes_its_own_key(
    secrets: Client, remote: Client, account: str, is_old_key_disabled: bool
) -> None:
    kms = dev_server.client(clients.ENDPOINT, "kms", account, REGION)
    old, new = (kms.create_key()["KeyMetadata"]["Arn"] for _ in range(2))
    secrets.create_secret(Name="app", SecretString="first", AddReplicaRegions=[{"Region": REGION, "KmsKeyId": old}])
    secrets.put_secret_value(SecretId="app", SecretString="second")
    if is_old_key_disabled:
        kms.disable_key(KeyId=old)
    for more in ({"SecretString": "x"}, {"Description": "x"}):
        refused(remote.update_secret, "InvalidParameterException", SecretId="app", KmsKeyId=new, **more)
    for _ in range(2):
        remote.update_secret(SecretId="app", KmsKeyId=new, Description="")
    kms.disable_key(KeyId=old)
    refused(remote.update_secret, "InvalidParameterException", SecretId="app", KmsKeyId=old)
    primary = secrets.describe_secret(SecretId="app")
    assert "KmsKeyId" not in primary
    assert [(entry["KmsKeyId"], entry["Status"]) for entry in primary["ReplicationStatus"]] == [(new, "InSync")]
    assert remote.describe_secret(SecretId="app")["KmsKeyId"] == new
    assert (value(remote, "app"), value(remote, "app", VersionStage="AWSPREVIOUS")) == ("second", "first")
    secrets.put_secret_value(SecretId="app", SecretString="third")
    assert value(remote, "app") == "third"
    remote.update_secret(SecretId="app", KmsKeyId="")
    kms.disable_key(KeyId=new)
    assert value(remote, "app") == "third"


def test_only_a_reader_of_the_primary_changes_the_key_of_a_replica(
    secrets: Client, remote: Client, iam: Client, account: str, key: str
) -> None:
    new = dev_server.client(clients.ENDPOINT, "kms", account, REGION).create_key()["KeyMetadata"]["Arn"]
    secrets.create_secret(Name="app", SecretString="first", KmsKeyId=key, AddReplicaRegions=[{"Region": REGION}])
    rights = [allow("secretsmanager:UpdateSecret"), allow("kms:*", Resource=new)]
    reading = [allow(GET), allow("kms:Decrypt", Resource=key)]
    for statement in reading:
        user = client(create_user(iam, *rights, statement), REGION)
        refused(user.update_secret, DENIED, SecretId="app", KmsKeyId=new)
    assert remote.describe_secret(SecretId="app")["KmsKeyId"] == "alias/aws/secretsmanager"
    client(create_user(iam, *rights, *reading), REGION).update_secret(SecretId="app", KmsKeyId=new)
    assert remote.describe_secret(SecretId="app")["KmsKeyId"] == new


def test_a_replica_is_read_only_until_it_is_promoted(secrets: Client, remote: Client) -> None:
    arn = secrets.create_secret(Name="app", SecretString="first", AddReplicaRegions=[{"Region": REGION}])["ARN"]
    await_status(secrets, "InSync")
    message = "Operation not permitted on a replica secret. Call must be made in primary secret's region."
    refused(remote.put_secret_value, "InvalidParameterException", message, SecretId="app", SecretString="x")
    message = f"You can't delete secret {arn} that still has replica regions [{REGION}]."
    refused(secrets.delete_secret, "InvalidParameterException", message, SecretId=arn)
    remote.stop_replication_to_replica(SecretId="app")
    remote.put_secret_value(SecretId="app", SecretString="independent")
    assert value(secrets, arn) == "first"
    secrets.delete_secret(SecretId=arn, ForceDeleteWithoutRecovery=True)
    assert value(remote, "app") == "independent"


def test_removing_a_region_deletes_the_replica(secrets: Client, remote: Client, arn: str) -> None:
    replicate(secrets)
    await_status(secrets, "InSync")
    secrets.remove_regions_from_replication(SecretId=arn, RemoveReplicaRegions=[REGION, "ap-south-1"])
    eventually(lambda: not remote.list_secrets(IncludePlannedDeletion=True)["SecretList"])
    assert not secrets.describe_secret(SecretId=arn).get("ReplicationStatus")


def test_an_existing_secret_is_overwritten_only_by_force(secrets: Client, remote: Client, arn: str) -> None:
    remote.create_secret(Name="app", SecretString="local")
    replicate(secrets)
    await_status(secrets, "Failed")
    secrets.remove_regions_from_replication(SecretId=arn, RemoveReplicaRegions=[REGION])
    assert value(remote, "app") == "local"
    replicate(secrets, ForceOverwriteReplicaSecret=True)
    await_status(secrets, "InSync")
    assert value(remote, "app") == "first"


def test_a_replica_depends_only_on_its_own_key(
    secrets: Client, kms: Client, remote: Client, account: str, key: str
) -> None:
    remote_kms = dev_server.client(clients.ENDPOINT, "kms", account, REGION)
    remote_key = remote_kms.create_key()["KeyMetadata"]["Arn"]
    regions = [{"Region": REGION, "KmsKeyId": remote_key}]
    secrets.create_secret(Name="app", SecretString="first", KmsKeyId=key, AddReplicaRegions=regions)
    await_status(secrets, "InSync")
    kms.disable_key(KeyId=key)
    assert value(remote, "app") == "first"
    remote_kms.disable_key(KeyId=remote_key)
    refused(remote.get_secret_value, "DecryptionFailure", SecretId="app")


def test_a_replica_in_another_account(secrets: Client, iam: Client, account: str, key: str) -> None:
    other = clients.fresh_account()
    guest, guest_kms = client(other), dev_server.client(clients.ENDPOINT, "kms", other)
    shared = policy(allow("kms:*", Principal={"AWS": [account, other]}))
    guest_key = guest_kms.create_key(Policy=shared)["KeyMetadata"]["Arn"]
    primary = secrets.create_secret(Name="app", SecretString="first", KmsKeyId=key)["ARN"]
    with pytest.raises(guest.exceptions.ClientError, match="Invalid"):
        guest.create_secret(Name="copy", CrossAccountPrimaryARN=primary)
    replica = guest.create_secret(Name="copy", CrossAccountPrimaryARN=primary, KmsKeyId=guest_key)["ARN"]
    pair = {"SecretId": primary, "CrossAccountReplicaARN": replica}
    associate = secrets.associate_cross_account_replica
    partial = allow("secretsmanager:AssociateCrossAccountReplica", "secretsmanager:GetSecretValue", "kms:*")
    user = client(create_user(iam, partial))
    refused(user.associate_cross_account_replica, "AccessDeniedException", **pair, ReplicaRestriction="NoRestriction")
    unrelated = guest.create_secret(Name="unrelated", SecretString="own", KmsKeyId=guest_key)["ARN"]
    with pytest.raises(secrets.exceptions.ClientError, match=r"AccessDenied|Invalid|NotFound"):
        associate(SecretId=primary, CrossAccountReplicaARN=unrelated, ReplicaRestriction="NoRestriction")
    assert value(guest, unrelated) == "own"
    associate(**pair, ReplicaRestriction="NoRestriction")
    secrets.put_secret_value(SecretId=primary, SecretString="second")
    eventually(lambda: labels(guest, replica) == labels(secrets, primary))
    assert value(guest, replica) == "second"
    with pytest.raises(secrets.exceptions.ClientError, match="Invalid"):
        secrets.delete_secret(SecretId=primary)

    secrets.disassociate_cross_account_replica(**pair)
    secrets.put_secret_value(SecretId=primary, SecretString="third")
    assert guest.describe_secret(SecretId=replica)["CrossAccountPrimary"]["ReplicationStatus"] == "Detached"
    assert value(guest, replica) == "second"
    guest.stop_replication_to_replica(SecretId=replica)
    guest.put_secret_value(SecretId=replica, SecretString="independent")


def put_versions(secrets: Client, count: int) -> dict[str, str]:
    """Returns the value of each new version."""
    return {secrets.put_secret_value(SecretId="app", SecretString=str(n))["VersionId"]: str(n) for n in range(count)}


@pytest.mark.parametrize("change", ["two calls", "one call", "both keys", "alias", "default key"])
def test_replicas_follow_a_change_of_key_and_value(
    secrets: Client, kms: Client, remote: Client, account: str, key: str, change: str
) -> None:
    """Terraform's AWS provider replaces changed replicas, then calls UpdateSecret, then PutSecretValue."""
    kms.create_alias(AliasName="alias/app", TargetKeyId=kms.create_key()["KeyMetadata"]["Arn"])
    remote_key = dev_server.client(clients.ENDPOINT, "kms", account, REGION).create_key()["KeyMetadata"]["Arn"]
    secrets.create_secret(Name="app", SecretString="first", KmsKeyId="alias/app")
    replicate(secrets)
    if change == "both keys":
        secrets.remove_regions_from_replication(SecretId="app", RemoveReplicaRegions=[REGION])
        secrets.replicate_secret_to_regions(
            SecretId="app", AddReplicaRegions=[{"Region": REGION, "KmsKeyId": remote_key}]
        )
    if change == "one call":
        secrets.update_secret(SecretId="app", KmsKeyId=key, SecretString="second")
    elif change == "alias":
        kms.update_alias(AliasName="alias/app", TargetKeyId=key)
    else:
        secrets.update_secret(SecretId="app", KmsKeyId="" if change == "default key" else key)
        await_status(secrets, "InSync")
    if change != "one call":
        secrets.put_secret_value(SecretId="app", SecretString="second")
    assert value(remote, "app") == "second"
    await_status(secrets, "InSync")


def test_after_a_key_change_by_another_principal_writes_fail_until_the_replica_is_added_again(
    secrets: Client, iam: Client, remote: Client, arn: str, key: str
) -> None:
    """Following would keep the secret open to the user whom the new key excludes."""
    replicate(client(create_user(iam, allow("secretsmanager:*"))))
    secrets.update_secret(SecretId=arn, KmsKeyId=key)
    await_status(secrets, "Failed")
    remedy = re.compile(f".*{REGION}.*Add the replica again.*")
    refused(secrets.put_secret_value, "InvalidRequestException", remedy, SecretId=arn, SecretString="second")
    assert (value(secrets, arn), value(remote, "app")) == ("first", "first")
    replicate(secrets)
    secrets.put_secret_value(SecretId=arn, SecretString="second")
    assert value(remote, "app") == "second"


def test_a_user_who_added_a_replica_cannot_extend_it_to_a_key_that_excludes_them(
    secrets: Client, iam: Client, arn: str, key: str
) -> None:
    writer = client(create_user(iam, allow("secretsmanager:*"), allow("kms:GenerateDataKey", Resource=key)))
    replicate(writer)
    secrets.update_secret(SecretId=arn, KmsKeyId=key)
    refused(writer.put_secret_value, "InvalidRequestException", SecretId=arn, SecretString="second")
    await_status(secrets, "Failed")


@pytest.mark.parametrize("obstacle", ["disabled key", "no permission"])
@pytest.mark.parametrize(
    "write",
    [
        "put",
        pytest.param("update", marks=pytest.mark.long),
        pytest.param("pending", marks=pytest.mark.long),
        "rollback",
    ],
)
def test_a_write_that_a_replica_cannot_follow_changes_nothing(
    secrets: Client, iam: Client, remote: Client, account: str, arn: str, write: str, obstacle: str
) -> None:
    first = labels(secrets, arn)["AWSCURRENT"]
    *_, current = put_versions(secrets, 2)
    remote_kms = dev_server.client(clients.ENDPOINT, "kms", account, REGION)
    remote_key = remote_kms.create_key()["KeyMetadata"]["Arn"]
    secrets.replicate_secret_to_regions(SecretId=arn, AddReplicaRegions=[{"Region": REGION, "KmsKeyId": remote_key}])
    move = {"VersionStage": "AWSCURRENT", "RemoveFromVersionId": current, "MoveToVersionId": first}
    writes: dict[str, tuple[str, Mapping[str, object]]] = {
        "put": ("put_secret_value", {"SecretString": "new"}),
        "update": ("update_secret", {"SecretString": "new"}),
        "pending": ("put_secret_value", {"SecretString": "new", "VersionStages": ["AWSPENDING"]}),
        "rollback": ("update_secret_version_stage", move),
    }
    operation, request = writes[write]
    writer, before = secrets, labels(secrets, arn)
    if obstacle == "disabled key":
        remote_kms.disable_key(KeyId=remote_key)
    else:
        writer = client(create_user(iam, allow("secretsmanager:*")))
    refused(getattr(writer, operation), "InvalidRequestException", re.compile(f".*{REGION}.*"), SecretId=arn, **request)
    assert labels(secrets, arn) == labels(remote, "app") == before
    remote_kms.enable_key(KeyId=remote_key)
    getattr(secrets, operation)(SecretId=arn, **request)
    assert labels(secrets, arn) == labels(remote, "app") != before


def test_a_replica_follows_a_rollback_to_a_version_under_a_former_key(
    secrets: Client, remote: Client, arn: str, key: str
) -> None:
    first = labels(secrets, arn)["AWSCURRENT"]
    *_, current = put_versions(secrets, 2)
    secrets.update_secret(SecretId=arn, KmsKeyId=key)
    replicate(secrets)
    secrets.update_secret_version_stage(
        SecretId=arn, VersionStage="AWSCURRENT", RemoveFromVersionId=current, MoveToVersionId=first
    )
    assert value(remote, "app") == "first"


def test_a_replica_is_in_sync_only_with_all_kept_versions(secrets: Client, remote: Client, arn: str) -> None:
    versions = put_versions(secrets, 204)
    replicate(secrets)
    await_status(secrets, "InSync")
    secrets.tag_resource(SecretId=arn, Tags=KEEP)
    await_status(secrets, "Failed")
    # One call copies 200 versions.
    for status in ["Failed", "InSync"]:
        replicate(secrets)
        await_status(secrets, status)
    assert {version: value(remote, "app", VersionId=version) for version in versions} == versions


def test_a_kept_version_reaches_a_replica_only_through_its_readers(
    secrets: Client, iam: Client, remote: Client, key: str
) -> None:
    first = secrets.create_secret(Name="app", SecretString="first", KmsKeyId=key, Tags=KEEP)["VersionId"]
    put_versions(secrets, 2)
    secrets.update_secret(SecretId="app", KmsKeyId="")
    replicate(client(create_user(iam, allow("secretsmanager:*"))))
    secrets.put_secret_value(SecretId="app", SecretString="last")
    await_status(secrets, "Failed")
    assert value(remote, "app") == "last"
    refused(remote.get_secret_value, "ResourceNotFoundException", SecretId="app", VersionId=first)


def test_creating_a_secret_with_a_replica_requires_reading_it(secrets: Client, iam: Client) -> None:
    user = client(create_user(iam, allow("secretsmanager:*"), allow(GET, Effect="Deny")))
    refused(user.create_secret, DENIED, Name="app", AddReplicaRegions=[{"Region": REGION}])
    assert not secrets.list_secrets()["SecretList"]
    user.create_secret(Name="app")


@pytest.mark.parametrize("denied", ["AWSCURRENT", "AWSPENDING", "custom", "version"])
def test_a_deny_for_one_label_or_version_prevents_a_replica(
    secrets: Client, iam: Client, key: str, denied: str
) -> None:
    arn = secrets.create_secret(Name="app", SecretString="first", KmsKeyId=key)["ARN"]
    version = secrets.put_secret_value(SecretId=arn, SecretString="second", VersionStages=["custom"])["VersionId"]
    condition = (
        {"secretsmanager:VersionId": version} if denied == "version" else {"secretsmanager:VersionStage": denied}
    )
    deny = allow(GET, Effect="Deny", Resource=arn, Condition={"StringEquals": condition})
    user = client(create_user(iam, allow("secretsmanager:*", "kms:*"), deny))
    refused(user.replicate_secret_to_regions, DENIED, SecretId=arn, AddReplicaRegions=[{"Region": REGION}])
    foreign = f"arn:aws:secretsmanager:us-east-1:{clients.fresh_account()}:secret:copy-abcdef"
    request = {"SecretId": arn, "CrossAccountReplicaARN": foreign, "ReplicaRestriction": "NoRestriction"}
    refused(user.associate_cross_account_replica, DENIED, **request)


def test_a_deny_on_the_primary_lasts_until_the_promoted_policy_is_replaced(
    secrets: Client, iam: Client, remote: Client, account: str, arn: str
) -> None:
    user = create_user(iam, allow("secretsmanager:*"))
    document = policy(allow(GET, Effect="Deny", Principal={"AWS": user["Arn"]}, Resource=arn))
    secrets.put_resource_policy(SecretId=arn, ResourcePolicy=document)
    replicate(secrets)
    remote.stop_replication_to_replica(SecretId="app")
    remote.replicate_secret_to_regions(SecretId="app", AddReplicaRegions=[{"Region": "ap-south-1"}])
    for region in [REGION, "ap-south-1"]:
        refused(client(user, region).get_secret_value, DENIED, SecretId="app")
    remote.put_resource_policy(SecretId="app", ResourcePolicy=policy(allow(GET, Principal={"AWS": account})))
    assert value(client(user, "ap-south-1"), "app") == "first"


@pytest.mark.long
def test_an_oversized_replica_fails_alone(secrets: Client, remote: Client, account: str, key: str) -> None:
    wide = "\N{MATHEMATICAL BOLD CAPITAL A}"
    arn = secrets.create_secret(Name="app", SecretString="first", KmsKeyId=key, Description=wide * 2048)["ARN"]
    guest = add_foreign_replica(account, arn)
    replicate(secrets)
    tags = [{"Key": f"{number:02}{wide * 126}", "Value": wide * 256} for number in range(50)]
    guest.tag_resource(SecretId="copy", Tags=tags)
    # Policies are stored indented, which multiplies the size of this one.
    names = itertools.islice(itertools.product(map(chr, range(0xC0, 0x100)), repeat=2), 2500)
    statement = allow(
        GET, Principal={"AWS": account}, Condition={"StringEquals": dict.fromkeys(map(":".join, names), 1)}
    )
    large = json.dumps({"Statement": statement}, ensure_ascii=False, separators=(",", ":"))
    guest.put_resource_policy(SecretId="copy", ResourcePolicy=large)
    for number in range(248):
        stages = ["AWSCURRENT", f"{number % 19:02}{wide * 254}"]
        version = {"ClientRequestToken": f"{number:03}{wide * 61}", "VersionStages": stages}
        secrets.put_secret_value(SecretId=arn, SecretString=str(number), **version)
    assert value(remote, "app") == "247"
    [replica] = secrets.describe_secret(SecretId=arn)["CrossAccountReplicas"]
    assert replica["ReplicationStatus"] == "Failed"
    refused(guest.get_secret_value, "ResourceNotFoundException", SecretId="copy")
    guest.delete_resource_policy(SecretId="copy")
    secrets.put_secret_value(SecretId=arn, SecretString="last")
    assert value(guest, "copy") == "last"


def test_a_guardrail_on_the_primary_does_not_cover_its_replica(tmp_path_factory: pytest.TempPathFactory) -> None:
    server = SecretServer(tmp_path_factory.mktemp("s"))
    server.open()
    try:
        arn = server.secrets.create_secret(Name="app", SecretString="first")["ARN"]
        replicate(server.secrets)
        (server.folder / "guardrail.json").write_text(policy(allow("*"), allow(GET, Effect="Deny", Resource=arn)))
        server.operate("account", "guardrail", "set", "--account", server.account, "guardrail.json")
        remote = client(server.root, REGION, server.endpoint)
        refused(server.secrets.get_secret_value, DENIED, SecretId="app")
        server.secrets.put_resource_policy(
            SecretId=arn, ResourcePolicy=policy(allow(GET, Principal={"AWS": server.account}))
        )
        assert value(remote, "app") == "first"
        server.secrets.put_resource_policy(
            SecretId=arn, ResourcePolicy=policy(allow(GET, Effect="Deny", Principal="*", Resource=arn))
        )
        refused(remote.get_secret_value, DENIED, SecretId="app")
    finally:
        server.stop()
