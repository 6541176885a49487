"""Owners who have no IAM permission, what they leave behind, and the review of unused access."""

import datetime
import time
from collections.abc import Callable
from pathlib import Path

import pytest
from access_api import AccessApi
from clients import refused
from console_page import Console
from console_page import check_accessible_in_light_and_dark_and_narrow as check_accessible
from console_server import Account, Json, allow, policy
from periods import start_period
from playwright.sync_api import Locator, expect

HOUR = 3600
FOLDER = "shared/billing%2F*?type=secret"
SECRET = "secrets/billing%2Fdb"
# The server ends a review with its first page unless the log is long, so the worker adds a page before it.
ADD_A_PAGE = """{
  const send = fetch;
  self.fetch = async (url, request) => {
    const body = await new Response(request.body).text();
    if (!body.includes("StartTime") || body.includes("second page")) return send(url, request);
    const lists = { Warnings: [], NotReviewed: [], Findings: [], Undetermined: [] };
    return Response.json({ RecordCount: 1, ...lists, NextMarker: "second page" });
  };
}"""


@pytest.fixture
def lead(account: Account) -> Json:
    """A user without permissions, in an account with two secrets."""
    for name in ("billing/db", "billing/api"):
        account.client("secretsmanager").create_secret(Name=name, SecretString="x")
    return account.user("lead")


def give(api: AccessApi, principal: str, kind: str, name: str, *levels: str, **more: object) -> None:
    resources = [{"Type": kind, "Name": name, "Level": level} for level in levels]
    api._call("AllowAccess", {"Principal": principal, "Resources": resources, **more})


def as_user(account: Account, user: Json) -> AccessApi:
    return AccessApi(account.server.endpoint, user)


def options(console: Console, label: str) -> Locator:
    return console.field(label).locator("option")


def row(console: Console, name: str) -> Locator:
    return console.rows("Who has access").filter(has=console.page.locator("td:first-child", has_text=name))


def check_nothing_denied(console: Console, account: Account) -> None:
    assert console.alert.count() == 0
    assert account.access.search_events(Outcome="denied", Principal="lead")["Events"] == []


@pytest.mark.long
@pytest.mark.parametrize(
    ("kind", "name", "level", "view", "offered"),
    [
        ("secret", "billing/*", "write", FOLDER, ["Read", "Read and write"]),
        pytest.param(
            "parameter", "/billing/*", "read", "shared/%2Fbilling%2F*?type=parameter", ["Read"], marks=pytest.mark.long
        ),
        pytest.param(
            "parameter",
            "/billing/*",
            "write",
            "parameters/%2Fbilling%2Furl",
            ["Read", "Read and write"],
            marks=pytest.mark.long,
        ),
        pytest.param(
            "key",
            "billing",
            "use",
            "keys/alias%2Fbilling",
            ["Use", "Encrypt only", "Decrypt only"],
            marks=pytest.mark.long,
        ),
    ],
)
def test_an_owner_gives_reviews_and_removes_without_a_denied_call(
    console: Console, account: Account, lead: Json, kind: str, name: str, level: str, view: str, offered: list[str]
) -> None:
    erin, key = account.user("erin"), account.key("billing")
    account.client("ssm").put_parameter(Name="/billing/url", Value="x", Type="String")
    account.iam.create_group(GroupName="staff")
    account.role("batch")
    give(account.access, "lead", kind, name, level, "share")
    calls: dict[str, tuple[Callable[..., object], Json]] = {
        "secret": (account.client("secretsmanager", erin).get_secret_value, {"SecretId": "billing/db"}),
        "parameter": (account.client("ssm", erin).get_parameter, {"Name": "/billing/url"}),
        "key": (account.client("kms", erin).encrypt, {"KeyId": key, "Plaintext": b"x"}),
    }
    call, arguments = calls[kind]
    console.sign_in(lead, view)
    console.click("Give access")
    expect(options(console, "Access")).to_have_text(offered)
    expect(console.rows("Suggestions").locator("td:first-child")).to_have_text(
        ["user/erin", "group/staff", "role/batch"]
    )
    console.click("Select user/erin", "Give access")
    call(**arguments)

    console.page.get_by_role("tab", name="Access").click()
    expect(console.rows("Who used it").filter(has_text="user/erin")).to_have_count(1)
    expect(row(console, "user/erin")).to_contain_text("given to user/erin by user/lead")
    expect(row(console, "user/lead")).to_contain_text("given to user/lead by the root user")
    panel = console.page.get_by_role("tabpanel")
    expect(panel.get_by_role("link").or_(panel.get_by_role("button", name="Remove Share"))).to_have_count(0)
    row(console, "user/erin").get_by_role("button", name="Remove").click()
    expect(console.dialog).to_contain_text("Removes:")
    expect(console.dialog).not_to_contain_text("inline policy")
    console.click("Remove access")
    refused(call, "AccessDeniedException", **arguments)
    check_nothing_denied(console, account)


