"""Names, values, tiers, versions, labels, tags and deletion."""

import concurrent.futures
import datetime

import clients
import dev_server
import pytest
from clients import refused
from console_server import allow
from dev_server import Client
from parameter_clients import (
    INVALID,
    arn_of,
    below,
    client,
    described,
    history,
    put,
    resource,
    tag_list,
    tags_of,
    value,
)
from secret_clients import create_user


@pytest.mark.parametrize("kind", ["String", "StringList", "SecureString"])
def test_a_value_returns_exactly(ssm: Client, account: str, kind: str) -> None:
    text = ' é,"\\\r\n\t\N{KEY},{"a":{"b":1}} '
    created = ssm.put_parameter(Name="/a/B_1.-", Value=text, Type=kind)
    assert (created["Version"], created["Tier"]) == (1, "Standard")
    found = ssm.get_parameter(Name="/a/B_1.-", WithDecryption=True)["Parameter"]
    assert abs(found.pop("LastModifiedDate") - datetime.datetime.now(datetime.UTC)) < datetime.timedelta(hours=1)
    arn = arn_of(account, "/a/B_1.-")
    assert found == {"ARN": arn, "Name": "/a/B_1.-", "Type": kind, "Value": text, "Version": 1, "DataType": "text"}
    assert ssm.put_parameter(Name="/a/B_1.-", Value="second", Overwrite=True)["Version"] == 2
    assert [(version["Type"], version["Value"]) for version in history(ssm, arn)] == [(kind, text), (kind, "second")]


def test_names_that_mean_one_parameter_and_names_that_do_not(ssm: Client, account: str) -> None:
    assert [put(ssm, name, name) for name in ["a", " a ", "/a", "A", "/a/b", "/b/aws", "/c" * 15]] == [
        1,
        2,
        3,
        1,
        1,
        1,
        1,
    ]
    for name in ["a", "/a"]:
        found = ssm.get_parameter(Name=name, WithDecryption=True)["Parameter"]
        assert (found["Name"], found["ARN"], found["Value"]) == (name, arn_of(account, "/a"), "/a")
    assert value(ssm, arn_of(account, "/a:1")) == "a"
    for stranger in [client(account, "eu-west-1"), client(clients.fresh_account())]:
        refused(stranger.get_parameter, "ParameterNotFound", Name="a")
        assert (described(stranger), below(stranger, "/", Recursive=True)) == ({}, {})


@pytest.mark.parametrize("kind", ["String", "SecureString"])
def test_a_tier_grows_with_the_value_and_never_shrinks(ssm: Client, kind: str) -> None:
    for size, tier in [(4096, "Standard"), (4097, "Advanced"), (8192, "Advanced"), (1, "Advanced")]:
        request = {"Name": "a", "Value": "x" * size, "Type": kind, "Overwrite": True}
        assert ssm.put_parameter(**request, Tier="Intelligent-Tiering")["Tier"] == tier
        assert value(ssm, "a") == "x" * size
    refused(ssm.put_parameter, INVALID, **request, Tier="Standard")
    assert ssm.put_parameter(**request)["Tier"] == "Advanced"


def test_each_version_keeps_its_settings_and_its_writer(ssm: Client, iam: Client, account: str, key: str) -> None:
    user = create_user(iam, allow("ssm:PutParameter"))
    put(ssm, "a", "1", KeyId=key, Description="one", AllowedPattern=r"^\d+$")
    put(client(user), "a", "b", KeyId="alias/aws/ssm", Description="two", AllowedPattern="^[a-z]+$")
    members = ["Version", "KeyId", "Description", "AllowedPattern", "LastModifiedUser"]
    second = [2, "alias/aws/ssm", "two", "^[a-z]+$", user["Arn"]]
    versions = [[version[name] for name in members] for version in history(ssm, "a")]
    assert versions == [[1, key, "one", r"^\d+$", f"arn:aws:iam::{account}:root"], second]
    assert [described(ssm)["a"][name] for name in members] == second


def test_an_overwrite_keeps_the_key_and_the_description_unless_it_names_others(
    ssm: Client, kms: Client, key: str
) -> None:
    """Terraform's provider sends each only when it changes."""
    put(ssm, "a", KeyId="alias/app", Description="kept")
    put(ssm, "a", "second")
    assert described(ssm)["a"].items() >= {"KeyId": "alias/app", "Description": "kept"}.items()
    kms.disable_key(KeyId=key)
    refused(value, "InvalidKeyId", ssm=ssm, name="a")
    refused(put, "InvalidKeyId", ssm=ssm, name="a")
    put(ssm, "a", Type="String", Description="")
    assert not any(described(ssm)["a"].get(member) for member in ["KeyId", "Description"])


