"""A denied person learns the cause and whom to ask, and the Access tab omits nothing that its reader may know."""

import datetime
import json
import os
import re
import subprocess

import pytest
from access_api import AccessApi
from console_page import Console
from console_page import check_accessible_in_light_and_dark_and_narrow as check_accessible
from console_server import Account, Json, allow, deny, policy
from deployment import eventually
from playwright.sync_api import expect

AWAY = "eu-west-1"
DENY_ALL = "arn:aws:iam::aws:policy/AWSDenyAll"
TIME = r"\d{4}-\d\d-\d\dT[\d:]{8}Z"
# The type, name and default level of what is shared, with the page and the command that use it.
SAMPLES = [
    ("key", "files", "use", "keys/alias%2Ffiles", "key describe alias/files"),
    ("secret", "shop/db", "read", "secrets/shop%2Fdb", "secret get shop/db"),
    ("secret", "shop/*", "read", "shared/shop%2F*?type=secret", "secret list shop/"),
    ("parameter", "/shop/url", "read", "parameters/%2Fshop%2Furl", "parameter get /shop/url"),
    ("parameter", "/shop/*", "read", "shared/%2Fshop%2F*?type=parameter", "parameter list /shop"),
]


@pytest.fixture
def lead(account: Account) -> AccessApi:
    """The owner of a key, and of the secrets and parameters of the shop."""
    account.key("files")
    account.client("secretsmanager").create_secret(Name="shop/db", SecretString="x")
    account.client("ssm").put_parameter(Name="/shop/url", Value="x", Type="SecureString")
    credentials = account.user("lead")
    owned = {("key", "files"): ["use"], ("secret", "shop/*"): ["write", "delete"], ("parameter", "/shop/*"): ["write"]}
    for (kind, name), levels in owned.items():
        for level in [*levels, "share"]:
            account.access.allow("lead", kind, name, level)
    return AccessApi(account.server.endpoint, credentials)


def change(api: AccessApi, operation: str, principal: str, kind: str, name: str, **more: object) -> None:
    api._call(operation, {"Principal": principal, "Resources": [{"Type": kind, "Name": name}], **more})


def why(account: Account, caller: Json, kind: str, name: str, action: str) -> str:
    question: dict[str, object] = {"Type": kind, "Name": name, "Action": action}
    answer = AccessApi(account.server.endpoint, caller)._call("ExplainOwnDenial", question)
    return re.sub(TIME, "TIME", answer["Explanation"])


def why_unreadable(account: Account, caller: Json, name: str = "shop/db") -> str:
    return why(account, caller, "secret", name, "secretsmanager:GetSecretValue")


def wait_until_ended(account: Account, caller: Json, kind: str = "secret", name: str = "shop/db") -> None:
    """A change reaches the audit log after its response, and the answer does not wait long for it."""
    action = {"key": "kms:Encrypt", "secret": "secretsmanager:GetSecretValue", "parameter": "ssm:GetParameter"}[kind]
    eventually(lambda: "ended at" in why(account, caller, kind, name, action))


def attempt(account: Account, caller: Json, command: str) -> subprocess.CompletedProcess[str]:
    variables = {
        "AWS_ENDPOINT_URL": account.server.endpoint,
        "AWS_ACCESS_KEY_ID": caller["AccessKeyId"],
        "AWS_SECRET_ACCESS_KEY": caller["SecretAccessKey"],
        "AWS_SESSION_TOKEN": caller.get("SessionToken", ""),
    }
    words = [account.server.program, *command.split()]
    return subprocess.run(words, env=os.environ | variables, capture_output=True, text=True, check=False)


def run(account: Account, caller: Json, command: str, status: int = 1) -> str:
    done = attempt(account, caller, command)
    assert done.returncode == status, done
    return re.sub(TIME, "TIME", done.stderr if status else done.stdout)


