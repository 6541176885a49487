"""The wizard that creates a key. boto3 checks each result."""

import json

import pytest
from clients import refused
from console_example import MARKUP, Example
from console_page import Console
from console_server import Account, Json, allow, deny
from playwright.sync_api import expect


def to_review(console: Console, alias: str) -> None:
    console.click("Next")
    console.field("Alias").fill(alias)
    console.click("Next", "Next", "Next")


def start(console: Console, credentials: Json) -> None:
    console.sign_in(credentials, "keys?create")


def test_users_can_use_the_key_and_administrators_can_manage_it(console: Console, account: Account) -> None:
    administrator, user = account.user("alice"), account.user("bob")
    start(console, account.root)
    console.click("Next")
    console.field("Alias").fill("orders")
    console.field("Description").fill(MARKUP)
    console.click("Add tag")
    console.field("Tag key").fill("team")
    console.field("Tag value").fill("payments")
    assert console.accessibility_findings() == []
    console.click("Next")
    console.field("alice").check()
    console.field("Allow key administrators to delete this key").uncheck()
    assert console.accessibility_findings() == []
    console.click("Next")
    console.field("Add key users by name or ARN").fill("bob")
    console.click("Next")
    expect(console.main).to_contain_text("Choose Add, or clear this field.")
    console.click("Add", "Next")
    assert console.accessibility_findings() == []
    assert account.key_count() == 0
    console.button("Finish").click()
    expect(console.flash).to_contain_text("Created key orders")
    expect(console.value("Key users")).to_have_text("user/bob")

    key = account.describe("alias/orders")
    assert key["Description"] == MARKUP
    assert account.kms.list_resource_tags(KeyId=key["KeyId"])["Tags"] == [{"TagKey": "team", "TagValue": "payments"}]
    manages, uses = account.client("kms", administrator), account.client("kms", user)
    uses.encrypt(KeyId=key["KeyId"], Plaintext=b"x")
    refused(uses.disable_key, "AccessDeniedException", KeyId=key["KeyId"])
    refused(manages.encrypt, "AccessDeniedException", KeyId=key["KeyId"], Plaintext=b"x")
    refused(manages.schedule_key_deletion, "AccessDeniedException", KeyId=key["KeyId"])
    refused(manages.delete_imported_key_material, "AccessDeniedException", KeyId=key["KeyId"])
    manages.disable_key(KeyId=key["KeyId"])


@pytest.mark.long
def test_the_users_of_a_signing_key_can_sign(console: Console, account: Account) -> None:
    user = account.user("bob")
    start(console, account.root)
    for choice in ("Asymmetric", "Sign and verify", "Multi-Region key"):
        console.field(choice).check()
    console.field("Key spec").select_option("ECC_NIST_P384")
    console.click("Next")
    console.field("Alias").fill("alias/releases")
    console.click("Next", "Next")
    console.field("bob").check()
    console.click("Next", "Finish")
    expect(console.heading).to_have_text("releases")
    key = account.describe("alias/releases")
    assert (key["KeySpec"], key["MultiRegion"]) == ("ECC_NIST_P384", True)
    account.client("kms", user).sign(KeyId=key["KeyId"], Message=b"x", SigningAlgorithm="ECDSA_SHA_384")


@pytest.mark.long
def test_a_key_in_a_custom_key_store(console: Console, example: Example) -> None:
    start(console, example.root)
    console.field("CloudHSM key store").check()
    to_review(console, "vaulted")
    console.button("Finish").click()
    expect(console.heading).to_have_text("vaulted")
    assert example.describe("alias/vaulted")["CustomKeyStoreId"] == example.store.id


@pytest.mark.long
def test_a_taken_or_malformed_alias_stops_the_second_step(console: Console, account: Account) -> None:
    account.key("orders")
    start(console, account.root)
    console.click("Next")
    for alias, message in [("orders", "already in use"), ("aws/s3", "is reserved"), ("a b", "letters, digits")]:
        console.field("Alias").fill(alias)
        console.click("Next")
        expect(console.page.locator(".field-error", has_text=message)).to_be_visible()
        expect(console.field("Alias")).to_be_focused()


