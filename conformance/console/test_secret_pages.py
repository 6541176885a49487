"""Creating and changing secrets. boto3 checks each result."""

import json
from pathlib import Path

import console_server
import pytest
from console_example import MARKUP
from console_page import Console, opened, tab_to
from console_page import check_accessible_in_light_and_dark_and_narrow as check_accessible
from console_server import Account, allow
from deployment import eventually
from playwright.sync_api import Browser, expect
from rotation_runner import Response, replacing_value, webhook
from secret_clients import value

PASSWORD = f'back\\slash "quoted"\n{MARKUP}'


def load(console: Console, name: str = "database") -> None:
    console.open(f"secrets/{name}/edit")
    console.click("Load current value")


@pytest.mark.long
def test_create_with_the_keyboard_and_copy_one_field(console: Console, account: Account) -> None:
    secrets, keyboard = account.client("secretsmanager"), console.page.keyboard
    account.key("orders")
    console.page.context.grant_permissions(["clipboard-read", "clipboard-write"])
    console.sign_in(account.root, "secrets")
    tab_to(console, console.link("Create secret"), "Enter")
    expect(console.heading).to_have_text("Create secret")
    for label, text in [
        ("Secret name", "shop/database"),
        ("Encryption key", "alias/orders"),
        ("Field name", MARKUP),
        ("Field value", PASSWORD),
    ]:
        tab_to(console, console.field(label))
        keyboard.insert_text(text)
    tab_to(console, console.main.get_by_text("AWS CLI command"), "Enter")
    command = console.main.get_by_role("group", name="AWS CLI command")
    expect(command).to_contain_text("--secret-string file://value.txt")
    assert "slash" not in command.inner_text()
    tab_to(console, console.button("Create secret"), "Enter")
    assert json.loads(value(secrets, "shop/database")) == {MARKUP: PASSWORD}
    assert secrets.describe_secret(SecretId="shop/database")["KmsKeyId"] == "alias/orders"

    tab_to(console, console.button("Reveal"), "Enter")
    expect(console.rows("Fields")).to_contain_text([PASSWORD])
    tab_to(console, console.button(f"Copy {MARKUP}"), "Enter")
    expect(console.main).to_contain_text("Copied")
    assert console.page.evaluate("navigator.clipboard.readText()") == PASSWORD
    assert console.page.locator("main img, .injected").count() == 0
    check_accessible(console)


def test_an_edit_changes_only_what_was_edited(console: Console, account: Account) -> None:
    secrets = account.client("secretsmanager")
    rest = r'"9":12345678901234567890,"pem":"a\r\n\u00e9","more":{"a": [1.0, "},"]},"":null}'
    secrets.create_secret(Name="database", SecretString='{"password":"old",' + rest)
    console.sign_in(account.root, "secrets/database/edit")
    lookup = [{"AttributeKey": "EventName", "AttributeValue": "GetSecretValue"}]
    assert account.client("cloudtrail").lookup_events(LookupAttributes=lookup)["Events"] == []
    console.click("Load current value", "Edit as text", "Edit as fields", "Save")
    expect(console.alert).to_contain_text("There are no changes")
    check_accessible(console)

    console.field("Field name").nth(1).fill("password")
    console.field("Field value").nth(1).fill("12x")
    console.click("Save")
    expect(console.main).to_contain_text("Another field has this name.")
    expect(console.main).to_contain_text("Enter JSON, such as 5432")
    console.field("Field name").nth(1).fill("9")
    console.field("Field value").nth(1).fill("12345678901234567890")
    console.field("Field value").first.fill("a\\b")
    console.click("Save")
    assert value(secrets, "database") == r'{"password":"a\\b",' + rest

    load(console)
    console.click("Edit as text")
    console.field("Text").fill('{"password": ')
    console.click("Save", "Edit as fields")
    expect(console.alert).to_contain_text("The value is not valid JSON")
    expect(console.main).to_contain_text("Only a JSON object")
    expect(console.field("Text")).to_have_value('{"password": ')
    console.field("Text").fill(" plain\n")
    console.click("Save")
    assert value(secrets, "database") == " plain\n"


