"""IAM decides on each parameter, and on the secrets that references name."""

import json

import clients
import pytest
import secret_clients
from access_api import AccessApi
from botocore import xform_name
from botocore.exceptions import ClientError
from clients import refused
from console_server import allow, deny
from dev_server import Client
from parameter_clients import (
    DENIED,
    INVALID,
    Json,
    arn_of,
    below,
    client,
    described,
    put,
    resource,
    tag_list,
    tags_of,
    value,
)
from secret_clients import create_user

REFERENCE = "/aws/reference/secretsmanager/"
NAME = {"Name": "/a/b"}
REQUESTS: dict[str, Json] = {
    "PutParameter": {**NAME, "Value": "second", "Overwrite": True},
    "GetParameter": NAME,
    "GetParameters": {"Names": ["/a/b"]},
    "GetParameterHistory": NAME,
    "LabelParameterVersion": {**NAME, "Labels": ["live"]},
    "UnlabelParameterVersion": {**NAME, "ParameterVersion": 1, "Labels": ["live"]},
    "DeleteParameter": NAME,
    "DeleteParameters": {"Names": ["/a/b"]},
    "AddTagsToResource": {**resource("/a/b"), "Tags": tag_list(a="b")},
    "RemoveTagsFromResource": {**resource("/a/b"), "TagKeys": ["a"]},
    "ListTagsForResource": resource("/a/b"),
}


def user(iam: Client, *statements: Json) -> Client:
    return client(create_user(iam, *statements))


def equals(key: str, text: str) -> Json:
    return {"StringEquals": {key: text}}


@pytest.mark.parametrize("operation", REQUESTS)
def test_each_operation_needs_its_action_on_the_parameter(
    ssm: Client, iam: Client, account: str, operation: str
) -> None:
    put(ssm, "/a/b", Tags=tag_list(team="shop"))
    action, method = f"ssm:{operation}", xform_name(operation)
    for statements in [
        [{"Effect": "Allow", "NotAction": action, "Resource": "*"}],
        [allow(action, Resource=arn_of(account, "/a"))],
        [allow("*"), deny(action, Condition=equals("aws:ResourceTag/team", "shop"))],
        [allow("*"), deny(action, Condition=equals("ssm:resourceTag/team", "shop"))],
    ]:
        refused(getattr(user(iam, *statements), method), DENIED, **REQUESTS[operation])
    exact = allow(action, Resource=arn_of(account, "/a/b"), Condition=equals("aws:ResourceTag/team", "shop"))
    getattr(user(iam, exact), method)(**REQUESTS[operation])


def test_a_deny_covers_every_spelling_and_the_whole_batch(ssm: Client, iam: Client, account: str) -> None:
    put(ssm, "open")
    put(ssm, "root")
    ssm.label_parameter_version(Name="root", Labels=["live"])
    arn = arn_of(account, "/root")
    limited = user(iam, allow("*"), deny("ssm:*", Resource=[arn, arn_of(account, "/absent")]))
    for name in ["root", "/root", " root ", "root:1", "/root:live", arn, f"{arn}:1", "absent"]:
        refused(limited.get_parameter, DENIED, Name=name)
        refused(limited.get_parameters, DENIED, Names=["open", name])
    refused(limited.delete_parameters, DENIED, Names=["open", " /root"])
    assert described(ssm).keys() == {"open", "root"}


def test_an_arn_reaches_no_other_account_or_region(ssm: Client, account: str) -> None:
    put(ssm, "a")
    for stranger in [client(clients.fresh_account()), client(account, "eu-west-1")]:
        put(stranger, "a")
        for operation in [stranger.get_parameter, stranger.get_parameter_history]:
            with pytest.raises(ClientError, match=f"{DENIED}|{INVALID}"):
                operation(Name=arn_of(account, "/a"))