@pytest.mark.long
def test_a_denied_alias_leaves_one_key_and_offers_only_the_alias(console: Console, account: Account) -> None:
    only_team = deny("kms:CreateAlias", Resource=f"arn:aws:kms:*:{account.id}:alias/orders")
    start(console, account.user("alice", allow("kms:*"), only_team))
    to_review(console, "orders")
    console.button("Finish").click()
    expect(console.alert).to_contain_text("kms:CreateAlias")
    assert console.button("Finish").count() == 0
    expect(console.field("Alias")).to_have_value("orders")
    console.field("Alias").fill("team/orders")
    console.button("Create alias").click()
    expect(console.heading).to_have_text("team/orders")
    assert account.key_count() == 1


@pytest.mark.long
def test_an_invalid_policy_is_explained_and_kept(console: Console, account: Account) -> None:
    start(console, account.root)
    to_review(console, "orders")
    editor = console.field("Key policy")
    generated = editor.input_value()
    for text, cause in [
        (generated[:-1], "The policy is not valid JSON"),
        (generated.replace("Allow", "Permit"), "The policy is not valid"),
    ]:
        editor.fill(text)
        console.click("Finish")
        expect(console.alert).to_contain_text(cause)
        expect(editor).to_have_value(text)
    assert account.key_count() == 0


@pytest.mark.long
def test_a_policy_that_locks_its_author_out_returns_to_the_administrators(console: Console, account: Account) -> None:
    author = account.user("alice", allow("kms:CreateKey", "kms:CreateAlias", "iam:List*"))
    start(console, author)
    to_review(console, "orders")
    console.click("Finish")
    expect(console.alert).to_contain_text("This policy would lock you out")
    assert account.key_count() == 0
    console.field("alice").check()
    console.click("Next", "Next")
    assert author["Arn"] in json.dumps(json.loads(console.field("Key policy").input_value()))
    console.button("Finish").click()
    expect(console.flash).to_contain_text("Created key orders")


@pytest.mark.long
def test_a_double_click_creates_one_key(console: Console, account: Account) -> None:
    start(console, account.root)
    console.click("Next")
    console.field("Alias").fill("orders")
    console.click("Next", "Next")
    # The second click lands on Finish.
    console.button("Next").dblclick()
    console.settle()
    assert account.key_count() == 0
    with account.server.fault(operations=["CreateKey"], account=account.id, latency="300ms"):
        console.button("Finish").dblclick()
        console.page.keyboard.press("Enter")
        expect(console.heading).to_have_text("orders")
    assert account.key_count() == 1


@pytest.mark.long
def test_going_back_asks_before_it_discards_the_input(console: Console, account: Account) -> None:
    console.sign_in(account.root)
    console.open("keys?create")
    to_review(console, "orders")
    for answer in ("Stay", "Leave"):
        expect(console.value("Alias")).to_have_text("orders")
        console.page.go_back()
        expect(console.dialog).to_contain_text("Your changes have not been saved")
        console.click(answer)
    expect(console.heading).to_have_text("Customer managed keys")


@pytest.mark.long
def test_go_to_asks_before_it_discards_the_input(console: Console, account: Account) -> None:
    start(console, account.root)
    to_review(console, "orders")
    console.field("Go to").fill("elsewhere")
    console.page.keyboard.press("Enter")
    expect(console.dialog).to_contain_text("Your changes have not been saved")
    console.click("Stay")
    expect(console.value("Alias")).to_have_text("orders")


@pytest.mark.long
def test_a_lost_response_creates_one_key(console: Console, account: Account) -> None:
    start(console, account.root)
    to_review(console, "orders")
    with account.server.fault(operations=["CreateKey"], account=account.id, next=1, cut="after"):
        console.click("Finish")
    expect(console.alert).to_contain_text("The outcome is unknown")
    console.button("Finish").click(force=True)
    console.settle()
    expect(console.value("Alias")).to_have_text("orders")
    assert account.key_count() == 1


def test_a_lost_request_never_names_another_key(console: Console, account: Account) -> None:
    author = account.user("bob", allow("kms:*"))
    start(console, author)
    to_review(console, "payroll")
    with account.server.fault(operations=["CreateKey"], caller=author["Arn"], cut="before", latency="1s"):
        console.button("Finish").click()
        account.kms.create_key()
        console.settle()
    expect(console.alert).to_contain_text("The outcome is unknown")
    assert console.button("Create alias").count() == 0
    assert account.key_count() == 1
    refused(account.kms.describe_key, "NotFoundException", KeyId="alias/payroll")
