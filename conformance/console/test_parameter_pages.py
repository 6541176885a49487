"""The list of secrets and parameters, and the pages of a parameter. boto3 checks each result."""

import pytest
from console_example import MARKUP
from console_page import Console
from console_page import check_accessible_in_light_and_dark_and_narrow as check_accessible
from console_server import Account, allow, deny
from parameter_clients import history, put, tag_list, tags_of, value
from playwright.sync_api import expect

LIST = "Secrets and parameters"
SEARCH = "Search by name, description or tag=value"


def check_names(console: Console, *names: str) -> None:
    expect(console.rows(LIST).locator("td:first-child a")).to_have_text(list(names))


@pytest.mark.long
def test_secrets_and_parameters_share_folders_and_search(console: Console, account: Account) -> None:
    ssm, secrets = account.client("ssm"), account.client("secretsmanager")
    for name in ["shop/db", "/shop/db", "aws/token", "a+b//c"]:
        secrets.create_secret(Name=name, Tags=tag_list(team=name))
    for name in ["shop", "/shopping/url", *(f"/shop/prod/{number}" for number in range(55))]:
        put(ssm, name, Type="String")
    put(ssm, "/shop/url", Description=f"Front door{MARKUP}", Tags=tag_list(team="shop"))
    console.sign_in(account.root, "secrets")
    check_names(console, "a+b/", "aws/", "shop/", "shopping/", "shop")
    console.link("shop/").click()
    check_names(console, "prod/", "/shop/db", "shop/db", "/shop/url")
    check_accessible(console)
    for text, names in [
        ("URL", ["/shop/url"]),
        ("54", ["/shop/prod/54"]),
        ("front", ["/shop/url"]),
        ("team=sh", ["shop/db", "/shop/url"]),
    ]:
        console.field(SEARCH).fill(text)
        check_names(console, *names)
    console.field("Show").select_option("parameters")
    console.page.reload()
    check_names(console, "/shop/url")
    for path, name in [("/aws/", "aws/token"), ("/a+b//", "a+b//c"), ("/shopping/", "/shopping/url")]:
        console.field("Go to").fill(path)
        console.page.keyboard.press("Enter")
        check_names(console, name)
        assert console.alert.count() == 0


@pytest.mark.long
@pytest.mark.parametrize(
    ("denied", "shown"), [("ssm:DescribeParameters", "secret"), ("secretsmanager:ListSecrets", "parameter")]
)
def test_a_denied_list_is_named_and_the_other_is_shown(
    console: Console, account: Account, denied: str, shown: str
) -> None:
    put(account.client("ssm"), "parameter")
    account.client("secretsmanager").create_secret(Name="secret")
    console.sign_in(account.user("alice", allow("*"), deny(denied)), "secrets")
    check_names(console, shown)
    expect(console.main).to_contain_text(f"because you lack {denied}")
    console.open("parameters/%2Fparameter")
    console.click("Reveal")
    expect(console.main.get_by_role("group", name="parameter value")).to_have_text("first")


@pytest.mark.long
def test_create_and_edit_without_losing_the_key(console: Console, account: Account) -> None:
    ssm, name = account.client("ssm"), "/shop/password"
    keys = {alias: account.key(alias) for alias in ["orders", "theirs"]}
    console.sign_in(account.root, "secrets?folder=shop/")
    console.link("Create parameter").click()
    expect(console.field("Parameter name")).to_have_value("/shop/")
    for label, text in [("Parameter name", name), ("Encryption key", "alias/orders"), ("Text", f"hunter2{MARKUP}")]:
        console.field(label).fill(text)
    console.main.get_by_text("AWS CLI command").click()
    expect(console.main.get_by_role("group", name="AWS CLI command")).to_contain_text("--value file://value.txt")
    console.click("Create parameter")
    expect(console.value("Encryption key")).to_have_text("alias/orders")
    assert "hunter2" not in console.page.content()
    events = account.client("cloudtrail").lookup_events()["Events"]
    assert not [event for event in events if event["EventName"].startswith("GetParameter")]
    assert value(ssm, name) == f"hunter2{MARKUP}"

    console.link("Edit value").click()
    console.click("Load current value")
    console.field("Text").fill("mine!")
    theirs = {"KeyId": "alias/theirs", "Description": "Theirs", "AllowedPattern": "^[a-z]+$", "Tier": "Advanced"}
    expect(console.value("Encryption key")).to_contain_text(keys["orders"])
    # The new parameter has the same version number.
    ssm.delete_parameter(Name=name)
    put(ssm, name, "second", **theirs)
    console.click("Save", "Compare with their version")
    expect(console.main.locator("del")).to_contain_text("second")
    expect(console.value("Encryption key")).to_contain_text(keys["theirs"])
    console.click("Save")
    expect(console.alert).to_contain_text("The input is not valid")
    console.field("Text").fill("mine")
    console.click("Save")
    assert history(ssm, name)[-1].items() >= {**theirs, "Value": "mine", "Version": 2}.items()