@pytest.mark.long
def test_the_console_and_the_commands_say_that_a_share_has_ended_or_is_elsewhere(
    console: Console, account: Account, lead: AccessApi
) -> None:
    erin = account.user("erin")
    console.sign_in(erin, "home")
    for kind, name, level, view, command in SAMPLES:
        change(lead, "AllowAccess", "erin", kind, name)
        assert "Shared with you in us-east-1. Pass --region us-east-1." in run(
            account, erin, f"{command} --region {AWAY}"
        )
        console.page.goto(f"{console.url}#/{AWAY}/{view}")
        expect(console.alert).to_contain_text("Shared with you in us-east-1.")
        console.link("Open in us-east-1").click()
        expect(console.page).to_have_url(re.compile("#/us-east-1/"))
        console.settle()
        expect(console.alert).to_have_count(0)

        change(lead, "RevokeAccess", "erin", kind, name)
        wait_until_ended(account, erin, kind, name)
        remedy = f"Ask lead or an administrator for the level '{level}'."
        assert f"Your access from lead ended at TIME. {remedy}" in run(account, erin, command)
        console.open(view)
        expect(console.alert).to_contain_text(re.compile(rf"Your access from lead ended at .*\d\d:\d\d UTC\. {remedy}"))
        expect(console.button("Show reason")).to_have_count(0)
        if "*" not in name:
            console.go_to(name)
            expect(console.main).to_contain_text(re.compile(f"The {kind} (alias/)?{name}Your access from lead ended"))
            expect(console.main).not_to_contain_text("Nothing was found")
    check_accessible(console)


@pytest.mark.long
def test_the_answer_names_an_expiry_a_missing_level_and_a_restriction(account: Account, lead: AccessApi) -> None:
    erin = account.user("erin")
    change(lead, "AllowAccess", "erin", "secret", "shop/db", DurationSeconds=1)
    ended = "Your access from lead ended at TIME. Ask lead or an administrator for the level 'read'."
    eventually(lambda: why_unreadable(account, erin) == ended)

    change(lead, "AllowAccess", "erin", "secret", "shop/db")
    held = "Your access from lead has the level 'read', which does not include this call. Ask "
    for operation, remedy in {
        "PutSecretValue": "lead or an administrator for the level 'write'.",
        "RotateSecret": "an administrator for a policy that allows secretsmanager:RotateSecret",
    }.items():
        assert why(account, erin, "secret", "shop/db", f"secretsmanager:{operation}").startswith(held + remedy)

    blocked = "Your access from lead is blocked now by {}. Ask an administrator."
    account.iam.put_user_permissions_boundary(UserName="erin", PermissionsBoundary=DENY_ALL)
    assert why_unreadable(account, erin) == blocked.format("your permissions boundary")
    account.iam.delete_user_permissions_boundary(UserName="erin")
    key = account.key("closed", Policy=policy(allow("kms:*", Principal={"AWS": account.id})))
    account.client("secretsmanager").create_secret(Name="shop/closed", SecretString="x", KmsKeyId=key)
    change(lead, "AllowAccess", "erin", "secret", "shop/closed")
    refusal = allow("kms:Decrypt", Effect="Deny", Principal={"AWS": erin["Arn"]})
    account.kms.put_key_policy(KeyId=key, Policy=policy(allow("kms:*", Principal={"AWS": account.id}), refusal))
    assert blocked.format("a restriction on the KMS key of the secret") in run(account, erin, "secret get shop/closed")

    # A former owner is no longer the person to ask.
    change(account.access, "RevokeAccess", "lead", "secret", "shop/*", Shares={"Revoke": True})
    wait_until_ended(account, erin)
    assert why_unreadable(account, erin) == ended.replace("lead or ", "")


