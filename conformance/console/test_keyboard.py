"""The console without a pointer."""

import pytest
from console_page import Console, tab_to
from console_server import Account
from playwright.sync_api import expect


@pytest.mark.long
def test_sign_in_create_a_key_and_schedule_its_deletion(console: Console, account: Account) -> None:
    user, keyboard = account.user("bob"), console.page.keyboard
    expect(console.field("Access key ID")).to_be_focused()
    keyboard.type(account.id)
    keyboard.press("Tab")
    keyboard.type("test\n")
    expect(console.heading).to_have_text("Home")
    console.settle()
    tab_to(console, console.page.get_by_role("link", name="Customer managed keys"), "Enter")
    expect(console.main).to_contain_text("No keys")
    expect(console.heading).to_be_focused()

    tab_to(console, console.link("Create key"), "Enter")
    expect(console.heading).to_have_text("Create key")
    tab_to(console, console.field("Encrypt and decrypt"), "ArrowRight", "Enter")
    tab_to(console, console.field("Alias"))
    keyboard.type("tokens")
    tab_to(console, console.button("Next"), "Enter")
    tab_to(console, console.button("Next"), "Enter")
    tab_to(console, console.field("bob"), "Space")
    tab_to(console, console.button("Next"), "Enter")
    tab_to(console, console.button("Finish"), "Enter")
    expect(console.heading).to_have_text("tokens")
    account.client("kms", user).generate_mac(KeyId="alias/tokens", Message=b"x", MacAlgorithm="HMAC_SHA_256")

    tab_to(console, console.button("Key actions"), "Enter")
    tab_to(console, console.button("Disable"), "Enter")
    expect(console.dialog).to_be_visible()
    keyboard.press("Escape")
    expect(console.button("Key actions")).to_be_focused()

    tab_to(console, console.page.get_by_role("tab", name="Key policy"), "ArrowRight")
    tab_to(console, console.field("Search principals"))
    keyboard.type("bob")
    expect(console.rows("Who has access").locator("td:first-child")).to_have_text(["user/bob"])

    tab_to(console, console.button("Key actions"), "Enter")
    tab_to(console, console.link("Schedule key deletion"), "Enter")
    expect(console.heading).to_have_text("Schedule key deletion")
    console.settle()
    tab_to(console, console.field("Confirm the alias or key ID"))
    keyboard.type("tokens\n")
    expect(console.flash).to_contain_text("Scheduled")
    assert account.describe("alias/tokens")["KeyState"] == "PendingDeletion"


@pytest.mark.long
def test_the_navigation_of_a_narrow_window(console: Console, account: Account) -> None:
    console.page.set_viewport_size({"width": 360, "height": 700})
    console.sign_in(account.root)
    navigation = console.page.get_by_role("navigation", name="Main")
    expect(navigation).to_be_hidden()
    console.page.keyboard.press("Tab")
    tab_to(console, console.button("Navigation"), "Enter")
    assert console.accessibility_findings() == []
    tab_to(console, navigation.get_by_role("link", name="Alarms"), "Enter")
    expect(console.heading).to_have_text("Alarms")
    expect(navigation).to_be_hidden()
    tab_to(console, console.button("Skip to content"), "Enter")
    expect(console.main).to_be_focused()
