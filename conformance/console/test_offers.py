"""The console offers each kind of person only the pages and buttons that work for them."""

import json
import re
from dataclasses import dataclass, field

import alarms
import pytest
from authorities import Authority
from clients import refused
from console_page import Console
from console_server import Account, allow, policy
from console_tour import Tour
from playwright.sync_api import expect

SHOP = [("secret", "shop/*"), ("parameter", "/shop/*")]
# Pressing these would end the tour's own access, or needs an authenticator app or a rotation function.
SPARED = re.compile(r"/users/me\b|Switch to this role|Register MFA device|Turn on rotation")
# These buttons reach a check that the tour's input cannot pass.
REFUSALS = {
    "/trust Review changes": "There are no changes",
    "/policy Add$": "by name or ARN is invalid",
    "Delete policy": "more than one version",
}


@dataclass(frozen=True)
class Person:
    # Some of the buttons that they must get.
    buttons: set[str]
    managed_policy: str | None = None
    permissions: list[tuple[str, str, str]] = field(default_factory=list)


# A tour opens every page that the person can reach, so all but the key user's are long.
PEOPLE = {
    "administrator": Person({"Create user", "Add widget", "Give access", "Rotate now"}, "AdministratorAccess"),
    "auditor": Person({"Export CSV", "View"}, "SecurityAudit"),
    "key administrator": Person(
        {"Disable", "Enable", "Edit rotation", "Rotate now", "Revoke", "Schedule deletion", "Cancel key deletion"},
        "AWSKeyManagementServicePowerUser",
        [("key", alias, "administer") for alias in ("orders", "spare", "retired", "doomed")],
    ),
    "key user": Person({"Encrypt", "Sign"}, permissions=[("key", "orders", "use"), ("key", "release", "sign")]),
    "owner": Person(
        {"Give access", "Remove", "Create secret", "Delete secret", "Restore secret"},
        permissions=[(*each, level) for each in SHOP for level in ("write", "share")]
        + [("secret", "shop/*", "delete"), ("key", "orders", "share")],
    ),
    "writer": Person(
        {"Create secret", "Create parameter", "Load current value", "Replace without reading", "Make current"},
        permissions=[(*each, "write") for each in SHOP],
    ),
    # The level List shows the names of all secrets and parameters, also of those that stay closed.
    "reader": Person({"Reveal", "Copy", "View"}, permissions=[(*each, "list") for each in SHOP]),
}


def fill_account(account: Account) -> dict[str, str]:
    """Creates something for every page, and returns a valid value for each field that needs one."""
    orders, spare = account.key("orders"), account.key("spare")
    account.key("release", KeySpec="ECC_NIST_P256", KeyUsage="SIGN_VERIFY")
    account.kms.disable_key(KeyId=account.key("retired"))
    account.kms.schedule_key_deletion(KeyId=account.key("doomed"))
    secrets, ssm = account.client("secretsmanager"), account.client("ssm")
    for name in ("shop/db", "shop/old", "payroll/db"):
        secrets.create_secret(Name=name, SecretString="first", KmsKeyId=orders)
    secrets.put_secret_value(SecretId="shop/db", SecretString="second")
    secrets.delete_secret(SecretId="shop/old")
    for name in ("/shop/url", "/shop/url", "/payroll/url"):
        ssm.put_parameter(Name=name, Value="first", Type="SecureString", KeyId=orders, Overwrite=True)
    bob = account.user("bob", allow("kms:DescribeKey"))
    refused(account.client("kms", bob).list_keys, "AccessDeniedException")
    account.access.allow("bob", "secret", "shop/db")
    account.kms.create_grant(KeyId=orders, GranteePrincipal=bob["Arn"], Operations=["Decrypt"])
    account.role("job", allow("kms:DescribeKey"))
    for group in ("empty", "staff"):
        account.iam.create_group(GroupName=group)
    account.iam.create_user(UserName="carol")
    for member in ("bob", "carol"):
        account.iam.add_user_to_group(GroupName="staff", UserName=member)
    managed = account.iam.create_policy(PolicyName="names", PolicyDocument=policy(allow("kms:ListAliases")))
    account.iam.attach_user_policy(UserName="bob", PolicyArn=managed["Policy"]["Arn"])
    account.client("s3").create_bucket(Bucket=f"files-{account.id}")
    Authority.root(account.client("acm-pca")).issue()
    cloudwatch = account.client("cloudwatch")
    cloudwatch.put_metric_alarm(**alarms.alarm("busy"))
    widget = {"type": "text", "properties": {"markdown": "Shop"}}
    cloudwatch.put_dashboard(DashboardName="shop", DashboardBody=json.dumps({"widgets": [widget]}))
    names = ["Alarm name", "Dashboard name", "Policy name", "Role name", "Secret name", "Parameter name"]
    return dict.fromkeys(names, "UNIQUE") | {
        "Action": "kms:Decrypt",
        "Add to group: Group name": "empty",
        "Add user: User name": "bob",
        "Alias": "UNIQUE",
        "Decrypt": "",
        "Field name": "password",
        "Grantee principal": bob["Arn"],
        "Group name": "UNIQUE",
        "me": "",
        "Name": "payroll/db",
        "New key": spare,
        "Policy ARN": "arn:aws:iam::aws:policy/AWSCloudHSMReadOnlyAccess",
        "Policy document": policy(allow("kms:GetKeyPolicy")),
        "Principal": bob["Arn"],
        "Target key": spare,
        "Text": "UNIQUE",
        "Title": "Denied",
        "User name": "UNIQUE",
        "User, group or role": "role/job",
    }


