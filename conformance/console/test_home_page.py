"""The home page. `test_views.py` also opens it as an administrator, with few permissions and with none."""

import datetime
from concurrent.futures import ThreadPoolExecutor

import alarms
import importing
import pytest
from authorities import Authority, csr, days
from console_example import MARKUP
from console_page import Console, tab_to
from console_page import check_accessible_in_light_and_dark_and_narrow as check_accessible
from console_server import Account, allow
from playwright.sync_api import Locator, expect

pytestmark = pytest.mark.long

CONDITIONS_MAX = 100
OMISSION = """async (count) => {
  const { omissionNotice } = await import("/views/monitoring/health.js");
  return omissionNotice(Array(count).fill({ Name: "key_rotation_overdue" })).textContent ?? "";
}"""


def section(console: Console, title: str) -> Locator:
    return console.main.locator("section").filter(has=console.page.get_by_role("heading", name=title, exact=True))


def all_clear(console: Console) -> list[str]:
    return console.main.locator(".status.success").all_inner_texts()


def test_each_entry_leads_to_its_remedy(console: Console, account: Account) -> None:
    account.kms.schedule_key_deletion(KeyId=account.key("later"))
    account.kms.schedule_key_deletion(KeyId=account.key("sooner", Description=MARKUP), PendingWindowInDays=7)
    imported = account.key("archive", Origin="EXTERNAL")
    expiry = datetime.datetime.now(datetime.UTC) + datetime.timedelta(days=20)
    importing.fill(account.kms, imported, bytes(32), "RSAES_OAEP_SHA_256", valid_to=expiry)
    root = Authority.root(account.client("acm-pca"))
    root.issue(csr(subject="CN=soon"))
    root.issue(Validity=days(60))
    root.revoke(root.issue())
    cloudwatch, alarm = account.client("cloudwatch"), f"busy{MARKUP}"
    # The alarm keeps its state while it has no data.
    cloudwatch.put_metric_alarm(**alarms.alarm("busy", AlarmName=alarm, TreatMissingData="ignore"))
    cloudwatch.set_alarm_state(AlarmName=alarm, StateValue="ALARM", StateReason="test")
    cloudwatch.put_metric_alarm(**alarms.alarm("quiet"))

    console.sign_in(account.root, "")
    expect(console.heading).to_have_text("Home")
    expect(console.rows("Keys pending deletion")).to_contain_text([f"sooner{MARKUP}", "later"])
    expect(console.rows("Alarms")).to_have_count(1)
    expect(console.rows("Expiring certificates").locator("td")).to_contain_text(["Root", "1", "CN=soon"])
    assert console.main.locator("img, .injected").count() == 0
    check_accessible(console)
    for link, heading, shown in [
        (console.main.get_by_role("link", name="the material of"), "archive", "rotate only on demand"),
        (console.link(alarm), alarm, "In alarm"),
        (console.link("sooner"), "sooner", "will be deleted in 7 days"),
        (console.link("Root"), "Root", "1\N{EN DASH}1 of 1"),
    ]:
        console.open("home")
        tab_to(console, link, "Enter")
        expect(console.heading).to_have_text(heading)
        expect(console.main).to_contain_text(shown)
    console.open("?search=archive")
    expect(console.rows("Customer managed keys")).to_have_count(1)


def test_an_unreadable_section_is_never_all_clear(console: Console, account: Account) -> None:
    account.key("orders")
    Authority.root(account.client("acm-pca"))
    console.sign_in(account.user("bob", allow("kms:ListKeys", "acm-pca:ListCertificateAuthorities")), "home")
    for title, permission in {
        "Keys pending deletion": "kms:DescribeKey",
        "Expiring certificates": "strongroom:ListIssuedCertificates",
    }.items():
        expect(section(console, title)).to_contain_text(permission)
    # The sections that the user may not open are absent.
    expect(console.main.get_by_role("heading", level=2)).to_have_count(2)
    assert all_clear(console) == []
    assert account.access.search_events(Outcome="denied")["Events"] == []
    check_accessible(console)


def test_the_earliest_deletion_is_first_among_many_and_no_other_key_is_listed(
    console: Console, account: Account
) -> None:
    def doom(_: int) -> None:
        account.kms.schedule_key_deletion(KeyId=account.kms.create_key()["KeyMetadata"]["KeyId"])

    sooner, spared = account.key("sooner"), account.key("spared")
    account.kms.schedule_key_deletion(KeyId=sooner, PendingWindowInDays=7)
    account.kms.schedule_key_deletion(KeyId=spared, PendingWindowInDays=7)
    account.kms.cancel_key_deletion(KeyId=spared)
    with ThreadPoolExecutor(4) as pool:
        list(pool.map(doom, range(150)))
    console.sign_in(account.root, "home")
    keys, rows = section(console, "Keys pending deletion"), console.rows("Keys pending deletion")
    expect(rows).to_contain_text(["sooner", *["in 30 days"] * 4])
    expect(keys).to_contain_text("1\N{EN DASH}5 of 151")

    console.choose_from_account_menu("Sign out")
    described = allow("kms:DescribeKey", Resource=account.describe(sooner)["Arn"])
    console.sign_in(account.user("erin", allow("kms:ListKeys"), described), "home")
    expect(rows).to_contain_text([sooner])
    expect(rows).to_have_count(1)
    expect(keys).to_contain_text("151 keys could not be checked")
    assert account.access.search_events(Outcome="denied")["Events"] == []


def test_a_list_of_conditions_says_if_it_may_be_cut_off(console: Console) -> None:
    assert console.page.evaluate(OMISSION, CONDITIONS_MAX - 1) == ""
    assert "only the first 100" in console.page.evaluate(OMISSION, CONDITIONS_MAX)
