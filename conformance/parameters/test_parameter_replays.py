"""Replays the requests of chamber and External Secrets with boto3. The programs themselves do not run.

The requests, and the members that each program relies on, were read from segmentio/chamber at 8936b38
(store/ssmstore.go) and external-secrets/external-secrets at 3f5f43b (providers/v1/aws/parameterstore).
"""

import pytest
from clients import refused
from console_server import allow
from dev_server import Client
from parameter_clients import (
    DENIED,
    Json,
    below,
    client,
    described,
    history,
    listed,
    put,
    resource,
    tag_list,
    tags_of,
    value,
    where,
)
from secret_clients import create_user


def test_the_requests_of_chamber(ssm: Client, kms: Client, key: str) -> None:
    alias, name = "alias/parameter_store_key", "/shop/db_password"
    kms.create_alias(AliasName=alias, TargetKeyId=key)
    # chamber crashes without the first three, and counts versions in the last.
    required = {"Name", "LastModifiedDate", "LastModifiedUser", "Description"}

    # `write`, `read` and `list`
    for absent in [name, "/_chamber/store-config"]:
        assert ssm.get_parameters(Names=[absent], WithDecryption=True)["Parameters"] == []
    for number, text in [("1", "first"), ("2", "second")]:
        put(ssm, name, text, KeyId=alias, Description=number)
        [found] = ssm.get_parameters(Names=[name], WithDecryption=True)["Parameters"]
        metadata = described(ssm, where("Path", "OneLevel", "/shop"))[found["Name"]]
        assert required <= metadata.keys()
        assert (found["Value"], metadata["Description"]) == (text, number)

    # `read --version` and `history`
    assert {each["Description"]: each["Value"] for each in history(ssm, name)} == {"1": "first", "2": "second"}
    versions = listed(ssm, "get_parameter_history", Name=name, WithDecryption=False)
    assert [required - version.keys() for version in versions] == [set(), set()]

    # `list-services`, `exec shop` and `exec shop:live`
    for prefix in ["/", "/sh"]:
        assert list(described(ssm, where("Name", "BeginsWith", prefix))) == [name]
    assert below(ssm, "/shop/") == {name: "second"}
    ssm.label_parameter_version(Name=name, ParameterVersion=1, Labels=["live"])
    assert below(ssm, "/shop/", ParameterFilters=[where("Label", "Equals", "live")]) == {name: "first"}

    # `tag` and `delete`
    ssm.add_tags_to_resource(**resource(name), Tags=tag_list(a="1", b="2"))
    ssm.remove_tags_from_resource(**resource(name), TagKeys=["a"])
    assert tags_of(ssm, name) == {"b": "2"}
    ssm.delete_parameter(Name=name)
    refused(ssm.list_tags_for_resource, "InvalidResourceId", **resource(name))


@pytest.mark.parametrize("settings", [{"Type": "String"}, {"KeyId": "alias/aws/ssm", "Tier": "Advanced"}])
def test_the_requests_of_external_secrets(ssm: Client, iam: Client, settings: Json) -> None:
    name, owner = "/cluster/shop/token", {"managed-by": "external-secrets"}
    settings = settings | {"Description": "secret 'managed-by:external-secrets'"}

    # A PushSecret, and a change of its value and tags.
    refused(ssm.get_parameter, "ParameterNotFound", Name=name, WithDecryption=True)
    put(ssm, name, "first", **settings, Overwrite=False, Tags=tag_list(**owner, old="1"))
    assert tags_of(ssm, ssm.get_parameter(Name=name, WithDecryption=True)["Parameter"]["Name"]) == owner | {"old": "1"}
    put(ssm, name, "second", **settings)
    ssm.remove_tags_from_resource(**resource(name), TagKeys=["old"])
    ssm.add_tags_to_resource(**resource(name), Tags=tag_list(**owner, team="shop"))

    # An ExternalSecret by key, by version, by name and by tags.
    assert (value(ssm, name), value(ssm, f"{name}:1")) == ("second", "first")
    page = ssm.get_parameters_by_path(Path="/", Recursive=True, WithDecryption=True)
    assert [(found["Name"], found["Value"]) for found in page["Parameters"]] == [(name, "second")]
    # Even an empty token would make it ask again.
    assert "NextToken" not in page
    tagged = [where("tag:team", "Equals", "shop"), where("tag:managed-by", "Equals", "external-secrets")]
    assert list(described(ssm, *tagged, where("Path", "Recursive", "/cluster"))) == [name]

    # This error code makes a search by name fall back to DescribeParameters.
    limited = client(create_user(iam, allow("ssm:DescribeParameters", "ssm:GetParameter")))
    refused(limited.get_parameters_by_path, DENIED, Path="/", Recursive=True, WithDecryption=True)
    assert [value(limited, found) for found in described(limited, where("Path", "Recursive", "/"))] == ["second"]

    ssm.delete_parameter(Name=name)
    refused(ssm.get_parameter, "ParameterNotFound", Name=name)
