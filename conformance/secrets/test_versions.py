"""Values, versions, staging labels and idempotent tokens."""

import concurrent.futures
import datetime
import re

import pytest
import secret_clients
from clients import refused
from dev_server import Client
from secret_clients import labels, token, value

NOT_FOUND = "Secrets Manager can't find the specified secret."
VALUE_BYTES_MAX = 65_536


def test_a_secret_is_found_by_name_arn_and_partial_arn(secrets: Client, account: str) -> None:
    version = token()
    created = secrets.create_secret(Name="prod/db_+=.@-1", SecretString="é\0\n", ClientRequestToken=version)
    prefix = f"arn:aws:secretsmanager:us-east-1:{account}:secret:prod/db_+=.@-1"
    assert re.fullmatch(re.escape(prefix) + "-[A-Za-z0-9]{6}", created["ARN"])
    assert (created["Name"], created["VersionId"]) == ("prod/db_+=.@-1", version)
    for identifier in [created["Name"], created["ARN"], prefix]:
        found = secrets.get_secret_value(SecretId=identifier)
        assert (found["ARN"], found["VersionId"], found["SecretString"]) == (created["ARN"], version, "é\0\n")
        assert found["VersionStages"] == ["AWSCURRENT"]
        assert "SecretBinary" not in found
    for identifier in ["PROD/db_+=.@-1", f"{prefix}-000000"]:
        refused(secrets.get_secret_value, "ResourceNotFoundException", NOT_FOUND, SecretId=identifier)
    refused(secret_clients.client(account, "eu-west-1").describe_secret, "ResourceNotFoundException", SecretId="prod")


def test_a_complete_arn_takes_precedence_over_a_partial_one(secrets: Client, arn: str) -> None:
    lookalike = secrets.create_secret(Name=arn.split(":")[-1], SecretString="lookalike")
    assert value(secrets, arn) == "first"
    assert value(secrets, lookalike["ARN"]) == value(secrets, lookalike["Name"]) == "lookalike"


def test_names(secrets: Client, arn: str) -> None:
    message = "The operation failed because the secret app already exists."
    refused(secrets.create_secret, "ResourceExistsException", message, Name="app", SecretString="second")
    for name in ["", "a" * 513, "a b", "a:b", "é"]:
        refused(secrets.create_secret, "ValidationException", Name=name)
    for name in ["APP", "a" * 512, "a" * 511 + "b"]:
        assert value(secrets, secrets.create_secret(Name=name, SecretString=name)["ARN"]) == name
    assert value(secrets, arn) == "first"


def test_the_largest_values(secrets: Client, arn: str) -> None:
    binary = bytes(range(256)) * 256
    for member, largest in [("SecretBinary", binary), ("SecretString", "\1" * VALUE_BYTES_MAX)]:
        secrets.put_secret_value(SecretId=arn, **{member: largest})
        found = secrets.get_secret_value(SecretId=arn)
        assert found[member] == largest
        assert len(found.keys() & {"SecretBinary", "SecretString"}) == 1


