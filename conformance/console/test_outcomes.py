"""Pages state what has really happened, speak of names, and discard nothing without asking."""

import json
import os
from pathlib import Path

import alarms
import importing
import pytest
from authorities import Authority
from console_page import Console
from console_server import Account, allow
from deployment import eventually
from playwright.sync_api import expect

pytestmark = pytest.mark.long


def test_the_alarm_form_previews_real_data_and_warns_of_an_alarm_that_cannot_fire(
    console: Console, account: Account
) -> None:
    account.kms.list_keys()
    console.sign_in(account.root, "alarms?create")
    console.field("Another metric").check()
    console.field("Namespace").fill("Strongroom")
    console.field("Metric name").fill("Calls")
    expect(console.field("Statistic")).to_have_value("Sum")
    expect(console.main.get_by_role("img", name="Chart:")).to_be_visible()
    console.field("Statistic").select_option("Average")
    console.click("Add dimension")
    console.field("Dimension name").fill("Operation")
    console.field("Dimension value").fill("Decrypt")
    warnings = console.main.locator(".notice.warning")
    expect(warnings).to_contain_text(["The Average of Calls is always 1", "No such series exists"])
    expect(console.main.get_by_text("No data", exact=True)).to_be_visible()
    # The remedy of the warning, for an operation that has been called.
    console.field("Metric name").fill("Latency")
    console.field("Statistic").select_option("SampleCount")
    console.field("Dimension value").fill("ListKeys")
    console.click("Add dimension")
    console.field("Dimension name").last.fill("Service")
    console.field("Dimension value").last.fill("kms")
    expect(console.main.get_by_role("img", name="Chart: Latency")).to_be_visible()
    console.settle()
    assert warnings.count() == 0
    console.field("Many calls").check()
    console.field("Another metric").check()
    expect(console.field("Metric name")).to_have_value("Latency")


def test_pages_follow_the_state_of_an_alarm(console: Console, account: Account) -> None:
    cloudwatch = account.client("cloudwatch")
    cloudwatch.put_metric_alarm(**alarms.alarm("quiet", TreatMissingData="ignore"))
    console.page.clock.install()
    console.sign_in(account.root, "alarms/quiet")
    expect(console.main).to_contain_text("No such series exists")
    cloudwatch.set_alarm_state(AlarmName="quiet", StateValue="ALARM", StateReason="A drill")
    console.page.clock.fast_forward(10_000)
    expect(console.main.locator(".page-title")).to_contain_text("In alarm")
    expect(console.main).to_contain_text("A drill")
    for view, state, shown in [("home", "OK", "No alarm is firing"), ("alarms", "ALARM", "In alarm")]:
        console.open(view)
        text = console.main.locator(".status").filter(has_text=shown)
        assert text.count() == 0
        cloudwatch.set_alarm_state(AlarmName="quiet", StateValue=state, StateReason="A drill")
        console.page.clock.fast_forward(10_000)
        expect(text).to_be_visible()


def test_the_wizard_s_summary_follows_the_edited_policy(console: Console, account: Account) -> None:
    account.user("bob")
    account.user("carol")
    console.sign_in(account.root, "keys?create")
    console.click("Next")
    console.field("Alias").fill("orders")
    console.click("Next", "Next")
    console.field("bob").check()
    console.click("Next")
    editor = console.field("Key policy")
    editor.fill(editor.input_value().replace("user/bob", "user/carol"))
    expect(console.value("Key users")).to_have_text("user/carol")
    editor.fill(editor.input_value().replace("kms:Encrypt", "kms:*"))
    expect(console.value("Key users")).to_have_count(0)
    expect(console.main).to_contain_text("only its text below shows who gets access")


def test_the_import_of_other_material_says_that_the_key_stays_unusable(
    console: Console, account: Account, tmp_path: Path
) -> None:
    key = account.key("archive", Origin="EXTERNAL")
    importing.fill(account.kms, key, os.urandom(32), "RSAES_OAEP_SHA_256")
    account.kms.delete_imported_key_material(KeyId=key)
    parameters = account.kms.get_parameters_for_import(
        KeyId=key, WrappingAlgorithm="RSAES_OAEP_SHA_256", WrappingKeySpec="RSA_2048"
    )
    (tmp_path / "token").write_bytes(parameters["ImportToken"])
    (tmp_path / "other").write_bytes(importing.wrap(parameters["PublicKey"], "RSAES_OAEP_SHA_256", os.urandom(32)))
    console.sign_in(account.root, f"keys/{key}/import")
    console.field("Wrapped key material").set_input_files(tmp_path / "other")
    console.field("Import token").set_input_files(tmp_path / "token")
    console.click("Upload key material")
    expect(console.alert).to_contain_text("This is the wrong key material")
    console.field("Import type").select_option("NEW_KEY_MATERIAL")
    console.click("Upload key material")
    expect(console.flash).to_contain_text("The key still cannot be used. This is not the material that it has used")
    expect(console.main).to_contain_text("This key lacks material that it has used")