def test_nothing_is_revealed_about_what_was_never_shared_with_the_person(account: Account, lead: AccessApi) -> None:
    stranger = account.user("stranger")
    for kind, existing, missing, action in [
        ("key", "files", "other", "kms:Decrypt"),
        ("secret", "shop/db", "other/db", "secretsmanager:GetSecretValue"),
        ("secret", "shop/*", "other/*", "secretsmanager:ListSecrets"),
        ("parameter", "/shop/url", "/other/url", "ssm:PutParameter"),
    ]:
        assert why(account, stranger, kind, existing, action) == why(account, stranger, kind, missing, action)
    unknown = why_unreadable(account, stranger, "other/db")
    assert unknown.endswith("Ask its owner or an administrator for the level 'read'.")

    names = ("early", "leaver", "member", "late", "namesake", "renamed")
    people = {name: account.user(name, allow("sts:*")) for name in names}
    account.iam.create_group(GroupName="shop")
    for name in ("early", "leaver", "member"):
        account.iam.add_user_to_group(GroupName="shop", UserName=name)
    account.iam.remove_user_from_group(GroupName="shop", UserName="early")
    change(lead, "AllowAccess", "shop", "secret", "shop/db")
    account.iam.remove_user_from_group(GroupName="shop", UserName="leaver")
    wait_until_ended(account, people["leaver"])
    guest = account.client("sts", people["member"]).get_federation_token(Name="guest", Policy=policy(allow("s3:*")))
    assert "lead" not in why_unreadable(account, guest["Credentials"])
    change(lead, "RevokeAccess", "shop", "secret", "shop/db")
    account.iam.add_user_to_group(GroupName="shop", UserName="late")
    wait_until_ended(account, people["member"])
    change(lead, "AllowAccess", "namesake", "secret", "shop/db")
    account.access.remove_principal("namesake")
    account.iam.update_user(UserName="renamed", NewUserName="namesake")
    # The log has the changes in their order, so it then has all of the above.
    sts = account.client("sts", people["late"])
    session = sts.assume_role(RoleArn=account.role("batch"), RoleSessionName="night")["Credentials"]
    for operation in ("AllowAccess", "RevokeAccess"):
        change(lead, operation, "batch", "secret", "shop/db")
    wait_until_ended(account, session)
    for name in ("early", "late", "renamed"):
        assert why_unreadable(account, people[name]) == unknown, name


@pytest.mark.long
def test_an_ended_session_says_to_sign_in_again(console: Console, account: Account) -> None:
    erin = account.user("erin")
    session = account.client("sts", erin).get_session_token()["Credentials"]
    console.page.get_by_text("More options").click()
    console.field("Session token").fill(session["SessionToken"])
    console.sign_in(session, "home")
    account.access.revoke_sessions("user", "erin")
    assert "sign in again" in run(account, session, "secret get shop/db")
    console.page.reload()
    expect(console.heading).to_have_text("Sign in")
    expect(console.alert).to_contain_text("Sign in again")


@pytest.mark.long
def test_an_owner_sees_and_removes_a_share_that_is_blocked_now(
    console: Console, account: Account, lead: AccessApi
) -> None:
    owner = account.iam.create_access_key(UserName="lead")["AccessKey"]
    account.user("erin")
    account.iam.put_user_permissions_boundary(UserName="erin", PermissionsBoundary=DENY_ALL)
    console.sign_in(owner, "home")
    for kind, name, level, view, _ in SAMPLES:
        change(lead, "AllowAccess", "erin", kind, name)
        answer = json.loads(run(account, owner, f"access --{kind} {name} --json", 0))
        assert {(row["Principal"], row["Level"]) for row in answer["Blocked"]} == {("user/erin", level)}
        assert "user/erin" not in [row["Principal"] for row in answer["Access"]]
        console.open(view + ("&" if "?" in view else "?") + "tab=access")
        row = console.rows("Who has access").filter(has_text="user/erin")
        expect(row).to_contain_text(f"{level.title()} (blocked now)")
        expect(row).to_contain_text("AWSDenyAll")
        row.get_by_role("button", name="Remove").click()
        console.click("Remove access")
        expect(row).to_have_count(0)
    assert account.iam.list_user_policies(UserName="erin")["PolicyNames"] == []


@pytest.mark.usefixtures("lead")
@pytest.mark.long
def test_an_auditor_gets_the_rows_of_what_it_may_read(console: Console, account: Account) -> None:
    auditor = account.user("auditor")
    account.iam.attach_user_policy(UserName="auditor", PolicyArn="arn:aws:iam::aws:policy/SecurityAudit")
    console.sign_in(auditor, "home")
    for view in ("keys/alias%2Ffiles?", "secrets/shop%2Fdb?", "parameters/%2Fshop%2Furl?", "secrets?folder=shop/&"):
        console.open(f"{view}tab=access")
        row = console.rows("Who has access").filter(has_text="user/lead")
        expect(row).to_have_count(1)
        expect(row.get_by_role("button")).to_have_count(0)
    assert account.access.search_events(Outcome="denied")["Events"] == []

    keeper = account.user("keeper")
    only_keeper = policy(allow("kms:*", Principal={"AWS": keeper["Arn"]}))
    key = account.kms.create_key(Policy=only_keeper, BypassPolicyLockoutSafetyCheck=True)["KeyMetadata"]["KeyId"]
    assert key in run(account, account.root, "access keeper", 0)
    assert key not in run(account, auditor, "access keeper", 0)
    answer = run(account, auditor, f"access --key {key}", 0)
    assert "keeper" not in answer and "The list omits each key" in answer


