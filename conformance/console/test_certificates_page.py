"""Searching and revoking the certificates of a CA."""

import pytest
from authorities import Authority, csr, days
from console_page import Console
from console_server import Account
from playwright.sync_api import expect


@pytest.mark.long
def test_certificates_are_found_and_revoked(console: Console, account: Account) -> None:
    root = Authority.root(account.client("acm-pca"))
    late = root.issue(csr(names=("db.example.com",), subject="CN=db"), Validity=days(60))
    soon = root.issue()
    console.sign_in(account.root, f"authorities/{root.id}")
    rows, search = console.rows("Issued certificates"), console.field("Search by name or serial number")
    expect(rows).to_contain_text(["web.example.com", "db.example.com", "CN=Root"])
    assert rows.last.get_by_role("button").count() == 0
    console.field("Expiration").select_option("30")
    expect(rows).to_have_count(1)
    console.click(f"Revoke {soon.serial_number:x}")
    console.field("Reason").select_option("SUPERSEDED")
    assert console.accessibility_findings() == []
    console.click("Revoke certificate")
    expect(rows).to_contain_text(["Superseded"])
    console.field("State").select_option("ISSUED")
    expect(console.main.get_by_text("No matches")).to_be_visible()
    console.field("Expiration").select_option("any")
    for text, shown in [
        ("DB.example", "CN=db"),
        ("root", "CN=Root"),
        (late.serial_number.to_bytes(16).hex(":"), "CN=db"),
    ]:
        search.fill(text)
        expect(rows).to_have_count(1)
        expect(rows).to_contain_text([shown])


def test_a_compromise_revokes_all_certificates_with_the_key(console: Console, account: Account) -> None:
    root, request = Authority.root(account.client("acm-pca")), csr()
    named, _ = root.issue(request), root.issue(request)
    root.issue()
    console.sign_in(account.root, f"authorities/{root.id}")
    console.click(f"Revoke {named.serial_number:x}")
    console.field("Reason").select_option("KEY_COMPROMISE")
    console.click("Revoke certificate")
    rows = console.rows("Issued certificates")
    expect(rows.filter(has_text="Key compromise")).to_have_count(2)
    expect(rows).to_have_count(4)
