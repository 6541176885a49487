"""Errors as they were recorded on AWS, and those on which Terraform's AWS provider retries or succeeds."""

import re

import pytest
from clients import refused, starts
from dev_server import Client
from secret_clients import allow, policy

INVALID_PARAMETER, INVALID_REQUEST = "InvalidParameterException", "InvalidRequestException"
NOT_FOUND = "ResourceNotFoundException"
ABSENT_KEY = "00000000-0000-0000-0000-000000000000"


def containing(fragment: str) -> re.Pattern[str]:
    return re.compile(f".*{re.escape(fragment)}.*")


@pytest.mark.parametrize(
    ("key_id", "cause"),
    [
        ("alias/absent", "Alias arn:aws:kms:us-east-1:{account}:alias/absent is not found."),
        (ABSENT_KEY, f"Key 'arn:aws:kms:us-east-1:{{account}}:key/{ABSENT_KEY}' does not exist"),
        (f"arn:aws:kms:eu-west-1:{{account}}:key/{ABSENT_KEY}", "Invalid arn eu-west-1"),
    ],
)
def test_an_unknown_key(secrets: Client, account: str, arn: str, key_id: str, cause: str) -> None:
    message = f"The operation failed because of an invalid KMS key: {cause.format(account=account)}"
    key = {"KmsKeyId": key_id.format(account=account)}
    for request in [key, key | {"SecretString": "x"}]:
        refused(secrets.create_secret, INVALID_PARAMETER, message, Name="other", **request)
        refused(secrets.update_secret, INVALID_PARAMETER, message, SecretId=arn, **request)


def test_a_deleted_alias_is_an_unknown_key(secrets: Client, kms: Client, key: str) -> None:
    kms.create_alias(AliasName="alias/app", TargetKeyId=key)
    secrets.create_secret(Name="app", KmsKeyId="alias/app")
    kms.delete_alias(AliasName="alias/app")
    message = starts("The operation failed because of an invalid KMS key: Alias ")
    refused(secrets.put_secret_value, INVALID_PARAMETER, message, SecretId="app", SecretString="x")


def test_invalid_tags(secrets: Client, arn: str) -> None:
    tags = [{"Key": str(number), "Value": ""} for number in range(51)]
    refused(secrets.create_secret, INVALID_REQUEST, Name="other", Tags=tags)
    refused(secrets.tag_resource, INVALID_REQUEST, SecretId=arn, Tags=[{"Key": "a", "Value": "b,c"}])
    secrets.tag_resource(SecretId=arn, Tags=tags[:50])
    refused(secrets.tag_resource, INVALID_REQUEST, SecretId=arn, Tags=tags[50:])
    secrets.tag_resource(SecretId=arn, Tags=tags[:1])


def test_the_limits_of_a_batch(secrets: Client, arn: str) -> None:
    batch, filters = secrets.batch_get_secret_value, [{"Key": "name", "Values": ["app"]}]
    refused(batch, INVALID_REQUEST, SecretIdList=["app", "absent", "app"])
    refused(batch, INVALID_REQUEST, Filters=filters, MaxResults=21)
    assert [found["ARN"] for found in batch(Filters=filters, MaxResults=20)["SecretValues"]] == [arn]
    refused(secrets.list_secrets, "ValidationException", MaxResults=101)


def test_the_provider_recognizes_a_deleted_secret(secrets: Client, arn: str) -> None:
    version = secrets.get_secret_value(SecretId=arn)["VersionId"]
    secrets.delete_secret(SecretId=arn)
    refused(secrets.create_secret, INVALID_REQUEST, containing("scheduled for deletion"), Name="app")
    calls = [
        (secrets.get_secret_value, {"VersionId": version}),
        (secrets.get_resource_policy, {}),
        (secrets.delete_resource_policy, {}),
        (secrets.update_secret_version_stage, {"VersionStage": "old", "RemoveFromVersionId": version}),
    ]
    for call, request in calls:
        refused(call, INVALID_REQUEST, containing("because it was marked for deletion"), SecretId=arn, **request)
    secrets.delete_secret(SecretId=arn, ForceDeleteWithoutRecovery=True)
    calls += [
        (secrets.describe_secret, {}),
        (secrets.delete_secret, {}),
        (secrets.remove_regions_from_replication, {"RemoveReplicaRegions": ["eu-west-1"]}),
    ]
    for call, request in calls:
        refused(call, NOT_FOUND, SecretId=arn, **request)


def test_the_provider_waits_for_principals_and_functions(secrets: Client, account: str, arn: str) -> None:
    document = policy(allow("secretsmanager:*", Principal={"AWS": f"arn:aws:iam::{account}:role/absent"}))
    message = starts("This resource policy contains an unsupported principal")
    put = secrets.put_resource_policy
    refused(put, "MalformedPolicyDocumentException", message, SecretId=arn, ResourcePolicy=document)
    function = f"arn:aws:lambda:us-east-1:{account}:function:absent"
    refused(secrets.rotate_secret, "AccessDeniedException", SecretId=arn, RotationLambdaARN=function)
