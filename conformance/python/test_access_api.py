"""ExplainAccess and ListAccess: their permission, their scope, their answers and their audit records."""

import json
import os
import re
import subprocess
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import dev_server
import pytest
from access_api import AccessApi
from clients import fresh_account, refused
from deployment import eventually
from pages import block
from secret_clients import create_user

Statement = dict[str, Any]


@pytest.fixture(scope="module")
def server_folder(tmp_path_factory: pytest.TempPathFactory) -> Path:
    return tmp_path_factory.mktemp("access")


@pytest.fixture(scope="module")
def endpoint(server_folder: Path) -> Iterator[str]:
    with dev_server.running(server_folder) as endpoint:
        yield endpoint


class Account:
    """An account with the key `alias/logs`."""

    def __init__(self, endpoint: str) -> None:
        self.endpoint, self.id = endpoint, fresh_account()
        self.root = f"arn:aws:iam::{self.id}:root"
        self.kms, self.iam, self.api = self.client("kms"), self.client("iam"), AccessApi(endpoint, self.id)
        self.key: str = self.kms.create_key(Tags=[{"TagKey": "team", "TagValue": "web"}])["KeyMetadata"]["Arn"]
        self.kms.create_alias(AliasName="alias/logs", TargetKeyId=self.key)

    def client(self, service: str) -> dev_server.Client:
        return dev_server.client(self.endpoint, service, self.id)

    def user(self, name: str, *statements: Statement) -> str:
        arn = self.iam.create_user(UserName=name, Path="/staff/")["User"]["Arn"]
        if statements:
            self.iam.put_user_policy(UserName=name, PolicyName="p", PolicyDocument=document(*statements))
        return str(arn)

    def api_with(self, *statements: Statement) -> AccessApi:
        """Returns the client of a user that also has the IAM actions of both operations."""
        iam = [allow(f"iam:{name}") for name in ("SimulatePrincipalPolicy", "ListUsers", "ListRoles")]
        return AccessApi(self.endpoint, create_user(self.iam, *iam, *statements))

    def role(self, name: str) -> str:
        trust = document({"Effect": "Allow", "Action": "sts:AssumeRole", "Principal": {"AWS": self.root}})
        return str(self.iam.create_role(RoleName=name, Path="/jobs/", AssumeRolePolicyDocument=trust)["Role"]["Arn"])

    def results(self, action: str, **request: object) -> dict[str, dict[str, Any]]:
        """Returns the result of ListAccess on the key for each principal's name."""
        principals = self.api.list_access(Resource=self.key, Actions=[action], **request)["Principals"]
        return {principal["Name"]: principal["Results"][0] for principal in principals}


@pytest.fixture
def own(endpoint: str) -> Account:
    return Account(endpoint)


def document(*statements: Statement) -> str:
    return json.dumps({"Version": "2012-10-17", "Statement": statements})


def allow(action: str, resource: str = "*", **more: object) -> Statement:
    return {"Effect": "Allow", "Action": action, "Resource": resource, **more}


def test_the_deciding_statements_and_missing_keys_are_named(own: Account) -> None:
    statement = allow("kms:Decrypt", Sid="Logs", Condition={"StringEquals": {"kms:EncryptionContext:app": "logs"}})
    question = {"Principal": own.user("dave", statement), "Action": "kms:decrypt", "Resource": "alias/logs"}
    denied = own.api.explain(**question)
    assert (denied["Allowed"], denied["Decision"], denied["MissingPolicyType"]) == (False, "implicit-deny", "identity")
    assert denied["MissingContextKeys"] == ["kms:encryptioncontext:app"]
    allowed = own.api.explain(**question, Context=[{"Key": "kms:EncryptionContext:app", "Values": ["logs"]}])
    assert (allowed["Allowed"], allowed["Action"], allowed["Resource"]) == (True, "kms:Decrypt", own.key)
    of_key, of_user = allowed["Statements"]
    assert (of_key["PolicyType"], of_key["Policy"]) == ("resource", f"key policy of {own.key}")
    assert (of_user["Policy"], of_user["Number"], of_user["Sid"]) == ("inline policy p of user dave", 1, "Logs")
    assert json.loads(of_user["Text"]) == statement