@pytest.mark.long
def test_an_owner_is_offered_only_what_an_administrator_gave_and_for_no_longer(
    console: Console, account: Account, lead: Json
) -> None:
    other, erin = account.user("other"), account.user("erin")
    account.client("secretsmanager").create_secret(Name="billing-old/db", SecretString="x")
    give(account.access, "other", "secret", "billing/*", "write", "share")
    give(as_user(account, other), "lead", "secret", "billing/*", "write")
    give(account.access, "lead", "secret", "billing/*", "list", "delete", "share")
    give(account.access, "lead", "secret", "billing/*", "write", DurationSeconds=8 * HOUR)
    give(account.access, "lead", "secret", "billing-old/db", "read")
    console.sign_in(lead, "secrets/billing-old%2Fdb")
    expect(console.button("Give access").or_(console.page.get_by_role("tab", name="Access"))).to_have_count(0)
    console.open("secrets?folder=billing/&tab=access")
    expect(options(console, "Prefix")).to_have_text(["The secrets in billing/*"])

    console.open(SECRET)
    console.click("Give access")
    expect(options(console, "Access")).to_have_text(["Read", "Read and write", "Delete and restore"])
    expect(options(console, "Ends").first).to_have_text("Never")
    console.field("Access").select_option("write")
    expect(options(console, "Ends")).to_have_text(["After 1 hour", "After 7 hours"])
    console.click("Select user/erin", "Give access")
    expect(row(console, "user/erin")).to_contain_text("Read and write on secret billing/db")
    expect(row(console, "user/lead")).to_contain_text("Delete and restore on the secrets in billing/*")
    [given] = as_user(account, erin)._call("DescribeOwnAccess", {})["Permissions"]
    assert (given["Level"], round((given["Expires"] - time.time()) / HOUR)) == ("write", 7)
    check_nothing_denied(console, account)


def test_removing_a_shared_permission_keeps_that_of_an_administrator(
    console: Console, account: Account, lead: Json
) -> None:
    erin = account.user("erin")
    give(account.access, "lead", "secret", "billing/*", "write", "share")
    for giver in (account.access, as_user(account, lead)):
        give(giver, "erin", "secret", "billing/db", "read")
    console.sign_in(lead, f"{SECRET}?tab=access")
    console.click("Remove Read on secret billing/db from user/erin, shared by user/lead", "Remove access")
    expect(console.flash.locator(".warning")).to_contain_text("access may remain")
    expect(row(console, "user/erin").get_by_role("button")).to_have_count(1)
    expect(row(console, "user/erin")).to_contain_text("by the root user")
    account.client("secretsmanager", erin).get_secret_value(SecretId="billing/db")

    expect(console.main.get_by_role("link")).to_have_text(["Home", "Edit value"])
    expect(console.page.get_by_role("tab")).to_have_text(["How to use", "Versions", "Access", "Tags"])
    console.open(f"{SECRET}?tab=tags")
    expect(console.page.get_by_role("tabpanel").get_by_role("button")).to_have_count(0)
    check_nothing_denied(console, account)


@pytest.mark.long
@pytest.mark.parametrize(
    ("kind", "name", "level", "view"),
    [("secret", "billing/db", "read", SECRET), ("key", "billing", "use", "keys/alias%2Fbilling")],
)
def test_an_owner_who_cannot_use_a_resource_can_neither_give_nor_remove_access(
    console: Console, account: Account, lead: Json, kind: str, name: str, level: str, view: str
) -> None:
    account.key("billing")
    account.user("erin")
    give(account.access, "lead", kind, name, "share")
    give(account.access, "erin", kind, name, level)
    console.sign_in(lead, view)
    expect(console.button("Give access").or_(console.alert)).to_have_count(0)
    expect(row(console, "user/erin")).to_be_visible()
    expect(row(console, "user/erin").get_by_role("button", name="Remove")).to_have_count(0)


