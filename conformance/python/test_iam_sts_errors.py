"""Documented errors of IAM and STS, and those on which Terraform and the SDKs' waiters depend."""

import json

import clients
import dev_server
import pytest
from alarms import Account, Json, refused

EVERYTHING = {"Effect": "Allow", "Action": "*", "Resource": "*"}
POLICY = json.dumps({"Version": "2012-10-17", "Statement": [EVERYTHING]})
ELEVEN_POLICIES = [{"arn": "arn:aws:iam::aws:policy/ReadOnlyAccess"}] * 11


@pytest.fixture
def owner() -> Account:
    return Account(clients.ENDPOINT, clients.fresh_account())


def trusting(principal: str) -> str:
    statement = {"Effect": "Allow", "Principal": {"AWS": principal}, "Action": "sts:*"}
    return json.dumps({"Version": "2012-10-17", "Statement": [statement]})


def session(owner: Account, role: str) -> Json:
    return {"RoleArn": f"arn:aws:iam::{owner.id}:role/{role}", "RoleSessionName": "test"}


@pytest.mark.parametrize("operation", ["assume_role", "get_federation_token"])
def test_the_size_of_session_policies_is_checked_before_permissions(owner: Account, operation: str) -> None:
    call = getattr(owner.user("sts"), operation)
    request = session(owner, "missing") if operation == "assume_role" else {"Name": "test"}
    refused(call, "ValidationError", "less than or equal to 2048", **request, Policy=POLICY.ljust(2049))
    refused(call, "ValidationError", "10 ARNs can be requested", **request, PolicyArns=ELEVEN_POLICIES)
    for policy in (POLICY.ljust(2048), "{"):
        refused(call, "AccessDenied", **request, Policy=policy)


def test_no_context_provider_is_trusted(owner: Account) -> None:
    owner.client("iam").create_role(RoleName="first", AssumeRolePolicyDocument=trusting(owner.id))
    context = {"ProviderArn": "arn:aws:iam::aws:contextProvider/IdentityCenter", "ContextAssertion": "forged"}
    call = owner.user("sts", EVERYTHING).assume_role
    refused(call, "InvalidContextAssertion", **session(owner, "first"), ProvidedContexts=[context])


def test_a_changed_source_identity_is_reported_before_permissions(owner: Account) -> None:
    owner.client("iam").create_role(RoleName="first", AssumeRolePolicyDocument=trusting(owner.id))
    first = owner.user("sts", EVERYTHING).assume_role(**session(owner, "first"), SourceIdentity="alice")
    chained = dev_server.client(owner.endpoint, "sts", first["Credentials"]).assume_role
    text = "The source identity is already set for this assume role session"
    refused(chained, "ValidationError", text, **session(owner, "first"), SourceIdentity="bob")
    refused(chained, "AccessDenied", **session(owner, "first"), SourceIdentity="alice")


def test_terraform_can_retry_until_a_principal_or_role_exists(owner: Account) -> None:
    iam, trust = owner.client("iam"), trusting(f"arn:aws:iam::{owner.id}:user/missing")
    invalid = ("MalformedPolicyDocument", "Invalid principal in policy")
    refused(iam.create_role, *invalid, RoleName="r", AssumeRolePolicyDocument=trust)
    iam.create_instance_profile(InstanceProfileName="p")
    names = {"InstanceProfileName": "p", "RoleName": "r"}
    refused(iam.add_role_to_instance_profile, "NoSuchEntity", "The role with name", **names)
    iam.create_role(RoleName="r", AssumeRolePolicyDocument=trusting(owner.id))
    refused(iam.update_assume_role_policy, *invalid, RoleName="r", PolicyDocument=trust)


@pytest.mark.long
@pytest.mark.parametrize(
    ("waiter", "member"),
    [
        ("user_exists", "UserName"),
        ("role_exists", "RoleName"),
        ("instance_profile_exists", "InstanceProfileName"),
        ("policy_exists", "PolicyArn"),
    ],
)
def test_waiters_retry_until_the_entity_exists(owner: Account, waiter: str, member: str) -> None:
    iam, other = owner.client("iam"), owner.client("iam")
    statuses = []

    def create_after_first_attempt(parsed: Json, **_: object) -> None:
        statuses.append(parsed["ResponseMetadata"]["HTTPStatusCode"])
        if len(statuses) == 1:
            other.create_user(UserName="late")
            other.create_role(RoleName="late", AssumeRolePolicyDocument=trusting(owner.id))
            other.create_instance_profile(InstanceProfileName="late")
            other.create_policy(PolicyName="late", PolicyDocument=POLICY)

    iam.meta.events.register("after-call", create_after_first_attempt)
    name = f"arn:aws:iam::{owner.id}:policy/late" if member == "PolicyArn" else "late"
    iam.get_waiter(waiter).wait(**{member: name}, WaiterConfig={"Delay": 0, "MaxAttempts": 2})
    assert statuses == [404, 200]


def test_an_alias_cannot_look_like_an_account_id(owner: Account) -> None:
    iam = owner.client("iam")
    refused(iam.create_account_alias, "ValidationError", "12-digit", AccountAlias=owner.id)
    iam.create_account_alias(AccountAlias=f"{owner.id}0")


def test_a_malformed_provider_arn_is_invalid_input(owner: Account) -> None:
    iam, arn = owner.client("iam"), {"OpenIDConnectProviderArn": "login.example.com/realms/main"}
    refused(iam.get_open_id_connect_provider, "InvalidInput", **arn)
    refused(iam.list_open_id_connect_provider_tags, "InvalidInput", **arn)
    refused(iam.add_client_id_to_open_id_connect_provider, "InvalidInput", **arn, ClientID="app")


def test_the_account_summary_counts_providers(owner: Account) -> None:
    iam = owner.client("iam")
    arn = iam.create_open_id_connect_provider(Url="https://login.example.com")["OpenIDConnectProviderArn"]
    assert iam.get_account_summary()["SummaryMap"]["Providers"] == 1
    iam.delete_open_id_connect_provider(OpenIDConnectProviderArn=arn)
    assert iam.get_account_summary()["SummaryMap"]["Providers"] == 0
