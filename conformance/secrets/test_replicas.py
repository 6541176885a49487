"""Replicas in other Regions and in another account."""

import clients
import dev_server
import pytest
from clients import refused
from deployment import eventually
from dev_server import Client
from secret_clients import allow, client, create_user, labels, policy, value

REGION = "eu-west-1"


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