def test_the_documented_request_works(own: Account) -> None:
    variables = os.environ | {"AWS_ENDPOINT_URL": own.endpoint, "AWS_REGION": "us-east-1"}
    variables |= {"AWS_ACCESS_KEY_ID": own.id, "AWS_SECRET_ACCESS_KEY": "test"}
    printed = subprocess.check_output(["sh", "-c", block("docs/reference/explain.md", "curl")], env=variables)
    [root] = json.loads(printed)["Principals"]
    assert (root["Arn"], [result["Allowed"] for result in root["Results"]]) == (own.root, [True, True])


@pytest.mark.long
def test_the_audit_record_of_a_denial_suffices_to_explain_it(own: Account) -> None:
    condition = {"StringEquals": {"kms:EncryptionContext:stage": "live"}, "IpAddress": {"aws:SourceIp": "127.0.0.1"}}
    user = create_user(own.iam, allow("kms:*"), allow("kms:Encrypt", Effect="Deny", Sid="Live", Condition=condition))
    request = {"KeyId": own.key, "Plaintext": b"a", "EncryptionContext": {"stage": "live"}}
    refused(dev_server.client(own.endpoint, "kms", user).encrypt, "AccessDeniedException", **request)
    trail, query = own.client("cloudtrail"), [{"AttributeKey": "EventName", "AttributeValue": "Encrypt"}]
    eventually(lambda: trail.lookup_events(LookupAttributes=query)["Events"])
    event = json.loads(trail.lookup_events(LookupAttributes=query)["Events"][0]["CloudTrailEvent"])
    [(action, resource)] = re.findall(r"perform: (\S+) on resource: (\S+)", event["errorMessage"])
    pairs = event["requestParameters"]["encryptionContext"].items()
    context = [{"Key": f"kms:EncryptionContext:{key}", "Values": [value]} for key, value in pairs]
    context.append({"Key": "aws:SourceIp", "Values": [event["sourceIPAddress"]]})
    answer = own.api.explain(Principal=event["userIdentity"]["arn"], Action=action, Resource=resource, Context=context)
    assert (answer["Message"], answer["Statements"][0]["Sid"]) == (event["errorMessage"], "Live")


def test_a_grant_is_named(own: Account) -> None:
    dave = own.user("dave")
    grant = own.kms.create_grant(KeyId=own.key, GranteePrincipal=dave, Operations=["Encrypt"])["GrantId"]
    assert own.api.explain(Principal=dave, Action="kms:Encrypt", Resource=own.key)["GrantId"] == grant
    _, listed = own.api.list_access(Resource=own.key, Actions=["kms:Encrypt", "kms:Decrypt"])["Principals"]
    assert [(it["Allowed"], it.get("GrantId")) for it in listed["Results"]] == [(True, grant), (False, None)]


@pytest.mark.parametrize("constraint", ["EncryptionContextEquals", "EncryptionContextSubset"])
def test_a_constrained_grant_is_reported_without_its_context(own: Account, constraint: str) -> None:
    dave, _ = own.user("dave"), own.user("erin")
    request = {"GranteePrincipal": dave, "Operations": ["Decrypt"], "Constraints": {constraint: {"Cluster": "blue"}}}
    grant = own.kms.create_grant(KeyId=own.key, **request)["GrantId"]
    results = own.results("kms:Decrypt")
    for result in (results["dave"], own.api.explain(Principal=dave, Action="kms:Decrypt", Resource=own.key)):
        assert (result["Allowed"], result["RelatedGrantIds"]) == (False, [grant])
        assert result["MissingContextKeys"] == ["kms:encryptioncontext:cluster"]
        assert grant in result["Notes"][0]
    for result in (results["erin"], own.results("kms:Encrypt")["dave"]):
        assert (result["RelatedGrantIds"], result["MissingContextKeys"]) == ([], [])
    context = [{"Key": "kms:encryptioncontext:cluster", "Values": ["blue"]}]
    assert own.results("kms:Decrypt", Context=context)["dave"]["GrantId"] == grant


