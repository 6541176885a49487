"""ExplainDenial names the statement that denied a real call, whatever has changed since."""

import functools
import itertools
import json
import random
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from typing import Any

import clients
import dev_server
import identity_provider
import pytest
from access_api import AccessApi
from botocore.exceptions import ClientError
from deployment import eventually
from dev_server import Client
from people import TRUST, allowing

Json = dict[str, Any]
Keys = dict[str, str]
EVERYTHING: Json = {"Effect": "Allow", "Action": "*", "Resource": "*"}
CALLS_PER_ACCOUNT = 100


def policy(*statements: Json) -> str:
    return json.dumps({"Version": "2012-10-17", "Statement": list(statements)})


class Account:
    """An account with a resource of most services, a user and a role."""

    def __init__(self) -> None:
        self.id = str(clients.fresh_account())
        self.api = AccessApi(clients.ENDPOINT, self.id)
        self._clients: dict[tuple[str, str], Client] = {}
        self.iam, self.kms = self.client("iam"), self.client("kms")
        self.key = self.kms.create_key(Tags=[{"TagKey": "team", "TagValue": "red"}])["KeyMetadata"]["Arn"]
        self.kms.create_alias(AliasName="alias/orders", TargetKeyId=self.key)
        secrets = self.client("secretsmanager")
        self.secret = secrets.create_secret(Name="db", SecretString="value", KmsKeyId=self.key)["ARN"]
        self.role, self.target = (self.create_role(name) for name in ("caller", "target"))
        self.user, self.starter = self.create_user("dave"), self.create_user("starter")

    @functools.cached_property
    def bucket(self) -> str:
        """Created on first use, so that the other tests also run without an S3 gateway."""
        name = f"bucket-{self.id}"
        self.client("s3").create_bucket(Bucket=name)
        return name

    def client(self, service: str, keys: Keys | None = None) -> Client:
        name = (service, keys["AccessKeyId"] if keys else "")
        if name not in self._clients:
            self._clients[name] = dev_server.client(clients.ENDPOINT, service, keys or self.id)
        return self._clients[name]

    def create_role(self, name: str) -> str:
        return str(self.iam.create_role(RoleName=name, AssumeRolePolicyDocument=json.dumps(TRUST))["Role"]["Arn"])

    def create_user(self, name: str, *actions: str) -> Keys:
        self.iam.create_user(UserName=name)
        if actions:
            self.iam.put_user_policy(UserName=name, PolicyName="p", PolicyDocument=json.dumps(allowing(*actions)))
        return dict(self.iam.create_access_key(UserName=name)["AccessKey"])

    def give(self, *statements: Json) -> None:
        self.iam.put_user_policy(UserName="dave", PolicyName="p", PolicyDocument=policy(*statements))

    def put_key_policy(self, *statements: Json) -> None:
        owner = EVERYTHING | {"Action": "kms:*", "Principal": {"AWS": self.id}}
        self.kms.put_key_policy(KeyId=self.key, Policy=policy(owner, *statements))

    def events(self, name: str | None = None) -> Iterator[Json]:
        """Yields the denied events, newest first."""
        request: Json = {"LookupAttributes": [{"AttributeKey": "EventName", "AttributeValue": name}]} if name else {}
        while True:
            page = self.client("cloudtrail").lookup_events(**request)
            for event in page["Events"]:
                event["record"] = json.loads(event["CloudTrailEvent"])
                if "AccessDenied" in event["record"].get("errorCode", ""):
                    yield event
            if "NextToken" not in page:
                return
            request["NextToken"] = page["NextToken"]

    def last_denial(self, name: str) -> Json:
        return dict(self.api.explain_denial(next(self.events(name)))["Denial"])


def denied(call: Callable[..., object], **arguments: object) -> str:
    """Returns the request ID of a call that must be denied."""
    with pytest.raises(ClientError, match="AccessDenied") as caught:
        call(**arguments)
    return str(caught.value.response["ResponseMetadata"]["RequestId"])


@dataclass(frozen=True)
class Call:
    service: str
    method: str
    arguments: Json
    # The permission to deny, and condition keys with the values that the call gives them.
    action: str
    conditions: dict[str, str]


