"""Bad input gets AWS's error or a refusal that names it, and changes nothing."""

import json

import pytest
from botocore.exceptions import ClientError
from clients import refused
from dev_server import Client
from parameter_clients import DENIED, INVALID, Json, arn_of, described, put, resource, tag_list, tags_of, value, where

MARKER = "Zq8wXv3KpL0t"
MISMATCH, BAD_PATTERN = "ParameterPatternMismatchException", "InvalidAllowedPatternException"
BAD_NAMES = ["", " ", "/", "a/b", "/a//b", "/a/", "a b", "é", "a*", "a:1", "a\0", "a\nb", "a" * 1011, "a" * 2049]
WRITES: list[tuple[Json, str]] = [
    *(({"Name": name}, INVALID) for name in BAD_NAMES),
    ({"Name": "/a" * 16}, "HierarchyLevelLimitExceededException"),
    ({"Name": "new", "Type": None}, INVALID),
    ({"Type": "Binary"}, INVALID),
    ({"Overwrite": None}, "ParameterAlreadyExists"),
    ({"Name": "/a", "Overwrite": False}, "ParameterAlreadyExists"),
    ({"Tags": tag_list(a="b")}, INVALID),
    ({"Value": ""}, INVALID),
    ({"Value": None}, INVALID),
    ({"Value": MARKER + "{{ssm:b}}"}, INVALID),
    ({"Value": MARKER.ljust(4097, "x"), "Tier": "Standard"}, INVALID),
    ({"Value": "é" * 2049, "Tier": "Standard"}, INVALID),
    ({"Value": MARKER.ljust(8193, "x"), "Tier": "Advanced"}, INVALID),
    ({"Value": MARKER * 5000, "Tier": "Intelligent-Tiering"}, INVALID),
    ({"Description": "x" * 1025}, INVALID),
    ({"KeyId": "alias/absent"}, "InvalidKeyId"),
    ({"Name": "new", "Type": "String", "KeyId": "alias/aws/ssm"}, INVALID),
    ({"AllowedPattern": r"^\d+$"}, MISMATCH),
    ({"AllowedPattern": "("}, BAD_PATTERN),
    # A backtracking matcher would never finish these.
    ({"AllowedPattern": "^(a+)+$", "Value": "a" * 4000 + "!"}, MISMATCH),
    ({"AllowedPattern": "^(a|aa)*(.*a){20}$", "Value": "a" * 4000 + "!"}, MISMATCH),
    ({"AllowedPattern": r"^(a*)*\1$", "Value": "a" * 4000 + "!"}, BAD_PATTERN),
    ({"AllowedPattern": "((a{1000}){1000}){1000}"}, BAD_PATTERN),
]


@pytest.mark.long
@pytest.mark.parametrize(("change", "code"), WRITES, ids=lambda case: ascii(case)[:50])
def test_a_refused_write_uses_no_version(ssm: Client, change: Json, code: str) -> None:
    put(ssm, "a")
    request = {"Name": "a", "Value": MARKER, "Type": "SecureString", "Overwrite": True} | change
    with pytest.raises(ClientError, match=rf"\({code}\)") as caught:
        ssm.put_parameter(**{name: member for name, member in request.items() if member is not None})
    assert MARKER not in str(caught.value.response)
    assert (list(described(ssm)), value(ssm, "a"), put(ssm, "a")) == (["a"], "first", 2)


def test_reserved_names_and_arns_cannot_be_written(ssm: Client, account: str) -> None:
    longest = "/".ljust(1011 - len(arn_of(account, "")), "a")
    put(ssm, longest)
    for name in ["aws", "AWSome", "/aws/a", "/SsM-a/b", " ssm", "/aws/reference/secretsmanager/a"]:
        # AWS uses either code, depending on the prefix.
        with pytest.raises(ClientError, match=f"{INVALID}|{DENIED}"):
            put(ssm, name)
    for name in [f"{longest}a", arn_of(account, "/a")]:
        refused(put, INVALID, ssm=ssm, name=name)
    refused(ssm.delete_parameter, INVALID, Name=arn_of(account, longest))
    assert list(described(ssm)) == [longest]


@pytest.mark.long
@pytest.mark.parametrize(
    ("operation", "members", "code"),
    [
        ("get_parameter", {"Name": "a/b"}, INVALID),
        ("get_parameter", {"Name": "/a//b"}, INVALID),
        ("get_parameters", {"Names": []}, INVALID),
        ("get_parameters", {"Names": list("abcdefghijk")}, INVALID),
        ("delete_parameters", {"Names": list("abcdefghijk")}, INVALID),
        ("get_parameters_by_path", {"Path": "a"}, INVALID),
        ("get_parameters_by_path", {"Path": "/a//b"}, INVALID),
        ("get_parameters_by_path", {"Path": "/", "MaxResults": 11}, INVALID),
        ("get_parameters_by_path", {"Path": "/", "ParameterFilters": [where("Name", "", "a")]}, "InvalidFilterKey"),
        ("get_parameter_history", {"Name": "a", "MaxResults": 51}, INVALID),
        ("describe_parameters", {"ParameterFilters": [where("Owner", "", "a")]}, INVALID),
        ("describe_parameters", {"ParameterFilters": [where("Label", "", "a")]}, "InvalidFilterKey"),
        ("describe_parameters", {"ParameterFilters": [where("Type", "Contains", "String")]}, "InvalidFilterOption"),
        ("describe_parameters", {"ParameterFilters": [where("Path", "Equals", "/a")]}, "InvalidFilterOption"),
        ("describe_parameters", {"ParameterFilters": [where("Name", "Equals")]}, "InvalidFilterValue"),
        ("label_parameter_version", {"Name": "a", "Labels": ["a" * 101]}, INVALID),
        ("list_tags_for_resource", {"ResourceType": "Document", "ResourceId": "a"}, "InvalidResourceType"),
        ("add_tags_to_resource", resource("a") | {"Tags": tag_list(**{"aws:a": "b"})}, INVALID),
        (
            "add_tags_to_resource",
            resource("a") | {"Tags": tag_list(**{str(n): "" for n in range(51)})},
            "TooManyTagsError",
        ),
    ],
)
def test_other_bad_requests(ssm: Client, operation: str, members: Json, code: str) -> None:
    put(ssm, "a", Type="String")
    refused(getattr(ssm, operation), code, **members)
    assert tags_of(ssm, "a") == {}


def test_a_malformed_selector_selects_nothing(ssm: Client) -> None:
    put(ssm, "a")
    for selector in ["", "0", "-1", "+1", "1:1", "1x", str(2**32 + 1), str(2**64 + 1)]:
        with pytest.raises(ClientError, match=f"{INVALID}|ParameterVersionNotFound"):
            value(ssm, f"a:{selector}")


def test_a_missing_feature_is_named(ssm: Client) -> None:
    expiry = [{"Type": "Expiration", "Version": "1.0", "Attributes": {"Timestamp": "2099-01-01T00:00:00.000Z"}}]
    with pytest.raises(ClientError, match=r"\): .*[Pp]olicies"):
        put(ssm, "a", Tier="Advanced", Policies=json.dumps(expiry))
    with pytest.raises(ClientError, match=r"(?i)data ?type"):
        put(ssm, "a", "ami-12345678", Type="String", DataType="aws:ec2:image")
    with pytest.raises(ClientError, match=r"[Ss]har(ed|ing)"):
        ssm.describe_parameters(Shared=True)
    with pytest.raises(ClientError, match=r"\): .*SendCommand"):
        ssm.send_command(DocumentName="absent")
    assert ssm.describe_parameters(Shared=False)["Parameters"] == []
