"""Deleting users and roles with their attachments, and revoking sessions. boto3 checks each result."""

import base64
import datetime
import subprocess
import time

import pytest
from clients import refused
from console_page import Console
from console_page import check_accessible_in_light_and_dark_and_narrow as check_accessible
from console_server import Account, allow, deny, policy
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


def test_one_dialog_deletes_a_user_with_every_kind_of_attachment(console: Console, account: Account) -> None:
    list_keys = account.client("kms", account.user("bob", allow("kms:*"))).list_keys
    attach_everything(account.iam, "bob")
    list_keys()
    console.sign_in(account.root, "users/bob")
    console.click("Delete user")
    types = ["Access key", "Password", "Signing certificate", "SSH key", "MFA device", "Group", "Policy", "Policy"]
    expect(console.rows("Attachments")).to_contain_text(types)
    expect(console.rows("Attachments").nth(1).locator("time")).to_be_visible()
    check_accessible(console)
    confirm(console, "Delete user", "bob")
    expect(console.heading).to_have_text("Users")
    assert account.iam.list_users()["Users"] == account.iam.list_virtual_mfa_devices()["VirtualMFADevices"] == []
    assert account.iam.get_group(GroupName="staff")["Users"] == []
    refused(list_keys, "UnrecognizedClientException")


def test_a_deletion_removes_only_what_it_listed_and_continues_after_a_failure(
    console: Console, account: Account
) -> None:
    def forbid(*actions: str) -> None:
        account.iam.put_role_policy(RoleName="admin", PolicyName="limit", PolicyDocument=policy(deny(*actions)))

    list_keys = account.client("kms", account.user("bob", allow("kms:*"))).list_keys
    account.role("admin", allow("*"))
    forbid("iam:DeleteUser", "iam:ListSSHPublicKeys")
    console.sign_in(account.user("alice", allow("*")), "users/alice")
    console.click("Delete user")
    expect(console.dialog).to_contain_text("You are signed in as this user")
    console.open("roles/admin")
    console.click("Switch to this role", "Switch role")
    expect(console.page.get_by_role("button", name="Account:")).to_contain_text("admin")
    console.open("users/bob")
    console.click("Delete user")
    confirm(console, "Delete user", "bob")
    expect(console.alert).to_contain_text("iam:DeleteUser")
    list_keys()

    forbid("iam:DeleteUserPolicy")
    console.click("Delete user")
    expect(console.alert).to_contain_text("iam:DeleteUserPolicy")
    expect(console.rows("Attachments")).to_contain_text(["Done", "iam:ListSSHPublicKeys is denied", "Delete"])

    forbid("iam:DeleteAccessKey")
    account.iam.attach_user_policy(UserName="bob", PolicyArn=READ_ONLY)
    console.click("Delete user")
    expect(console.alert).to_contain_text("bob was not deleted")
    console.click("Cancel")
    expect(console.rows("Permissions policies")).to_contain_text(["ReadOnlyAccess"])
    console.click("Delete user")
    confirm(console, "Delete user", "bob")
    refused(account.iam.get_user, "NoSuchEntity", UserName="bob")
    console.open("roles/admin")
    console.click("Delete role")
    expect(console.dialog).to_contain_text("You are signed in as this role")


def test_sessions_are_revoked_by_the_server_s_clock_and_the_role_is_deleted(console: Console, account: Account) -> None:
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
    refused(old.list_keys, "AccessDeniedException")
    new = new_session()
    new.list_keys()
    expect(console.value("Last used").locator("time")).to_be_visible()

    console.click("Delete role")
    expect(console.rows("Attachments")).to_contain_text(["AWSDenyAll", "web", "AWSRevokeOlderSessions", "inline"])
    confirm(console, "Delete role", "deploy")
    assert account.iam.list_roles()["Roles"] == []
    refused(new.list_keys, "UnrecognizedClientException")


@pytest.mark.parametrize("kind", ["role", "user"])
def test_no_step_of_a_deletion_gives_back_a_right(console: Console, account: Account, kind: str) -> None:
    def forbid(action: str) -> None:
        account.iam.put_user_policy(UserName="alice", PolicyName="limit", PolicyDocument=policy(deny(action)))

    def check_denied() -> None:
        for kms in clients:
            refused(kms.list_keys, "AccessDeniedException")
            refused(kms.describe_key, "AccessDeniedException", KeyId=key)

    alice, owner = account.user("alice", allow("*")), {f"{kind.title()}Name": "bob"}
    if kind == "role":
        arn = account.role("bob", allow("*"), deny("kms:*"))
        sessions = [account.client("sts", alice).assume_role(RoleArn=arn, RoleSessionName="job")]
    else:
        bob = account.user("bob", allow("*"), deny("kms:*"))
        arn, sts = bob["Arn"], account.client("sts", bob)
        sessions = [sts.get_session_token(), sts.get_federation_token(Name="job", Policy=policy(allow("*")))]
    clients = [account.client("kms", session["Credentials"]) for session in sessions]
    # These rights outlast every policy of the user or role.
    key = account.key("shared", Policy=policy(allow("kms:*", Principal="*")))
    account.kms.create_grant(KeyId=key, GranteePrincipal=arn, Operations=["DescribeKey"])

    forbid("iam:Put*PermissionsBoundary")
    console.sign_in(alice, f"{kind}s/bob")
    console.click(f"Delete {kind}")
    confirm(console, f"Delete {kind}", "bob")
    expect(console.alert).to_contain_text("PermissionsBoundary")
    check_denied()

    # A policy that the dialog does not list makes the last step fail.
    forbid("s3:*")
    getattr(account.iam, f"attach_{kind}_policy")(**owner, PolicyArn=READ_ONLY)
    console.click(f"Delete {kind}")
    expect(console.alert).to_contain_text("bob was not deleted")
    assert getattr(account.iam, f"list_{kind}_policies")(**owner)["PolicyNames"] == []
    check_denied()
