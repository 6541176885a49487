"""The Resource Groups Tagging API, for keys and secrets."""

from typing import Any

import clients
import dev_server
import pytest
from clients import refused
from dev_server import Client
from secret_clients import allow, create_user


def tagging_client(caller: str | dict[str, str], region: str = "us-east-1") -> Client:
    return dev_server.client(clients.ENDPOINT, "resourcegroupstaggingapi", caller, region)


@pytest.fixture
def tagging(account: str) -> Client:
    return tagging_client(account)


@pytest.fixture
def arns(secrets: Client, kms: Client) -> dict[str, str]:
    def create_key(**tags: str) -> str:
        pairs = [{"TagKey": key, "TagValue": value} for key, value in tags.items()]
        return str(kms.create_key(Tags=pairs)["KeyMetadata"]["Arn"])

    def create_secret(name: str, **tags: str) -> str:
        pairs = [{"Key": key, "Value": value} for key, value in tags.items()]
        return str(secrets.create_secret(Name=name, Tags=pairs)["ARN"])

    return {
        "web key": create_key(team="web", stage="prod"),
        "data key": create_key(team="data"),
        "web secret": create_secret("web", team="web"),
        "other secret": create_secret("other", stage="test"),
    }


def collect(tagging: Client, operation: str, member: str, **request: object) -> list[Any]:
    return [entry for page in tagging.get_paginator(operation).paginate(**request) for entry in page[member]]


def resources(tagging: Client, **request: object) -> list[str]:
    return sorted(
        entry["ResourceARN"] for entry in collect(tagging, "get_resources", "ResourceTagMappingList", **request)
    )


def test_filters(tagging: Client, arns: dict[str, str]) -> None:
    web = {"Key": "team", "Values": ["web"]}
    cases: list[tuple[dict[str, object], list[str]]] = [
        ({"ResourcesPerPage": 1}, list(arns)),
        ({"TagFilters": [web]}, ["web key", "web secret"]),
        ({"TagFilters": [web, {"Key": "stage"}]}, ["web key"]),
        ({"TagFilters": [{"Key": "stage", "Values": ["prod", "test"]}]}, ["web key", "other secret"]),
        ({"TagFilters": [{"Key": "Team"}]}, []),
        ({"ResourceTypeFilters": ["kms:key"]}, ["web key", "data key"]),
        ({"ResourceTypeFilters": ["secretsmanager"], "TagFilters": [web]}, ["web secret"]),
        ({"ResourceARNList": [arns["data key"], arns["other secret"]]}, ["data key", "other secret"]),
    ]
    for request, expected in cases:
        assert resources(tagging, **request) == sorted(arns[name] for name in expected), request
    [found] = tagging.get_resources(ResourceARNList=[arns["web key"]])["ResourceTagMappingList"]
    assert {tag["Key"]: tag["Value"] for tag in found["Tags"]} == {"team": "web", "stage": "prod"}


def test_keys_and_values_follow_changes(tagging: Client, secrets: Client, kms: Client, arns: dict[str, str]) -> None:
    assert sorted(collect(tagging, "get_tag_keys", "TagKeys")) == ["stage", "team"]
    assert sorted(collect(tagging, "get_tag_values", "TagValues", Key="team")) == ["data", "web"]
    kms.untag_resource(KeyId=arns["data key"], TagKeys=["team"])
    secrets.tag_resource(SecretId="web", Tags=[{"Key": "team", "Value": "shop"}])
    assert sorted(collect(tagging, "get_tag_values", "TagValues", Key="team")) == ["shop", "web"]
    secrets.delete_secret(SecretId="web", ForceDeleteWithoutRecovery=True)
    assert resources(tagging, TagFilters=[{"Key": "team"}]) == [arns["web key"]]


def test_only_the_callers_account_and_region_are_visible(account: str, iam: Client, arns: dict[str, str]) -> None:
    stranger = tagging_client(clients.fresh_account())
    assert resources(stranger) == resources(stranger, ResourceARNList=list(arns.values())) == []
    assert resources(tagging_client(account, "eu-west-1")) == []
    reader = tagging_client(create_user(iam, allow("tag:GetResources")))
    assert resources(reader) == sorted(arns.values())
    refused(reader.get_tag_keys, "AccessDeniedException")
    refused(reader.get_tag_values, "AccessDeniedException", Key="team")
    refused(tagging_client(create_user(iam)).get_resources, "AccessDeniedException")


def test_invalid_requests(tagging: Client, key: str) -> None:
    requests: list[dict[str, object]] = [
        {"ResourceARNList": [key], "TagFilters": [{"Key": "team"}]},
        {"ResourcesPerPage": 101},
        {"PaginationToken": "garbage"},
    ]
    for request in requests:
        refused(tagging.get_resources, "InvalidParameterException", **request)