def test_a_grant_to_a_session_is_reported_for_its_role(own: Account) -> None:
    for name in ("job", "other"):
        own.role(name)
    session = f"arn:aws:sts::{own.id}:assumed-role/job/nightly"
    grant = own.kms.create_grant(KeyId=own.key, GranteePrincipal=session, Operations=["Decrypt"])["GrantId"]
    results = own.results("kms:Decrypt")
    assert (results["job"]["RelatedGrantIds"], results["other"]["RelatedGrantIds"]) == ([grant], [])
    assert "session 'nightly'" in results["job"]["Notes"][-1]
    assert own.api.explain(Principal=session, Action="kms:Decrypt", Resource=own.key)["GrantId"] == grant


@pytest.mark.long
def test_only_keys_that_could_change_the_result_are_missing(own: Account) -> None:
    app: Statement = {"Condition": {"StringNotEquals": {"kms:EncryptionContext:app": "a"}}}
    own.user("guarded", allow("kms:*"), allow("kms:Decrypt", Effect="Deny", **app))
    own.user("only-denied", allow("kms:*", Effect="Deny", **app))
    own.user("always-denied", allow("kms:*", **app), allow("kms:*", Effect="Deny"))
    own.user("elsewhere", allow("kms:*", f"{own.key}0", **app))
    own.user("untagged", allow("kms:*", Condition={"StringEquals": {"aws:PrincipalTag/team": "web"}}))
    own.user("office", allow("kms:Decrypt", Condition={"IpAddress": {"aws:SourceIp": "192.0.2.0/24"}}))
    for action, expected in [
        ("kms:Encrypt", {}),
        ("kms:Decrypt", {"guarded": ["kms:encryptioncontext:app"], "office": ["aws:sourceip"]}),
    ]:
        assert {
            name: keys for name, it in own.results(action).items() if (keys := it["MissingContextKeys"])
        } == expected


@pytest.mark.long
def test_notes_name_what_the_answer_does_not_cover(own: Account) -> None:
    dave = own.user("dave", allow("*", Condition={"StringEquals": {"aws:ResourceTag/team": "web"}}))
    secret = own.client("secretsmanager").create_secret(Name="db", KmsKeyId=own.key)["ARN"]
    own.client("s3").create_bucket(Bucket=f"notes-{own.id}")
    for principal, action, resource, text in [
        (own.root, "secretsmanager:GetSecretValue", secret, own.key),
        ("cloudtrail.amazonaws.com", "s3:PutObject", f"arn:aws:s3:::notes-{own.id}/a", "SSE-KMS"),
        (dave, "cloudwatch:SetAlarmState", f"arn:aws:cloudwatch:us-east-1:{own.id}:alarm:a", "not looked up"),
    ]:
        [note] = own.api.explain(Principal=principal, Action=action, Resource=resource)["Notes"]
        assert text in note
    assert "check the spelling" in own.results("kms:Decrpyt")["root"]["Notes"][0]


def test_a_deny_on_a_primary_secret_is_explained_for_its_replica(own: Account) -> None:
    secrets, action = own.client("secretsmanager"), "secretsmanager:GetSecretValue"
    primary = secrets.create_secret(Name="db", SecretString="a", AddReplicaRegions=[{"Region": "eu-west-1"}])["ARN"]
    secrets.put_resource_policy(
        SecretId=primary, ResourcePolicy=document(allow(action, primary, Effect="Deny", Principal="*"))
    )
    replica, remote = (
        primary.replace("us-east-1", "eu-west-1"),
        dev_server.client(own.endpoint, "secretsmanager", own.id, "eu-west-1"),
    )
    eventually(lambda: "ResourcePolicy" in remote.get_resource_policy(SecretId=replica))
    refused(remote.get_secret_value, "AccessDeniedException", SecretId=replica)
    answer = AccessApi(own.endpoint, own.id, "eu-west-1").explain(Principal=own.root, Action=action, Resource=replica)
    assert answer["Decision"] == "explicit-deny"


