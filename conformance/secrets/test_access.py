"""Identity policies, resource policies, condition keys, and permissions on the KMS key."""

import json

import clients
import dev_server
import pytest
import secret_clients
from clients import refused
from dev_server import Client
from secret_clients import allow, client, create_user, labels, policy, value

DENIED = "AccessDeniedException"
NO_KMS = "Access to KMS is not allowed"
GET = "secretsmanager:GetSecretValue"
EVERYTHING = allow("secretsmanager:*")


def test_every_operation_is_denied_by_default(secrets: Client, iam: Client, arn: str) -> None:
    nobody = client(create_user(iam))
    replica = f"arn:aws:secretsmanager:us-east-1:{clients.fresh_account()}:secret:app-abcdef"
    members = {
        "SecretId": arn,
        "Name": "new",
        "SecretIdList": [arn],
        "SecretString": "x",
        "VersionStage": "AWSCURRENT",
        "ResourcePolicy": policy(allow(GET, Principal="*")),
        "Tags": [{"Key": "a", "Value": "b"}],
        "TagKeys": ["a"],
        "AddReplicaRegions": [{"Region": "eu-west-1"}],
        "RemoveReplicaRegions": ["eu-west-1"],
        "CrossAccountReplicaARN": replica,
    }
    for method, operation in nobody.meta.method_to_api_mapping.items():
        shape = nobody.meta.service_model.operation_model(operation).input_shape
        refused(getattr(nobody, method), DENIED, **{name: members[name] for name in members if name in shape.members})
    # Permissions are checked before existence.
    refused(nobody.get_secret_value, DENIED, SecretId="absent")
    assert value(secrets, arn) == "first"


def test_resource_policies(secrets: Client, iam: Client, arn: str) -> None:
    user = create_user(iam)
    document = policy(allow(GET, "secretsmanager:DescribeSecret", Principal={"AWS": user["Arn"]}))
    assert "ResourcePolicy" not in secrets.get_resource_policy(SecretId=arn)
    assert secrets.list_resource_policies(SecretId=arn)["ResourcePolicies"] == []
    secrets.put_resource_policy(SecretId=arn, ResourcePolicy=document, BlockPublicPolicy=True)
    assert json.loads(secrets.get_resource_policy(SecretId=arn)["ResourcePolicy"]) == json.loads(document)
    assert secrets.list_resource_policies(SecretId=arn)["ResourcePolicies"] == [{"PolicyName": "default"}]
    assert value(client(user), arn) == "first"
    secrets.delete_resource_policy(SecretId=arn)
    refused(client(user).get_secret_value, DENIED, SecretId=arn)


def test_an_explicit_deny_wins(secrets: Client, iam: Client, arn: str) -> None:
    user = create_user(iam, EVERYTHING)
    assert value(client(user), arn) == "first"
    secrets.put_resource_policy(SecretId=arn, ResourcePolicy=policy(allow(GET, Effect="Deny", Principal="*")))
    for identifier in ["app", arn, arn[:-7]]:
        refused(client(user).get_secret_value, DENIED, SecretId=identifier)
    assert client(user).batch_get_secret_value(SecretIdList=[arn])["SecretValues"] == []


def test_invalid_and_public_policies(secrets: Client, account: str, arn: str) -> None:
    put, public = secrets.put_resource_policy, policy(allow(GET, Principal="*"))
    private = policy(allow(GET, Principal={"AWS": account}))
    for document in ["{", policy(allow(GET)), policy(allow(GET, Effect="Perhaps", Principal="*"))]:
        refused(put, "MalformedPolicyDocumentException", SecretId=arn, ResourcePolicy=document)
    refused(put, "ValidationException", SecretId=arn, ResourcePolicy=private.ljust(20_481))
    message = "You can not attach a resource policy that grants Public access to your secret."
    refused(put, "PublicPolicyException", message, SecretId=arn, ResourcePolicy=public, BlockPublicPolicy=True)
    assert "ResourcePolicy" not in secrets.get_resource_policy(SecretId=arn)

    assert secrets.validate_resource_policy(SecretId=arn, ResourcePolicy=private)["PolicyValidationPassed"]
    result = secrets.validate_resource_policy(ResourcePolicy=public)
    assert not result["PolicyValidationPassed"]
    assert [error["CheckName"] for error in result["ValidationErrors"]] == ["BlockPublicPolicyCheck"]


