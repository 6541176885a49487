"""Only a caller who may decrypt a value can have it copied under another key, by a rotation or to a replica."""

import pytest
from clients import refused
from dev_server import Client
from secret_clients import allow, client, create_user, labels, value

DENIED = "AccessDeniedException"
NO_KMS = "Access to KMS is not allowed"
EVERYTHING = allow("secretsmanager:*")


@pytest.fixture
def other_key(kms: Client) -> str:
    return str(kms.create_key()["KeyMetadata"]["Arn"])


@pytest.fixture
def writer(iam: Client, key: str) -> Client:
    """May choose the key and write values, but not read them."""
    condition = {"StringEquals": {"kms:EncryptionContext:SecretVersionId": "RequestToValidateKeyAccess"}}
    rights = [allow("kms:GenerateDataKey", Resource=key), allow("kms:Decrypt", Resource=key, Condition=condition)]
    return client(create_user(iam, EVERYTHING, *rights))


@pytest.mark.parametrize("alias", ["deleted", "moved"])
def test_the_key_of_the_value_counts_and_not_its_alias(
    secrets: Client, kms: Client, iam: Client, key: str, other_key: str, alias: str
) -> None:
    kms.create_alias(AliasName="alias/app", TargetKeyId=key)
    secrets.create_secret(Name="app", SecretString="first", KmsKeyId="alias/app")
    if alias == "deleted":
        kms.delete_alias(AliasName="alias/app")
    else:
        kms.update_alias(AliasName="alias/app", TargetKeyId=other_key)
    user = client(create_user(iam, EVERYTHING, allow("kms:*", Resource=other_key)))
    refused(user.update_secret, DENIED, NO_KMS, SecretId="app", KmsKeyId="")
    secrets.update_secret(SecretId="app", KmsKeyId="")
    assert value(user, "app") == "first"


def test_a_disabled_key_is_replaced_only_by_one_of_its_users(
    secrets: Client, kms: Client, iam: Client, key: str
) -> None:
    secrets.create_secret(Name="app", SecretString="first", KmsKeyId=key)
    kms.disable_key(KeyId=key)
    refused(client(create_user(iam, EVERYTHING)).update_secret, DENIED, NO_KMS, SecretId="app", KmsKeyId="")
    secrets.update_secret(SecretId="app", KmsKeyId="", SecretString="second")
    assert value(secrets, "app") == "second"


def test_the_right_to_test_a_key_does_not_allow_replacing_it(writer: Client, key: str) -> None:
    writer.create_secret(Name="app", KmsKeyId=key)
    refused(writer.update_secret, DENIED, NO_KMS, SecretId="app", KmsKeyId="")


def test_the_right_to_test_a_key_does_not_allow_a_replica(secrets: Client, writer: Client, key: str) -> None:
    writer.create_secret(Name="app", KmsKeyId=key)
    writer.replicate_secret_to_regions(SecretId="app", AddReplicaRegions=[{"Region": "eu-west-1"}])
    secrets.put_secret_value(SecretId="app", SecretString="first")
    [replica] = secrets.describe_secret(SecretId="app")["ReplicationStatus"]
    assert (replica["Status"], replica["StatusMessage"]) == ("Failed", f"Replication failed: {NO_KMS}")


def test_a_version_under_a_former_key_becomes_current_only_for_its_readers(
    secrets: Client, iam: Client, key: str
) -> None:
    """The next rotation would copy its fields under the present key."""
    first = secrets.create_secret(Name="app", SecretString="first", KmsKeyId=key)["VersionId"]
    second, third = (secrets.put_secret_value(SecretId="app", SecretString=text)["VersionId"] for text in "23")
    secrets.update_secret(SecretId="app", KmsKeyId="")
    move = client(create_user(iam, EVERYTHING)).update_secret_version_stage
    current = {"SecretId": "app", "VersionStage": "AWSCURRENT"}
    refused(move, DENIED, NO_KMS, **current, RemoveFromVersionId=third, MoveToVersionId=first)
    move(**current, RemoveFromVersionId=third, MoveToVersionId=second)
    secrets.update_secret_version_stage(**current, RemoveFromVersionId=second, MoveToVersionId=first)
    assert labels(secrets, "app")["AWSCURRENT"] == first


def test_a_rollback_under_the_same_key_needs_no_right_on_it(secrets: Client, iam: Client, key: str) -> None:
    first = secrets.create_secret(Name="app", SecretString="first", KmsKeyId=key)["VersionId"]
    second = secrets.put_secret_value(SecretId="app", SecretString="second")["VersionId"]
    client(create_user(iam, EVERYTHING)).update_secret_version_stage(
        SecretId="app", VersionStage="AWSCURRENT", RemoveFromVersionId=second, MoveToVersionId=first
    )
    assert value(secrets, "app") == "first"