def test_a_label_names_one_version_until_it_moves(ssm: Client) -> None:
    put(ssm, "a")
    invalid = ["1st", "AWS-x", "a b", "ssm"]
    labelled = ssm.label_parameter_version(Name="a", Labels=["live", "old", *invalid])
    assert (labelled["ParameterVersion"], sorted(labelled["InvalidLabels"])) == (1, invalid)
    put(ssm, "a", "second")
    for selector in [":1", ":live"]:
        found = ssm.get_parameter(Name=f"a{selector}", WithDecryption=True)["Parameter"]
        assert (found["Name"], found["Selector"], found["Version"], found["Value"]) == ("a", selector, 1, "first")
    ssm.label_parameter_version(Name="a", Labels=["live"])
    assert [version["Labels"] for version in history(ssm, "a")] == [["old"], ["live"]]
    removed = ssm.unlabel_parameter_version(Name="a", ParameterVersion=1, Labels=["old", "live"])
    assert (removed["RemovedLabels"], removed["InvalidLabels"]) == (["old"], ["live"])

    ssm.label_parameter_version(Name="a", ParameterVersion=1, Labels=list("abcdefghij"))
    limit = "ParameterVersionLabelLimitExceeded"
    refused(ssm.label_parameter_version, limit, Name="a", ParameterVersion=1, Labels=["live"])
    assert value(ssm, "a:live") == "second"
    for name, code in [("a", "ParameterVersionNotFound"), ("b", "ParameterNotFound")]:
        for selector in ["3", "old"]:
            refused(ssm.get_parameter, code, Name=f"{name}:{selector}")
        for operation in [ssm.label_parameter_version, ssm.unlabel_parameter_version]:
            refused(operation, code, Name=name, ParameterVersion=3, Labels=["live"])


@pytest.mark.long
def test_concurrent_writes_count_up_and_a_label_protects_the_oldest_of_100(ssm: Client) -> None:
    texts = [f"value {number}" for number in range(100)]
    with concurrent.futures.ThreadPoolExecutor(4) as pool:
        written = dict(zip(pool.map(lambda text: put(ssm, "a", text), texts), texts, strict=True))
    assert [version["Value"] for version in history(ssm, "a")] == [written[number] for number in range(1, 101)]
    assert len(ssm.get_parameter_history(Name="a", MaxResults=50)["Parameters"]) == 50
    oldest = {"Name": "a", "ParameterVersion": 1, "Labels": ["keep"]}
    ssm.label_parameter_version(**oldest)
    refused(put, "ParameterMaxVersionLimitExceeded", ssm=ssm, name="a")
    ssm.unlabel_parameter_version(**oldest)
    assert put(ssm, "a") == 101
    assert [version["Version"] for version in history(ssm, "a")] == list(range(2, 102))
    refused(ssm.get_parameter, "ParameterVersionNotFound", Name="a:1")


def test_a_batch_is_sorted_and_names_what_is_absent(ssm: Client) -> None:
    for name in "abc":
        put(ssm, name, name)
    found = ssm.get_parameters(Names=["c", "x", "b:1", "a", "a:2"], WithDecryption=True)
    assert [(each["Name"], each["Value"]) for each in found["Parameters"]] == [("a", "a"), ("b", "b"), ("c", "c")]
    assert sorted(found["InvalidParameters"]) == ["a:2", "x"]
    deleted = ssm.delete_parameters(Names=["a", "x", "c"])
    assert (deleted["DeletedParameters"], deleted["InvalidParameters"]) == (["a", "c"], ["x"])
    assert list(described(ssm)) == ["b"]


def test_tags_outlast_writes_and_nothing_outlasts_a_deletion(ssm: Client) -> None:
    put(ssm, "/a", Tags=tag_list(team="shop", stage="test"))
    put(ssm, "/a/b")
    ssm.label_parameter_version(Name="/a", Labels=["live"])
    ssm.add_tags_to_resource(**resource("a"), Tags=tag_list(stage="prod", empty=""))
    ssm.remove_tags_from_resource(**resource("/a"), TagKeys=["team", "absent"])
    assert put(ssm, "/a") == 2
    assert tags_of(ssm, "/a") == {"stage": "prod", "empty": ""}

    ssm.delete_parameter(Name="/a")
    for operation in [ssm.get_parameter, ssm.get_parameter_history, ssm.delete_parameter]:
        refused(operation, "ParameterNotFound", Name="/a")
    refused(ssm.list_tags_for_resource, "InvalidResourceId", **resource("/a"))
    refused(ssm.add_tags_to_resource, "InvalidResourceId", **resource("/a"), Tags=tag_list(a="b"))
    refused(ssm.remove_tags_from_resource, "InvalidResourceId", **resource("/a"), TagKeys=["a"])
    put(ssm, "/a", "new")
    assert [(each["Version"], each["Value"], each["Labels"]) for each in history(ssm, "/a")] == [(1, "new", [])]
    assert (tags_of(ssm, "/a"), value(ssm, "/a/b")) == ({}, "first")


def test_the_tagging_api_finds_and_tags_parameters(ssm: Client, iam: Client, account: str) -> None:
    tagging, limited = (
        dev_server.client(clients.ENDPOINT, "resourcegroupstaggingapi", caller)
        for caller in (account, create_user(iam, allow("tag:*")))
    )
    arns = [arn_of(account, "/a/b")]
    put(ssm, "/a/b", Tags=tag_list(team="shop"))
    assert tagging.get_tag_values(Key="team")["TagValues"] == ["shop"]
    assert list(limited.tag_resources(ResourceARNList=arns, Tags={"x": "y"})["FailedResourcesMap"]) == arns
    assert tagging.tag_resources(ResourceARNList=arns, Tags={"stage": "prod"})["FailedResourcesMap"] == {}
    assert tagging.untag_resources(ResourceARNList=arns, TagKeys=["team"])["FailedResourcesMap"] == {}
    assert tags_of(ssm, "/a/b") == {"stage": "prod"}
    expected = [{"ResourceARN": arns[0], "Tags": tag_list(stage="prod")}]
    for kind, found in [("ssm", expected), ("ssm:parameter", expected), ("secretsmanager", [])]:
        assert tagging.get_resources(ResourceTypeFilters=[kind])["ResourceTagMappingList"] == found
    ssm.delete_parameter(Name="/a/b")
    assert tagging.get_resources()["ResourceTagMappingList"] == []
