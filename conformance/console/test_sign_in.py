"""Signing in, the shared session, and the limits of the signing worker."""

import base64
import hmac
import re
import time
from pathlib import Path

import api_reference
import console_server
import identity_provider
import pytest
from cluster import until
from console_page import Console, opened
from console_server import Account, Json, allow, deny, policy
from cryptography.hazmat.primitives import hashes
from cryptography.hazmat.primitives.twofactor.totp import TOTP
from pages import ROOT, free_ports
from playwright.sync_api import Browser, expect
from production import Production

# Returns all that is stored, with whether each key can be exported, and the signature of `text` under each key.
STORED = """async (text) => {
  const done = (request) => new Promise((resolve) => { request.onsuccess = () => resolve(request.result) });
  const database = await done(indexedDB.open("strongroom"));
  const records = await done(database.transaction("session").objectStore("session").getAll());
  const keys = [];
  const json = JSON.stringify([document.cookie, localStorage, sessionStorage, records], (_, value) => {
    if (value instanceof CryptoKey) keys.push(value);
    return value instanceof Map ? [...value] : value;
  });
  const bytes = new TextEncoder().encode(text);
  const sign = async (key) => [...new Uint8Array(await crypto.subtle.sign("HMAC", key, bytes))];
  return { json, keys: await Promise.all(keys.map(async (key) => [key.extractable, await sign(key)])) };
}"""
CALL = """async ([operation, input]) => {
  const { request } = await import("/api/worker.js");
  return request({ type: "call", operation, input, region: "us-east-1" }).catch((error) => error.details.code);
}"""


@pytest.mark.long
def test_one_click_signs_in_to_a_development_server(console: Console) -> None:
    assert console.accessibility_findings() == []
    console.button("Continue as development root").click()
    expect(console.heading).to_have_text("Home")
    console.settle()
    console.page.get_by_role("button", name="Account: Root user").click()
    expect(console.value("Account ID")).to_have_text("000000000000")
    assert console.accessibility_findings() == []


@pytest.mark.long
def test_wrong_credentials_are_named_and_kept(console: Console, account: Account) -> None:
    user = account.user("alice")
    console.submit_credentials(user | {"SecretAccessKey": "wrong"})
    expect(console.alert).to_contain_text("The secret access key is wrong")
    expect(console.field("Access key ID")).to_have_value(user["AccessKeyId"])
    expect(console.field("Secret access key")).to_have_value("wrong")
    console.submit_credentials(user | {"AccessKeyId": "AKIA" + "A" * 16})
    expect(console.alert).to_contain_text("The access key is unknown or inactive")
    console.submit_credentials(user | {"AccessKeyId": "ä ö"})
    expect(console.field("Access key ID")).to_have_accessible_description(re.compile("letters and digits"))
    console.sign_in(user)


def test_tabs_share_a_session_whose_secret_is_never_stored(console: Console, account: Account) -> None:
    user = account.user("alice")
    console.sign_in(user)
    # Leaving the origin ends the worker.
    console.page.goto("about:blank")
    console.page.goto(console.url)
    expect(console.heading).to_have_text("Home")
    second = console.new_tab()
    expect(second.heading).to_have_text("Home")
    second.page.reload()
    expect(second.heading).to_have_text("Home")
    stored = console.page.evaluate(STORED, "20990101")
    assert user["SecretAccessKey"] not in stored["json"]
    future_date_key = hmac.digest(f"AWS4{user['SecretAccessKey']}".encode(), b"20990101", "sha256")
    assert stored["keys"]
    for is_extractable, signature in stored["keys"]:
        assert not is_extractable
        assert bytes(signature) != future_date_key
    assert console.page.context.cookies() == []
    second.choose_from_account_menu("Sign out")
    expect(console.heading).to_have_text("Sign in")
    assert console.page.evaluate(CALL, ["kms:ListKeys", {}]) == "ExpiredToken"
    assert console.page.evaluate(STORED, "")["keys"] == []


def test_a_sign_out_discards_the_document(console: Console, account: Account) -> None:
    console.sign_in(account.root)
    console.page.evaluate("window.pendingWork = true")
    console.choose_from_account_menu("Sign out")
    expect(console.heading).to_have_text("Sign in")
    assert not console.page.evaluate("'pendingWork' in window")


def test_a_new_access_key_does_not_appear_on_the_sign_in_page(console: Console, account: Account) -> None:
    account.iam.create_user(UserName="alice")
    console.sign_in(account.root, "users/alice?tab=credentials")
    console.click("Create access key")
    form = console.dialog.locator("form").element_handle()
    console.run_in_worker("""
        const [gate, send] = [Promise.withResolvers(), fetch];
        self.release = gate.resolve;
        self.fetch = (...input) => send(...input).then((response) => gate.promise.then(() => response));
    """)
    console.button("Create access key").click()
    [key] = until(lambda: account.iam.list_access_keys(UserName="alice")["AccessKeyMetadata"], bool)
    console.shift_worker_clock(61)
    assert console.page.evaluate(CALL, ["kms:ListKeys", {}]) == "ExpiredToken"
    expect(console.heading).to_have_text("Sign in")
    console.run_in_worker("release()")
    until(lambda: form.get_attribute("aria-busy"), lambda busy: busy is None)
    assert key["AccessKeyId"] not in console.page.content()
    console.shift_worker_clock(0)
    console.submit_credentials(account.root)
    expect(console.dialog).to_contain_text(key["AccessKeyId"])