def calls(account: Account) -> list[Call]:
    key, tags = {"KeyId": account.key}, [{"Key": "stage", "Value": "test"}]
    tagged = {"aws:RequestTag/stage": "test"}
    of_key = {"kms:KeySpec": "SYMMETRIC_DEFAULT", "aws:ResourceTag/team": "red"}
    via = {
        "kms:ViaService": "secretsmanager.us-east-1.amazonaws.com",
        "kms:EncryptionContext:SecretARN": account.secret,
    }
    encrypt = {"KeyId": "alias/orders", "Plaintext": b"a", "EncryptionContext": {"app": "shop"}}
    by_alias = {"kms:RequestAlias": "alias/orders", "kms:EncryptionContext:app": "shop"}
    window = {"kms:ScheduleKeyDeletionPendingWindowInDays": "7"}
    grant = key | {"GranteePrincipal": account.target, "Operations": ["Decrypt"]}
    role = {"RoleArn": account.target, "RoleSessionName": "job", "ExternalId": "ticket"}
    secret, metric = {"SecretId": "db"}, [{"MetricName": "m", "Value": 1}]
    authority = {"CertificateAuthorityConfiguration": AUTHORITY, "CertificateAuthorityType": "ROOT", "Tags": tags}
    return [
        Call("kms", "encrypt", encrypt, "kms:Encrypt", of_key | by_alias),
        Call("kms", "schedule_key_deletion", key | {"PendingWindowInDays": 7}, "kms:ScheduleKeyDeletion", window),
        Call(
            "kms",
            "create_key",
            {"KeySpec": "RSA_2048", "KeyUsage": "SIGN_VERIFY"},
            "kms:CreateKey",
            {"kms:KeySpec": "RSA_2048"},
        ),
        Call("kms", "create_grant", grant, "kms:CreateGrant", {"kms:GranteePrincipal": account.target}),
        Call("kms", "delete_alias", {"AliasName": "alias/orders"}, "kms:DeleteAlias", {}),
        Call("secretsmanager", "get_secret_value", secret, "kms:Decrypt", via),
        Call("secretsmanager", "put_secret_value", secret | {"SecretString": "new"}, "kms:GenerateDataKey", via),
        Call(
            "secretsmanager",
            "delete_secret",
            secret | {"RecoveryWindowInDays": 9},
            "secretsmanager:DeleteSecret",
            {"secretsmanager:RecoveryWindowInDays": "9"},
        ),
        Call("secretsmanager", "create_secret", {"Name": "new", "Tags": tags}, "secretsmanager:TagResource", tagged),
        Call("iam", "create_user", {"UserName": "eve", "Tags": tags}, "iam:CreateUser", tagged),
        Call("iam", "get_role", {"RoleName": "target"}, "iam:GetRole", {}),
        Call("sts", "assume_role", role, "sts:AssumeRole", {"sts:ExternalId": "ticket"}),
        Call(
            "s3",
            "get_bucket_tagging",
            {"Bucket": account.bucket},
            "s3:GetBucketTagging",
            {"s3:ResourceAccount": account.id},
        ),
        Call("s3", "create_bucket", {"Bucket": f"new-{account.id}"}, "s3:CreateBucket", {}),
        Call("cloudtrail", "describe_trails", {}, "cloudtrail:DescribeTrails", {}),
        Call(
            "cloudwatch",
            "put_metric_data",
            {"Namespace": "Shop", "MetricData": metric},
            "cloudwatch:PutMetricData",
            {"cloudwatch:namespace": "Shop"},
        ),
        Call("cloudhsmv2", "describe_clusters", {}, "cloudhsm:DescribeClusters", {}),
        Call("acm-pca", "create_certificate_authority", authority, "acm-pca:CreateCertificateAuthority", tagged),
        Call("acm", "list_acme_endpoints", {}, "acm:ListAcmeEndpoints", {}),
        Call("resourcegroupstaggingapi", "get_resources", {}, "tag:GetResources", {}),
    ]


AUTHORITY = {"KeyAlgorithm": "EC_prime256v1", "SigningAlgorithm": "SHA256WITHECDSA", "Subject": {"CommonName": "CA"}}
COMMON = {"aws:SourceIp": "127.0.0.1", "aws:RequestedRegion": "us-east-1", "aws:ViaAWSService": "false"}


