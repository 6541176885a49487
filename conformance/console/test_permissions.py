"""Explanations, the event history, and secret values."""

import datetime

import pytest
from clients import refused
from console_example import MARKUP, Example
from console_page import Console
from console_server import Account, allow, policy
from playwright.sync_api import expect


@pytest.mark.long
def test_a_denied_call_links_to_its_explanation(console: Console, example: Example) -> None:
    console.sign_in(example.root, "audit")
    console.field("Principal").fill("dave")
    console.field("Result").select_option("denied")
    console.link("Explain why Decrypt was denied").click()
    expect(console.main).to_contain_text("Explicitly denied")
    expect(console.main).to_contain_text("OnlyOrders")
    expect(console.main).to_contain_text(f"kms:EncryptionContext:app: billing{MARKUP}")
    console.link("Try another request").click()
    expect(console.field("Value").last).to_have_value(f"billing{MARKUP}")
    console.field("Value").last.fill(f"orders{MARKUP}")
    console.click("Explain")
    expect(console.main.get_by_text("Allowed", exact=True)).to_be_visible()
    console.page.go_back()
    expect(console.main).to_contain_text("Still denied")
    console.page.go_back()
    expect(console.field("Principal")).to_have_value("dave")


@pytest.mark.long
def test_an_explanation_says_first_if_it_is_outdated_or_not_recorded(console: Console, account: Account) -> None:
    refused(account.client("kms", account.user("bob")).list_keys, "AccessDeniedException")
    account.iam.put_user_policy(UserName="bob", PolicyName="p", PolicyDocument=policy(allow("kms:ListKeys")))
    role = f"arn:aws:iam::{account.id}:role/any"
    refused(account.client("sts").assume_role, "AccessDenied", RoleArn=role, RoleSessionName="root")
    console.sign_in(account.root)
    for name, first, second in [
        ("ListKeys", "The outcome would differ today", "No identity-based policy allows it"),
        ("AssumeRole", "This denial cannot be reconstructed", "Roles may not be assumed by root accounts"),
    ]:
        console.open(f"audit?operation={name}")
        console.link(f"Explain why {name} was denied").click()
        expect(console.main.locator(".notice")).to_contain_text([first, second])
        expect(console.main.locator(".notice.success")).to_have_count(0)


@pytest.mark.long
def test_the_history_hides_only_the_console_s_own_reads(console: Console, account: Account) -> None:
    key = account.key("orders")
    refused(account.client("kms", account.user("bob")).list_keys, "AccessDeniedException")
    console.sign_in(account.root, f"keys/{key}")
    console.open("audit?attribute=EventSource&value=kms.amazonaws.com")
    names = console.rows("Events").locator("td:first-child a")
    assert names.all_inner_texts() == ["ListKeys", "CreateAlias", "CreateKey"]
    console.field("Show the console's own read calls").check()
    expect(names.filter(has_text="GetKeyLastUsage")).to_have_count(1)
    account.kms.encrypt(KeyId=key, Plaintext=b"x")
    console.open("audit?resource=alias/orders")
    assert sorted(names.all_inner_texts()) == ["CreateAlias", "CreateKey", "Encrypt"]
    console.field("Time range").select_option("custom")
    console.field("To").fill(f"{datetime.datetime.now(datetime.UTC) - datetime.timedelta(hours=1):%Y-%m-%dT%H:%M}")
    console.click("Search")
    expect(console.main).to_contain_text("No events")


@pytest.mark.long
def test_the_history_combines_its_filters_on_the_server(console: Console, account: Account) -> None:
    orders, other = account.key("orders"), account.key("other")
    bob = account.client("kms", account.user("bob"))
    for kms, key in [(bob, orders), (bob, other), (account.client("kms", account.user("eve")), orders)]:
        refused(kms.encrypt, "AccessDeniedException", KeyId=key, Plaintext=b"x")
    refused(bob.describe_key, "AccessDeniedException", KeyId=orders)
    account.kms.encrypt(KeyId=orders, Plaintext=b"x")
    console.sign_in(account.root, "audit?result=denied")
    rows = console.rows("Events")
    expect(rows).to_have_count(4)
    for label, value, count in [
        ("Principal", "bob", 3),
        ("Key or resource", "alias/orders", 2),
        ("Operation", "Encrypt", 1),
    ]:
        console.field(label).fill(value)
        console.field(label).press("Enter")
        expect(rows).to_have_count(count)
    expect(rows).to_contain_text(["user/bob"])
    console.field("Result").select_option("success")
    expect(console.main).to_contain_text("No events")
    console.field("Principal").fill("b*")
    console.click("Search")
    expect(console.main).to_contain_text("without wildcards")


@pytest.mark.long
def test_a_denial_shows_its_reason_to_those_who_may_decode_it(console: Console, account: Account) -> None:
    console.sign_in(account.user("alice", allow("sts:DecodeAuthorizationMessage")))
    console.click("Show reason")
    expect(console.page.get_by_role("group", name="reason for the denial")).to_contain_text("kms:ListKeys")


def test_a_secret_is_read_only_on_request_and_hidden_again(console: Console, account: Account) -> None:
    secrets = account.client("secretsmanager")
    secrets.create_secret(Name="database", SecretString=f"hunter2{MARKUP}")
    console.page.context.grant_permissions(["clipboard-read", "clipboard-write"])
    console.page.clock.install()
    console.sign_in(account.root, "secrets")
    console.open("secrets/database")
    lookup = [{"AttributeKey": "EventName", "AttributeValue": "GetSecretValue"}]
    assert account.client("cloudtrail").lookup_events(LookupAttributes=lookup)["Events"] == []
    console.button("Copy").click()
    expect(console.main).to_contain_text("Copied")
    assert console.page.evaluate("navigator.clipboard.readText()") == f"hunter2{MARKUP}"
    assert "hunter2" not in console.page.content()
    console.button("Reveal").click()
    expect(console.page.get_by_role("group", name="secret value")).to_have_text(f"hunter2{MARKUP}")
    console.page.clock.fast_forward(30_000)
    assert "hunter2" not in console.page.content()


@pytest.mark.long
def test_a_secret_can_be_revealed_without_permission_to_list_or_describe(console: Console, example: Example) -> None:
    console.sign_in(example.reader, "secrets/ci%2Fdeploy-token")
    console.button("Reveal").click()
    expect(console.page.get_by_role("group", name="secret value")).to_have_text("AP8=")


@pytest.mark.long
def test_policies_and_public_buckets_are_shown(console: Console, example: Example) -> None:
    console.sign_in(example.root, "users/dave")
    console.click("inline policy")
    expect(console.dialog).to_contain_text("OnlyOrders")
    console.open("buckets")
    expect(console.rows("Buckets").locator("td:nth-child(4)")).to_have_text(["Public", "Not public"])
    console.link("downloads").click()
    expect(console.page.get_by_role("group", name="bucket policy")).to_contain_text("s3:GetObject")
