"""Users, groups, roles, policies and credentials. boto3 checks each result."""

import base64
import time

import pytest
from clients import refused
from console_example import MARKUP
from console_page import Console, tab_to
from console_page import check_accessible_in_light_and_dark_and_narrow as check_accessible
from console_server import Account, allow, policy
from cryptography.hazmat.primitives import hashes
from cryptography.hazmat.primitives.twofactor.totp import TOTP
from playwright.sync_api import expect


@pytest.mark.long
def test_a_new_user_gets_a_key_with_the_keyboard_and_loses_it(console: Console, account: Account) -> None:
    console.sign_in(account.root, "users")
    tab_to(console, console.button("Create user"), "Enter")
    console.page.keyboard.type("bob")
    tab_to(console, console.dialog.get_by_role("checkbox"), "Space", "Enter")
    expect(console.heading).to_have_text("bob")
    console.settle()
    tab_to(console, console.button("Attach policy"), "Enter")
    console.page.keyboard.insert_text("AdministratorAccess")
    expect(console.rows("Suggestions").filter(has_not_text="AdministratorAccess")).to_have_count(0)
    console.settle()
    check_accessible(console)
    tab_to(console, console.button("Select AdministratorAccess"), "Enter", "Enter")
    expect(console.rows("Permissions policies")).to_contain_text(["AdministratorAccess"])
    tab_to(console, console.page.get_by_role("tab", name="Permissions"), "ArrowRight", "ArrowRight")
    tab_to(console, console.button("Create access key"), "Enter")
    tab_to(console, console.button("Create access key"), "Enter")
    key_id, secret = (
        console.value(name).locator(".mono").inner_text() for name in ("Access key ID", "Secret access key")
    )
    check_accessible(console)
    tab_to(console, console.button("Done"), "Enter")
    tab_to(console, console.button("Close anyway"), "Enter")
    expect(console.rows("Access keys")).to_contain_text([key_id])
    assert secret not in console.page.content()

    list_keys = account.client("kms", {"AccessKeyId": key_id, "SecretAccessKey": secret}).list_keys
    list_keys()
    console.click(f"Deactivate {key_id}", "Deactivate")
    refused(list_keys, "UnrecognizedClientException")
    console.click(f"Activate {key_id}", "Activate")
    list_keys()
    console.click(f"Delete {key_id}", "Delete")
    console.open("users/bob")
    console.click("Detach AdministratorAccess", "Detach policy", "Delete user")
    console.field("Confirm the name").fill("bob")
    console.click("Delete user")
    assert account.iam.list_users()["Users"] == []


def test_a_group_s_inline_policy_is_validated_and_not_overwritten_unseen(console: Console, account: Account) -> None:
    list_keys = account.client("kms", account.user("bob")).list_keys
    console.sign_in(account.root, "groups")
    console.click("Create group")
    console.field("Group name").fill("readers")
    console.click("Create group")
    console.link("Create inline policy").click()
    console.field("Policy name").fill("read")
    for text, cause in [
        ('{"Statement": ', "The policy is not valid JSON"),
        ("null", "It has no Statement."),
        (policy(allow("kms:*"), allow(Effect="Permit")), '2 needs the Effect "Allow" or "Deny". Statement 2 has no'),
        (policy(allow("kms:*") | {MARKUP: 1}), "Statement 1 cannot have the element <img"),
    ]:
        console.field("Policy document").fill(text)
        console.click("Review changes")
        expect(console.alert).to_contain_text(cause)
        expect(console.field("Policy document")).to_have_value(text)
    console.field("Policy document").fill(policy(allow("ListKeys")))
    console.click("Review changes", "Save changes")
    expect(console.dialog.get_by_role("alert")).to_contain_text("The policy is not valid")
    console.click("Cancel")

    def store(action: str) -> None:
        account.iam.put_group_policy(GroupName="readers", PolicyName="read", PolicyDocument=policy(allow(action)))

    store("kms:Sign")
    console.field("Policy document").fill(policy(allow("*:*")))
    console.click("Review changes")
    expect(console.dialog.locator(".notice")).to_contain_text(["with this name exists", "allows every action"])
    check_accessible(console)
    store("kms:Verify")
    console.click("Save changes")
    expect(console.alert).to_contain_text("The policy has just been changed")
    console.click("Cancel", "Review changes")
    expect(console.dialog.locator("del")).to_contain_text(["kms:Verify"])
    console.click("Save changes")

    console.open("groups/readers?tab=users")
    console.click("Add user", "Select bob", "Add user")
    list_keys()
    console.open("users/bob?tab=groups")
    console.click("Remove readers", "Remove from group")
    refused(list_keys, "AccessDeniedException")
    console.open("groups/readers")
    console.click("Delete read", "Delete inline policy")
    assert account.iam.list_group_policies(GroupName="readers")["PolicyNames"] == []