def test_principals_that_cannot_read_iam_learn_nothing(own: Account) -> None:
    power_user = create_user(own.iam)
    own.iam.attach_user_policy(UserName=power_user["UserName"], PolicyArn="arn:aws:iam::aws:policy/PowerUserAccess")
    denied = create_user(own.iam, allow("*"), allow("iam:*", Effect="Deny"))
    dave = own.user("dave")
    for api in (AccessApi(own.endpoint, power_user), AccessApi(own.endpoint, denied)):
        refused(api.list_access, "AccessDeniedException", Resource=own.key, Actions=["kms:Decrypt"])
        for principal in (dave, f"{dave}-absent", own.root):
            refused(api.explain, "AccessDeniedException", Principal=principal, Action="kms:Decrypt", Resource=own.key)
    for action in ("iam:ListUsers", "iam:ListRoles", "iam:SimulatePrincipalPolicy"):
        api = own.api_with(allow("*"), allow(action, Effect="Deny"))
        refused(
            api.list_access,
            "AccessDeniedException",
            re.compile(f".*{action}.*"),
            Resource="*",
            Actions=["kms:ListKeys"],
        )


def test_no_name_of_a_principal_bypasses_a_deny(own: Account) -> None:
    role = own.role("job")
    api = own.api_with(allow("*"), *(allow("iam:Simulate*", it, Effect="Deny") for it in (role, own.root)))
    assert api.explain(Principal=own.user("dave"), Action="kms:ListKeys")
    for principal in (role, f"arn:aws:sts::{own.id}:assumed-role/job/a", own.root, own.id):
        refused(api.explain, "AccessDeniedException", Principal=principal, Action="kms:ListKeys")


def test_statements_are_quoted_only_to_readers_of_their_policy(own: Account, server_folder: Path) -> None:
    (server_folder / "guardrail.json").write_text(document(allow("*", Sid="All")))
    command = [os.environ["STRONGROOM"], "account", "guardrail", "set", "--data", "data", "--account", own.id]
    subprocess.run([*command, "guardrail.json"], cwd=server_folder, check=True, capture_output=True)
    question = {"Principal": own.user("dave", allow("kms:*", Sid="Own")), "Action": "kms:Decrypt", "Resource": own.key}
    for action, quoted in [
        ("kms:DescribeKey", {"identity"}),
        ("kms:GetKeyPolicy", {"identity", "resource"}),
        ("sts:DecodeAuthorizationMessage", {"identity", "guardrail"}),
    ]:
        statements = own.api_with(allow("strongroom:*"), allow(action)).explain(**question)["Statements"]
        assert len(statements) == 3
        assert {it["PolicyType"] for it in statements if "Text" in it or "Sid" in it} == quoted


def test_a_denial_does_not_reveal_whether_the_resource_exists(own: Account) -> None:
    own.client("secretsmanager").create_secret(Name="db")
    api, prefix = own.api_with(), f"arn:aws:secretsmanager:us-east-1:{own.id}:secret:"
    for name in (f"{prefix}db", f"{prefix}absent", "alias/logs", "alias/absent"):
        echoed = re.compile(f".* on resource: {re.escape(name)} because .*")
        refused(api.explain, "AccessDeniedException", echoed, Principal=own.root, Action="kms:Decrypt", Resource=name)


def test_policies_of_buckets_and_secrets_count(own: Account) -> None:
    dave, s3, secrets = own.user("dave"), own.client("s3"), own.client("secretsmanager")
    bucket = f"logs-{own.id}"
    s3.create_bucket(Bucket=bucket)
    objects = f"arn:aws:s3:::{bucket}/public/"
    s3.put_bucket_policy(Bucket=bucket, Policy=document(allow("s3:GetObject", f"{objects}*", Principal={"AWS": dave})))
    secret = secrets.create_secret(Name="db")["ARN"]
    readable = allow("secretsmanager:GetSecretValue", Principal={"AWS": dave})
    secrets.put_resource_policy(SecretId=secret, ResourcePolicy=document(readable))
    for action, resource in [("s3:GetObject", f"{objects}a"), ("secretsmanager:GetSecretValue", secret)]:
        [statement] = own.api.explain(Principal=dave, Action=action, Resource=resource)["Statements"]
        assert json.loads(statement["Text"])["Principal"] == {"AWS": dave}
    assert not own.api.explain(Principal=dave, Action="s3:GetObject", Resource=f"arn:aws:s3:::{bucket}/a")["Allowed"]
    stranger = Account(own.endpoint)
    question = {"Principal": stranger.root, "Action": "s3:GetObject", "Resource": f"{objects}a"}
    refused(stranger.api.explain, "ValidationException", **question)


