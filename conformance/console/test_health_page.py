"""The health conditions on the Status page."""

import pytest
from authorities import Authority, days
from console_page import Console
from console_server import Account, ConsoleServer
from deployment import eventually
from playwright.sync_api import expect


@pytest.mark.long
def test_an_account_sees_its_own_conditions_and_no_others(console: Console, server: ConsoleServer) -> None:
    owner, other = Account(server), Account(server)
    own, foreign = (Authority.pending(account.client("acm-pca"), "Root") for account in (owner, other))
    for authority in (foreign, own):
        authority.install(authority.issue(authority.csr(), "RootCACertificate", Validity=days(20)))
    console.sign_in(owner.root)
    console.page.get_by_role("navigation", name="Main").get_by_role("link", name="Status").click()
    expect(console.heading).to_have_text("Status")
    expiring = console.rows("Conditions").filter(has_text="ca_expiring")
    row = expiring.filter(has_text=own.arn)

    def count_rows() -> int:
        console.open("status")
        return int(row.count())

    eventually(count_rows)
    expect(expiring).to_have_count(1)
    for text in ("Warning", "A certificate authority expires soon.", own.arn, "import a new certificate"):
        expect(row).to_contain_text(text)
    expect(console.navigation.locator("[aria-current=page]")).to_have_text("Status")
    assert other.id not in console.main.inner_text()
    assert console.accessibility_findings() == []
    console.page.set_viewport_size({"width": 360, "height": 700})
    assert console.page.evaluate("document.documentElement.scrollWidth") == 360

    own.call("update_certificate_authority", Status="DISABLED")
    eventually(lambda: count_rows() == 0)
    # Every account of a development server is an operator, who learns that some account has the condition.
    expect(expiring).to_contain_text("A resource of an account")
