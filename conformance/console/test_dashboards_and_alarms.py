"""Alarms, dashboards and charts."""

import json

import alarms
import pytest
from clients import refused
from cluster import until
from console_example import MARKUP, Example
from console_page import Console
from console_server import TOPIC, Account
from playwright.sync_api import expect

pytestmark = pytest.mark.long


def test_an_alarm_from_the_form_notifies_a_webhook(console: Console, example: Example, webhook: alarms.Webhook) -> None:
    console.sign_in(example.root, "alarms?create")
    console.field("Alarm name").fill(example.alarm)
    console.field("Threshold").fill("0")
    console.field("Topics to notify").fill("unknown")
    console.click("Create alarm")
    expect(console.alert).to_contain_text("The name is already in use")
    console.field("Alarm name").fill("denials")
    console.click("Create alarm")
    expect(console.alert).to_contain_text("webhook")
    console.field("Topics to notify").fill("pager")
    console.click("Create alarm")
    expect(console.heading).to_have_text("denials")
    refused(example.client("kms", example.nobody).list_keys, "AccessDeniedException")
    example.server.control("POST", "clock", {"advance": "1s"})
    until(lambda: webhook.states("denials"), ["ALARM"].__eq__)
    console.open("alarms?state=ALARM&search=denials")
    expect(console.rows("Alarms")).to_contain_text(["In alarm"])
    [alarm] = example.client("cloudwatch").describe_alarms(AlarmNames=["denials"])["MetricAlarms"]
    assert (alarm["AlarmActions"], alarm["TreatMissingData"]) == ([TOPIC], "notBreaching")


def test_editing_an_alarm_keeps_its_other_settings(console: Console, account: Account) -> None:
    cloudwatch = account.client("cloudwatch")
    settings = {"Statistic": None, "ExtendedStatistic": "p99.9", "Unit": "Milliseconds", "Period": 120}
    cloudwatch.put_metric_alarm(**alarms.alarm("slow", **settings, Dimensions=alarms.dimensions(Service="kms")))
    console.sign_in(account.root, "alarms/slow")
    console.click("Actions", "Disable alarm actions", "Disable actions")
    [before] = cloudwatch.describe_alarms()["MetricAlarms"]
    console.open("alarms/slow/edit")
    console.field("Threshold").fill("2.5")
    console.click("Save alarm")
    [after] = cloudwatch.describe_alarms()["MetricAlarms"]
    changed = {name for name in before if before[name] != after.get(name) and "Timestamp" not in name}
    assert (changed - {"StateReason", "StateReasonData"}, after["Threshold"]) == ({"Threshold"}, 2.5)
    assert after["ActionsEnabled"] is False
    console.open("alarms/slow/edit")
    cloudwatch.enable_alarm_actions(AlarmNames=["slow"])
    console.click("Save alarm")
    expect(console.alert).to_contain_text("Someone else has changed this alarm")
    console.open("alarms/slow")
    console.click("Actions", "Delete", "Delete alarm")
    assert cloudwatch.describe_alarms()["MetricAlarms"] == []


def test_a_dashboard_is_created_edited_and_deleted(console: Console, account: Account) -> None:
    cloudwatch = account.client("cloudwatch")

    def types() -> list[str]:
        body = json.loads(cloudwatch.get_dashboard(DashboardName="mine")["DashboardBody"])
        return [widget["type"] for widget in body["widgets"]]

    console.sign_in(account.root, "dashboards")
    console.click("Create dashboard")
    console.field("Dashboard name").fill("mine")
    console.click("Create dashboard", "Add widget")
    console.field("Title").fill("Denials")
    assert console.accessibility_findings() == []
    console.click("Add widget", "Add widget")
    console.field("Widget type").select_option("text")
    console.field("Markdown").fill(f"**Runbook** {MARKUP}")
    console.click("Add widget", "Actions for widget Denied calls", "Remove", "Remove widget")
    assert types() == ["metric", "metric", "text"]
    console.click("Actions for widget Text", "Edit")
    console.field("Position").fill("1")
    console.click("Save")
    assert types() == ["text", "metric", "metric"]
    expect(console.main).to_contain_text(f"Runbook {MARKUP}")
    assert console.alert.count() == 0

    console.click("Actions", "View/edit source")
    invalid = '{"widgets": [{"type": "metric"}]}'
    console.field("Dashboard body").fill(invalid)
    console.click("Save")
    expect(console.alert).to_contain_text("The input is not valid")
    expect(console.field("Dashboard body")).to_have_value(invalid)
    console.field("Dashboard body").fill('{"widgets": []}')
    theirs = {"widgets": [{"type": "text", "properties": {"markdown": "theirs"}}]}
    cloudwatch.put_dashboard(DashboardName="mine", DashboardBody=json.dumps(theirs))
    console.click("Save")
    expect(console.alert).to_contain_text("Someone else has changed this dashboard")

    console.open("dashboards")
    console.click("Create dashboard")
    console.field("Dashboard name").fill("mine")
    console.click("Create dashboard")
    expect(console.alert).to_contain_text("The name is already in use")
    assert types() == ["text"]
    console.open("dashboards/mine")
    console.click("Actions", "Delete dashboard", "Delete dashboard")
    assert cloudwatch.list_dashboards()["DashboardEntries"] == []


def test_a_bar_widget_shows_no_zero_for_missing_data(console: Console, account: Account) -> None:
    settings = {"region": "us-east-1", "view": "bar", "metrics": [["Shop", "Absent"]]}
    body = json.dumps({"widgets": [{"type": "metric", "properties": settings}]})
    account.client("cloudwatch").put_dashboard(DashboardName="bars", DashboardBody=body)
    console.sign_in(account.root, "dashboards/bars")
    expect(console.main.locator(".bar-list strong")).to_have_text("\N{EN DASH}")
    expect(console.main).to_contain_text("over 5 minutes")


def test_charts_show_the_real_calls(console: Console, account: Account) -> None:
    busy, quiet = account.key("busy"), account.key("quiet")
    for key in (busy, busy, busy, quiet):
        ciphertext = account.kms.encrypt(KeyId=key, Plaintext=b"x")["CiphertextBlob"]
    account.kms.re_encrypt(CiphertextBlob=ciphertext, DestinationKeyId=busy)
    refused(account.client("kms", account.user("bob")).list_keys, "AccessDeniedException")
    console.sign_in(account.root, "usage")
    expect(console.page.get_by_role("group", name="Cryptographic operations").locator("strong")).to_have_text("5")
    expect(console.page.get_by_role("group", name="Denied calls").locator("strong")).to_have_text("1")
    expect(console.main.locator(".bar-list li")).to_have_text(["busy4", "quiet1"])
    console.open(f"keys/{busy}?tab=activity&range=2592000")
    console.main.get_by_text("Data table").click()
    data = console.page.get_by_role("table", name="Data: Successful cryptographic operations")
    expect(data.locator("th")).to_have_text(["Time", "Encrypt", "ReEncryptTo"])
    assert sum(int(cell) for cell in data.locator("td.numeric").all_inner_texts() if cell.isdigit()) == 4