def test_each_operation_needs_its_own_permission(own: Account) -> None:
    explain = {"Principal": own.root, "Action": "kms:Decrypt", "Resource": own.key}
    listing = {"Actions": ["kms:Decrypt"], "Resource": own.key}
    administrator = own.api_with(allow("kms:*"), allow("iam:*"))
    explainer = own.api_with(allow("strongroom:ExplainAccess", own.key))
    lister = own.api_with(allow("strongroom:ListAccess", own.key))
    assert explainer.explain(**explain)["Allowed"]
    assert lister.list_access(**listing)["Principals"]
    for api in (administrator, lister):
        refused(api.explain, "AccessDeniedException", **explain)
    # The permissions of the report also list who can use a key, but only all of them together.
    assert administrator.list_access(**listing, IncludeOthers=True)["Principals"]
    refused(administrator.list_access, "AccessDeniedException", **{**listing, "Resource": "*"})
    refused(lister.list_access, "AccessDeniedException", **listing, IncludeOthers=True)
    denials = [{**allow(action), "Effect": "Deny"} for action in ("kms:ListGrants", "strongroom:ListAccess")]
    for api in (explainer, *(own.api_with(allow("kms:*"), denial) for denial in denials)):
        refused(api.list_access, "AccessDeniedException", **listing)
    for resource in (own.kms.create_key()["KeyMetadata"]["Arn"], "alias/absent", "*"):
        refused(explainer.explain, "AccessDeniedException", **{**explain, "Resource": resource})


def test_no_name_of_a_key_bypasses_a_deny(own: Account) -> None:
    by_arn = {**allow("strongroom:*", own.key), "Effect": "Deny"}
    by_tag = {**allow("strongroom:*"), "Effect": "Deny", "Condition": {"StringEquals": {"aws:ResourceTag/team": "web"}}}
    prefix, key_id = own.key.split("key/")
    for deny in (by_arn, by_tag):
        api = own.api_with(allow("strongroom:*"), deny)
        assert api.explain(Principal=own.root, Action="kms:ListKeys")["Allowed"]
        for name in (own.key, key_id, "alias/logs", f"{prefix}alias/logs"):
            refused(api.explain, "AccessDeniedException", Principal=own.root, Action="kms:Decrypt", Resource=name)
            refused(api.list_access, "AccessDeniedException", Actions=["kms:Decrypt"], Resource=name)


def test_a_user_session_without_mfa_is_refused_as_by_iam(own: Account) -> None:
    keys = create_user(own.iam, allow("*"))
    session = dev_server.client(own.endpoint, "sts", keys).get_session_token()["Credentials"]
    api = AccessApi(own.endpoint, session)
    refused(api.explain, "UnrecognizedClientException", Principal=own.root, Action="kms:ListKeys")


def test_other_accounts_are_refused_whether_or_not_the_name_exists(own: Account) -> None:
    other, foreign = Account(own.endpoint), re.compile(".* belongs to another account.*")
    dave = other.user("dave")
    for principal in (other.root, other.id, dave, f"{dave}2"):
        question = {"Principal": principal, "Action": "kms:Decrypt", "Resource": own.key}
        refused(own.api.explain, "ValidationException", foreign, **question)
    unique_id = other.iam.get_user(UserName="dave")["User"]["UserId"]
    refused(own.api.explain, "ValidationException", Principal=unique_id, Action="kms:ListKeys")
    alias = f"arn:aws:kms:us-east-1:{other.id}:alias/logs"
    secret = other.client("secretsmanager").create_secret(Name="db")["ARN"]
    for resource in (other.key, alias, f"{alias}2", secret, dave):
        question = {"Principal": own.root, "Action": "kms:Decrypt", "Resource": resource}
        refused(own.api.explain, "ValidationException", foreign, **question)
        refused(own.api.list_access, "ValidationException", foreign, Actions=["kms:Decrypt"], Resource=resource)