def test_a_path_is_authorized_on_its_own_arn(ssm: Client, iam: Client, account: str) -> None:
    put(ssm, "/a/b")
    on_path = user(iam, allow("ssm:GetParametersByPath", Resource=arn_of(account, "/a")))
    on_children = user(iam, allow("ssm:*", Resource=arn_of(account, "/a/*")))
    assert below(on_path, "/a") == below(on_children, "/a/") == {"/a/b": "first"}
    refused(on_path.get_parameters_by_path, DENIED, Path="/", Recursive=True)
    refused(on_children.get_parameters_by_path, DENIED, Path="/a")
    refused(on_children.describe_parameters, DENIED)
    assert list(described(user(iam, allow("ssm:DescribeParameters")))) == ["/a/b"]


@pytest.mark.parametrize(
    "denial",
    [
        deny("ssm:*", Resource=arn_of("*", "/a/hidden/*")),
        deny("ssm:GetParametersByPath", Resource=arn_of("*", "/a/hidden/*")),
        deny("ssm:GetParameter", Resource=arn_of("*", "/a/hidden/*")),
        deny("ssm:GetParameter*", Condition=equals("aws:ResourceTag/level", "high")),
    ],
)
def test_a_path_omits_the_children_that_a_deny_covers(ssm: Client, iam: Client, key: str, denial: Json) -> None:
    """AWS returns them."""
    for number in range(12):
        put(ssm, f"/a/hidden/{number}", KeyId=key, Tags=tag_list(level="high"))
    for name in ["/a/b", "/a/z"]:
        put(ssm, name)
    limited = user(iam, allow("ssm:GetParametersByPath"), denial)
    for path in ["/", "/a"]:
        assert below(limited, path, Recursive=True) == {"/a/b": "first", "/a/z": "first"}


def test_a_deny_of_all_other_resources_leaves_a_deep_child_in_its_path(ssm: Client, iam: Client) -> None:
    for name in ["/a/b/c", "/a/b/d"]:
        put(ssm, name)
    others = {"Effect": "Deny", "Action": "ssm:*", "NotResource": [arn_of("*", "/a"), arn_of("*", "/a/b/c")]}
    assert below(user(iam, allow("ssm:*"), others), "/a", Recursive=True) == {"/a/b/c": "first"}


@pytest.mark.parametrize(
    ("allowed", "denied", "names"),
    [
        (["/a"], ["/a/*"], ["/a/b", "/a/db/c"]),
        (["/a", "/a/*"], ["/a*"], ["/a/b", "/a/db/c"]),
        (["/*"], ["/*"], ["/a/b", "/a/db/c"]),
        (["/a", "/a/*"], ["/a/db/*"], ["/a/b"]),
        (["/a"], ["/a/b"], ["/a/db/c"]),
        (["/a"], ["/other/*"], ["/a/b", "/a/db/c"]),
        (["/*"], ["/a/*"], []),
    ],
)
def test_a_not_action_spares_the_path_of_its_policy_as_explain_says(
    ssm: Client, iam: Client, account: str, allowed: list[str], denied: list[str], names: list[str]
) -> None:
    for name in ["/a/b", "/a/db/c"]:
        put(ssm, name)
    action = "ssm:GetParametersByPath"
    others = {"Effect": "Deny", "NotAction": action, "Resource": [arn_of(account, path) for path in denied]}
    created = create_user(iam, allow(action, Resource=[arn_of(account, path) for path in allowed]), others)
    assert list(below(client(created), "/a", Recursive=True)) == names
    explained = AccessApi(clients.ENDPOINT, account).explain(Principal=created["Arn"], Action=action, Resource="/a")
    assert explained["Allowed"] == bool(names)
    assert any("can hide" in note for note in explained["Notes"]) == (len(names) == 1)

    # Neither a longer path nor a narrower Allow in another policy reveals more.
    narrow = secret_clients.policy(allow(action, Resource=arn_of(account, "/a/db/")))
    iam.put_user_policy(UserName=created["UserName"], PolicyName="narrow", PolicyDocument=narrow)
    assert list(below(client(created), "/a/db/")) == [name for name in names if name == "/a/db/c"]