def test_a_caller_cannot_lock_itself_out(secrets: Client, iam: Client, arn: str) -> None:
    secrets.tag_resource(SecretId=arn, Tags=[{"Key": "team", "Value": "a"}])
    condition = {"StringEquals": {"secretsmanager:ResourceTag/team": "a"}}
    user = client(create_user(iam, allow("secretsmanager:*", Condition=condition)))
    refused(user.untag_resource, DENIED, SecretId=arn, TagKeys=["team"])
    refused(user.tag_resource, DENIED, SecretId=arn, Tags=[{"Key": "team", "Value": "b"}])
    message = "This resource policy will not allow you to manage this secret in the future."
    nobody = policy(allow("secretsmanager:*", Effect="Deny", Principal="*"))
    refused(user.put_resource_policy, DENIED, message, SecretId=arn, ResourcePolicy=nobody)
    assert value(user, arn) == "first"


@pytest.mark.parametrize(
    ("operation", "member", "allowed", "other", "fixed"),
    [
        ("get_secret_value", "VersionStage", "AWSCURRENT", "AWSPREVIOUS", {"SecretId": "app"}),
        ("create_secret", "Name", "mine", "yours", {}),
        ("update_secret", "Description", "mine", "yours", {"SecretId": "app"}),
        ("update_secret", "KmsKeyId", "alias/aws/secretsmanager", "alias/other", {"SecretId": "app"}),
        ("describe_secret", "SecretId", "app", "other", {}),
        ("delete_secret", "RecoveryWindowInDays", 30, 7, {"SecretId": "app"}),
        ("delete_secret", "ForceDeleteWithoutRecovery", False, True, {"SecretId": "app"}),
    ],
)
def test_condition_keys(
    iam: Client, arn: str, operation: str, member: str, allowed: object, other: object, fixed: dict[str, str]
) -> None:
    expected = arn if member == "SecretId" else json.dumps(allowed).strip('"')
    condition = {"StringEquals": {f"secretsmanager:{member}": expected}}
    call = getattr(client(create_user(iam, allow("secretsmanager:*", Condition=condition))), operation)
    refused(call, DENIED, **fixed, **{member: other})
    assert call(**fixed, **{member: arn if member == "SecretId" else allowed})["ARN"]


def test_every_right_on_the_secret_does_not_replace_the_right_on_its_key(
    secrets: Client, iam: Client, key: str
) -> None:
    arn = secrets.create_secret(Name="app", SecretString="first", KmsKeyId=key)["ARN"]
    # An earlier read by another caller must not help.
    assert value(secrets, arn) == "first"
    credentials = create_user(iam, EVERYTHING)
    user = client(credentials)
    refused(user.get_secret_value, DENIED, NO_KMS, SecretId=arn)
    assert user.batch_get_secret_value(SecretIdList=[arn])["SecretValues"] == []
    refused(user.put_secret_value, DENIED, NO_KMS, SecretId=arn, SecretString="x")
    refused(user.create_secret, DENIED, NO_KMS, Name="other", KmsKeyId=key)
    # Nor can it test a guess, or move the value under another key.
    version = labels(secrets, arn)["AWSCURRENT"]
    refused(user.put_secret_value, DENIED, SecretId=arn, SecretString="first", ClientRequestToken=version)
    replicas = user.replicate_secret_to_regions(SecretId=arn, AddReplicaRegions=[{"Region": "eu-west-1"}])
    assert [replica["Status"] for replica in replicas["ReplicationStatus"]] == ["Failed"]
    remote = client(credentials, "eu-west-1")
    refused(remote.get_secret_value, "ResourceNotFoundException", SecretId="app")
    refused(user.update_secret, DENIED, NO_KMS, SecretId=arn, KmsKeyId="alias/aws/secretsmanager")
    refused(user.get_secret_value, DENIED, NO_KMS, SecretId=arn)
    assert value(secrets, arn) == "first"