@pytest.mark.long
def test_invalid_questions_name_their_cause(own: Account) -> None:
    question = {"Principal": own.root, "Action": "kms:Decrypt", "Resource": own.key}
    address = {"Key": "aws:SourceIp", "Values": ["192.0.2.1"]}
    cases: list[tuple[dict[str, object], str, str]] = [
        ({"Principal": f"arn:aws:iam::{own.id}:user/nobody"}, "NotFound", "does not exist"),
        ({"Principal": "dave"}, "Validation", "must be the ARN"),
        ({"Principal": "*"}, "Validation", "must be the ARN"),
        ({"Action": "kms:*"}, "Validation", "without wildcards"),
        ({"Action": "kms:RetireGrant"}, "Validation", "list-grants"),
        ({"Resource": "alias/absent"}, "NotFound", "alias/absent"),
        ({"Resource": own.key.replace("us-east-1", "eu-west-1")}, "Validation", "Sign the request for that Region"),
        ({"Context": [address, {**address, "Key": "AWS:sourceip"}]}, "Validation", "listed twice"),
        ({"Context": [{"Key": "kms:EncryptionContext:a", "Values": ["1", "2"]}]}, "Validation", "only one value"),
        ({"Context": [{**address, "Values": ["banana"]}]}, "Validation", "must be an IP address"),
        ({"Action": "kms:De\0crypt"}, "Validation", "not an action"),
        ({"Context": [{"Key": "SourceIp", "Values": ["1"]}]}, "Validation", "not a condition key"),
        ({"Context": [address, {"Key": "aws:TagKeys", "Values": ["a"] * 256}]}, "Validation", "more than 256"),
    ]
    for change, code, text in cases:
        refused(own.api.explain, f"{code}Exception", re.compile(f".*{text}.*"), **question | change)
    refused(own.api.list_access, "InvalidMarkerException", Resource=own.key, Actions=["kms:Decrypt"], Marker="AAAAAAAA")
    refused(own.api.list_access, "NotFoundException", Resource="alias/absent", Actions=["kms:Decrypt"])
    largest = [{"Key": f"kms:EncryptionContext:{number}", "Values": ["v" * 3900]} for number in range(256)]
    assert own.api.explain(**question, Context=largest)["Allowed"]


@pytest.mark.long
@pytest.mark.parametrize("limit", [1, 2, 4, 7, 100])
def test_pages_list_each_principal_once(own: Account, limit: int) -> None:
    trust = document({"Effect": "Allow", "Action": "sts:AssumeRole", "Principal": {"AWS": own.root}})
    users = [own.user(name) for name in "abc"]
    roles = [own.iam.create_role(RoleName=name, AssumeRolePolicyDocument=trust)["Role"]["Arn"] for name in "abc"]
    request, found = {"Resource": "alias/logs", "Actions": ["kms:Encrypt"], "Limit": limit}, []
    while "NextMarker" in (page := own.api.list_access(**request)):
        assert (len(page["Principals"]), page["Resource"]) == (limit, own.key)
        found += page["Principals"]
        request["Marker"] = page["NextMarker"]
    found += page["Principals"]
    assert [principal["Type"] for principal in found] == ["Root", *["User"] * 3, *["Role"] * 3]
    assert sorted(principal["Arn"] for principal in found) == sorted([own.root, *users, *roles])


def test_allowed_and_denied_questions_are_audited(own: Account) -> None:
    own.api.explain(Principal=own.root, Action="kms:Decrypt", Resource="alias/logs")
    refused(own.api_with().list_access, "AccessDeniedException", Actions=["kms:Decrypt"], Resource=own.key)
    trail, events = own.client("cloudtrail"), {}

    def are_listed() -> bool:
        found = trail.lookup_events(LookupAttributes=[{"AttributeKey": "ResourceName", "AttributeValue": own.key}])
        events.update({event["EventName"]: json.loads(event["CloudTrailEvent"]) for event in found["Events"]})
        return {"ExplainAccess", "ListAccess"} <= set(events)

    eventually(are_listed)
    expected = {"principal": own.root, "action": "kms:Decrypt", "resource": "alias/logs"}
    assert (events["ExplainAccess"]["requestParameters"], events["ExplainAccess"]["readOnly"]) == (expected, True)
    assert "AccessDenied" in events["ListAccess"]["errorCode"]
    assert "Operation" not in own.kms.get_key_last_usage(KeyId=own.key).get("KeyLastUsage", {})


