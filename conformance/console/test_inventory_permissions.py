"""For random policies, tags, aliases and grants, a filter matches exactly the keys that the caller can read."""

import random
from collections.abc import Callable

import pytest
from access_api import AccessApi
from botocore.exceptions import ClientError
from console_server import Account, Json, allow, policy

# Each filter matches every key, if the caller may use these operations on it.
FILTERS = {
    "state=Enabled": ["describe_key"],
    "tag=team": ["list_resource_tags"],
    "rotation=off": ["get_key_rotation_status"],
    "material-older-than=0": ["describe_key", "list_key_rotations"],
    "unused-for=0": ["get_key_last_usage"],
}
ACTIONS = ["kms:DescribeKey", "kms:List*Tags", "kms:GetKey*", "kms:ListKeyRotations", "kms:GetKeyLastUsage", "kms:Sign"]
CONDITIONS = [
    {"StringEquals": {"aws:ResourceTag/team": "red"}},
    {"StringNotEquals": {"aws:ResourceTag/TEAM": "${aws:username}"}},
    {"Null": {"iam:ResourceTag/team": "true"}},
    {"ForAnyValue:StringLike": {"kms:ResourceAliases": "alias/moving-*"}},
    {"Null": {"kms:ResourceAliases": "true"}},
    {"StringEquals": {"kms:MultiRegionKeyType": "PRIMARY", "kms:KeySpec": "SYMMETRIC_DEFAULT"}},
    {"Null": {"kms:CallerAccount": "false"}},
    {"IpAddress": {"aws:SourceIp": "192.0.2.0/24"}},
]


def statement(chance: random.Random, keys: list[str], **more: object) -> Json:
    return {
        "Effect": chance.choice(["Allow", "Allow", "Deny"]),
        "Action": chance.sample(ACTIONS, 3),
        **chance.choice(
            [{"Resource": "*"}, {"Resource": chance.sample(keys, 3)}, {"NotResource": chance.choice(keys)}]
        ),
        **chance.choice([{}, {"Condition": chance.choice(CONDITIONS)}]),
        **more,
    }


def succeeds(operation: Callable[..., object], key: str) -> bool:
    try:
        operation(KeyId=key)
    except ClientError as error:
        if error.response["Error"]["Code"] != "AccessDeniedException":
            raise
        return False
    return True


def change(account: Account, chance: random.Random, keys: list[str], key: str, principals: list[str]) -> None:
    """Changes one input of the decisions on `key`, which the index must notice."""
    kms = account.kms
    match chance.randrange(5):
        case 0:
            kms.tag_resource(KeyId=key, Tags=[{"TagKey": "team", "TagValue": chance.choice(["red", "bob"])}])
        case 1:
            kms.update_alias(AliasName=f"alias/moving-{chance.randrange(len(keys))}", TargetKeyId=key)
        case 2 if grants := kms.list_grants(KeyId=key)["Grants"]:
            kms.revoke_grant(KeyId=key, GrantId=grants[0]["GrantId"])
        case 2:
            kms.create_grant(KeyId=key, GranteePrincipal=chance.choice(principals), Operations=["DescribeKey"])
        case _:
            managing = allow("kms:Put*", "kms:*Grant*", "kms:*Alias", "kms:TagResource", Principal={"AWS": account.id})
            others = (statement(chance, keys, Principal={"AWS": chance.choice([*principals, "*"])}) for _ in range(4))
            kms.put_key_policy(KeyId=key, Policy=policy(managing, *others))


def compare(account: Account, rounds: int) -> None:
    chance, tags = random.Random(rounds), [{"TagKey": "team", "TagValue": "red"}]
    keys = [account.describe(account.key(f"moving-{n}", Tags=tags, MultiRegion=n < 3))["Arn"] for n in range(6)]
    user, role = account.user("bob"), account.role("reader", allow("kms:*"))
    principals = [user["Arn"], role, f"arn:aws:iam::{account.id}:root"]
    sts, sizes = account.client("sts", user), set()
    for number in range(rounds):
        for key in keys:
            change(account, chance, keys, key, principals)
        document = policy(allow("kms:ListKeys", "sts:AssumeRole"), *(statement(chance, keys) for _ in range(4)))
        account.iam.put_user_policy(UserName="bob", PolicyName="random", PolicyDocument=document)
        session = sts.assume_role(RoleArn=role, RoleSessionName="audit", Policy=document)["Credentials"]
        caller = [user, session, account.root][number % 3]
        api, kms = AccessApi(account.server.endpoint, caller), account.client("kms", caller)
        for text, operations in FILTERS.items():
            readable = {key for key in keys if all(succeeds(getattr(kms, name), key) for name in operations)}
            page = api.search_keys(text)
            assert {key["Arn"] for key in page["Keys"]} == readable, (number, text)
            assert (page["Matched"], page["Undetermined"]) == (len(readable), len(keys) - len(readable))
            sizes.add(len(readable))
    assert len(sizes) > 2, "the policies must allow some keys and deny others"


def test_filters_agree_with_real_calls(account: Account) -> None:
    compare(account, 6)


@pytest.mark.long
def test_filters_agree_with_real_calls_for_many_policies(account: Account) -> None:
    compare(account, 150)
