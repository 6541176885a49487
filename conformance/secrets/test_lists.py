"""ListSecrets and BatchGetSecretValue: filters, order and pages."""

import clients
import pytest
import secret_clients
from clients import refused
from dev_server import Client
from secret_clients import allow, create_user

# In order of creation: the name, the description and the tags.
SECRETS = [
    ("prod/web", "Frontend session key", {"team": "web", "tier": "gold"}),
    ("prod/db", "Orders database", {"team": "data"}),
    ("test/db", "Scratch database", {"Team": "Data"}),
    ("Prod/mail", "Relay", {}),
]
NAMES = [name for name, *_ in SECRETS]


@pytest.fixture(scope="module")
def filled() -> Client:
    secrets = secret_clients.client(clients.fresh_account())
    for name, description, tags in SECRETS:
        pairs = [{"Key": key, "Value": value} for key, value in tags.items()]
        secrets.create_secret(Name=name, Description=description, Tags=pairs, SecretString=name.upper())
    return secrets


def names(secrets: Client, **request: object) -> list[str]:
    pages = secrets.get_paginator("list_secrets").paginate(**request, PaginationConfig={"PageSize": 1})
    return [entry["Name"] for page in pages for entry in page["SecretList"]]


@pytest.mark.parametrize(
    ("filters", "expected"),
    [
        ({"name": ["prod"]}, ["prod/web", "prod/db"]),
        ({"name": ["db"]}, []),
        ({"name": ["test", "Prod"]}, ["test/db", "Prod/mail"]),
        ({"name": ["!prod"]}, ["test/db", "Prod/mail"]),
        ({"name": ["prod", "!prod/d"]}, ["prod/web"]),
        ({"description": ["DATA"]}, ["prod/db", "test/db"]),
        ({"description": ["base"]}, []),
        ({"description": ["Key frontend"]}, ["prod/web"]),
        ({"description": ["orders key"]}, []),
        ({"all": ["/"]}, []),
        ({"tag-key": ["te"]}, ["prod/web", "prod/db"]),
        ({"tag-value": ["Data", "gold"]}, ["prod/web", "test/db"]),
        ({"name": ["prod"], "description": ["database"]}, ["prod/db"]),
        ({"all": ["relay", "GOLD"]}, ["prod/web", "Prod/mail"]),
        ({"owning-service": ["rds"]}, []),
        ({"primary-region": ["eu"]}, []),
    ],
    ids=str,
)
@pytest.mark.long
def test_filters(filled: Client, filters: dict[str, list[str]], expected: list[str]) -> None:
    request = [{"Key": key, "Values": values} for key, values in filters.items()]
    assert names(filled, Filters=request, SortOrder="asc") == expected
    found = filled.batch_get_secret_value(Filters=request)["SecretValues"]
    assert {entry["Name"]: entry["SecretString"] for entry in found} == {name: name.upper() for name in expected}


def test_order(filled: Client) -> None:
    assert names(filled, SortOrder="asc") == NAMES
    assert names(filled, SortOrder="desc") == NAMES[::-1]
    by_name = names(filled, SortBy="name", SortOrder="asc")
    assert [name for name in by_name if name.islower()] == ["prod/db", "prod/web", "test/db"]
    assert names(filled, SortBy="name", SortOrder="desc") == by_name[::-1]
    assert sorted(names(filled, SortBy="last-accessed-date")) == sorted(NAMES)
    filled.update_secret(SecretId="prod/db", Description="Orders database, primary")
    assert names(filled, SortBy="last-changed-date", SortOrder="asc") == ["prod/web", "test/db", "Prod/mail", "prod/db"]


def test_the_order_of_last_access_includes_the_latest_read(secrets: Client) -> None:
    for name in ("a", "b", "c"):
        secrets.create_secret(Name=name, SecretString=name)
    secrets.get_secret_value(SecretId="a")
    assert names(secrets, SortBy="last-accessed-date", SortOrder="asc") == ["b", "c", "a"]
    secrets.get_secret_value(SecretId="b")
    assert names(secrets, SortBy="last-accessed-date", SortOrder="desc")[-1] == "c"


@pytest.mark.long
def test_pages_survive_deletions(secrets: Client) -> None:
    for number in range(103):
        secrets.create_secret(Name=f"secret-{number}")
    first = secrets.list_secrets(SortOrder="asc")
    assert len(first["SecretList"]) == 100
    for entry in first["SecretList"][-2:]:
        secrets.delete_secret(SecretId=entry["ARN"], ForceDeleteWithoutRecovery=True)
    second = secrets.list_secrets(SortOrder="asc", NextToken=first["NextToken"])
    assert "NextToken" not in second
    assert len({entry["Name"] for entry in first["SecretList"] + second["SecretList"]}) == 103


def test_invalid_requests(filled: Client) -> None:
    name = {"Key": "name", "Values": ["a"]}
    requests: list[dict[str, object]] = [
        {"MaxResults": 0},
        {"MaxResults": 101},
        {"SortBy": "size"},
        {"SortOrder": "up"},
        {"Filters": [name] * 11},
        {"Filters": [{"Key": "colour", "Values": ["a"]}]},
        {"Filters": [{"Key": "name", "Values": ["a"] * 11}]},
    ]
    for request in requests:
        refused(filled.list_secrets, "ValidationException", **request)
    refused(filled.list_secrets, "InvalidNextTokenException", NextToken="garbage")
    refused(filled.batch_get_secret_value, "ValidationException", SecretIdList=["a"] * 21)
    refused(filled.batch_get_secret_value, "InvalidParameterException", SecretIdList=["a"], Filters=[name])
    refused(filled.batch_get_secret_value, "InvalidParameterException")


def test_a_batch_is_paged(filled: Client) -> None:
    request = {"Filters": [{"Key": "name", "Values": ["!absent"]}], "MaxResults": 3}
    first = filled.batch_get_secret_value(**request)
    second = filled.batch_get_secret_value(**request, NextToken=first["NextToken"])
    assert sorted(entry["Name"] for entry in first["SecretValues"] + second["SecretValues"]) == sorted(NAMES)


def test_a_batch_authorizes_each_secret(secrets: Client, iam: Client, arn: str) -> None:
    secrets.create_secret(Name="private", SecretString="x")
    one = allow("secretsmanager:GetSecretValue", Resource=arn)
    reader = secret_clients.client(create_user(iam, allow("secretsmanager:BatchGetSecretValue"), one))
    found = reader.batch_get_secret_value(SecretIdList=["app", "private"])
    assert [entry["SecretString"] for entry in found["SecretValues"]] == ["first"]
    assert [(error["SecretId"], error["ErrorCode"]) for error in found["Errors"]] == [
        ("private", "AccessDeniedException")
    ]
    refused(reader.batch_get_secret_value, "AccessDeniedException", Filters=[{"Key": "name", "Values": ["app"]}])
    refused(
        secret_clients.client(create_user(iam, one)).batch_get_secret_value, "AccessDeniedException", SecretIdList=[arn]
    )
    [error] = secrets.batch_get_secret_value(SecretIdList=["absent", arn])["Errors"]
    assert (error["SecretId"], error["ErrorCode"]) == ("absent", "ResourceNotFoundException")