def test_another_person_s_version_is_shown_before_it_is_replaced(console: Console, account: Account) -> None:
    secrets = account.client("secretsmanager")
    secrets.create_secret(Name="database", SecretString="first")
    console.sign_in(account.root, "secrets")
    load(console)
    console.field("Text").fill("mine")
    for theirs in ("second", f"third{MARKUP}"):
        secrets.put_secret_value(SecretId="database", SecretString=theirs)
        console.click("Save", "Save")
        expect(console.alert).to_contain_text("Someone else has changed this secret")
        assert value(secrets, "database") == theirs
        console.click("Compare with their version")
        expect(console.main.locator("del")).to_contain_text(theirs)
    check_accessible(console)

    console.shift_worker_clock(61)
    console.button("Save").click()
    expect(console.alert).to_contain_text("Your session has expired")
    console.shift_worker_clock(0)
    console.submit_credentials(account.root)
    expect(console.field("Text")).to_have_value("mine")
    console.click("Save")
    assert value(secrets, "database") == "mine"


@pytest.mark.long
def test_roll_back_delete_and_restore(console: Console, account: Account) -> None:
    secrets = account.client("secretsmanager")
    first = secrets.create_secret(Name="database", SecretString="first")["VersionId"]
    secrets.put_secret_value(SecretId="database", SecretString="second")
    console.sign_in(account.root, "secrets/database")
    console.click(f"View version {first}", "Reveal")
    expect(console.dialog.get_by_role("group", name="secret value")).to_have_text("first")
    check_accessible(console)
    console.click("Close", f"Make current {first}")
    secrets.put_secret_value(SecretId="database", SecretString="third")
    console.click("Make current")
    expect(console.alert).to_contain_text("Someone else has changed this secret")
    console.open("secrets/database")
    console.click(f"Make current {first}", "Make current")
    assert (value(secrets, "database"), value(secrets, "database", VersionStage="AWSPREVIOUS")) == ("first", "third")

    console.click("Secret actions", "Edit description")
    console.field("Description").fill("Orders")
    secrets.update_secret(SecretId="database", Description="Theirs")
    console.click("Save")
    assert secrets.describe_secret(SecretId="database")["Description"] == "Theirs"
    expect(console.alert).to_contain_text("Someone else has changed this secret")
    console.open("secrets/database")
    console.click("Secret actions", "Edit description")
    console.field("Description").fill("Orders")
    console.click("Save", "Secret actions", "Delete secret", "Delete secret")
    expect(console.dialog).to_contain_text("Type database to confirm.")
    check_accessible(console)
    console.field("Confirm the secret name").fill("database")
    console.click("Delete secret")
    assert {"DeletedDate", "Description"} <= secrets.describe_secret(SecretId="database").keys()
    expect(console.main).to_contain_text("This secret is scheduled for deletion")
    console.click("Restore secret", "Restore secret")
    assert value(secrets, "database") == "first"


@pytest.mark.long
def test_with_too_few_permissions_the_missing_one_is_named(console: Console, account: Account) -> None:
    secrets = account.client("secretsmanager")
    first = secrets.create_secret(Name="database", SecretString="first")["VersionId"]
    secrets.put_secret_value(SecretId="database", SecretString="second")
    writer = allow("secretsmanager:DescribeSecret", "secretsmanager:List*", "secretsmanager:PutSecretValue")
    console.sign_in(account.user("writer", writer), "secrets?create")
    for label in ("Secret name", "Field name", "Field value"):
        console.field(label).fill("typed")
    console.click("Create secret")
    expect(console.alert).to_contain_text("secretsmanager:CreateSecret")
    expect(console.field("Field value")).to_have_value("typed")
    console.link("Cancel").click()
    console.click("Leave")
    console.open("secrets/database")
    expect(console.main).to_contain_text("you need secretsmanager:GetSecretValue")
    expect(console.rows("Versions").filter(has_text=first).get_by_role("button")).to_have_count(0)
    console.open("secrets/database?tab=rotation")
    expect(console.button("Turn on rotation")).to_have_count(0)

    console.open("secrets/database/edit")
    expect(console.button("Load current value")).to_have_count(0)
    console.click("Replace without reading", "Edit as text")
    console.field("Text").fill('{"password": "new",}')
    console.click("Save")
    assert value(secrets, "database") == "second"
    expect(console.alert.filter(has_text="The value is not valid JSON")).to_be_visible()
    console.field("Text").fill("{SSHA}unread")
    secrets.put_secret_value(SecretId="database", SecretString="third")
    console.click("Save", "Replace it anyway", "Save")
    expect(console.flash).to_contain_text("Saved")
    assert value(secrets, "database") == "{SSHA}unread"


