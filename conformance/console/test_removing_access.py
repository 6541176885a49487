"""Deleting users and roles with their attachments, and revoking sessions. boto3 checks each result."""

import base64
import datetime
import re
import subprocess
import time
from urllib.parse import quote

import pytest
from clients import refused
from console_page import Console
from console_page import check_accessible_in_light_and_dark_and_narrow as check_accessible
from console_server import Account, Json, allow, deny, policy
from cryptography.hazmat.primitives import hashes
from cryptography.hazmat.primitives.serialization import Encoding, PublicFormat
from cryptography.hazmat.primitives.twofactor.totp import TOTP
from cryptography.x509 import load_pem_x509_certificate
from dev_server import Client
from playwright.sync_api import expect

READ_ONLY = "arn:aws:iam::aws:policy/ReadOnlyAccess"
NEW_CERTIFICATE = ["openssl", "req", "-x509", "-newkey", "rsa:2048", "-nodes", "-keyout", "-", "-subj", "/CN=bob"]


def attach_everything(iam: Client, name: str) -> None:
    user = {"UserName": name}
    iam.create_login_profile(**user, Password="Correct-horse-7")
    iam.attach_user_policy(**user, PolicyArn=READ_ONLY)
    iam.put_user_permissions_boundary(**user, PermissionsBoundary=READ_ONLY)
    iam.create_group(GroupName="staff")
    iam.add_user_to_group(**user, GroupName="staff")
    certificate = load_pem_x509_certificate(subprocess.run(NEW_CERTIFICATE, capture_output=True, check=True).stdout)
    iam.upload_signing_certificate(**user, CertificateBody=certificate.public_bytes(Encoding.PEM).decode())
    ssh_key = certificate.public_key().public_bytes(Encoding.OpenSSH, PublicFormat.OpenSSH)
    iam.upload_ssh_public_key(**user, SSHPublicKeyBody=ssh_key.decode())
    device = iam.create_virtual_mfa_device(VirtualMFADeviceName=name)["VirtualMFADevice"]
    totp, now = TOTP(base64.b32decode(device["Base32StringSeed"]), 6, hashes.SHA1(), 30), int(time.time())
    codes = {f"AuthenticationCode{step + 1}": totp.generate(now + 30 * step).decode() for step in range(2)}
    iam.enable_mfa_device(**user, SerialNumber=device["SerialNumber"], **codes)


def confirm(console: Console, button: str, name: str) -> None:
    console.field("Confirm the name").fill(name)
    console.click(button)


def test_one_dialog_deletes_a_user_with_every_attachment_and_role_session(console: Console, account: Account) -> None:
    bob, role = account.user("bob", allow("kms:*", "sts:*")), account.role("deploy", allow("kms:*"))
    session = account.client("sts", bob).assume_role(RoleArn=role, RoleSessionName="job")["Credentials"]
    clients = [account.client("kms", caller) for caller in (bob, session)]
    attach_everything(account.iam, "bob")
    console.sign_in(account.root, "users/bob")
    console.click("Delete user")
    for kind in ("access key", "password", "signing certificate", "SSH key", "MFA device", "staff", "ReadOnlyAccess"):
        expect(console.rows("Attachments").filter(has_text=kind)).to_have_count(1)
    check_accessible(console)
    for kms in clients:
        kms.list_keys()
    confirm(console, "Delete user", "bob")
    expect(console.flash).to_have_text("Deleted bob, and ended its sessions.")
    assert account.iam.list_users()["Users"] == account.iam.get_group(GroupName="staff")["Users"] == []
    assert account.iam.list_virtual_mfa_devices()["VirtualMFADevices"] == []
    for kms in clients:
        refused(kms.list_keys, "UnrecognizedClientException")


@pytest.mark.long
def test_a_user_s_deletion_is_refused_as_a_whole_or_says_what_was_done(console: Console, account: Account) -> None:
    bob = account.user("bob", allow("*"))
    account.iam.create_group(GroupName="staff")
    account.iam.put_group_policy(GroupName="staff", PolicyName="limit", PolicyDocument=policy(deny("kms:DescribeKey")))
    account.iam.add_user_to_group(GroupName="staff", UserName="bob")
    kms = account.client("kms", account.client("sts", bob).get_session_token()["Credentials"])
    key = account.key("shared", Policy=policy(allow("kms:*", Principal="*")))
    console.sign_in(account.user("alice", allow("*"), deny("iam:DeleteUserPolicy")), "users/bob")
    console.click("Delete user")
    expect(console.alert).to_contain_text(re.compile("iam:DeleteUserPolicy.*Nothing was changed"))
    kms.list_keys()
    console.open("users/alice")
    console.click("Delete user")
    expect(console.alert).to_contain_text("You cannot remove yourself")

    # This applies only after the first step, which sets a boundary.
    late = deny("iam:DeleteUserPolicy", Condition={"Null": {"iam:PermissionsBoundary": "false"}})
    account.iam.put_user_policy(UserName="alice", PolicyName="inline", PolicyDocument=policy(allow("*"), late))
    console.open("users/bob")
    console.click("Delete user")
    confirm(console, "Delete user", "bob")
    expect(console.dialog).to_contain_text("The deletion may be incomplete")
    done = f"set AWSDenyAll; removed access key {bob['AccessKeyId']}; removed membership in staff."
    expect(console.alert).to_contain_text(f"Done so far: {done}")
    # The Deny is gone, and the key's policy allows everybody.
    refused(kms.describe_key, "AccessDeniedException", KeyId=key)
    account.iam.put_user_policy(UserName="alice", PolicyName="inline", PolicyDocument=policy(allow("*")))
    console.click("Delete user")
    refused(account.iam.get_user, "NoSuchEntity", UserName="bob")


