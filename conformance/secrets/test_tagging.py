"""The Resource Groups Tagging API, for keys and secrets."""

from collections.abc import Iterator
from typing import Any

import clients
import dev_server
import pytest
from clients import refused
from dev_server import Client
from secret_clients import allow, create_user
from secret_server import SecretServer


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


def tags_of(tagging: Client, arn: str) -> dict[str, str]:
    found = tagging.get_resources(ResourceARNList=[arn])["ResourceTagMappingList"]
    return {tag["Key"]: tag["Value"] for entry in found for tag in entry["Tags"]}


def failures(response: dict[str, Any]) -> dict[str, str]:
    """The error code of each resource that failed."""
    failed = response["FailedResourcesMap"]
    assert all(info["StatusCode"] == 400 and info["ErrorMessage"] for info in failed.values()), failed
    return {arn: info["ErrorCode"] for arn, info in failed.items()}


def test_keys_and_secrets_are_tagged_together(tagging: Client, key: str, arn: str) -> None:
    both = [key, arn]
    assert failures(tagging.tag_resources(ResourceARNList=both, Tags={"team": "web", "stage": "test"})) == {}
    assert failures(tagging.tag_resources(ResourceARNList=both, Tags={"team": "data", "empty": ""})) == {}
    assert failures(tagging.untag_resources(ResourceARNList=both, TagKeys=["stage", "absent"])) == {}
    assert tags_of(tagging, key) == tags_of(tagging, arn) == {"team": "data", "empty": ""}


def test_a_failed_resource_does_not_stop_the_others(tagging: Client, kms: Client, key: str, arn: str) -> None:
    deleted = kms.create_key()["KeyMetadata"]["Arn"]
    kms.schedule_key_deletion(KeyId=deleted)
    expected = {
        deleted: "KMSInvalidStateException",
        key[:-12] + "0" * 12: "NotFoundException",
        arn.replace(":app-", ":absent-"): "ResourceNotFoundException",
        key.replace(":key/", ":alias/"): "InvalidParameterException",
        "arn:aws:sqs:::queue": "InvalidParameterException",
    }
    assert failures(tagging.tag_resources(ResourceARNList=[*expected, key, arn], Tags={"a": "b"})) == expected
    assert tags_of(tagging, key) == tags_of(tagging, arn) == {"a": "b"}
    fifty = {str(number): "" for number in range(50)}
    too_many = {key: "TagException", arn: "InvalidRequestException"}
    assert failures(tagging.tag_resources(ResourceARNList=[key, arn], Tags=fifty)) == too_many
    assert failures(tagging.untag_resources(ResourceARNList=[*expected, key, arn], TagKeys=["a"])) == expected
    assert tags_of(tagging, key) == tags_of(tagging, arn) == {}


def test_an_invalid_change_tags_nothing(tagging: Client, account: str, key: str, arn: str) -> None:
    elsewhere = [("us-east-1", "eu-west-1"), (account, clients.fresh_account()), ("arn:aws:", "arn:aws-cn:")]
    for wrong in ["app", *(arn.replace(old, new) for old, new in elsewhere)]:
        refused(tagging.tag_resources, "InvalidParameterException", ResourceARNList=[key, wrong], Tags={"a": "b"})
        refused(tagging.untag_resources, "InvalidParameterException", ResourceARNList=[key, wrong], TagKeys=["a"])
    for resource_count, tag_count in [(0, 1), (21, 1), (1, 0), (1, 51)]:
        tags = {str(number): "" for number in range(tag_count)}
        refused(tagging.tag_resources, "ValidationException", ResourceARNList=[key] * resource_count, Tags=tags)
        refused(tagging.untag_resources, "ValidationException", ResourceARNList=[key] * resource_count, TagKeys=[*tags])
    assert tags_of(tagging, key) == {}


def test_a_change_needs_both_permissions(tagging: Client, iam: Client, key: str, arn: str) -> None:
    both, denied = [key, arn], "AccessDeniedException"
    without_api = tagging_client(create_user(iam, allow("kms:*", "secretsmanager:*")))
    refused(without_api.tag_resources, denied, ResourceARNList=both, Tags={"team": "a"})
    refused(without_api.untag_resources, denied, ResourceARNList=both, TagKeys=["team"])

    only_team = {"ForAllValues:StringEquals": {"aws:TagKeys": ["team"]}}
    user = tagging_client(create_user(iam, allow("tag:*"), allow("kms:TagResource", Condition=only_team)))
    assert failures(user.tag_resources(ResourceARNList=both, Tags={"team": "a"})) == {arn: denied}
    assert failures(user.tag_resources(ResourceARNList=both, Tags={"stage": "a"})) == {key: denied, arn: denied}
    assert failures(user.untag_resources(ResourceARNList=both, TagKeys=["team"])) == {key: denied, arn: denied}
    assert (tags_of(tagging, key), tags_of(tagging, arn)) == ({"team": "a"}, {})


@pytest.fixture
def server(tmp_path_factory: pytest.TempPathFactory) -> Iterator[SecretServer]:
    server = SecretServer(tmp_path_factory.mktemp("t"))
    server.open()
    yield server
    server.stop()


def test_each_service_records_its_part_of_a_change(server: SecretServer) -> None:
    key = server.client_of("kms").create_key()["KeyMetadata"]["Arn"]
    arn = server.secrets.create_secret(Name="app")["ARN"]
    user = server.create_user(allow("tag:TagResources", "kms:TagResource"))
    tagging = dev_server.client(server.endpoint, "resourcegroupstaggingapi", user)
    tagging.tag_resources(ResourceARNList=[key, arn], Tags={"team": "web"})
    events = {event["eventSource"]: event for event in server.events() if event["eventName"].startswith("Tag")}

    outer, of_key, of_secret = (events[f"{name}.amazonaws.com"] for name in ["tagging", "kms", "secretsmanager"])
    assert outer["requestParameters"] == {"resourceARNList": [key, arn], "tags": {"team": "web"}}
    assert outer["responseElements"]["failedResourcesMap"].keys() == {arn}
    assert (of_key.get("errorCode"), of_secret["errorCode"]) == (None, "AccessDenied")
    for event in [of_key, of_secret]:
        identity = event["userIdentity"]
        assert (identity["arn"], identity["invokedBy"]) == (user["Arn"], "tagging.amazonaws.com")