def denials(account: Account) -> list[str]:
    events = account.access.search_events(Outcome="denied", Principal="me")["Events"]
    return [json.loads(event["CloudTrailEvent"])["errorMessage"] for event in events]


@pytest.mark.long
@pytest.mark.parametrize(
    "kind", [pytest.param(kind, marks=() if kind == "key user" else pytest.mark.long) for kind in PEOPLE]
)
@pytest.mark.timeout(600)
def test_every_linked_page_opens_and_every_button_works(console: Console, account: Account, kind: str) -> None:
    values, person, me = fill_account(account), PEOPLE[kind], account.user("me")
    if person.managed_policy:
        account.iam.attach_user_policy(UserName="me", PolicyArn=f"arn:aws:iam::aws:policy/{person.managed_policy}")
    for permission in person.permissions:
        account.access.allow("me", *permission)
    console.page.context.grant_permissions(["clipboard-write"])
    console.sign_in(me, "home")
    tour = Tour(console)
    tour.follow_links()
    assert (tour.problems, denials(account)) == ([], [])
    assert person.buttons <= {label for _, label in tour.buttons}
    tour.press_buttons(values, SPARED)
    unexpected = [
        (place, problem)
        for place, problem in tour.problems
        if not any(re.search(button, place) and text in problem for button, text in REFUSALS.items())
    ]
    assert (unexpected, denials(account)) == ([], [])


def test_a_writer_edits_a_parameter_without_listing_and_keeps_its_settings(console: Console, account: Account) -> None:
    ssm, me = account.client("ssm"), account.user("me")
    settings = {"Type": "SecureString", "KeyId": account.key("orders"), "Description": "Shop", "Tier": "Advanced"}
    ssm.put_parameter(Name="/shop/url", Value="first", **settings)
    account.access.allow("me", "parameter", "/shop/*", "write")
    console.sign_in(me, "parameters/%2Fshop%2Furl")
    console.link("Edit value").click()
    console.click("Load current value")
    ssm.put_parameter(Name="/shop/url", Value="theirs", Overwrite=True)
    console.field("Text").fill("mine")
    console.click("Save")
    expect(console.alert).to_contain_text("Someone else has changed this parameter")
    console.click("Compare with their version", "Save")
    expect(console.flash).to_contain_text("Saved a new version.")
    assert ssm.get_parameter(Name="/shop/url", WithDecryption=True)["Parameter"]["Value"] == "mine"
    assert ssm.describe_parameters()["Parameters"][0].items() >= settings.items()
    assert denials(account) == []


@pytest.mark.long
def test_a_closed_part_causes_no_denial_and_opens_once_it_is_allowed(console: Console, account: Account) -> None:
    account.client("s3").create_bucket(Bucket=f"files-{account.id}")
    here = {"StringEquals": {"aws:RequestedRegion": "us-east-1"}}
    me = account.user("me", allow("s3:ListAllMyBuckets", "s3:GetEncryptionConfiguration", Condition=here))
    console.sign_in(me, f"buckets/files-{account.id}")
    expect(console.alert).to_contain_text(["s3:GetBucketPublicAccessBlock", "s3:GetBucketPolicy"])
    account.iam.put_user_policy(UserName="me", PolicyName="more", PolicyDocument=policy(allow("s3:GetBucketPolicy")))
    console.button("Retry").last.click()
    expect(console.main).to_contain_text("No bucket policy")
    console.page.get_by_role("button", name="Region:").click()
    console.page.get_by_role("link", name="eu-west-1").click()
    expect(console.heading).to_have_text("Home")
    assert denials(account) == []
