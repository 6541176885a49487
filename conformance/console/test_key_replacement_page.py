"""Replacing a key: the plan, its obstacles, and work that is interrupted."""

import pytest
from console_page import Console
from console_page import check_accessible_in_light_and_dark_and_narrow as check_accessible
from console_server import Account, allow, deny, policy
from playwright.sync_api import Locator, expect

# Holds the response to the next ReplaceKey call, which the server has executed, until `lose()` fails it.
HOLD_RESPONSE = """
  self.realFetch ??= fetch;
  self.held = Promise.withResolvers();
  self.lose = () => held.reject(new TypeError("lost"));
  self.fetch = async (url, options) => {
    const response = await realFetch(url, options);
    if (!options.headers["x-amz-target"]?.endsWith("ReplaceKey")) return response;
    self.fetch = realFetch;
    return held.promise;
  };
"""


def key_with_secret(account: Account) -> str:
    key = account.key("payments")
    account.client("secretsmanager").create_secret(Name="card", SecretString="4111", KmsKeyId=key)
    return key


def panel(console: Console, title: str) -> Locator:
    return console.main.locator("section", has=console.page.get_by_role("heading", name=title, exact=True))


def test_a_compromised_key_is_replaced_once_its_access_is_confirmed(console: Console, account: Account) -> None:
    former = key_with_secret(account)
    account.user("shop", allow("kms:Decrypt", Resource=account.describe(former)["Arn"]))
    console.sign_in(account.root, f"keys/{former}")
    console.click("Key actions")
    console.link("Replace key").click()
    console.field("This key may be compromised").check()
    console.click("Show plan")
    expect(panel(console, "Plan")).to_contain_text("Move alias/payments to the new key.")
    expect(panel(console, "Access")).to_contain_text("shop")
    check_accessible(console)
    console.click("Replace key")
    expect(panel(console, "Access")).to_contain_text("Confirm the access")
    assert account.key_count() == 1

    console.field("The new key should get all of this access").check()
    console.click("Replace key")
    expect(panel(console, "The key was replaced")).to_be_visible()
    expect(console.value("Values and objects moved")).to_have_text("1")
    expect(panel(console, "Left to you")).to_contain_text("Change the passwords")
    check_accessible(console)
    successor = account.describe("alias/payments")["KeyId"]
    assert successor != former
    expect(console.value("New key").get_by_role("link")).to_have_attribute("href", f"#/us-east-1/keys/{successor}")
    console.link("Review its dependents, and schedule its deletion").click()
    expect(console.heading).to_have_text("Schedule key deletion")
    assert former in console.page.url

    account.kms.disable_key(KeyId=former)
    assert account.client("secretsmanager").get_secret_value(SecretId="card")["SecretString"] == "4111"


def test_an_obstacle_blocks_the_start_and_a_later_one_is_no_success(console: Console, account: Account) -> None:
    former = key_with_secret(account)
    console.sign_in(account.user("alice", allow("*"), deny("kms:UpdateAlias")), f"keys/{former}/replace")
    console.click("Show plan")
    expect(panel(console, "Obstacles")).to_contain_text("kms:UpdateAlias")
    expect(console.button("Replace key")).to_have_count(0)
    assert account.key_count() == 1

    account.iam.put_user_policy(UserName="alice", PolicyName="inline", PolicyDocument=policy(allow("*")))
    console.click("Check again")
    no_secrets = policy(deny("secretsmanager:UpdateSecret"))
    account.iam.put_user_policy(UserName="alice", PolicyName="later", PolicyDocument=no_secrets)
    console.click("Replace key")
    expect(panel(console, "Not everything has moved").get_by_role("button", name="Continue")).to_be_visible()
    expect(panel(console, "Not moved")).to_contain_text("secretsmanager:UpdateSecret")
    expect(console.main.locator(".notice.success")).to_have_count(0)


@pytest.mark.long
def test_a_hanging_or_lost_response_is_neither_a_plan_nor_a_success(console: Console, account: Account) -> None:
    former = key_with_secret(account)
    console.sign_in(account.root, f"keys/{former}/replace")
    console.run_in_worker(HOLD_RESPONSE)
    console.button("Show plan").click()
    expect(panel(console, "Making the plan")).to_be_visible()
    console.run_in_worker("lose()")
    expect(panel(console, "The plan could not be made")).to_contain_text("The server is unreachable")
    expect(console.button("Replace key")).to_have_count(0)
    console.click("Retry")

    console.run_in_worker(HOLD_RESPONSE)
    console.button("Replace key").click()
    expect(panel(console, "Replacing the key")).to_contain_text("moved: 0")
    console.navigation.get_by_role("link", name="Home").click()
    expect(console.dialog).to_contain_text("The replacement stops if you leave")
    console.button("Stay").click()
    console.run_in_worker("lose()")
    expect(panel(console, "The replacement has stopped")).to_contain_text("The outcome is unknown")
    expect(console.main.locator(".notice.success")).to_have_count(0)

    console.click("Continue")
    expect(panel(console, "Notes")).to_contain_text(f"This continues the replacement of {former}")
    console.click("Replace key")
    expect(panel(console, "The key was replaced")).to_be_visible()
    assert account.key_count() == 2