@pytest.mark.long
def test_rotation_and_its_last_failure(browser: Browser, tmp_path: Path) -> None:
    lambda_arn = f"arn:aws:lambda:us-east-1:{console_server.DEVELOPMENT_ACCOUNT}:function:rotate"
    with (
        webhook() as function,
        console_server.running(tmp_path, "--rotation", f"{lambda_arn}={function.url}") as server,
        opened(browser, server.console) as console,
    ):
        account = Account(server, console_server.DEVELOPMENT_ACCOUNT)
        secrets, trail = account.client("secretsmanager"), account.client("cloudtrail")
        arn = secrets.create_secret(Name="database", SecretString="first")["ARN"]
        function.behaviours[arn] = lambda _name, _event: Response(200, b'{"errorType": "Refused"}', "Unhandled")

        def is_recorded(name: str, advance: str) -> bool:
            server.control("POST", "clock", {"advance": advance})
            lookup = [{"AttributeKey": "EventName", "AttributeValue": name}]
            return bool(trail.lookup_events(LookupAttributes=lookup)["Events"])

        console.sign_in(account.root, "secrets/database?tab=rotation")
        console.click("Turn on rotation")
        console.field("Rotation function").fill(lambda_arn)
        console.field("Schedule").fill("rate(10 days)")
        check_accessible(console)
        console.click("Save")
        eventually(lambda: is_recorded("TestRotationFailed", "1s"))
        console.click("Rotate now", "Rotate secret")
        eventually(lambda: is_recorded("RotationFailed", "10m"))

        def count_overdue() -> int:
            console.open("home")
            return int(console.rows("Overdue rotations").count())

        eventually(count_overdue)
        console.rows("Overdue rotations").get_by_role("link").click()
        expect(console.rows("Events")).to_contain_text(["createSecret: ", "testSecret: "])
        expect(console.rows("Events").first).to_contain_text("Refused")
        expect(console.value("Rotation schedule")).to_have_text("rate(10 days)")
        check_accessible(console)

        function.behaviours[arn] = replacing_value(secrets)
        console.click("Rotate now", "Rotate secret")
        expect(console.flash).to_contain_text("Started a rotation")
        eventually(lambda: value(secrets, arn) != "first")
        console.click("Turn off rotation", "Turn off rotation")
        assert not secrets.describe_secret(SecretId=arn)["RotationEnabled"]

        console.click("Turn on rotation")
        secrets.rotate_secret(SecretId=arn, RotationRules={"AutomaticallyAfterDays": 5}, RotateImmediately=False)
        console.click("Save")
        assert secrets.describe_secret(SecretId=arn)["RotationRules"]["AutomaticallyAfterDays"] == 5
        expect(console.alert).to_contain_text("Someone else has changed this secret")


@pytest.mark.long
def test_tags_are_added_and_removed(console: Console, account: Account) -> None:
    secrets = account.client("secretsmanager")
    secrets.create_secret(Name="database", Tags=[{"Key": "old", "Value": "shop"}])
    console.sign_in(account.root, "secrets/database?tab=tags")
    console.click("Edit tags")
    console.field("Tag key").fill("team")
    console.click("Save")
    assert secrets.describe_secret(SecretId="database")["Tags"] == [{"Key": "team", "Value": "shop"}]


@pytest.mark.long
def test_a_change_of_key_says_which_versions_stay_behind(console: Console, account: Account) -> None:
    secrets, old = account.client("secretsmanager"), account.key("old")
    account.key("new")
    secrets.create_secret(Name="database", SecretString="first", KmsKeyId=old)
    account.kms.disable_key(KeyId=old)
    console.sign_in(account.root, "secrets/database")
    console.click("Secret actions", "Change encryption key", "Select new")
    check_accessible(console)
    console.click("Change key")
    expect(console.flash).to_contain_text("the current version was not re-encrypted")
    account.kms.enable_key(KeyId=old)
    console.click("Secret actions", "Change encryption key", "Select new", "Change key")
    expect(console.flash).to_contain_text("It decrypts every version")
    account.kms.disable_key(KeyId=old)
    assert value(secrets, "database") == "first"

    for text in ("second", "third"):
        secrets.put_secret_value(SecretId="database", SecretString=text)
    console.click("Secret actions", "Change encryption key")
    console.field("New key").fill(" ")
    console.click("Change key")
    expect(console.field("New key")).to_have_attribute("aria-invalid", "true")
    console.field("New key").fill("alias/aws/secretsmanager")
    console.click("Change key")
    expect(console.flash).to_contain_text("It does not decrypt 1 earlier version.")
    expect(console.rows("Versions").filter(has_text="alias/aws/secretsmanager")).to_have_count(2)
