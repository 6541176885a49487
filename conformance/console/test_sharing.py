"""A team lead gives access, and a colleague uses it. boto3 checks each result."""

import ast
import base64
import os
import re
import subprocess
import sys
from pathlib import Path

import pytest
from aws_cli import AWS
from clients import refused
from console_example import MARKUP, Example
from console_page import Console, Visitor, opened
from console_page import check_accessible_in_light_and_dark_and_narrow as check_accessible
from console_server import Account, Json, allow, deny, policy
from periods import start_period
from playwright.sync_api import Browser, expect

CLICKS_MAX = 5
USAGE_LINES = """async (name) => {
  const { secretUsage } = await import("/views/how-to-use.js");
  return [...secretUsage(name).querySelectorAll("pre")].map((block) => block.textContent);
}"""
WHO = "User, group or role"


def add_secrets(account: Account, *names: str) -> None:
    for name in names:
        account.client("secretsmanager").create_secret(Name=name, SecretString=f"value of {name}")


def read(account: Account, user: Json, name: str) -> str:
    return str(account.client("secretsmanager", user).get_secret_value(SecretId=name)["SecretString"])


def check_unreadable(account: Account, user: Json, name: str) -> None:
    refused(account.client("secretsmanager", user).get_secret_value, "AccessDeniedException", SecretId=name)


def denials(account: Account) -> list[str]:
    return [event["EventName"] for event in account.access.search_events(Outcome="denied")["Events"]]


@pytest.mark.long
@pytest.mark.parametrize("way", Visitor.WAYS)
def test_a_lead_shares_one_secret_and_a_colleague_reads_only_that(
    browser: Browser, console: Console, account: Account, way: str, tmp_path: Path
) -> None:
    add_secrets(account, "billing/db", "billing/db-admin", "finance/payroll")
    lead, erin, credentials = Visitor(console, way), account.user("erin"), account.user("lead")
    for level in ("write", "share"):
        account.access.allow("lead", "secret", "billing/*", level)
    lead.sign_in(credentials)
    lead.choose(console.link("billing/*").first)
    lead.choose(console.link("billing/db"))
    lead.choose(console.button("Give access"))
    lead.choose(console.button("Select user/erin"))
    expect(console.dialog).to_contain_text("Adds: Read on secret billing/db, shared by user/lead.")
    expect(console.dialog).not_to_contain_text("inline policy")
    assert account.iam.list_user_policies(UserName="erin")["PolicyNames"] == []
    console.page.screenshot(path=tmp_path / "policy.png")
    check_accessible(console)
    lead.choose(console.button("Give access"))
    assert lead.clicks <= CLICKS_MAX
    expect(console.flash).to_contain_text("The authorizer finds nothing that blocks it.")
    expect(console.rows("Who has access").filter(has_text="user/erin")).to_contain_text(
        "Read on secret billing/db, given to user/erin by user/lead"
    )
    console.page.screenshot(path=tmp_path / "access.png", full_page=True)

    with opened(browser, account.server.console) as own:
        colleague = Visitor(own, way)
        colleague.sign_in(erin)
        expect(own.rows("Shared with you").get_by_role("link")).to_have_text(["billing/db"])
        expect(own.rows("Shared with you")).to_contain_text("user/lead")
        expect(own.navigation.locator("a")).to_have_text(["Home"])
        own.page.screenshot(path=tmp_path / "home.png")
        check_accessible(own)
        colleague.type(own.field("Go to"), "billing/db\n")
        expect(own.heading).to_have_text("billing/db")
        colleague.choose(own.button("Reveal"))
        expect(own.main.get_by_role("group", name="secret value")).to_have_text("value of billing/db")
        own.page.screenshot(path=tmp_path / "secret.png", full_page=True)
        assert (own.alert.count(), denials(account)) == (0, [])
        expect(own.page.get_by_role("tab")).to_have_text(["How to use", "Versions", "Tags"])
        expect(own.button("Give access")).to_have_count(0)
        own.open("secrets/billing%2Fdb-admin")
        expect(own.alert).to_contain_text("Access denied")
        expect(own.button("Reveal")).to_have_count(0)
    check_unreadable(account, erin, "billing/db-admin")

    console.open("secrets/billing%2Fdb?tab=access")
    expect(console.rows("Who used it").filter(has_text="erin")).to_contain_text("GetSecretValue")
    lead.choose(console.button("Remove Read on secret billing/db from user/erin, shared by user/lead"))
    assert read(account, erin, "billing/db")
    lead.choose(console.button("Remove access"))
    expect(console.flash).to_contain_text("The authorizer finds no other way to this access.")
    check_unreadable(account, erin, "billing/db")
    assert account.access.search_events(Outcome="denied", Principal="lead")["Events"] == []


