"""The table of who has access: its order, its routes, and the buttons around it. boto3 checks each result."""

import pytest
from access_api import AccessApi
from clients import refused
from console_example import MARKUP, Example
from console_page import Console
from console_page import check_accessible_in_light_and_dark_and_narrow as check_accessible
from console_server import Account, allow, deny, policy
from playwright.sync_api import Locator, expect

TABLE = "Who has access"
REPLICA_REGION = "eu-west-1"
# More than the first response covers.
USER_COUNT = 60
REVIEW = allow("kms:Describe*", "kms:Get*", "kms:List*", "iam:Get*", "iam:List*", "iam:Simulate*", "strongroom:List*")
FAIL_OUTSIDERS_ONCE = """{
  const send = fetch;
  self.fetch = async (url, request) => {
    if (!(await new Response(request.body).text()).includes("IncludeOthers")) return send(url, request);
    self.fetch = send;
    throw new TypeError("offline");
  };
}"""


def names(console: Console) -> Locator:
    return console.rows(TABLE).locator("td:first-child")


def row(console: Console, name: str) -> Locator:
    return console.rows(TABLE).filter(has=console.page.locator("td:first-child", has_text=name))


def removals(scope: Locator) -> Locator:
    return scope.get_by_role("button", name="Remove")


@pytest.mark.long
def test_a_key_has_one_table_with_every_route(console: Console, example: Example) -> None:
    console.sign_in(example.root, f"keys/{example.orders}?tab=access")
    expect(console.page.get_by_role("tabpanel").get_by_role("heading", level=2)).to_have_text([TABLE, "Who used it"])
    for name, text in [
        ("Account 210987654321", "Decrypt"),
        ("role/nightly-backup", "grant"),
        ("role/orders-api", "kms:Encrypt"),
        ("user/alice", "By assuming role/nightly-backup"),
        ("user/dave", "depends on"),
    ]:
        expect(row(console, name)).to_contain_text(text, ignore_case=True)
    expect(row(console, "user/alice").locator("td").nth(1)).to_have_text("Use Administer")
    expect(row(console, "carol")).to_have_count(0)
    assert console.main.inner_text().count("210987654321") == 1
    check_accessible(console)
    console.link("Explain a call").click()
    expect(console.field("Resource")).to_have_value(example.describe(example.orders)["Arn"])


@pytest.mark.long
def test_all_responses_are_sorted_and_searched_together(console: Console, account: Account) -> None:
    key = account.key("orders")
    account.iam.create_group(GroupName="staff")
    account.access.allow("staff", "key", "orders")
    users = [f"u{number}" for number in range(USER_COUNT)]
    for name in reversed(users):
        account.iam.create_user(UserName=name)
        account.iam.add_user_to_group(GroupName="staff", UserName=name)
    account.role("batch", allow("kms:Decrypt"))
    console.sign_in(account.root, f"keys/{key}?tab=access")
    expected = ["role/batch", "Root user", *(f"user/{name}" for name in users)]
    for start in range(0, len(expected), 20):
        expect(names(console)).to_have_text(expected[start : start + 20])
        console.page.get_by_role("button", name="Next page").first.click(force=True)
    console.field("Search principals").fill("U5")
    expect(names(console)).to_have_text([name for name in expected if "u5" in name])
    console.field("Search principals").fill(MARKUP)
    expect(console.main).to_contain_text(f"Nothing matches “{MARKUP}”")


@pytest.mark.long
def test_a_failure_is_no_empty_table(console: Console, account: Account) -> None:
    key = account.key("orders")
    console.sign_in(account.root)
    console.run_in_worker(FAIL_OUTSIDERS_ONCE)
    console.open(f"keys/{key}?tab=access&search=nobody")
    expect(console.alert).to_contain_text("The server is unreachable")
    expect(console.main).not_to_contain_text("No matches")
    console.click("Retry")
    expect(console.main).to_contain_text("No matches")


@pytest.mark.long
def test_single_operations_and_conditional_grants_count_as_access(console: Console, account: Account) -> None:
    key = account.key("orders")
    account.user("mover", allow("kms:ReEncryptFrom"))
    account.user("stamper", allow("kms:GenerateMac"))
    constraints = {"EncryptionContextSubset": {"app": "shop"}}
    grantee = account.user("shop")["Arn"]
    account.kms.create_grant(KeyId=key, GranteePrincipal=grantee, Operations=["Decrypt"], Constraints=constraints)
    console.sign_in(account.root, f"keys/{key}?tab=access")
    expect(names(console)).to_have_text(["Root user", "user/mover", "user/shop", "user/stamper"])
    expect(row(console, "mover")).to_contain_text("Only kms:ReEncryptFrom")
    expect(row(console, "shop")).to_contain_text("depends on")
    expect(row(console, "stamper").locator("td").nth(1)).to_have_text("GenerateMac")