@pytest.mark.long
def test_an_mfa_code_satisfies_policies_that_require_it(console: Console, account: Account) -> None:
    user = account.user(
        "alice", allow("iam:*"), allow("kms:*", Condition={"Bool": {"aws:MultiFactorAuthPresent": "true"}})
    )
    device = account.iam.create_virtual_mfa_device(VirtualMFADeviceName="phone")["VirtualMFADevice"]
    totp, now = TOTP(base64.b32decode(device["Base32StringSeed"]), 6, hashes.SHA1(), 30), int(time.time())
    first, second, third = (totp.generate(now + offset).decode() for offset in (-30, 0, 30))
    account.iam.enable_mfa_device(
        UserName="alice", SerialNumber=device["SerialNumber"], AuthenticationCode1=first, AuthenticationCode2=second
    )
    console.sign_in(user)
    expect(console.alert).to_contain_text("kms:ListKeys")
    console.choose_from_account_menu("Sign out")
    console.submit_credentials(user, second)
    expect(console.alert).to_contain_text("The MFA code was not accepted")
    console.page.get_by_text("More options").click()
    console.field("MFA device ARN").fill(device["SerialNumber"] + "-other")
    console.submit_credentials(user, third)
    expect(console.alert).to_contain_text("The MFA device is not yours")
    console.field("MFA device ARN").fill("")
    console.sign_in(user, code=third)
    expect(console.main).to_contain_text("No keys")


@pytest.mark.long
def test_switching_to_a_role_and_back(console: Console, account: Account) -> None:
    account.role("viewer", allow("kms:ListKeys"))
    console.sign_in(account.user("alice", allow("sts:AssumeRole", "iam:Get*")), "roles/viewer")
    console.click("Switch to this role")
    assert console.accessibility_findings() == []
    console.button("Switch role").click()
    expect(console.page.get_by_role("button", name="Account: viewer")).to_be_visible()
    console.open("keys")
    expect(console.main).to_contain_text("No keys")
    console.choose_from_account_menu("Switch back to alice")
    expect(console.alert).to_contain_text("user/alice is not authorized to perform: kms:ListKeys")


@pytest.mark.long
def test_an_openid_connect_token_signs_in(console: Console, account: Account) -> None:
    provider = {"Federated": f"arn:aws:iam::{account.id}:oidc-provider/{identity_provider.HOST}"}
    condition = {"StringEquals": {f"{identity_provider.HOST}:sub": "user:1"}}
    trust = {
        "Effect": "Allow",
        "Principal": provider,
        "Action": "sts:AssumeRoleWithWebIdentity",
        "Condition": condition,
    }
    role = account.iam.create_role(RoleName="staff", AssumeRolePolicyDocument=policy(trust))["Role"]["Arn"]
    console.button("Use an OpenID Connect token").click()
    console.field("Role ARN").fill(role)
    console.field("ID token").fill(identity_provider.token(email="alice@example.com"))
    console.button("Sign in").click()
    expect(console.page.get_by_role("button", name="Account: staff")).to_be_visible()
    expect(console.main).to_contain_text("Nothing is shared with you")
    console.open("secrets")
    expect(console.alert.first).to_contain_text("assumed-role/staff/user-1 is not authorized")


@pytest.mark.long
def test_a_skewed_clock_is_named(console: Console, account: Account) -> None:
    console.shift_worker_clock(-20)
    console.submit_credentials(account.root)
    expect(console.alert).to_contain_text("Your computer's clock is wrong")
    expect(console.alert).to_contain_text("20 minutes behind the server's clock")
    # STS tolerates 15 minutes, and KMS only 5.
    console.shift_worker_clock(10)
    console.sign_in(account.root)
    expect(console.alert).to_contain_text("10 minutes ahead of the server's clock")
    console.shift_worker_clock(0)
    console.click("Retry")
    expect(console.main).to_contain_text("No keys")


def start_description(console: Console, credentials: Json, key: str) -> None:
    console.sign_in(credentials, f"keys/{key}")
    console.click("Key actions", "Edit description")
    console.field("Description").fill("typed before the end")


@pytest.mark.long
def test_an_expired_session_keeps_the_input(console: Console, account: Account) -> None:
    key = account.key("orders")
    start_description(console, account.root, key)
    console.shift_worker_clock(61)
    console.button("Save").click()
    expect(console.alert).to_contain_text("Your session has expired")
    assert "orders" not in console.page.content()
    assert account.describe(key)["Description"] == ""
    console.shift_worker_clock(0)
    console.submit_credentials(account.root)
    expect(console.dialog).to_be_visible()
    assert console.alert.count() == 0
    console.button("Save").click()
    expect(console.flash).to_contain_text("Updated")
    assert account.describe(key)["Description"] == "typed before the end"


