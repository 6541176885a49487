"""A change of key re-encrypts the labelled versions, and only for a caller who may decrypt them."""

from collections.abc import Iterator

import pytest
from clients import refused
from dev_server import Client
from fake_proxy import Response, error
from key_store_server import KeyStoreServer, running
from secret_clients import allow, client, create_user, labels, token, value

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


def keys_of_versions(secrets: Client, secret_id: str) -> list[set[str]]:
    return [set(version["KmsKeyIds"]) for version in secrets.list_secret_version_ids(SecretId=secret_id)["Versions"]]


@pytest.mark.parametrize("obstacle", ["disabled key", "no kms:Encrypt", "moved alias"])
def test_repeating_a_key_change_completes_it(
    secrets: Client, kms: Client, iam: Client, key: str, other_key: str, obstacle: str
) -> None:
    kms.create_alias(AliasName="alias/app", TargetKeyId=key)
    secrets.create_secret(Name="app", SecretString="first", KmsKeyId="alias/app")
    secrets.put_secret_value(SecretId="app", SecretString="second")
    request = {"SecretId": "app", "KmsKeyId": "alias/app" if obstacle == "moved alias" else other_key}
    if obstacle == "disabled key":
        kms.disable_key(KeyId=key)
        secrets.update_secret(**request)
        kms.enable_key(KeyId=key)
    elif obstacle == "no kms:Encrypt":
        client(create_user(iam, EVERYTHING, allow("kms:Decrypt", "kms:GenerateDataKey"))).update_secret(**request)
    else:
        kms.update_alias(AliasName="alias/app", TargetKeyId=other_key)
    # A caller who may not decrypt the versions cannot complete it.
    client(create_user(iam, EVERYTHING, allow("kms:*", Resource=other_key))).update_secret(**request)
    assert keys_of_versions(secrets, "app") == [{key}] * 2
    secrets.update_secret(**request)
    kms.schedule_key_deletion(KeyId=key)
    assert (value(secrets, "app"), value(secrets, "app", VersionStage="AWSPREVIOUS")) == ("second", "first")


@pytest.fixture(scope="module")
def server(tmp_path_factory: pytest.TempPathFactory) -> Iterator[KeyStoreServer]:
    yield from running(tmp_path_factory.mktemp("k"))


@pytest.mark.parametrize(
    "fault",
    [
        pytest.param(error(429, "Throttling"), marks=pytest.mark.long),
        pytest.param(error(500, "Internal"), marks=pytest.mark.long),
        error(503, "DependencyTimeout"),
    ],
)
@pytest.mark.parametrize("external", ["old", "new"])
def test_a_failure_of_an_external_key_store_fails_a_key_change(
    server: KeyStoreServer, external: str, fault: Response
) -> None:
    secrets, name = server.connect("secretsmanager"), token()
    keys = [server.external_store().create_key(), server.kms.create_key()["KeyMetadata"]["Arn"]]
    old, new = keys if external == "old" else reversed(keys)
    secrets.create_secret(Name=name, SecretString="first", KmsKeyId=old)

    def fail_for_the_version(response: Response) -> Response:
        """The test of a new key passes, because only the version's data key is passed to Encrypt."""
        _, request = server.proxy.requests[-1]
        is_hit = external == "old" or request.get("requestMetadata", {}).get("kmsOperation") == "Encrypt"
        return fault if is_hit else response

    with server.proxy.failing(fail_for_the_version):
        code = "DecryptionFailure" if external == "old" else "EncryptionFailure"
        refused(secrets.update_secret, code, SecretId=name, KmsKeyId=new, Description="changed")
    described = secrets.describe_secret(SecretId=name)
    assert (described["KmsKeyId"], described.get("Description")) == (old, None)
    secrets.update_secret(SecretId=name, KmsKeyId=new)
    assert keys_of_versions(secrets, name) == [{old, new}]


def test_a_key_of_a_disconnected_store_is_replaced_only_after_it_is_disabled(server: KeyStoreServer) -> None:
    secrets, store, name = server.connect("secretsmanager"), server.external_store(), token()
    key = store.create_key()
    secrets.create_secret(Name=name, SecretString="first", KmsKeyId=key)
    store.disconnect()
    request = {"SecretId": name, "KmsKeyId": "", "SecretString": "second"}
    refused(secrets.update_secret, "DecryptionFailure", **request)
    server.kms.disable_key(KeyId=key)
    secrets.update_secret(**request)
    assert value(secrets, name) == "second"


def test_a_disconnected_store_blocks_no_change_that_needs_no_key(server: KeyStoreServer) -> None:
    secrets, store, name = server.connect("secretsmanager"), server.external_store(), token()
    remote = server.connect("kms", region="eu-west-1")
    replica = {"Region": "eu-west-1", "KmsKeyId": remote.create_key()["KeyMetadata"]["Arn"]}
    secrets.create_secret(Name=name, SecretString="first", KmsKeyId=store.create_key(), AddReplicaRegions=[replica])
    remote.disable_key(KeyId=replica["KmsKeyId"])
    secrets.put_secret_value(SecretId=name, SecretString="draft", VersionStages=["DRAFT"])
    remote.enable_key(KeyId=replica["KmsKeyId"])
    store.disconnect()
    tags = [{"Key": "frozen", "Value": "yes"}]
    secrets.tag_resource(SecretId=name, Tags=tags)
    assert server.connect("secretsmanager", region="eu-west-1").describe_secret(SecretId=name)["Tags"] == tags
    assert secrets.describe_secret(SecretId=name)["ReplicationStatus"][0]["Status"] == "Failed"