def test_resources_show_their_key_s_alias_and_that_it_is_disabled(console: Console, account: Account) -> None:
    authority = Authority.root(account.client("acm-pca"))
    [signing] = (key["KeyId"] for key in account.kms.list_keys()["Keys"])
    account.kms.create_alias(AliasName="alias/root-ca", TargetKeyId=signing)
    key = account.key("orders")
    account.client("secretsmanager").create_secret(Name="db", KmsKeyId=key, SecretString="x")
    account.client("ssm").put_parameter(Name="url", Type="SecureString", KeyId=account.describe(key)["Arn"], Value="x")
    for each in (signing, key):
        account.kms.disable_key(KeyId=each)
    console.sign_in(account.root, "authorities")
    expect(console.rows("Certificate authorities")).to_contain_text(["Cannot sign"])
    console.open(f"authorities/{authority.id}")
    expect(console.main.locator(".page-title")).to_contain_text("Cannot sign")
    expect(console.main).to_contain_text("key alias/root-ca is Disabled")
    for address in ("secrets/db", "parameters/url"):
        console.open(address)
        expect(console.value("Encryption key")).to_have_text("alias/orders Disabled")
    console.open("audit?operation=DisableKey")
    expect(console.rows("Events")).to_contain_text(["alias/orders", "alias/root-ca"])


def test_an_export_has_the_filter_that_was_only_typed(console: Console, account: Account) -> None:
    account.key("orders")
    console.sign_in(account.root, "audit")
    console.field("Operation").fill("CreateAlias")
    with console.page.expect_download() as download:
        console.button("Export JSON").click()
    events = [json.loads(line) for line in Path(download.value.path()).read_text().splitlines()]
    assert [event["eventName"] for event in events if "incomplete" not in event] == ["CreateAlias"]


def test_an_address_leads_to_its_resource(console: Console, account: Account) -> None:
    bucket, key = f"far-{account.id}", account.key("orders")
    configuration = {"LocationConstraint": "eu-west-1"}
    account.client("s3", region="eu-west-1").create_bucket(Bucket=bucket, CreateBucketConfiguration=configuration)
    console.sign_in(account.root, "keys/alias%2Forders?tab=aliases")
    console.click("Delete alias/orders", "Delete alias")
    expect(console.heading).to_have_text(key)
    for text in (bucket, f"arn:aws:s3:::{bucket}"):
        console.open("home")
        console.go_to(text)
        expect(console.value("Region")).to_have_text("eu-west-1")
        console.settle()
        assert console.alert.count() == 0


def test_a_name_is_accepted_for_a_principal(console: Console, account: Account) -> None:
    key = account.key("orders")
    bob = account.iam.create_user(UserName="bob", Path="/staff/")["User"]["Arn"]
    account.user("batch")
    role = account.role("batch")
    console.sign_in(account.user("alice", allow("*")), f"keys/{key}?tab=grants")
    console.click("Create grant")
    console.field("Decrypt").check()
    for name, remedy in [("nobody", "There is no user or role nobody"), ("batch", "Enter user/batch or role/batch")]:
        console.field("Grantee principal").fill(name)
        console.click("Create grant")
        expect(console.alert).to_contain_text(remedy)
    console.field("Grantee principal").fill("Bob")
    console.click("Create grant")
    assert [grant["GranteePrincipal"] for grant in account.kms.list_grants(KeyId=key)["Grants"]] == [bob]
    console.open("explain?principal=role/batch&action=kms:Decrypt&resource=orders")
    expect(console.value("Principal")).to_contain_text(role.rpartition("/")[2])
    expect(console.value("Resource")).to_contain_text(key)
    console.choose_from_account_menu("Switch role")
    console.field("Role").fill("batch")
    console.button("Switch role").click()
    expect(console.page.get_by_role("button", name="Account:")).to_contain_text("batch")


