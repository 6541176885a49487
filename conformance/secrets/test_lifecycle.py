"""Deletion, restoration, tags and random passwords."""

import string

import pytest
from clients import refused
from deployment import eventually
from dev_server import Client
from secret_clients import value

MARKED = "You can't perform this operation on the secret because it was marked for deletion."


@pytest.mark.parametrize(("window", "days"), [({}, 30), ({"RecoveryWindowInDays": 7}, 7)])
def test_a_deleted_secret_can_be_restored(secrets: Client, arn: str, window: dict[str, int], days: int) -> None:
    end = secrets.delete_secret(SecretId=arn, **window)["DeletionDate"]
    deleted = secrets.describe_secret(SecretId=arn)["DeletedDate"]
    assert round((end - deleted).total_seconds()) == days * 86_400
    refused(secrets.get_secret_value, "InvalidRequestException", MARKED, SecretId=arn)
    refused(secrets.get_resource_policy, "InvalidRequestException", MARKED, SecretId=arn)
    refused(secrets.put_secret_value, "InvalidRequestException", MARKED, SecretId=arn, SecretString="x")
    refused(secrets.update_secret, "InvalidRequestException", MARKED, SecretId=arn, Description="x")
    message = "You can't create this secret because a secret with this name is already scheduled for deletion."
    refused(secrets.create_secret, "InvalidRequestException", message, Name="app")
    assert secrets.list_secrets()["SecretList"] == []
    assert [entry["ARN"] for entry in secrets.list_secrets(IncludePlannedDeletion=True)["SecretList"]] == [arn]

    assert secrets.restore_secret(SecretId="app")["ARN"] == arn
    assert "DeletedDate" not in secrets.describe_secret(SecretId=arn)
    assert value(secrets, arn) == "first"


def test_invalid_recovery_windows(secrets: Client, arn: str) -> None:
    message = "The RecoveryWindowInDays value must be between 7 and 30 days (inclusive)."
    for days in [0, 6, 31]:
        refused(secrets.delete_secret, "InvalidParameterException", message, SecretId=arn, RecoveryWindowInDays=days)
    message = "You can't use ForceDeleteWithoutRecovery in conjunction with RecoveryWindowInDays."
    both = {"RecoveryWindowInDays": 7, "ForceDeleteWithoutRecovery": True}
    refused(secrets.delete_secret, "InvalidParameterException", message, SecretId=arn, **both)
    assert value(secrets, arn) == "first"


def test_a_recreated_secret_inherits_nothing(secrets: Client, arn: str) -> None:
    secrets.tag_resource(SecretId=arn, Tags=[{"Key": "team", "Value": "a"}])
    secrets.delete_secret(SecretId=arn, ForceDeleteWithoutRecovery=True)
    eventually(lambda: not secrets.list_secrets(IncludePlannedDeletion=True)["SecretList"])
    secrets.delete_secret(SecretId="app", ForceDeleteWithoutRecovery=True)
    refused(secrets.delete_secret, "ResourceNotFoundException", SecretId="app")
    assert secrets.create_secret(Name="app")["ARN"] != arn
    refused(secrets.describe_secret, "ResourceNotFoundException", SecretId=arn)
    assert not secrets.describe_secret(SecretId="app").get("Tags")
    assert secrets.list_secret_version_ids(SecretId="app", IncludeDeprecated=True)["Versions"] == []


def test_tags(secrets: Client) -> None:
    secrets.create_secret(Name="app", Tags=[{"Key": "a", "Value": "1"}, {"Key": "b", "Value": "2"}])
    secrets.tag_resource(SecretId="app", Tags=[{"Key": "a", "Value": "3"}, {"Key": "A", "Value": ""}])
    secrets.untag_resource(SecretId="app", TagKeys=["b", "absent"])
    refused(secrets.tag_resource, "ValidationException", SecretId="app", Tags=[{"Key": "k" * 129, "Value": ""}])
    assert {tag["Key"]: tag["Value"] for tag in secrets.describe_secret(SecretId="app")["Tags"]} == {"a": "3", "A": ""}


def test_managed_external_secrets_are_refused(secrets: Client) -> None:
    with pytest.raises(secrets.exceptions.ClientError, match="Type"):
        secrets.create_secret(Name="app", Type="SalesforceClientSecret")
    assert secrets.list_secrets()["SecretList"] == []


@pytest.mark.parametrize(
    ("options", "alphabet"),
    [
        ({}, string.ascii_letters + string.digits + string.punctuation),
        ({"ExcludePunctuation": True, "IncludeSpace": True}, string.ascii_letters + string.digits + " "),
        ({"ExcludeUppercase": True, "ExcludeNumbers": True}, string.ascii_lowercase + string.punctuation),
        (
            {"ExcludeLowercase": True, "ExcludePunctuation": True, "ExcludeCharacters": "01XYZ"},
            "23456789ABCDEFGHIJKLMNOPQRSTUVW",
        ),
    ],
)
@pytest.mark.long
def test_a_password_uses_its_whole_alphabet(secrets: Client, options: dict[str, object], alphabet: str) -> None:
    password = secrets.get_random_password(PasswordLength=4096, **options)["RandomPassword"]
    assert (len(password), set(password)) == (4096, set(alphabet))


@pytest.mark.long
def test_a_password_has_each_type_of_character(secrets: Client) -> None:
    assert len(secrets.get_random_password()["RandomPassword"]) == 32
    assert len(secrets.get_random_password(PasswordLength=1, RequireEachIncludedType=False)["RandomPassword"]) == 1
    types = [string.ascii_lowercase, string.ascii_uppercase, string.digits, string.punctuation]
    passwords = [secrets.get_random_password(PasswordLength=4)["RandomPassword"] for _ in range(100)]
    for characters in types:
        positions = [[character in characters for character in password].index(True) for password in passwords]
        assert set(positions) == {0, 1, 2, 3}


def test_impossible_passwords(secrets: Client) -> None:
    for length in [0, 4097]:
        refused(secrets.get_random_password, "ValidationException", PasswordLength=length)
    refused(secrets.get_random_password, "InvalidParameterException", PasswordLength=3)
    nothing = {"ExcludeCharacters": string.printable, "RequireEachIncludedType": False}
    refused(secrets.get_random_password, "InvalidParameterException", **nothing)