@pytest.mark.long
def test_a_role_and_a_managed_policy_at_its_version_limit(console: Console, account: Account) -> None:
    iam, arn = account.iam, f"arn:aws:iam::{account.id}:policy/signing"
    console.sign_in(account.root, "policies?create")
    console.field("Policy name").fill("signing")
    console.field("Policy document").fill(policy(allow("kms:Sign")))
    console.click("Review", "Create policy")
    expect(console.heading).to_have_text("signing")
    console.open("roles?create")
    console.field("Role name").fill("release")
    console.click("Review", "Create role", "Attach policy", "Select signing", "Attach policy")
    assert iam.list_attached_role_policies(RoleName="release")["AttachedPolicies"][0]["PolicyArn"] == arn

    user = account.user("bob")
    console.open("roles/release/trust")
    trust = {"Effect": "Allow", "Principal": {"AWS": user["Arn"]}, "Action": "sts:AssumeRole"}
    console.field("Trust policy").fill(policy(trust))
    console.click("Review changes", "Save changes")
    account.client("sts", user).assume_role(RoleArn=f"arn:aws:iam::{account.id}:role/release", RoleSessionName="bob")

    for _ in range(4):
        iam.create_policy_version(PolicyArn=arn, PolicyDocument=policy(allow("kms:Verify")))
    address = f"policies/{arn.replace('/', '%2F')}"
    console.open(f"{address}/edit")
    console.field("Policy document").fill(policy(allow("kms:Encrypt")))
    check_accessible(console)
    console.click("Delete v2", "Delete version", "Review changes", "Save changes")
    expect(console.main).to_contain_text("kms:Encrypt")
    assert iam.get_policy(PolicyArn=arn)["Policy"]["DefaultVersionId"] == "v6"
    console.open(f"{address}?tab=entities")
    expect(console.rows("Used by")).to_contain_text(["release"])
    console.open(f"{address}?tab=versions")
    console.click("View v1")
    expect(console.dialog).to_contain_text("kms:Sign")


@pytest.mark.long
def test_an_mfa_device_is_registered_after_an_abandoned_attempt(console: Console, account: Account) -> None:
    account.user("bob")
    console.sign_in(account.root, "users/bob?tab=credentials")
    console.click("Register MFA device", "Next", "Cancel", "Close anyway", "Register MFA device", "Next")
    expect(console.alert).to_contain_text("The name is already in use")
    console.dialog.get_by_role("checkbox").check()
    console.click("Next")
    expect(console.dialog.get_by_role("img")).not_to_have_js_property("naturalWidth", 0)
    check_accessible(console)
    seed = console.value("Secret key").locator(".mono").inner_text()
    totp = TOTP(base64.b32decode(seed), 6, hashes.SHA1(), 30)
    for offsets in [(-3600, -3570), (0, 30)]:
        now = int(time.time())
        for label, offset in zip(("First code", "Second code"), offsets, strict=True):
            console.field(label).fill(totp.generate(now + offset).decode())
        console.click("Register device")
        assert ("The codes were not accepted" in console.main.inner_text()) == (offsets[0] < 0)
    [device] = account.iam.list_mfa_devices(UserName="bob")["MFADevices"]
    assert seed not in console.page.content()
    console.click(f"Deactivate {device['SerialNumber']}", "Deactivate MFA device")
    assert account.iam.list_mfa_devices(UserName="bob")["MFADevices"] == []


@pytest.mark.long
def test_a_reader_learns_the_missing_permission_and_keeps_the_input(console: Console, account: Account) -> None:
    user = account.user("alice", allow("iam:Get*", "iam:List*"))
    account.role("batch")
    trust = policy({"Effect": "Allow", "Principal": {"AWS": user["Arn"]}, "Action": "sts:AssumeRole"})
    document = {"Policy document": policy(allow("*"))}
    console.sign_in(user, "users")
    for view, fields, buttons, permission in [
        ("roles?create", {"Role name": "x"}, ["Review", "Create role"], "CreateRole"),
        ("policies?create", {"Policy name": "x", **document}, ["Review", "Create policy"], "CreatePolicy"),
        ("users/alice/policy?name=inline", document, ["Review changes", "Save changes"], "PutUserPolicy"),
        ("roles/batch/trust", {"Trust policy": trust}, ["Review changes", "Save changes"], "UpdateAssumeRole"),
    ]:
        console.page.evaluate("document.querySelector('[data-edited]')?.removeAttribute('data-edited')")
        console.open(view)
        for label, text in fields.items():
            console.field(label).fill(text)
        console.click(*buttons)
        expect(console.alert).to_contain_text(f"iam:{permission}")
        for label, text in fields.items():
            expect(console.field(label)).to_have_value(text)