def test_an_error_names_its_field_and_a_remedy(console: Console, account: Account) -> None:
    account.client("secretsmanager").create_secret(Name="taken")
    account.key("orders")
    console.sign_in(account.root, "secrets?create")
    valid = {"Secret name": "db", "Field name": "password", "Description": "", "Encryption key": "orders"}
    for label, text, remedy in [
        ("Secret name", "taken", "Choose another name."),
        ("Description", "x" * 3000, "Shorten it to a length of 2,048."),
        ("Encryption key", "absent", "Correct it"),
    ]:
        for name, value in (valid | {label: text}).items():
            console.field(name).fill(value)
        console.click("Create secret")
        expect(console.alert).to_contain_text(f"{label}: {remedy}")
        expect(console.field(label)).to_have_attribute("aria-invalid", "true")
    console.field("Encryption key").fill("orders")
    console.click("Create secret")
    expect(console.value("Encryption key")).to_have_text("alias/orders")


@pytest.mark.parametrize("kept", ["edit", "secret"])
def test_a_dialog_asks_before_it_discards_anything(console: Console, account: Account, kept: str) -> None:
    account.user("bob")
    console.sign_in(account.root)
    if kept == "edit":
        console.open("groups")
        console.click("Create group")
        console.field("Group name").fill("staff")
    else:
        console.open("users/bob?tab=credentials")
        console.click("Create access key", "Create access key")
    keyboard, question = console.page.keyboard, console.page.locator("dialog.question")
    # A browser lets a page prevent only one of several attempts to close a dialog.
    for _ in range(3):
        keyboard.press("Escape")
        expect(question).to_contain_text("Close this dialog?")
        keyboard.press("Escape")
        expect(question).to_have_count(0)
    console.page.go_back()
    expect(question).to_contain_text("Leave this page?")
    console.click("Stay")
    expect(console.field("Group name") if kept == "edit" else console.value("Secret access key")).to_be_visible()
    keyboard.press("Escape")
    console.click("Close anyway")
    expect(console.dialog).to_have_count(0)


def test_signing_out_asks_before_it_discards_an_edit(console: Console, account: Account) -> None:
    console.sign_in(account.root, "secrets?create")
    console.field("Secret name").fill("db")
    console.choose_from_account_menu("Sign out")
    expect(console.dialog).to_contain_text("Your changes have not been saved")
    console.button("Leave").click()
    expect(console.heading).to_have_text("Sign in")


def test_explain_access_takes_the_name_of_a_key_secret_or_parameter(console: Console, account: Account) -> None:
    account.key("files")
    account.client("secretsmanager").create_secret(Name="shop/db", SecretString="x")
    account.client("ssm").put_parameter(Name="/shop/url", Value="x", Type="String")
    account.user("erin")
    console.sign_in(account.root, "no/such/page")
    for kind, name, action in [
        ("key", "files", "kms:Decrypt"),
        ("secret", "shop/db", "secretsmanager:GetSecretValue"),
        ("parameter", "/shop/url", "ssm:GetParameter"),
    ]:
        account.access.allow("erin", kind, name)
        console.open(f"explain?principal=erin&action={action}&resource={name}")
        expect(console.main.get_by_text("Allowed", exact=True).first).to_be_visible()
        expect(console.main).not_to_contain_text("Not allowed")


def test_signing_out_asks_before_another_tab_loses_an_edit(console: Console, account: Account) -> None:
    console.sign_in(account.root, "secrets?create")
    other = console.new_tab()
    # In a headless browser, every tab keeps the focus.
    console.page.evaluate("dispatchEvent(new Event('blur'))")
    # What there is to lose can come and go afterwards, as with a late response.
    console.field("Secret name").fill("discarded")
    eventually(lambda: other.page.evaluate("navigator.locks.query()")["held"])
    console.open("secrets?create")
    eventually(lambda: not other.page.evaluate("navigator.locks.query()")["held"])
    console.field("Secret name").fill("shop/db")
    eventually(lambda: other.page.evaluate("navigator.locks.query()")["held"])
    other.choose_from_account_menu("Sign out")
    expect(other.dialog).to_contain_text("Another tab has unsaved changes")
    expect(console.field("Secret name")).to_have_value("shop/db")
    other.button("Leave").click()
    expect(console.heading).to_have_text("Sign in")