def test_only_the_input_that_was_reviewed_is_saved(console: Console, account: Account) -> None:
    add_secrets(account, "database")
    erin, frank = account.user("erin"), account.user("frank", deny("secretsmanager:*", Sid="Never"))
    console.sign_in(account.root, "secrets/database")
    console.click("Give access")
    console.field(WHO).fill("erim")
    console.click("Review")
    expect(console.alert).to_contain_text("Did you mean 'erin'?")
    console.click("Cancel", "Give access", "Select user/erin")
    console.field(WHO).fill("frank")
    console.field("Ends").select_option(label="After 8 hours")
    console.click("Review")
    expect(console.dialog.get_by_role("group", name="policy")).to_contain_text("DateLessThan")
    check_accessible(console)
    console.click("Give access")
    expect(console.flash.locator(".warning")).to_contain_text("saved, but may not take full effect")
    expect(console.flash).to_contain_text("denies it")
    for user in (erin, frank):
        check_unreadable(account, user, "database")


@pytest.mark.long
def test_a_shared_folder_shows_its_names_and_no_others(browser: Browser, console: Console, account: Account) -> None:
    add_secrets(account, "shop/db", "shop/prod/token", "shopping/db")
    account.client("ssm").put_parameter(Name="/shop/url", Value="https://shop.example", Type="String")
    erin = account.user("erin")
    account.iam.create_group(GroupName="shop")
    account.iam.add_user_to_group(GroupName="shop", UserName="erin")
    console.sign_in(account.root, "secrets?folder=shop/&tab=access")
    for prefix in ("The secrets in shop/*", "The parameters in /shop/*"):
        console.field("Prefix").select_option(label=prefix)
        console.click("Give access", "Select group/shop", "Give access")
        expect(console.rows("Who has access").filter(has_text="user/erin")).to_contain_text("given to group/shop")

    with opened(browser, account.server.console) as own:
        own.sign_in(erin, "home")
        own.link("shop/*").click()
        expect(own.rows("Names")).to_have_text(["shop/db", "shop/prod/token"])
        own.open("home")
        own.link("/shop/*").click()
        own.link("/shop/url").click()
        own.click("Reveal")
        expect(own.main.get_by_role("group", name="parameter value")).to_have_text("https://shop.example")
        assert (own.alert.count(), denials(account)) == (0, [])
        own.open("shared/shopping%2F*")
        expect(own.alert).to_contain_text("Access denied")

    console.open("secrets/shop%2Fdb?tab=access")
    console.click("Remove Read on the secrets in shop/* from group/shop")
    expect(console.dialog).to_contain_text("Every member of the group")
    expect(console.dialog).to_contain_text("every secret in shop/*")
    console.click("Remove access")
    check_unreadable(account, erin, "shop/prod/token")