@pytest.mark.long
def test_principals_that_are_not_evaluated_are_still_listed(console: Console, account: Account) -> None:
    account.role("batch")
    sessions = [f"arn:aws:sts::{account.id}:{name}" for name in ("assumed-role/batch/job", "federated-user/guest")]
    statements = [allow("kms:*", Principal={"AWS": principals}) for principals in (account.id, sessions)]
    key = account.key("orders", Policy=policy(*statements))
    protected = deny("iam:*", Resource=account.user("boss")["Arn"])
    console.sign_in(account.user("alice", allow("*"), protected), f"keys/{key}?tab=access")
    expect(names(console)).to_contain_text([*sessions, "Principals that you may not evaluate"])
    expect(console.main).to_contain_text("The list omits principals")

    account.iam.put_user_policy(UserName="alice", PolicyName="less", PolicyDocument=policy(deny("kms:ListGrants")))
    console.open(f"keys/{key}?tab=access")
    expect(console.main).to_contain_text("The table omits other accounts in us-east-1")
    expect(console.main).to_contain_text(f"also admits {sessions[1]}")
    assert console.alert.count() == 0


@pytest.mark.long
def test_a_role_s_permission_is_removed_only_in_the_role_s_row(console: Console, account: Account) -> None:
    account.client("secretsmanager").create_secret(Name="database", SecretString="x")
    partner = Account(account.server)
    partner.kms.list_keys()
    trust = policy({"Effect": "Allow", "Principal": {"AWS": [account.id, partner.id]}, "Action": "sts:AssumeRole"})
    account.iam.create_role(RoleName="batch", AssumeRolePolicyDocument=trust)
    account.user("erin", allow("sts:AssumeRole"))
    account.access.allow("batch", "secret", "database")
    console.sign_in(account.root, "secrets/database?tab=access")
    expect(names(console)).to_have_text([f"Account {partner.id}", "role/batch", "Root user", "user/erin"])
    for name in ("user/erin", partner.id):
        expect(row(console, name).locator("td").last).to_have_text("By assuming role/batch")
    expect(removals(console.main)).to_have_count(1)
    console.click("Remove Read on secret database from role/batch", "Remove access")
    expect(names(console)).to_have_text(["Root user"])


def test_a_replica_has_its_own_rows_buttons_and_events(console: Console, account: Account) -> None:
    key, erin = account.key("orders", MultiRegion=True), account.user("erin")
    replica = account.kms.replicate_key(KeyId=key, ReplicaRegion=REPLICA_REGION)["ReplicaKeyMetadata"]["Arn"]
    here, there = account.client("kms", erin), account.client("kms", erin, REPLICA_REGION)
    partner, remote = Account(account.server), account.client("kms", region=REPLICA_REGION)
    partner.kms.list_keys()
    remote.create_grant(KeyId=key, GranteePrincipal=f"arn:aws:iam::{partner.id}:root", Operations=["Decrypt"])
    for region in ("us-east-1", REPLICA_REGION):
        AccessApi(account.server.endpoint, account.id, region).allow("erin", "key", key)
    there.encrypt(KeyId=key, Plaintext=b"x")
    console.sign_in(account.root, f"keys/{key}?tab=access")
    elsewhere = f"On the replica in {REPLICA_REGION}"
    expect(names(console)).to_have_text(
        [f"Account {partner.id}{elsewhere}", "Root user", f"Root user{elsewhere}", "user/erin", f"user/erin{elsewhere}"]
    )
    removals(row(console, f"user/erin{elsewhere}")).click()
    expect(console.dialog).to_contain_text(f"Remove access of user/erin in {REPLICA_REGION}")
    console.click("Remove access")
    refused(there.encrypt, "AccessDeniedException", KeyId=key, Plaintext=b"x")
    here.encrypt(KeyId=key, Plaintext=b"x")

    for view in (f"keys/{key}?tab=access", f"keys/{key}?tab=activity", "audit?resource=alias/orders"):
        console.open(view)
        expect(console.main).to_contain_text("The events of replicas are in their own Regions")
    console.link(f"Events in {REPLICA_REGION}").click()
    expect(console.field("Key or resource")).to_have_value(replica)
    expect(console.rows("Events").filter(has_text="user/erin").filter(has_text="Success")).to_contain_text("Encrypt")