@pytest.mark.long
@pytest.mark.parametrize("way", ["revoke", "delete", "policy"])
def test_an_ownership_ends_only_with_a_choice_about_its_shares(
    console: Console, account: Account, lead: Json, way: str, tmp_path: Path
) -> None:
    users = {name: account.user(name) for name in ("erin", "heir")}
    give(account.access, "lead", "secret", "billing/*", "write")
    console.sign_in(account.root, "users/lead?tab=access")
    console.click("Give access")
    console.field("Name").fill("billing/*")
    console.field("Access").select_option(label="Share")
    console.click("Review")
    expect(console.dialog).to_contain_text("Share makes an owner")
    console.click("Give access")
    give(as_user(account, lead), "erin", "secret", "billing/db", "read")
    for level in ("read", "share"):
        give(account.access, "heir", "secret", "billing/*", level)

    if way == "revoke":
        console.click("Remove Share on the secrets in billing/* from user/lead")
    elif way == "delete":
        console.click("Delete user")
        console.field("Confirm the name").fill("lead")
    else:
        console.open("users/lead?tab=permissions")
        console.click("Delete strongroom-access", "Delete inline policy")
    expect(console.dialog).to_contain_text("user/erin: secret billing/db (read)")
    console.page.screenshot(path=tmp_path / "shares.png")
    check_accessible(console)
    read = account.client("secretsmanager", users["erin"]).get_secret_value
    if way == "delete":
        console.field("Shared permissions").select_option(label="Hand them to another owner")
        console.field("New owner").fill("erin")
        console.click("Delete user")
        expect(console.alert).to_contain_text("The change cannot be made")
        console.field("New owner").fill("heir")
        console.click("Delete user")
        expect(console.flash).to_contain_text("Deleted lead")
        read(SecretId="billing/db")
        assert "SharedBy" + account.iam.get_user(UserName="heir")["User"]["UserId"] in str(
            account.iam.get_user_policy(UserName="erin", PolicyName="strongroom-access")
        )
    else:
        console.field("Shared permissions").select_option(label="Revoke them")
        console.click(*(["Review", "Remove access"] if way == "revoke" else ["Delete inline policy"]))
        expect(console.dialog).to_have_count(0)
        refused(read, "AccessDeniedException", SecretId="billing/db")


@pytest.mark.long
def test_a_user_s_page_shows_the_findings_of_the_server_s_review(
    console: Console, account: Account, lead: Json, tmp_path: Path
) -> None:
    secrets, colleague = account.client("secretsmanager"), account.user("erin")
    for name in ("used", "timed", "team"):
        secrets.create_secret(Name=name, SecretString="x")
    account.iam.create_group(GroupName="staff")
    for name in ("lead", "erin"):
        account.iam.add_user_to_group(GroupName="staff", UserName=name)
    give(account.access, "staff", "secret", "team", "read")
    give(account.access, "lead", "secret", "billing/*", "write")
    give(account.access, "lead", "secret", "other/*", "share", Future=True)
    give(account.access, "lead", "secret", "timed", "read", DurationSeconds=HOUR)
    for region in ("us-east-1", "eu-west-1"):
        give(AccessApi(account.server.endpoint, account.id, region), "lead", "secret", "used", "read", Future=True)
    since = start_period()
    for user, name in [(lead, "used"), (lead, "billing/db"), (colleague, "team")]:
        account.client("secretsmanager", user).get_secret_value(SecretId=name)
    console.sign_in(account.root)
    console.open("users/lead?tab=access")
    expect(console.rows("Permissions").filter(has_text="the audit log may lack its uses")).to_have_count(3)
    expect(console.main.get_by_role("button", name="Narrow")).to_have_count(0)
    console.open("users")
    console.start_reviews_at(since)
    console.run_in_worker(ADD_A_PAGE)
    console.open("users/lead?tab=access")
    cells = [each.locator("td").all_inner_texts() for each in console.rows("Permissions").all()]
    assert sorted((name.split()[0], level, use.splitlines()[0]) for name, level, _, _, _, use, _ in cells) == [
        ("billing/*", "Read and write", "Only partly used"),
        ("other/*", "Share", "Not reviewed"),
        ("team", "Read", "Not used by user/lead, but by other members of the group"),
        ("timed", "Read", "Not used"),
        ("used", "Read", "No finding"),
        ("used", "Read", "See eu-west-1"),
    ]
    start = datetime.datetime.fromisoformat(since).timestamp()
    review = account.access._call("ListUnusedAccess", {"Principal": "lead", "StartTime": start})
    for text in [*review["NotReviewed"], "secret used (read) in eu-west-1", "other/* (share)"]:
        expect(console.main).to_contain_text(text)
    console.page.screenshot(path=tmp_path / "unused.png", full_page=True)
    check_accessible(console)

    for subject, is_used in [("Read on secret timed", False), ("Read and write on the secrets in billing/*", True)]:
        console.click(f"Remove {subject} from user/lead")
        expect(console.dialog.get_by_text("This permission is in use")).to_have_count(int(is_used))
        console.click("Cancel")
    console.click("Narrow Read and write on the secrets in billing/* of user/lead", "Narrow access")
    expect(console.flash).to_contain_text("user/lead now has: Read on secret billing/db.")
    secrets = account.client("secretsmanager", lead)
    secrets.get_secret_value(SecretId="billing/db")
    refused(secrets.get_secret_value, "AccessDeniedException", SecretId="billing/api")


@pytest.mark.long
def test_an_answer_with_only_names_is_not_shown_as_no_permissions(
    console: Console, account: Account, lead: Json
) -> None:
    give(account.access, "lead", "secret", "billing/*", "write", "share")
    document = policy(allow("iam:GetUser", "iam:List*", "strongroom:ListPrincipals"))
    account.iam.put_user_policy(UserName="lead", PolicyName="more", PolicyDocument=document)
    console.sign_in(lead, "users/lead?tab=access")
    expect(console.page.get_by_role("tabpanel")).to_contain_text("You may see only the name")