@pytest.mark.long
def test_the_permissions_of_iam_are_enough_to_delete_a_user(console: Console, account: Account) -> None:
    bob, role = account.user("bob", allow("kms:*", "sts:*")), account.role("deploy", allow("kms:*"))
    session = account.client("sts", bob).assume_role(RoleArn=role, RoleSessionName="job")["Credentials"]
    list_keys = account.client("kms", session).list_keys
    attach_everything(account.iam, "bob")
    console.sign_in(account.user("alice", allow("iam:*")), "users/bob")
    console.click("Delete user")
    list_keys()
    confirm(console, "Delete user", "bob")
    expect(console.flash).to_contain_text(re.compile("Deleted bob, and ended its sessions.*Review a removed user"))
    refused(account.iam.get_user, "NoSuchEntity", UserName="bob")
    refused(list_keys, "UnrecognizedClientException")
    assert account.iam.list_virtual_mfa_devices()["VirtualMFADevices"] == []


@pytest.mark.long
@pytest.mark.parametrize("action", ["iam:GetUserPolicy", "iam:PutUserPermissionsBoundary"])
def test_a_user_without_policies_is_deleted_without_actions_on_policies(
    console: Console, account: Account, action: str
) -> None:
    account.user("bob")
    console.sign_in(account.user("alice", allow("*"), deny(action)), "users/bob")
    console.click("Delete user")
    confirm(console, "Delete user", "bob")
    refused(account.iam.get_user, "NoSuchEntity", UserName="bob")


@pytest.mark.long
def test_an_mfa_device_that_outlives_its_user_is_reported(console: Console, account: Account) -> None:
    account.user("bob")
    attach_everything(account.iam, "bob")
    console.sign_in(account.user("alice", allow("*"), deny("iam:DeleteVirtualMFADevice")), "users/bob")
    console.click("Delete user")
    confirm(console, "Delete user", "bob")
    expect(console.flash).to_contain_text(re.compile("Deleted bob.*mfa/bob could not be deleted"))
    refused(account.iam.get_user, "NoSuchEntity", UserName="bob")


def test_the_last_administrator_keeps_the_mfa_device_that_they_need(console: Console, account: Account) -> None:
    account.user("bob", allow("*", Condition={"Bool": {"aws:MultiFactorAuthPresent": "true"}}))
    attach_everything(account.iam, "bob")
    account.iam.delete_user_permissions_boundary(UserName="bob")
    [device] = account.iam.list_mfa_devices(UserName="bob")["MFADevices"]
    console.sign_in(account.user("desk", allow("iam:Get*", "iam:List*", "iam:*MFADevice")), "users/bob?tab=credentials")
    console.click(f"Deactivate {device['SerialNumber']}", "Deactivate MFA device")
    expect(console.alert).to_contain_text("the last administrator")
    account.user("carol", allow("*"))
    console.click("Deactivate MFA device")
    assert account.iam.list_mfa_devices(UserName="bob")["MFADevices"] == []


def test_sessions_are_revoked_whatever_the_clock_and_the_role_is_deleted(console: Console, account: Account) -> None:
    role, sts = account.role("deploy", allow("kms:*")), account.client("sts", account.user("bob", allow("sts:*")))

    def new_session() -> Client:
        return account.client("kms", sts.assume_role(RoleArn=role, RoleSessionName="job")["Credentials"])

    account.iam.create_instance_profile(InstanceProfileName="web")
    account.iam.add_role_to_instance_profile(InstanceProfileName="web", RoleName="deploy")
    console.sign_in(account.root, "roles/deploy")
    expect(console.value("Last used")).to_have_text("None recorded")
    console.page.clock.set_system_time(datetime.datetime.now(datetime.UTC) - datetime.timedelta(minutes=4))
    console.click("Revoke sessions")
    old = new_session()
    old.list_keys()
    console.click("Revoke sessions")
    expect(console.main).to_contain_text("Revoked the sessions of deploy.")
    refused(old.list_keys, "UnrecognizedClientException")
    new = new_session()
    new.list_keys()
    expect(console.value("Last used").locator("time")).to_be_visible()

    console.click("Delete role")
    expect(console.rows("Attachments")).to_contain_text(["instance profile web", "inline policy inline"])
    confirm(console, "Delete role", "deploy")
    assert account.iam.list_roles()["Roles"] == []
    refused(new.list_keys, "UnrecognizedClientException")