def test_keys_with_an_assumed_value_are_open_until_stated(own: Account) -> None:
    own.user("indirect", allow("kms:*", Condition={"Bool": {"aws:ViaAWSService": "true"}}))
    own.user("later", allow("kms:*", Condition={"DateGreaterThan": {"aws:CurrentTime": "2999-01-01T00:00:00Z"}}))
    one_session = allow("kms:*", Condition={"StringLike": {"aws:userid": "*:job"}})
    own.user("never", one_session)
    own.role("batch")
    own.iam.put_role_policy(RoleName="batch", PolicyName="p", PolicyDocument=document(one_session))
    missing = {name: keys for name, it in own.results("kms:Encrypt").items() if (keys := it["MissingContextKeys"])}
    assert missing == {"indirect": ["aws:viaawsservice"], "later": ["aws:currenttime"], "batch": ["aws:userid"]}
    stated = own.results("kms:Encrypt", Context=[{"Key": "aws:ViaAWSService", "Values": ["true"]}])["indirect"]
    assert (stated["Allowed"], stated["MissingContextKeys"]) == (True, [])


def test_a_protected_principal_is_listed_but_not_evaluated(own: Account) -> None:
    by_name, by_tag = own.user("by-name"), own.user("by-tag")
    own.iam.tag_user(UserName="by-tag", Tags=[{"Key": "tier", "Value": "0"}])
    tagged = allow("iam:*", Effect="Deny", Condition={"StringEquals": {"aws:ResourceTag/tier": "0"}})
    api = own.api_with(allow("strongroom:*"), allow("iam:*", by_name, Effect="Deny"), tagged)
    principals = api.list_access(Resource=own.key, Actions=["kms:Decrypt"])["Principals"]
    assert {it["Arn"] for it in principals if not it["Results"]} == {by_name, by_tag}
    assert len(principals) == 4
    refused(api.explain, "AccessDeniedException", Principal=by_tag, Action="kms:ListKeys")


def test_a_session_tag_can_override_a_stored_tag_of_a_role_only(own: Account) -> None:
    web = allow("kms:Encrypt", Condition={"StringEquals": {"aws:PrincipalTag/team": "web"}})
    tags = [{"Key": "team", "Value": "none"}]
    own.user("dave", web)
    own.iam.tag_user(UserName="dave", Tags=tags)
    own.role("batch")
    own.iam.tag_role(RoleName="batch", Tags=tags)
    own.iam.put_role_policy(RoleName="batch", PolicyName="p", PolicyDocument=document(web))
    missing = {name: keys for name, it in own.results("kms:Encrypt").items() if (keys := it["MissingContextKeys"])}
    assert missing == {"batch": ["aws:principaltag/team"]}
    stated = own.results("kms:Encrypt", Context=[{"Key": "aws:PrincipalTag/team", "Values": ["web"]}])["batch"]
    assert (stated["Allowed"], stated["MissingContextKeys"]) == (True, [])


@pytest.mark.long
def test_a_first_page_without_results_leads_to_the_next(own: Account) -> None:
    role = own.role("batch")
    api = own.api_with(
        allow("strongroom:*"),
        allow("iam:Simulate*", f"arn:aws:iam::{own.id}:user/*", Effect="Deny"),
        allow("iam:Simulate*", own.root, Effect="Deny"),
    )
    request = {"Resource": own.key, "Actions": ["kms:Decrypt"], "Limit": 2}
    first = api.list_access(**request)
    assert [it["Results"] for it in first["Principals"]] == [[], []]
    [last] = api.list_access(**request, Marker=first["NextMarker"])["Principals"]
    assert (last["Arn"], len(last["Results"])) == (role, 1)