def deny_at_random(account: Account, dice: random.Random, sid: str) -> tuple[str, Json]:
    """Makes a call that one statement denies or fails to allow. Returns its request ID and the expected explanation."""
    call = dice.choice(calls(account))
    is_direct = call.action.partition(":")[0] != "kms" or call.service == "kms"
    name, value = dice.choice([*call.conditions.items()] * 3 + [*COMMON.items()] * is_direct)
    on_key = call.action.startswith("kms:") and call.method not in ("create_key", "delete_alias")
    place = dice.choice(["identity", "session", "boundary"] + ["resource"] * on_key)
    # The target's trust policy names everybody, so only a Deny keeps a caller out.
    is_explicit = place == "resource" or call.service == "sts" or dice.random() < 0.5
    statement: Json = {"Sid": sid, "Action": call.action, "Resource": "*"}
    if is_explicit:
        statements = [EVERYTHING, statement | {"Effect": "Deny", "Condition": {"StringEquals": {name: value}}}]
    else:
        others: Json = {"Effect": "Allow", "NotAction": call.action, "Resource": "*"}
        statements = [others, statement | {"Effect": "Allow", "Condition": {"StringNotEquals": {name: value}}}]
    keys = account.user
    account.give(*(statements if place == "identity" else [EVERYTHING]))
    if place == "session":
        sts = account.client("sts", account.starter)
        keys = sts.assume_role(RoleArn=account.role, RoleSessionName=sid, Policy=policy(*statements))["Credentials"]
    elif place == "boundary":
        arn = account.iam.create_policy(PolicyName=sid, PolicyDocument=policy(*statements))["Policy"]["Arn"]
        account.iam.put_user_permissions_boundary(UserName="dave", PermissionsBoundary=arn)
    elif place == "resource":
        account.put_key_policy(statements[1] | {"Principal": "*"})
    request_id = denied(getattr(account.client(call.service, keys), call.method), **call.arguments)
    if place == "boundary":
        account.iam.delete_user_permissions_boundary(UserName="dave")
    elif place == "resource":
        account.put_key_policy()
    return request_id, {
        "Decision": "explicit-deny" if is_explicit else "implicit-deny",
        "Action": call.action,
        "Statements": [(place, 2, sid, [{"Key": name, "Values": [value]}])],
        # Only a session keeps its policy. Every other one is lifted before the explanation.
        "IsStillDenied": place == "session",
    }