def test_versions_labels_key_tags_and_deletion(console: Console, account: Account) -> None:
    ssm, key = account.client("ssm"), account.describe(account.key("orders"))["Arn"]
    put(ssm, "token", Tags=tag_list(old="1"))
    put(ssm, "token", "second")
    console.sign_in(account.root, "parameters/token?tab=versions")
    expect(console.main).to_contain_text("ReadOnlyAccess")
    console.click("View version 1", "Reveal")
    expect(console.dialog.get_by_role("group", name="parameter value")).to_have_text("first")
    console.click("Close", "Edit labels of version 1")
    console.field("Labels").fill("live, 1st")
    console.click("Save")
    expect(console.alert).to_contain_text("The label 1st is not valid")
    console.field("Labels").fill("live, old")
    console.click("Save", "Edit labels of version 1")
    console.field("Labels").fill("live")
    console.click("Save", "Parameter actions", "Change encryption key", "Select orders", "Change key")
    console.click("Make current version 1", "Make current", "Parameter actions", "Edit description")
    console.field("Description").fill("Orders")
    console.click("Save")
    first, _, *later = history(ssm, "token")
    assert (first["Labels"], later[-1]["Description"]) == (["live"], "Orders")
    assert [(each["Value"], each["KeyId"]) for each in later] == [("second", key), ("first", key), ("first", key)]

    console.click("Make current version 2")
    put(ssm, "token", "theirs")
    console.click("Make current")
    expect(console.alert).to_contain_text("Someone else has changed this parameter")
    assert value(ssm, "token") == "theirs"

    console.open("parameters/token")
    console.click("Edit tags")
    console.field("Tag key").fill("new")
    console.click("Save", "Parameter actions", "Delete parameter", "Delete parameter")
    assert tags_of(ssm, "token") == {"new": "1"}
    console.field("Confirm the parameter name").fill("token")
    console.click("Delete parameter")
    expect(console.main).to_contain_text("No secrets or parameters")


@pytest.mark.long
def test_a_key_the_report_and_the_events_lead_to_a_parameter(console: Console, account: Account) -> None:
    ssm, key = account.client("ssm"), account.key("orders")
    put(ssm, "/shop/own", KeyId=key)
    put(ssm, "/shop/default")
    account.user("viewer")
    account.iam.attach_user_policy(UserName="viewer", PolicyArn="arn:aws:iam::aws:policy/ReadOnlyAccess")
    console.sign_in(account.root, f"keys/{key}/delete")
    console.value("Parameters").get_by_role("link").click()
    console.click("Reveal")
    expect(console.main.get_by_role("group", name="parameter value")).to_have_text("first")
    console.click("Parameter actions")
    console.link("View events").click()
    expect(console.rows("Events")).to_contain_text(["GetParameter", "PutParameter"])
    console.link("parameter/shop/own").first.click()
    expect(console.heading).to_have_text("/shop/own")
    console.open("report")
    console.link("parameter /shop/default").click()
    expect(console.value("Encryption key")).to_have_text("alias/aws/ssm")


@pytest.mark.parametrize("change", ["type", "key"])
def test_a_value_keeps_its_key_after_another_writer_has_dropped_it(
    console: Console, account: Account, change: str
) -> None:
    ssm, key = account.client("ssm"), account.key("orders")
    weaker = {"Type": "String"} if change == "type" else {"KeyId": account.describe("alias/aws/ssm")["Arn"]}
    put(ssm, "token", KeyId=key)
    console.sign_in(account.root, "parameters/token/edit")
    console.click("Replace without reading")
    console.field("Text").fill("mine")
    put(ssm, "token", "theirs", **weaker)
    console.click("Save", "Replace it anyway", "Save")
    put(ssm, "token", "theirs", **weaker)
    console.open("parameters/token?tab=versions")
    console.click("Make current version 1", "Make current")
    assert [each["Value"] for each in history(ssm, "token") if each.get("KeyId") == key] == ["first", "mine", "first"]


@pytest.mark.long
def test_a_large_folder_appears_once_and_hides_nothing(console: Console, account: Account) -> None:
    ssm = account.client("ssm")
    for name in [*(f"/large/{number}" for number in range(520)), "/small/last"]:
        put(ssm, name, Type="String")
    console.sign_in(account.root, "secrets")
    check_names(console, "large/", "small/")
    expect(console.main).to_contain_text("too long to sort as a whole")
    console.field(SEARCH).fill("last")
    check_names(console, "/small/last")