@pytest.mark.long
def test_go_to_offers_only_those_parameters_of_a_shared_folder_that_exist(console: Console, account: Account) -> None:
    add_secrets(account, "shop/db")
    account.client("ssm").put_parameter(Name="/shop/url", Value="https://shop.example", Type="String")
    erin = account.user("erin")
    account.access.allow("erin", "secret", "shop/db")
    account.access.allow("erin", "parameter", "/shop/*")
    console.sign_in(erin, "home")
    for typed, heading, kind in [("shop/db", "shop/db", "Secret"), ("shop/url", "/shop/url", "Parameter")]:
        console.go_to(typed)
        expect(console.main).to_contain_text(f"{kind} value")
        expect(console.heading).to_have_text(heading)
    assert denials(account) == []
    console.go_to("/shop/ur")
    expect(console.main).to_contain_text("Nothing was found")
    console.open("parameters/%2Fshop%2Fur")
    expect(console.alert).to_contain_text("There is no parameter /shop/ur")


@pytest.mark.parametrize("kind", ["user", "federated"])
@pytest.mark.long
def test_a_session_without_mfa_gets_a_home_without_denials(console: Console, account: Account, kind: str) -> None:
    add_secrets(account, "shop/db", "shop/token", "other")
    sts = account.client("sts", account.user("erin", allow("sts:*", "iam:*", "strongroom:*")))
    for name in ("shop/*", "other"):
        account.access.allow("erin", "secret", name)
    if kind == "user":
        session, shared, names = sts.get_session_token(), ["other", "shop/*"], ["shop/db", "shop/token"]
    else:
        hidden = [f"arn:aws:secretsmanager:*:*:secret:{name}-*" for name in ("other", "shop/token")]
        limit = policy(allow("*"), deny("*", Resource=hidden))
        session, shared, names = sts.get_federation_token(Name="guest", Policy=limit), ["shop/*"], ["shop/db"]
    console.page.get_by_text("More options").click()
    console.field("Session token").fill(session["Credentials"]["SessionToken"])
    console.sign_in(session["Credentials"], "home")
    expect(console.rows("Shared with you").get_by_role("link")).to_have_text(shared)
    expect(console.navigation.locator("a")).to_have_text(["Home"])
    assert (console.alert.count(), "user/erin" in console.main.inner_text()) == (0, False)
    console.link("shop/*").click()
    expect(console.rows("Names")).to_have_text(names)
    assert denials(account) == []


@pytest.mark.long
def test_a_user_s_page_marks_unused_permissions_and_says_what_remains(console: Console, account: Account) -> None:
    add_secrets(account, "used", "idle")
    account.key("orders")
    erin = account.user("erin", allow("kms:Encrypt"))
    for name in ("used", "idle"):
        account.access.allow("erin", "secret", name)
    console.start_reviews_at(start_period())
    read(account, erin, "used")
    console.sign_in(account.user("lead", allow("*")), "users/erin?tab=access")
    console.click("Give access")
    console.field("Type").select_option("key")
    console.field("Name").fill("orders")
    console.click("Review", "Give access")
    unused = console.rows("Permissions").filter(has_text="Not used")
    expect(unused.locator("td:first-child")).to_contain_text(["idle"])
    expect(unused).to_have_count(1)
    expect(console.rows("Permissions").filter(has_text="does not name by their exact ARNs")).to_have_count(1)
    expect(console.rows("Permissions").filter(has_text="alias/orders")).to_contain_text("within the period")
    console.click("Check all resources")
    expect(console.rows("Usable resources")).to_have_count(3)
    check_accessible(console)

    console.rows("Permissions").get_by_role("button", name="Remove Use on key").click()
    console.click("Remove access")
    expect(console.flash.locator(".warning")).to_contain_text("can still call kms:Encrypt")
    account.iam.put_user_policy(UserName="lead", PolicyName="blind", PolicyDocument=policy(deny("cloudtrail:*")))
    console.open("users/erin?tab=access")
    expect(console.rows("Permissions").filter(has_text="Unknown")).to_have_count(3)