def test_the_condition_keys_of_a_request(ssm: Client, iam: Client) -> None:
    limited = user(
        iam,
        allow("ssm:*"),
        deny("ssm:*", Condition=equals("ssm:Overwrite", "true")),
        deny("ssm:*", Condition=equals("ssm:Recursive", "true")),
        deny("ssm:*", Condition=equals("aws:RequestTag/stage", "prod")),
        deny("ssm:*", Condition={"ForAnyValue:StringEquals": {"aws:TagKeys": "owner"}}),
    )
    put(limited, "/a/b", Tags=tag_list(stage="test"))
    refused(put, DENIED, ssm=limited, name="/a/b")
    refused(limited.get_parameters_by_path, DENIED, Path="/a", Recursive=True)
    for tags in [tag_list(stage="prod"), tag_list(owner="me")]:
        refused(put, DENIED, ssm=limited, name="/a/c", Tags=tags)
        refused(limited.add_tags_to_resource, DENIED, **resource("/a/b"), Tags=tags)
    refused(limited.remove_tags_from_resource, DENIED, **resource("/a/b"), TagKeys=["owner"])
    refused(put, DENIED, ssm=user(iam, allow("ssm:PutParameter")), name="/a/c", Tags=tag_list(a="b"))
    assert (below(limited, "/a"), tags_of(ssm, "/a/b")) == ({"/a/b": "first"}, {"stage": "test"})


@pytest.mark.parametrize(
    ("policy", "readable"),
    [
        ("ReadOnlyAccess", ["default"]),
        ("AmazonSSMReadOnlyAccess", ["default"]),
        ("AmazonSSMManagedInstanceCore", ["default"]),
        ("service-role/AmazonEC2RoleforSSM", ["default"]),
        ("service-role/AmazonSSMAutomationRole", ["default"]),
        ("service-role/AmazonSSMMaintenanceWindowRole", ["default"]),
        ("SecurityAudit", []),
    ],
)
def test_managed_policies_reach_only_the_default_key(
    ssm: Client, iam: Client, key: str, policy: str, readable: list[str]
) -> None:
    put(ssm, "default")
    put(ssm, "own", KeyId=key)
    credentials = create_user(iam)
    iam.attach_user_policy(UserName=credentials["UserName"], PolicyArn=f"arn:aws:iam::aws:policy/{policy}")
    reader = client(credentials)
    for name in ["default", "own"]:
        if name in readable:
            assert reader.get_parameters(Names=[name], WithDecryption=True)["Parameters"][0]["Value"] == "first"
        else:
            refused(reader.get_parameters, DENIED, Names=[name], WithDecryption=True)


def test_a_reference_reads_a_secret(ssm: Client, account: str) -> None:
    secrets, name = secret_clients.client(account), f"{REFERENCE}shop/db"
    created = secrets.create_secret(Name="shop/db", SecretString="first")
    secrets.put_secret_value(SecretId="shop/db", SecretString="second")
    found = ssm.get_parameter(Name=name, WithDecryption=True)["Parameter"]
    assert (found["Name"], found["Type"], found["Value"]) == (name, "SecureString", "second")
    assert json.loads(found["SourceResult"]).items() >= {"name": "shop/db", "ARN": created["ARN"]}.items()
    assert value(ssm, f"{name}:AWSPREVIOUS") == value(ssm, f"{name}:{created['VersionId']}") == "first"
    batch = ssm.get_parameters(Names=[name, f"{name}2"], WithDecryption=True)
    assert ([each["Value"] for each in batch["Parameters"]], batch["InvalidParameters"]) == (["second"], [f"{name}2"])
    refused(value, "ParameterNotFound", ssm=ssm, name=f"{name}2")
    refused(ssm.get_parameter, INVALID, Name=name)
    secrets.delete_secret(SecretId="shop/db")
    refused(value, "ParameterNotFound", ssm=ssm, name=name)


def test_a_reference_needs_the_permissions_for_its_secret(iam: Client, account: str, key: str) -> None:
    secret_clients.client(account).create_secret(Name="db", SecretString="first", KmsKeyId=key)
    needed = {"ssm:GetParameter", "secretsmanager:GetSecretValue", "kms:Decrypt"}
    assert value(user(iam, allow(*needed)), f"{REFERENCE}db") == "first"
    for action in needed:
        refused(value, DENIED, ssm=user(iam, allow(*needed - {action})), name=f"{REFERENCE}db")