@pytest.mark.long
def test_an_expired_session_keeps_the_input_until_its_role_is_resumed(console: Console, account: Account) -> None:
    key, role = account.key("orders"), account.role("editor", allow("kms:*"))
    user = account.user("alice", allow("sts:AssumeRole"))
    console.sign_in(user, f"keys/{key}")
    console.choose_from_account_menu("Switch role")
    console.field("Role").fill(role)
    console.button("Switch role").click()
    expect(console.heading).to_have_text("orders")
    console.click("Key actions", "Edit description")
    console.field("Description").fill("typed in the role")
    console.shift_worker_clock(61)
    console.button("Save").click()
    expect(console.alert).to_contain_text("Your session has expired")
    console.shift_worker_clock(0)
    # As with a role that requires an MFA code, the worker cannot assume it again by itself.
    account.iam.put_user_policy(UserName="alice", PolicyName="stop", PolicyDocument=policy(deny("sts:*")))
    console.submit_credentials(user)
    expect(console.field("Role")).to_have_value(role)
    assert console.accessibility_findings() == []
    account.iam.delete_user_policy(UserName="alice", PolicyName="stop")
    console.button("Switch role").click()
    expect(console.field("Description")).to_have_value("typed in the role")


def test_another_identity_does_not_inherit_the_input(console: Console, account: Account) -> None:
    user = account.user("alice", allow("kms:*"))
    start_description(console, user, account.key("orders"))
    account.iam.delete_access_key(UserName="alice", AccessKeyId=user["AccessKeyId"])
    console.button("Save").click()
    expect(console.alert).to_contain_text("Your credentials are no longer valid")
    console.page.evaluate("window.pendingWork = true")
    console.submit_credentials(account.root)
    expect(console.heading).to_have_text("orders")
    assert not console.page.evaluate("'pendingWork' in window")
    assert console.dialog.count() == 0


@pytest.mark.long
def test_a_session_without_mfa_survives_the_calls_that_reject_it(console: Console, account: Account) -> None:
    key = account.key("orders")
    session = account.client("sts", account.user("alice", allow("*"))).get_session_token()["Credentials"]
    console.page.get_by_text("More options").click()
    console.field("Session token").fill(session["SessionToken"])
    console.sign_in(session, "users")
    expect(console.alert.first).to_contain_text("Temporary credentials without MFA")
    console.open(f"keys/{key}")
    expect(console.heading).to_have_text("orders")


@pytest.mark.long
def test_a_sealed_server_is_named(browser: Browser, tmp_path: Path) -> None:
    server, [port] = Production(tmp_path), free_ports(1)
    server.configure(f'[console]\nlisten = "127.0.0.1:{port}"\n')
    server.start()
    printed = dict(re.findall(r"export AWS_(\w+)=(\S+)", server.credentials))
    try:
        with opened(browser, f"http://127.0.0.1:{port}") as console:
            console.submit_credentials(
                {"AccessKeyId": printed["ACCESS_KEY_ID"], "SecretAccessKey": printed["SECRET_ACCESS_KEY"]}
            )
            expect(console.alert).to_contain_text("The server is sealed")
            assert console.button("Continue as development root").count() == 0
            server.unseal()
            console.button("Sign in").click()
            expect(console.main).to_contain_text("No keys pending deletion")
    finally:
        server.stop()


@pytest.mark.long
def test_an_unreachable_server_is_named(browser: Browser, tmp_path: Path) -> None:
    # The browser logs the failed requests, so this test does not use `opened`.
    with browser.new_context() as context:
        with console_server.running(tmp_path) as server:
            console = Console(context.new_page(), server.console)
            console.sign_in(Account(server).root)
        for view in ("keys", "clusters"):
            console.open(view)
            expect(console.alert).to_contain_text("The server is unreachable")


def test_the_worker_signs_only_its_list_of_operations(console: Console, account: Account) -> None:
    console.sign_in(account.root)
    for operation in ("iam:CreateLoginProfile", "sts:GetSessionToken", "sts:AssumeRole", "kms:Decrypt", "constructor"):
        assert console.page.evaluate(CALL, [operation, {}]) == "OperationNotAllowed"
    assert "Users" in console.page.evaluate(CALL, ["iam:ListUsers", {"Action": "CreateAccessKey"}])
    assert account.iam.list_access_keys()["AccessKeyMetadata"] == []


def operations() -> list[tuple[str, str]]:
    source = (ROOT / "crates/daemon/console/static/api/operations.js").read_text()
    return re.findall(r'"([\w-]+:\w+)": "(read|change)"', source)


def test_the_server_has_every_operation_of_the_worker() -> None:
    pages = {page.stem: api_reference.operations_of(page) for page in api_reference.FOLDER.iterdir()}
    assert len(operations()) > 70
    for operation, kind in operations():
        service, action = operation.split(":")
        # "Try it" uses a key, which changes nothing.
        is_tried = (operation, kind) in [("kms:Encrypt", "read"), ("kms:Sign", "read")]
        assert pages[service][action].audit_class == ("use" if is_tried else kind), operation