def check_denied_calls(count: int) -> None:
    dice, numbers, services = random.Random(51), itertools.count(), set()
    for _ in range(count // CALLS_PER_ACCOUNT):
        account = Account()
        account.iam.put_role_policy(RoleName="caller", PolicyName="p", PolicyDocument=policy(EVERYTHING))
        expected = dict(deny_at_random(account, dice, f"S{next(numbers)}") for _ in range(CALLS_PER_ACCOUNT))
        account.give(EVERYTHING)
        for event in account.events():
            # Secrets Manager's own calls of KMS are further events.
            if (wanted := expected.pop(event["record"]["requestID"], None)) is None:
                continue
            denial = account.api.explain_denial(event)["Denial"]
            assert denial["CurrentDecision"] != "unknown", denial
            statements = [(it["PolicyType"], it["Number"], it["Sid"], it["Conditions"]) for it in denial["Statements"]]
            found = {"Statements": statements, "IsStillDenied": denial["CurrentDecision"] != "allowed"}
            assert {name: denial[name] for name in ("Decision", "Action")} | found == wanted, denial
            assert "strongroom:decision" not in event["CloudTrailEvent"]
            services.add(event["EventSource"])
        assert not expected
    assert len(services) == 11


@pytest.mark.long
@pytest.mark.parametrize("count", [100, pytest.param(200, marks=pytest.mark.long)])
def test_denied_calls_of_all_services_name_their_statement(count: int) -> None:
    check_denied_calls(count)


@pytest.fixture
def own() -> Account:
    return Account()


@pytest.mark.long
def test_a_repetition_has_every_condition_key_of_the_call(own: Account) -> None:
    """The keys are not those that any policy tested at the time."""
    for call in calls(own):
        if not call.conditions:
            continue
        refusal = {"Effect": "Deny", "Action": call.action, "Resource": "*"}
        own.give(EVERYTHING, refusal)
        request_id = denied(getattr(own.client(call.service, own.user), call.method), **call.arguments)
        event = next(it for it in own.events() if it["record"]["requestID"] == request_id)
        for operator, current in [("StringEquals", "explicit-deny"), ("StringNotEquals", "allowed")]:
            own.give(EVERYTHING, refusal | {"Condition": {operator: call.conditions}})
            assert own.api.explain_denial(event)["Denial"]["CurrentDecision"] == current, call


@pytest.mark.long
def test_a_denial_outlives_its_principal(own: Account) -> None:
    own.give({"Sid": "No", "Effect": "Deny", "Action": "kms:*", "Resource": "*"})
    denied(own.client("kms", own.user).list_keys)
    own.iam.delete_user_policy(UserName="dave", PolicyName="p")
    own.iam.delete_access_key(UserName="dave", AccessKeyId=own.user["AccessKeyId"])
    own.iam.delete_user(UserName="dave")
    own.create_user("dave", "kms:*")
    denial = own.last_denial("ListKeys")
    assert (denial["Statements"][0]["Sid"], denial["CurrentDecision"]) == ("No", "unknown")


@pytest.mark.long
def test_today_s_outcome_is_unknown_if_an_input_cannot_be_looked_up(own: Account) -> None:
    secrets, as_user = own.client("secretsmanager"), own.client("secretsmanager", own.user)
    denied(as_user.describe_secret, SecretId="db")
    denied(as_user.get_secret_value, SecretId="later")
    denied(as_user.list_secret_version_ids, SecretId="never")
    denied(own.client("iam", own.user).list_user_policies, UserName="starter")
    denied(own.client("cloudwatch", own.user).delete_alarms, AlarmNames=["alarm"])
    denied(own.client("kms", own.user).create_grant, KeyId=own.key, GranteePrincipal=own.role, Operations=["Decrypt"])
    secrets.delete_secret(SecretId="db", ForceDeleteWithoutRecovery=True)
    secrets.create_secret(Name="later")
    user = own.iam.get_user(UserName="dave")["User"]["Arn"]
    own.kms.create_grant(KeyId=own.key, GranteePrincipal=user, Operations=["Decrypt", "CreateGrant"])
    own.give(
        EVERYTHING | {"Action": "secretsmanager:*"},
        EVERYTHING | {"Action": "iam:*", "Condition": {"Null": {"iam:PermissionsBoundary": "true"}}},
        EVERYTHING | {"Action": "cloudwatch:*", "Condition": {"Null": {"aws:ResourceTag/team": "true"}}},
    )
    eventually(
        lambda: all(it["Name"] != "db" for it in secrets.list_secrets(IncludePlannedDeletion=True)["SecretList"])
    )
    current = {it["EventName"]: own.api.explain_denial(it)["Denial"]["CurrentDecision"] for it in own.events()}
    unknown = ["DescribeSecret", "GetSecretValue", "ListUserPolicies", "DeleteAlarms", "CreateGrant"]
    assert current == dict.fromkeys(unknown, "unknown") | {"ListSecretVersionIds": "allowed"}


@pytest.mark.long
def test_today_s_outcome_is_unknown_if_the_request_leads_to_another_resource(own: Account) -> None:
    own.give(EVERYTHING | {"Action": "secretsmanager:*"})
    own.iam.create_user(UserName="leaver")
    denied(own.client("kms", own.user).encrypt, KeyId="alias/orders", Plaintext=b"a")
    denied(own.client("secretsmanager", own.user).get_secret_value, SecretId="db")
    denied(own.client("iam", own.user).list_access_keys, UserName="starter")
    denied(own.client("iam", own.user).get_user, UserName="leaver")
    events = list(own.events())

    def current() -> set[str]:
        return {own.api.explain_denial(event)["Denial"]["CurrentDecision"] for event in events}

    assert (len(events), current()) == (5, {"implicit-deny"})
    other = own.kms.create_key()["KeyMetadata"]["Arn"]
    own.kms.update_alias(AliasName="alias/orders", TargetKeyId=other)
    own.client("secretsmanager").update_secret(SecretId="db", KmsKeyId=other)
    own.iam.update_user(UserName="starter", NewPath="/moved/")
    own.iam.delete_user(UserName="leaver")
    assert current() == {"unknown"}


def test_a_secret_s_policy_does_not_allow_the_action_of_another_service(own: Account) -> None:
    user = own.iam.get_user(UserName="dave")["User"]["Arn"]
    opening = policy(EVERYTHING | {"Principal": {"AWS": user}})
    own.client("secretsmanager").put_resource_policy(SecretId="db", ResourcePolicy=opening)
    with pytest.raises(ClientError, match="AccessDenied"):
        AccessApi(clients.ENDPOINT, own.user).explain(Principal=user, Action="kms:Decrypt", Resource=own.secret)
    assert own.last_denial("ExplainAccess")["CurrentDecision"] == "implicit-deny"


def test_a_session_s_denial_needs_permission_on_its_user_or_role(own: Account) -> None:
    own.give(EVERYTHING | {"Action": "sts:*"})
    sts = own.client("sts", own.user)
    denied(own.client("kms", sts.get_federation_token(Name="guest")["Credentials"]).list_keys)
    denied(own.client("kms", sts.assume_role(RoleArn=own.role, RoleSessionName="job")["Credentials"]).list_keys)
    own.iam.delete_role(RoleName="caller")
    events, reader = list(own.events()), AccessApi(clients.ENDPOINT, own.create_user("reader"))
    refusal: Json = {"Effect": "Deny", "Action": "iam:SimulatePrincipalPolicy"}
    own.iam.put_user_policy(UserName="reader", PolicyName="p", PolicyDocument=policy(EVERYTHING))
    assert [reader.explain_denial(it)["Denial"]["Action"] for it in events] == ["kms:ListKeys"] * 2
    own.iam.tag_user(UserName="dave", Tags=[{"Key": "hidden", "Value": "yes"}])
    limits: list[Json] = [
        {"Resource": [own.role, f"arn:aws:iam::{own.id}:user/dave"]},
        {"Resource": "*", "Condition": {"StringEquals": {"aws:ResourceTag/hidden": "yes"}}},
    ]
    for limit in limits:
        own.iam.put_user_policy(UserName="reader", PolicyName="p", PolicyDocument=policy(EVERYTHING, refusal | limit))
        for event in events:
            with pytest.raises(ClientError, match=r"AccessDenied.*iam:SimulatePrincipalPolicy"):
                reader.explain_denial(event)


@pytest.mark.long
def test_a_web_identity_s_denial_names_the_unmet_condition(own: Account) -> None:
    provider = f"arn:aws:iam::{own.id}:oidc-provider/idp.example.com"
    trust = {"Effect": "Allow", "Principal": {"Federated": provider}, "Action": "sts:AssumeRoleWithWebIdentity"}
    trust |= {"Condition": {"StringEquals": {"idp.example.com:sub": "user:1"}}}
    own.iam.update_assume_role_policy(RoleName="target", PolicyDocument=policy(trust))
    token = identity_provider.token("user:2")
    assume = own.client("sts").assume_role_with_web_identity
    denied(assume, RoleArn=own.target, RoleSessionName="job", WebIdentityToken=token)
    (statement,) = own.last_denial("AssumeRoleWithWebIdentity")["Statements"]
    assert statement["Conditions"] == [{"Key": "idp.example.com:sub", "Values": ["user:2"]}]


def test_a_reader_needs_each_permission_and_sees_only_policies_that_it_may_read(own: Account) -> None:
    own.give(EVERYTHING)
    own.put_key_policy({"Sid": "No", "Effect": "Deny", "Principal": "*", "Action": "kms:Encrypt", "Resource": "*"})
    denied(own.client("kms", own.user).encrypt, KeyId=own.key, Plaintext=b"a")
    event = next(own.events("Encrypt"))
    needed = ["cloudtrail:LookupEvents", "strongroom:ExplainAccess", "iam:SimulatePrincipalPolicy"]

    def explain(name: str, *actions: str) -> Json:
        return dict(AccessApi(clients.ENDPOINT, own.create_user(name, *actions)).explain_denial(event)["Denial"])

    for number, missing in enumerate(needed):
        with pytest.raises(ClientError, match=f"AccessDenied.*{missing}"):
            explain(f"reader{number}", *(action for action in needed if action != missing))
    assert set(explain("limited", *needed)["Statements"][0]) == {"PolicyType", "Policy", "Number"}
    assert explain("full", *needed, "kms:GetKeyPolicy")["Statements"][0]["Sid"] == "No"
    with pytest.raises(ClientError, match="NotFoundException"):
        AccessApi(clients.ENDPOINT, str(clients.fresh_account())).explain_denial(event)


def test_nothing_is_recorded_of_another_account_s_policies(own: Account) -> None:
    other = Account()
    own.give(EVERYTHING)
    for name, service, method, arguments in [
        ("DescribeKey", "kms", "describe_key", {"KeyId": other.key}),
        ("DescribeSecret", "secretsmanager", "describe_secret", {"SecretId": other.secret}),
        ("GetBucketTagging", "s3", "get_bucket_tagging", {"Bucket": other.bucket}),
        ("AssumeRole", "sts", "assume_role", {"RoleArn": f"{other.role}-absent", "RoleSessionName": "job"}),
    ]:
        denied(getattr(own.client(service, own.user), method), **arguments)
        assert "Denial" not in own.api.explain_denial(next(own.events(name)))
    # The owner admits the account, so only the caller's own policies are missing.
    other.put_key_policy({"Effect": "Allow", "Principal": {"AWS": own.id}, "Action": "kms:*", "Resource": "*"})
    denied(own.client("kms", own.starter).describe_key, KeyId=other.key)
    denial = own.last_denial("DescribeKey")
    assert (denial["MissingPolicyType"], denial["Statements"], denial["CurrentDecision"]) == ("identity", [], "unknown")
