"""An auditor reads the findings, exports the key report and prints it."""

import json
from pathlib import Path

import pytest
from console_page import OVERFLOW, Console, check_accessible_in_light_and_dark_and_narrow
from console_server import Account
from key_report import HOSTILE, add_recent_keys, auditor, report
from playwright.sync_api import expect

HOLD_SECOND_PAGES = """
self.realFetch ??= fetch;
self.gate = Promise.withResolvers();
self.fetch = async (url, options) => {
  if ((await new Response(options.body).text()).includes("Marker")) await gate.promise;
  return realFetch(url, options);
};"""


def export(console: Console, label: str, folder: Path) -> Path:
    console.click("Export")
    with console.page.expect_download() as download:
        console.button(label).click()
    path = folder / str(download.value.suggested_filename)
    download.value.save_as(path)
    return path


@pytest.mark.long
def test_an_auditor_reads_exports_and_prints_the_report(console: Console, account: Account, tmp_path: Path) -> None:
    add_recent_keys(account)
    console.sign_in(auditor(account), "report")
    expect(console.rows("Findings")).to_have_count(5)
    console.page.screenshot(path=tmp_path / "findings.png")
    console.field("Severity").select_option("high")
    expect(console.rows("Findings").get_by_role("link")).to_have_text(["public", "still-called"])
    console.field("Unused after").select_option("45")
    found = json.loads(export(console, "JSON", tmp_path).read_text())
    assert (found["report"]["unused_days"], found["keys"]) == (45, report(account, account.root)["keys"])

    executive = export(console, "Executive summary (HTML)", tmp_path)
    page, file = console.page, export(console, "Printable page (HTML)", tmp_path)
    page.goto(file.as_uri())
    expect(page.get_by_role("article")).to_have_count(len(found["keys"]))
    assert page.locator("dt:text-is('description') + dd").text_content() == HOSTILE.replace("\r", "")
    assert (page.locator("script").count(), page.evaluate(OVERFLOW)) == (0, 0)
    expect(page.get_by_role("heading", name="Summary")).to_be_in_viewport()
    expect(page.get_by_text("This report is incomplete")).to_be_hidden()
    summary = page.locator("#summary").inner_text()
    page.goto(executive.as_uri())
    assert (page.locator("#summary").inner_text(), page.get_by_role("article").count()) == (summary, 0)
    assert page.pdf(path=tmp_path / "executive.pdf").count(b"/Type /Page\n") in (1, 2)
    page.goto(file.as_uri())
    page.emulate_media(media="print")
    page.pdf(path=tmp_path / "report.pdf")
    file.write_text(file.read_text().partition("</article>")[0])
    page.reload()
    expect(page.get_by_text("This report is incomplete")).to_be_in_viewport()


@pytest.mark.long
def test_findings_of_keys_and_credentials_are_sorted_together(console: Console, account: Account) -> None:
    account.key("orders")
    account.iam.create_access_key()
    console.sign_in(auditor(account), "report")
    expect(console.rows("Findings")).to_contain_text(["Active root credential", "Rotation off"])


@pytest.mark.long
def test_a_failed_or_cancelled_export_saves_nothing(console: Console, account: Account, tmp_path: Path) -> None:
    account.key("orders")
    console.sign_in(auditor(account), "report")
    saved: list[str] = []
    console.page.on("download", lambda download: saved.append(download.suggested_filename))
    console.run_in_worker(HOLD_SECOND_PAGES)
    console.click("Export", "JSON")
    expect(console.dialog).to_contain_text("1 of 1 keys")
    console.page.screenshot(path=tmp_path / "progress.png")
    console.run_in_worker("gate.reject(new TypeError('offline'))")
    expect(console.dialog).to_contain_text("No file was saved.")
    check_accessible_in_light_and_dark_and_narrow(console)
    console.run_in_worker(HOLD_SECOND_PAGES)
    console.click("Dismiss", "Export", "JSON")
    expect(console.dialog).to_contain_text("1 of 1 keys")
    console.click("Cancel")
    console.run_in_worker("gate.resolve()")
    file = export(console, "CSV", tmp_path)
    assert saved == [file.name]


def test_cells_that_the_console_writes_stay_text(console: Console) -> None:
    script = """async (cells) => {
      const main = document.querySelector("script[type=module]").src;
      return (await import(new URL("ui/export.js", main))).csvRow(cells);
    }"""
    row = console.page.evaluate(script, ["a=b", None, 7, "=1", " -1", "\t@A1", '+"a",b', "a\nb"])
    assert row == 'a=b,,7,\'=1,\' -1,"\'\t@A1","\'+""a"",b","a\nb"\r\n'
    assert console.page.evaluate(script, ['a;=1\r\n@b;"+c']) == '"a;\'=1\r\n\'@b;\'""+c"\r\n'
