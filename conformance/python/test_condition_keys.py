"""A Deny on a condition key applies, in every service."""

import json
from collections.abc import Callable

import clients
import identity_provider
import people
import pytest
from botocore.awsrequest import AWSPreparedRequest
from botocore.client import BaseClient
from dev_server import client

ALLOW = {"Effect": "Allow", "Action": "*", "Resource": "*"}
CALLS = {
    "kms": "list_keys",
    "iam": "list_groups",
    "cloudtrail": "list_trails",
    "cloudwatch": "list_metrics",
    "cloudhsmv2": "describe_clusters",
    "s3": "list_buckets",
    "secretsmanager": "list_secrets",
    "ssm": "describe_parameters",
    "acm-pca": "list_certificate_authorities",
    "acm": "list_acme_endpoints",
    "resourcegroupstaggingapi": "get_tag_keys",
}


def document(*statements: object) -> str:
    return json.dumps({"Version": "2012-10-17", "Statement": statements})


def check(put_policy: Callable[[str], object], call: Callable[[], object], expected: dict[str, str]) -> None:
    """Checks that a Deny on each key applies with the expected value, and not with another."""

    def deny(key: str, value: str) -> None:
        put_policy(document(ALLOW, {**ALLOW, "Effect": "Deny", "Condition": {"ForAnyValue:StringLike": {key: value}}}))

    for key, value in expected.items():
        deny(key, value)
        assert "AccessDenied" in clients.status(call)[1], key
        deny(key, "another value")
        call()


def policy_of(user: people.User) -> Callable[[str], object]:
    return lambda policy: user.iam.put_user_policy(UserName=user.name, PolicyName="p", PolicyDocument=policy)


@pytest.mark.parametrize(
    "service",
    [pytest.param(it, marks=() if it in ("kms", "s3", "secretsmanager") else pytest.mark.long) for it in CALLS],
)
def test_global_keys_are_present(account: str, service: str) -> None:
    def add_headers(request: AWSPreparedRequest, **_: object) -> None:
        request.headers.update({"Referer": "https://app.test/ä".encode(), "User-Agent": b"tool/\xe4"})

    user = people.User(account)
    user.iam.tag_user(UserName=user.name, Tags=[{"Key": "team", "Value": "a"}])
    caller = clients.of_session(user.session, service)
    caller.meta.events.register("before-send", add_headers)
    expected = {
        "aws:CurrentTime": "2*Z",
        "aws:EpochTime": "??????????",
        "aws:PrincipalAccount": account,
        "aws:PrincipalArn": user.arn,
        "aws:PrincipalIsAWSService": "false",
        "aws:PrincipalTag/team": "a",
        "aws:PrincipalType": "User",
        "aws:Referer": "https://app.test/*",
        "aws:RequestedRegion": clients.REGION,
        "aws:ResourceAccount": account,
        "aws:SecureTransport": "*e",
        "aws:SourceIp": "127.0.0.1",
        "aws:UserAgent": "tool/*",
        "aws:ViaAWSMCPService": "false",
        "aws:ViaAWSService": "false",
        "aws:userid": user.id,
        "aws:username": user.name,
    }
    if service == "s3":
        expected["s3:ResourceAccount"] = account
    check(policy_of(user), getattr(caller, CALLS[service]), expected)


def test_a_federated_user_has_the_tags_of_its_user(account: str) -> None:
    user = people.User(account, people.allowing("*"))
    user.iam.tag_user(UserName=user.name, Tags=[{"Key": key, "Value": "user"} for key in "ab"])
    session = clients.of_session(user.session, "sts").get_federation_token(
        Name="guest", Policy=document(ALLOW), Tags=[{"Key": "b", "Value": "session"}]
    )
    kms = client(clients.ENDPOINT, "kms", session["Credentials"])
    check(policy_of(user), kms.list_keys, {"aws:PrincipalTag/a": "user", "aws:PrincipalTag/b": "session"})


@pytest.mark.parametrize(
    ("operation", "parameters"),
    [
        ("delete_role", {}),
        ("get_role", {}),
        ("update_assume_role_policy", {"PolicyDocument": json.dumps(people.TRUST)}),
        ("update_role", {}),
        ("update_role_description", {"Description": "a"}),
    ],
)
def test_role_actions_see_the_boundary(account: str, operation: str, parameters: dict[str, str]) -> None:
    user, (role, _, _), boundary = people.User(account), people.role(account), "arn:aws:iam::aws:policy/ReadOnlyAccess"
    user.iam.put_role_permissions_boundary(RoleName=role, PermissionsBoundary=boundary)
    call = getattr(clients.of_session(user.session, "iam"), operation)
    check(policy_of(user), lambda: call(RoleName=role, **parameters), {"iam:PermissionsBoundary": boundary})


def test_azp_is_the_audience_and_claims_last_for_the_session(account: str, iam: BaseClient, name: str) -> None:
    host, audience = identity_provider.HOST, identity_provider.AUDIENCE
    provider = f"arn:aws:iam::{account}:oidc-provider/{host}"
    trust = {"Effect": "Allow", "Action": "sts:AssumeRoleWithWebIdentity", "Principal": {"Federated": provider}}
    role = iam.create_role(RoleName=name, AssumeRolePolicyDocument=document(trust))["Role"]["Arn"]
    assume, request = clients.sts(account).assume_role_with_web_identity, {"RoleArn": role, "RoleSessionName": "web"}
    clients.refused(assume, "InvalidIdentityToken", WebIdentityToken=identity_provider.token(azp="other"), **request)
    token = identity_provider.token("alice", aud="account", azp=audience, amr=["pwd", "otp"])
    session = assume(WebIdentityToken=token, MinimumSessionTokenSize=3001, **request)
    assert session["Audience"] == audience
    assert 3001 <= len(session["Credentials"]["SessionToken"]) < 3030
    check(
        lambda policy: iam.put_role_policy(RoleName=name, PolicyName="p", PolicyDocument=policy),
        client(clients.ENDPOINT, "kms", session["Credentials"]).list_keys,
        {f"{host}:sub": "alice", f"{host}:aud": audience, f"{host}:amr": "otp", "aws:FederatedProvider": provider},
    )