def test_the_key_is_used_with_the_context_and_via_service(secrets: Client, iam: Client, key: str) -> None:
    created = secrets.create_secret(Name="app", SecretString="first", KmsKeyId=key)
    secrets.put_secret_value(SecretId="app", SecretString="second")
    condition = {
        "kms:ViaService": "secretsmanager.us-east-1.amazonaws.com",
        "kms:EncryptionContext:SecretARN": created["ARN"],
        "kms:EncryptionContext:SecretVersionId": created["VersionId"],
    }
    user = create_user(iam, EVERYTHING, allow("kms:Decrypt", Condition={"StringEquals": condition}))
    assert value(client(user), "app", VersionStage="AWSPREVIOUS") == "first"
    refused(client(user).get_secret_value, DENIED, NO_KMS, SecretId="app")
    iam.put_user_policy(UserName=user["UserName"], PolicyName="test", PolicyDocument=policy(EVERYTHING))
    refused(client(user).get_secret_value, DENIED, NO_KMS, SecretId="app", VersionStage="AWSPREVIOUS")


def test_writing_needs_only_generate_data_key(secrets: Client, iam: Client, key: str) -> None:
    secrets.create_secret(Name="app", KmsKeyId=key)
    writer = client(create_user(iam, EVERYTHING, allow("kms:GenerateDataKey")))
    writer.put_secret_value(SecretId="app", SecretString="written")
    refused(writer.get_secret_value, DENIED, NO_KMS, SecretId="app")
    assert value(secrets, "app") == "written"


def test_a_disabled_key(secrets: Client, kms: Client, key: str) -> None:
    secrets.create_secret(Name="app", SecretString="first", KmsKeyId=key)
    before = labels(secrets, "app")
    assert value(secrets, "app") == "first"
    kms.disable_key(KeyId=key)
    refused(secrets.get_secret_value, "DecryptionFailure", SecretId="app")
    refused(secrets.put_secret_value, "EncryptionFailure", SecretId="app", SecretString="x")
    message = "The operation failed because the specified KMS key is disabled."
    refused(secrets.create_secret, "InvalidParameterException", message, Name="other", KmsKeyId=key)
    kms.enable_key(KeyId=key)
    assert (labels(secrets, "app"), value(secrets, "app")) == (before, "first")
    kms.schedule_key_deletion(KeyId=key)
    refused(secrets.create_secret, "PreconditionNotMetException", Name="other", KmsKeyId=key)


def test_a_new_key_also_encrypts_the_labelled_versions(secrets: Client, kms: Client, key: str) -> None:
    secrets.create_secret(Name="app", SecretString="first", KmsKeyId=key)
    secrets.put_secret_value(SecretId="app", SecretString="second")
    new = kms.create_key()["KeyMetadata"]["Arn"]
    secrets.update_secret(SecretId="app", KmsKeyId=new)
    assert secrets.describe_secret(SecretId="app")["KmsKeyId"] == new
    for disabled in [key, new]:
        kms.disable_key(KeyId=disabled)
        assert [value(secrets, "app", VersionStage=stage) for stage in ["AWSPREVIOUS", "AWSCURRENT"]] == [
            "first",
            "second",
        ]
        kms.enable_key(KeyId=disabled)


def test_another_account_needs_both_policies_and_a_customer_managed_key(
    secrets: Client, kms: Client, account: str, arn: str, key: str
) -> None:
    other = clients.fresh_account()
    guest = secret_clients.client(other)
    shared = secrets.create_secret(Name="shared", SecretString="shared", KmsKeyId=key)["ARN"]
    refused(guest.get_secret_value, DENIED, SecretId=shared)
    for secret in [arn, shared]:
        secrets.put_resource_policy(SecretId=secret, ResourcePolicy=policy(allow(GET, Principal={"AWS": other})))
    refused(guest.get_secret_value, DENIED, NO_KMS, SecretId=shared)
    kms.put_key_policy(KeyId=key, Policy=policy(allow("kms:*", Principal={"AWS": [account, other]})))
    assert value(guest, shared) == "shared"
    refused(guest.get_secret_value, "ResourceNotFoundException", SecretId="shared")
    with pytest.raises(guest.exceptions.ClientError, match=r"AccessDenied|InvalidRequest"):
        guest.get_secret_value(SecretId=arn)
    without_policy = create_user(dev_server.client(clients.ENDPOINT, "iam", other), allow("kms:*"))
    refused(client(without_policy).get_secret_value, DENIED, SecretId=shared)