@pytest.mark.long
def test_a_role_s_sessions_count_as_its_use(console: Console, account: Account) -> None:
    add_secrets(account, "used", "idle")
    sts, role = account.client("sts", account.user("erin", allow("sts:AssumeRole"))), account.role("batch")
    for name in ("used", "idle"):
        account.access.allow("batch", "secret", name)
    console.start_reviews_at(start_period())
    read(account, sts.assume_role(RoleArn=role, RoleSessionName="night")["Credentials"], "used")
    console.sign_in(account.root, "roles/batch?tab=access")
    unused = console.rows("Permissions").filter(has_text="Not used")
    expect(unused.get_by_role("link")).to_have_text(["idle"])
    console.open("secrets/used?tab=access")
    expect(console.rows("Who used it").filter(has_text="GetSecretValue")).to_contain_text("user/erin as role/batch")
    console.link("Events of role/batch").click()
    expect(console.rows("Events").filter(has_text="GetSecretValue")).to_contain_text("user/erin as assumed-role/batch")


@pytest.mark.long
def test_a_new_user_s_file_works_and_a_failure_says_what_was_done(
    console: Console, account: Account, tmp_path: Path
) -> None:
    no_key = deny("iam:CreateAccessKey", Resource=f"arn:aws:iam::{account.id}:user/frank")
    console.sign_in(account.user("lead", allow("*"), no_key), "users")
    console.click("Create user")
    console.field("User name").fill("erin")
    console.click("Create user")
    expect(console.field("Server URL")).to_have_value(account.server.endpoint)
    hostile = "http://h/'$(false)`false`;@REGION@"
    for url, command, expected in [
        (hostile, 'echo "$AWS_ENDPOINT_URL"', hostile),
        (account.server.endpoint, '"$STRONGROOM" whoami', "user/erin"),
    ]:
        console.field("Server URL").fill(url)
        with console.page.expect_download() as download:
            console.click("Download erin.env")
        download.value.save_as(tmp_path / "erin.env")
        assert expected in subprocess.check_output(["sh", "-ec", f". ./erin.env; {command}"], cwd=tmp_path, text=True)
    console.click("Done")
    expect(console.heading).to_have_text("erin")

    console.open("users")
    console.click("Create user")
    console.field("User name").fill("frank")
    console.click("Create user")
    expect(console.heading).to_have_text("frank")
    expect(console.flash).to_contain_text("Created the user. It has no access key")


@pytest.mark.long
def test_the_lines_to_copy_run_as_shown(console: Console, account: Account, tmp_path: Path) -> None:
    add_secrets(account, "--help")
    account.client("ssm").put_parameter(Name="/shop/url", Value="value of url", Type="SecureString")
    account.key("files")
    account.key("releases", KeySpec="ECC_NIST_P256", KeyUsage="SIGN_VERIFY")
    (tmp_path / "note").write_text("hello")
    programs = f"{AWS.parent}:{Path(os.environ['STRONGROOM']).parent}:{os.environ['PATH']}"
    credentials = {"AWS_ACCESS_KEY_ID": account.id, "AWS_SECRET_ACCESS_KEY": "test"}
    environment = os.environ | credentials | {"AWS_ENDPOINT_URL": account.server.endpoint, "PATH": programs}

    def run(title: str) -> "subprocess.CompletedProcess[str]":
        text = console.main.get_by_role("group", name=title, exact=True).inner_text()
        command = [sys.executable, "-c", f"{text}\nprint(result)"] if title == "boto3" else ["sh", "-c", text]
        return subprocess.run(command, env=environment, cwd=tmp_path, capture_output=True, text=True, check=False)

    console.sign_in(account.root)
    for view, printed in [
        ("secrets/--help", "value of --help"),
        ("parameters/%2Fshop%2Furl", "value of url"),
        ("keys/alias%2Ffiles", ""),
        ("keys/alias%2Freleases", ""),
    ]:
        console.open(f"{view}?tab=use")
        for title in ("strongroom", "AWS CLI", "boto3"):
            done = run(title)
            assert (done.returncode, printed in done.stdout) == (0, True), (view, title, done.stderr)
    assert {path.name for path in tmp_path.iterdir()} == {"note", "note.encrypted", "note.sig"}