def test_no_step_of_a_role_s_deletion_gives_back_a_right(console: Console, account: Account) -> None:
    def forbid(statement: Json) -> None:
        account.iam.put_user_policy(UserName="alice", PolicyName="limit", PolicyDocument=policy(statement))

    def new_session() -> Client:
        session = account.client("sts", alice).assume_role(RoleArn=arn, RoleSessionName="job")
        return account.client("kms", session["Credentials"])

    def check_denied() -> None:
        refused(kms.list_keys, "AccessDeniedException")
        refused(kms.describe_key, "AccessDeniedException", KeyId=key)

    alice, arn = account.user("alice", allow("*")), account.role("bob", allow("*"), deny("kms:*"))
    kms = new_session()
    # These rights outlast every policy of the role.
    key = account.key("shared", Policy=policy(allow("kms:*", Principal="*")))
    account.kms.create_grant(KeyId=key, GranteePrincipal=arn, Operations=["DescribeKey"])

    forbid(deny("iam:PutRolePermissionsBoundary"))
    console.sign_in(alice, "roles/bob")
    console.click("Delete role")
    expect(console.alert).to_contain_text(re.compile("PermissionsBoundary.*Nothing was changed"))
    check_denied()

    # This applies only after the first step, so the last one fails.
    forbid(deny("iam:DeleteRole", Condition={"Null": {"iam:PermissionsBoundary": "false"}}))
    console.click("Retry")
    confirm(console, "Delete role", "bob")
    expect(console.alert).to_contain_text("Done so far")
    assert account.iam.list_role_policies(RoleName="bob")["PolicyNames"] == []
    refused(kms.list_keys, "UnrecognizedClientException")
    kms = new_session()
    check_denied()


@pytest.mark.parametrize(
    "change",
    [
        "key",
        "group",
        pytest.param("policy", marks=pytest.mark.long),
        "managed",
        pytest.param("trust", marks=pytest.mark.long),
        pytest.param("role", marks=pytest.mark.long),
    ],
)
def test_a_change_ends_the_sessions_that_derive_from_it(console: Console, account: Account, change: str) -> None:
    def assume(caller: dict[str, str], role: str) -> dict[str, str]:
        return dict(account.client("sts", caller).assume_role(RoleArn=role, RoleSessionName="job")["Credentials"])

    bob, erin = account.user("bob", allow("kms:*")), account.user("erin", allow("sts:*"))
    first, second = account.role("first", allow("sts:*")), account.role("second", allow("kms:*"))
    account.iam.create_group(GroupName="staff")
    account.iam.put_group_policy(GroupName="staff", PolicyName="sts", PolicyDocument=policy(allow("sts:*")))
    account.iam.add_user_to_group(GroupName="staff", UserName="bob")
    chained = account.client("kms", assume(assume(bob, first), second))
    other = account.client("kms", assume(erin, second))
    chained.list_keys()
    if change == "key":
        console.sign_in(account.root, "users/bob?tab=credentials")
        console.click(f"Deactivate {bob['AccessKeyId']}", "Deactivate")
    elif change == "group":
        console.sign_in(account.root, "users/bob?tab=groups")
        console.click("Remove staff", "Remove from group")
    elif change == "policy":
        console.sign_in(account.root, "groups/staff?tab=permissions")
        console.click("Delete sts", "Delete inline policy")
    elif change == "managed":
        arn = account.iam.create_policy(PolicyName="more", PolicyDocument=policy(allow("s3:*")))["Policy"]["Arn"]
        account.iam.attach_group_policy(GroupName="staff", PolicyArn=arn)
        console.sign_in(account.root, f"policies/{quote(arn, safe='')}/edit")
        console.field("Policy document").fill(policy(deny("sts:*")))
        console.click("Review changes", "Save changes")
    elif change == "trust":
        console.sign_in(account.root, "roles/first/trust")
        trust = {"Effect": "Allow", "Principal": {"Service": "ec2.amazonaws.com"}, "Action": "sts:AssumeRole"}
        console.field("Trust policy").fill(policy(trust))
        console.click("Review changes", "Save changes")
    else:
        console.sign_in(account.root, "roles/first")
        console.click("Delete role")
        confirm(console, "Delete role", "first")
    expect(console.flash).to_contain_text(re.compile("Deactivated|Removed|Deleted|Saved"))
    refused(chained.list_keys, "UnrecognizedClientException")
    other.list_keys()