@pytest.mark.long
def test_a_reviewer_is_offered_no_change_of_access(console: Console, account: Account) -> None:
    key = account.key("orders")
    account.user("erin")
    account.access.allow("erin", "key", "orders")
    console.sign_in(account.user("alice", REVIEW), f"keys/{key}?tab=access")
    expect(row(console, "user/erin")).to_contain_text("given to user/erin")
    expect(removals(console.main).or_(console.button("Give access"))).to_have_count(0)
    expect(console.link("Explain a call")).to_have_count(0)
    assert account.access.search_events(Outcome="denied")["Events"] == []

    account.iam.put_user_policy(UserName="alice", PolicyName="less", PolicyDocument=policy(deny("strongroom:*")))
    console.open(f"keys/{key}?tab=access")
    expect(console.page.get_by_role("tab", name="Access")).to_have_count(0)


@pytest.mark.long
def test_a_change_of_access_is_offered_only_with_its_permissions_in_iam(console: Console, account: Account) -> None:
    key, erin = account.key("orders"), account.user("erin")
    account.user("frank")
    for name in ("erin", "frank"):
        account.access.allow(name, "key", "orders")
    console.sign_in(account.user("alice", REVIEW, allow("strongroom:*")), f"keys/{key}?tab=access")
    expect(row(console, "user/erin")).to_be_visible()
    expect(removals(console.main).or_(console.button("Give access"))).to_have_count(0)

    of_erin = policy(allow("iam:PutUserPolicy", "iam:DeleteUserPolicy", Resource=erin["Arn"]))
    account.iam.put_user_policy(UserName="alice", PolicyName="more", PolicyDocument=of_erin)
    console.open(f"keys/{key}?tab=access")
    expect(console.button("Give access")).to_be_visible()
    expect(removals(console.main)).to_have_count(1)
    removals(row(console, "user/erin")).click()
    console.click("Remove access")
    refused(account.client("kms", erin).encrypt, "AccessDeniedException", KeyId=key, Plaintext=b"x")


@pytest.mark.parametrize(
    ("view", "menu", "action", "item"),
    [
        ("keys/alias%2Forders", "Key actions", "kms:DisableKey", "Disable"),
        ("secrets/orders", "Secret actions", "secretsmanager:DeleteSecret", "Delete secret"),
        ("parameters/%2Forders", "Parameter actions", "ssm:DeleteParameter", "Delete parameter"),
    ],
)
@pytest.mark.long
def test_a_page_offers_only_the_changes_that_are_allowed(
    console: Console, account: Account, view: str, menu: str, action: str, item: str
) -> None:
    key = account.key("orders")
    account.client("secretsmanager").create_secret(Name="orders", SecretString="x")
    account.client("ssm").put_parameter(Name="/orders", Value="x", Type="String")
    alice = account.user("alice", REVIEW, allow("secretsmanager:Describe*", "secretsmanager:List*", "ssm:Describe*"))
    account.kms.create_grant(KeyId=key, Name="backup", GranteePrincipal=alice["Arn"], Operations=["Decrypt"])
    console.sign_in(alice)
    for tab in ("policy", "grants", "access"):
        console.open(f"{view}?tab={tab}")
        for label in (menu, "Edit value", "Edit key policy", "Create grant", "Revoke backup"):
            expect(console.button(label).or_(console.link(label))).to_have_count(0)

    account.iam.put_user_policy(UserName="alice", PolicyName="more", PolicyDocument=policy(allow(action)))
    console.open(f"{view}?tab=access")
    console.click(menu)
    expect(console.main.locator(".menu > *")).to_have_text([item])


@pytest.mark.parametrize("kind", ["role", "federated"])
@pytest.mark.long
def test_a_session_is_offered_what_its_session_policy_leaves(console: Console, account: Account, kind: str) -> None:
    key, sts = account.key("orders"), account.client("sts", account.user("alice", allow("*")))
    limit = policy(allow("*"), deny("kms:DisableKey"))
    if kind == "role":
        session = sts.assume_role(RoleArn=account.role("admin", allow("*")), RoleSessionName="alice", Policy=limit)
    else:
        session = sts.get_federation_token(Name="guest", Policy=limit)
    console.page.get_by_text("More options").click()
    console.field("Session token").fill(session["Credentials"]["SessionToken"])
    console.sign_in(session["Credentials"], f"keys/{key}")
    console.click("Key actions")
    expect(console.main.locator(".menu > *")).to_have_text(["Edit description", "Replace key", "Schedule key deletion"])