@pytest.mark.long
def test_an_auditor_gets_the_rows_of_replicas_in_the_regions_that_it_may_review(
    console: Console, account: Account
) -> None:
    key = account.key("files", MultiRegion=True)
    account.kms.replicate_key(KeyId=key, ReplicaRegion=AWAY)
    account.user("erin", allow("kms:Decrypt"))
    auditor = account.user("auditor")
    account.iam.attach_user_policy(UserName="auditor", PolicyArn="arn:aws:iam::aws:policy/SecurityAudit")
    console.sign_in(auditor, "home")
    rows = console.rows("Who has access").filter(has_text="user/erin")
    for region, other in ((AWAY, "us-east-1"), ("us-east-1", AWAY)):
        console.page.goto(f"{console.url}#/{region}/keys/{key}?tab=access")
        expect(rows).to_contain_text(["user/erin", f"On the replica in {other}"])
    away = deny("kms:GetKeyPolicy", Condition={"StringEquals": {"aws:RequestedRegion": AWAY}})
    account.iam.put_user_policy(UserName="auditor", PolicyName="away", PolicyDocument=policy(away))
    console.open(f"keys/{key}?tab=access")
    expect(rows).to_have_count(1)
    expect(console.main).to_contain_text(f"you lack kms:GetKeyPolicy in {AWAY}")


@pytest.mark.long
def test_no_policy_is_blamed_for_a_rule_of_the_service(console: Console, account: Account) -> None:
    account.client("secretsmanager").create_secret(Name="shop/db", SecretString="x")
    console.sign_in(account.user("erin", allow("*")), "secrets/shop%2Fdb?tab=rotation")
    console.click("Turn on rotation")
    console.field("Rotation function").fill(f"arn:aws:lambda:us-east-1:{account.id}:function:missing")
    console.click("Save")
    expect(console.alert).to_contain_text("the function must be in a [[rotation]] table")
    expect(console.alert).not_to_contain_text("Ask an administrator")


@pytest.mark.long
def test_a_deleted_secret_stays_listed_with_the_end_of_its_recovery_window(
    console: Console, account: Account, lead: AccessApi
) -> None:
    owner = account.iam.create_access_key(UserName="lead")["AccessKey"]
    account.access.allow("lead", "secret", "shop/db")
    end = account.client("secretsmanager", owner).delete_secret(SecretId="shop/db", RecoveryWindowInDays=9)
    day = end["DeletionDate"].astimezone(datetime.UTC)
    shown = f"an be restored until {day:%b} {day.day}, {day:%Y, %H:%M} UTC"
    assert lead._call("ListOwnNames", {"Type": "secret", "Prefix": "shop/*"})["Names"] == []
    for caller in (owner, account.root):
        listed = attempt(account, caller, "secret list shop/")
        assert (listed.returncode, "shop/db" in listed.stdout) == (0, False)
        assert listed.stderr.split()[-5:] == ["DELETED", "RESTORABLE", "UNTIL", "shop/db", f"{day:%Y-%m-%dT%H:%M:%SZ}"]
    console.sign_in(owner, "home")
    for view in ("home", "shared/shop%2F*?type=secret", "secrets/shop%2Fdb"):
        console.open(view)
        expect(console.main).to_contain_text(shown)
    account.iam.put_user_policy(
        UserName="lead", PolicyName="list", PolicyDocument=policy(allow("secretsmanager:List*"))
    )
    console.open("secrets?folder=shop/&kind=secrets")
    expect(console.main).to_contain_text(shown)