def test_a_name_stays_one_word_in_the_lines_to_copy(console: Console, account: Account) -> None:
    """A link can carry any name to a person who may not describe the secret."""
    name = f"x'\";echo a;$(echo b)`echo c`\\\necho d\n{MARKUP}"
    console.sign_in(account.root)
    command, aws, python = console.page.evaluate(USAGE_LINES, name)
    programs = 'strongroom() { printf %s "$3"; }; aws() { printf %s "$8"; }'
    for line in (command, aws):
        assert subprocess.check_output(["sh", "-c", f"{programs}\n{line}"], text=True) == name
    assert name in [node.value for node in ast.walk(ast.parse(python)) if isinstance(node, ast.Constant)]


@pytest.mark.long
def test_a_shared_key_can_be_tried(console: Console, account: Account) -> None:
    account.key("files")
    signing = account.key("releases", KeySpec="ECC_NIST_P256", KeyUsage="SIGN_VERIFY")
    erin, text = account.user("erin"), "Grüße <b>"
    account.access.allow("erin", "key", "files", "encrypt-only")
    account.access.allow("erin", "key", "releases", "sign")
    console.sign_in(erin, "home")

    def try_key(alias: str, action: str, result: str) -> bytes:
        console.go_to(alias)
        expect(console.heading).to_have_text(alias)
        console.field("Text").fill(text)
        console.click(action)
        assert console.page.locator(".unknown, .notice[role=alert]").count() == 0
        return base64.b64decode(console.main.get_by_role("group", name=result).inner_text())

    assert account.kms.decrypt(CiphertextBlob=try_key("files", "Encrypt", "ciphertext"))["Plaintext"] == text.encode()
    signature = try_key("releases", "Sign", "signature")
    account.kms.verify(KeyId=signing, Message=text.encode(), Signature=signature, SigningAlgorithm="ECDSA_SHA_256")
    assert denials(account) == []
    check_accessible(console)


@pytest.mark.long
def test_go_to_finds_each_kind_and_offers_a_choice(console: Console, account: Account) -> None:
    add_secrets(account, "shop", "/rooted/secret")
    account.key("shop")
    account.user("erin")
    account.role("batch")
    account.client("s3").create_bucket(Bucket=f"invoices-{account.id}")
    account.client("ssm").put_parameter(Name="/shop/url", Value="x", Type="String")
    console.sign_in(account.root)
    for name, section in {
        "/rooted/secret": "secrets",
        "erin": "users",
        "batch": "roles",
        f"invoices-{account.id}": "buckets",
        "/shop/url": "parameters",
    }.items():
        console.go_to(name)
        expect(console.page).to_have_url(re.compile(f"#/us-east-1/{section}/"))
        expect(console.heading).to_have_text(name)
    console.go_to("shop")
    expect(console.rows("Matches")).to_have_text(["Key shop", "Secret shop"])
    with account.server.fault(operations=["DescribeKey"], account=account.id, error="KMSInternalException"):
        console.open("find/shop")
    expect(console.rows("Matches")).to_have_text(["Secret shop"])
    expect(console.alert).to_contain_text("kms:DescribeKey")


@pytest.mark.long
def test_go_to_finds_the_resources_that_have_only_a_list(console: Console, example: Example) -> None:
    console.sign_in(example.root)
    for name, heading, shown in [
        ("shop.example.com", "Certificates", "shop.example.com"),
        ("https://login.example.com", "Identity providers", "shop-clients"),
        ("web-1", "disks/web-1", "ECC_NIST_P521"),
    ]:
        console.go_to(name)
        expect(console.heading).to_have_text(heading)
        expect(console.main).to_contain_text(shown)