@pytest.mark.parametrize(
    ("content", "code"),
    [
        ({"SecretString": "x" * (VALUE_BYTES_MAX + 1)}, "ValidationException"),
        ({"SecretString": "é" * (VALUE_BYTES_MAX // 2 + 1)}, "ValidationException"),
        ({"SecretBinary": bytes(VALUE_BYTES_MAX + 1)}, "ValidationException"),
        ({"SecretString": ""}, "ValidationException"),
        ({"SecretString": "x", "SecretBinary": b"x"}, "InvalidParameterException"),
        ({"SecretString": "x", "ClientRequestToken": "short"}, "ValidationException"),
        ({"SecretString": "x", "ClientRequestToken": "t" * 65}, "ValidationException"),
    ],
)
def test_an_invalid_value_changes_nothing(secrets: Client, arn: str, content: dict[str, object], code: str) -> None:
    before = labels(secrets, arn)
    refused(secrets.put_secret_value, code, SecretId=arn, **content)
    refused(secrets.update_secret, code, SecretId=arn, **content)
    refused(secrets.create_secret, code, Name="other", **content)
    assert (labels(secrets, arn), value(secrets, arn)) == (before, "first")
    refused(secrets.describe_secret, "ResourceNotFoundException", SecretId="other")


def test_a_secret_without_a_value(secrets: Client) -> None:
    assert "VersionId" not in secrets.create_secret(Name="empty")
    message = "Secrets Manager can't find the specified secret value for staging label: AWSCURRENT"
    refused(secrets.get_secret_value, "ResourceNotFoundException", message, SecretId="empty")
    message = "You must provide either SecretString or SecretBinary."
    refused(secrets.put_secret_value, "InvalidRequestException", message, SecretId="empty")
    assert secrets.put_secret_value(SecretId="empty", SecretString="x")["VersionStages"] == ["AWSCURRENT"]


def test_describe_returns_only_members_with_a_value(secrets: Client, arn: str) -> None:
    found = secrets.describe_secret(SecretId=arn)
    assert found.keys() == {"ARN", "Name", "CreatedDate", "LastChangedDate", "VersionIdsToStages", "ResponseMetadata"}
    value(secrets, arn)
    accessed = secrets.describe_secret(SecretId=arn)["LastAccessedDate"].astimezone(datetime.UTC)
    assert accessed.time() == datetime.time()
    assert abs(accessed - found["CreatedDate"]) <= datetime.timedelta(days=1)


def test_new_values_move_the_labels(secrets: Client, arn: str) -> None:
    first = labels(secrets, arn)["AWSCURRENT"]
    second = secrets.put_secret_value(SecretId=arn, SecretString="second")["VersionId"]
    assert labels(secrets, arn) == {"AWSPREVIOUS": first, "AWSCURRENT": second}
    third = secrets.update_secret(SecretId=arn, SecretString="third")["VersionId"]
    assert labels(secrets, arn) == {"AWSPREVIOUS": second, "AWSCURRENT": third}
    assert value(secrets, arn, VersionStage="AWSPREVIOUS") == "second"
    assert value(secrets, arn, VersionId=first) == "first"
    assert "VersionId" not in secrets.update_secret(SecretId=arn, Description="text")
    assert secrets.describe_secret(SecretId=arn)["Description"] == "text"
    assert value(secrets, arn) == "third"


def test_explicit_labels(secrets: Client, arn: str) -> None:
    first = labels(secrets, arn)["AWSCURRENT"]
    second = secrets.put_secret_value(SecretId=arn, SecretString="2", VersionStages=["AWSPENDING", "blue"])["VersionId"]
    assert labels(secrets, arn) == {"AWSCURRENT": first, "AWSPENDING": second, "blue": second}
    third = secrets.put_secret_value(SecretId=arn, SecretString="3", VersionStages=["blue", "AWSCURRENT"])["VersionId"]
    assert labels(secrets, arn) == {"AWSPREVIOUS": first, "AWSPENDING": second, "blue": third, "AWSCURRENT": third}
    move = secrets.update_secret_version_stage
    move(SecretId=arn, VersionStage="AWSCURRENT", RemoveFromVersionId=third, MoveToVersionId=second)
    move(SecretId=arn, VersionStage="blue", RemoveFromVersionId=third)
    move(SecretId=arn, VersionStage="green", MoveToVersionId=first)
    assert labels(secrets, arn) == {"green": first, "AWSPENDING": second, "AWSCURRENT": second, "AWSPREVIOUS": third}


def test_contradictory_labels_change_nothing(secrets: Client, arn: str) -> None:
    first = labels(secrets, arn)["AWSCURRENT"]
    second = secrets.put_secret_value(SecretId=arn, SecretString="second", VersionStages=["blue"])["VersionId"]
    move, current = secrets.update_secret_version_stage, {"SecretId": arn, "VersionStage": "AWSCURRENT"}
    message = (
        "The parameter RemoveFromVersionId can't be empty. Staging label AWSCURRENT is currently attached to version "
        f"{first}, so you must explicitly reference that version in RemoveFromVersionId."
    )
    refused(move, "InvalidParameterException", message, **current, MoveToVersionId=second)
    message = (
        "You can only move staging label AWSCURRENT to a different secret version. It can't be completely removed."
    )
    refused(move, "InvalidParameterException", message, **current, RemoveFromVersionId=first)
    refused(move, "InvalidParameterException", **current, RemoveFromVersionId=second, MoveToVersionId=second)
    refused(move, "ResourceNotFoundException", **current, RemoveFromVersionId=first, MoveToVersionId=token())
    message = "You provided a VersionStage that is not associated to the provided VersionId."
    refused(secrets.get_secret_value, "InvalidRequestException", message, **current, VersionId=second)
    absent = token()
    message = f"Secrets Manager can't find the specified secret value for VersionId: {absent}"
    refused(secrets.get_secret_value, "ResourceNotFoundException", message, SecretId=arn, VersionId=absent)
    for stages in [[], [""], ["x" * 257], list("abcdefghijklmnopqrstu")]:
        refused(secrets.put_secret_value, "ValidationException", SecretId=arn, SecretString="x", VersionStages=stages)
    assert labels(secrets, arn) == {"AWSCURRENT": first, "blue": second}


def test_a_secret_has_twenty_labels_besides_the_current_one(secrets: Client, arn: str) -> None:
    stages = [f"label-{number}" for number in range(20)]
    version = secrets.put_secret_value(SecretId=arn, SecretString="x", VersionStages=stages)["VersionId"]
    more = {"SecretId": arn, "VersionStage": "more", "MoveToVersionId": version}
    refused(secrets.update_secret_version_stage, "LimitExceededException", **more)
    refused(secrets.put_secret_value, "LimitExceededException", SecretId=arn, SecretString="y", VersionStages=["more"])
    assert labels(secrets, arn).keys() == {"AWSCURRENT", *stages}


@pytest.mark.parametrize("operation", ["put_secret_value", "update_secret"])
def test_a_token_is_idempotent(secrets: Client, arn: str, operation: str) -> None:
    write, version = getattr(secrets, operation), token()
    write(SecretId=arn, SecretString="second", ClientRequestToken=version)
    before = labels(secrets, arn)
    assert write(SecretId=arn, SecretString="second", ClientRequestToken=version)["VersionId"] == version
    refused(write, "ResourceExistsException", SecretId=arn, SecretString="other", ClientRequestToken=version)
    refused(write, "ResourceExistsException", SecretId=arn, SecretBinary=b"other", ClientRequestToken=version)
    assert (labels(secrets, arn), value(secrets, arn)) == (before, "second")


def test_a_repeated_put_adds_its_labels(secrets: Client, arn: str) -> None:
    request = {"SecretId": arn, "SecretString": "second", "ClientRequestToken": token()}
    secrets.put_secret_value(**request, VersionStages=["blue"])
    secrets.put_secret_value(**request, VersionStages=["green"])
    found = labels(secrets, arn)
    assert found["blue"] == found["green"] == request["ClientRequestToken"] != found["AWSCURRENT"]


def test_a_repeated_create_is_idempotent(secrets: Client) -> None:
    request = {"Name": "app", "ClientRequestToken": token()}
    assert len({secrets.create_secret(**request, SecretString="x")["ARN"] for _ in range(2)}) == 1
    refused(secrets.create_secret, "ResourceExistsException", **request, SecretString="y")


def test_versions_are_listed_in_pages(secrets: Client, arn: str) -> None:
    versions = [labels(secrets, arn)["AWSCURRENT"]]
    versions += [secrets.put_secret_value(SecretId=arn, SecretString=text)["VersionId"] for text in "abcd"]
    listed = secrets.list_secret_version_ids(SecretId=arn)["Versions"]
    assert sorted(entry["VersionId"] for entry in listed) == sorted(versions[-2:])
    assert [entry["KmsKeyIds"] for entry in listed] == [["DefaultEncryptionKey"]] * 2
    request = {"SecretId": arn, "IncludeDeprecated": True, "MaxResults": 3}
    first = secrets.list_secret_version_ids(**request)
    second = secrets.list_secret_version_ids(**request, NextToken=first["NextToken"])
    assert "NextToken" not in second
    assert sorted(entry["VersionId"] for entry in first["Versions"] + second["Versions"]) == sorted(versions)
    refused(secrets.list_secret_version_ids, "InvalidNextTokenException", **request, NextToken="garbage")


@pytest.mark.long
def test_concurrent_writers_leave_exactly_one_current_version(secrets: Client, arn: str) -> None:
    secret_clients.check_concurrent_writes([secrets], arn)


def test_one_of_concurrent_creations_succeeds(secrets: Client) -> None:
    with concurrent.futures.ThreadPoolExecutor(8) as pool:
        attempts = {text: pool.submit(secrets.create_secret, Name="app", SecretString=text) for text in "abcdefgh"}
    errors = {text: attempt.exception() for text, attempt in attempts.items()}
    assert [text for text, error in errors.items() if error is None] == [value(secrets, "app")]
    assert all(isinstance(error, secrets.exceptions.ResourceExistsException | None) for error in errors.values())
