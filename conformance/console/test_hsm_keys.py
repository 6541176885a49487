"""An auditor finds an HSM key and its uses in the console, the report and the audit log."""

import csv
import dataclasses
import html
import io
import os
import pwd
import re
import signal
import subprocess
from collections.abc import Iterator
from pathlib import Path

import console_server
import key_report
import pytest
from access_api import AccessApi
from cluster import PASSWORD, Cluster, until
from console_example import MARKUP
from console_page import Console, check_accessible_in_light_and_dark_and_narrow, opened
from console_server import DEVELOPMENT_ACCOUNT, Account, Json, allow
from playwright.sync_api import Browser, expect

pytestmark = pytest.mark.long

ALICE = {"CLOUDHSM_ROLE": "crypto-user", "CLOUDHSM_PIN": f"alice:{PASSWORD}"}
LABEL = "release"
HOSTILE = f"=1+1{MARKUP}"
# One more than the console shows on a page.
KEY_COUNT = 21


@dataclasses.dataclass
class Site:
    account: Account
    cluster: Cluster
    auditor: Json
    reference: str

    def keys(self, **request: object) -> Json:
        return AccessApi(self.account.server.endpoint, self.auditor).list_hsm_keys(ClusterId=self.cluster.id, **request)

    def search(self, *options: str) -> subprocess.CompletedProcess[str]:
        server, variables = self.account.server, key_report.environment(self.account, self.auditor)
        command = [server.program, "audit", "list", *options]
        return subprocess.run(command, env=variables, cwd=server.folder, capture_output=True, text=True, check=False)


@pytest.fixture(scope="module")
def site(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Site]:
    """A cluster whose first key was used once, before its HSM was killed."""
    with console_server.running(tmp_path_factory.mktemp("k")) as server:
        account, cluster = Account(server, DEVELOPMENT_ACCOUNT), Cluster(server)
        others = set(server.hsm_processes())
        cluster.begin(("us-east-1a",))
        generate = ["key", "generate-symmetric", "aes", "--key-length-bytes", "32", "--attributes", "encrypt=true"]
        first = cluster.command(*generate, "id=0x01", "--label", LABEL, **ALICE)
        for label in [HOSTILE, *(f"key-{number}" for number in range(2, KEY_COUNT))]:
            cluster.command(*generate, "--label", label, **ALICE)
        site = Site(account, cluster, key_report.auditor(account), first["data"]["key"]["key-reference"])
        (server.folder / "block").write_bytes(bytes(16))
        cipher = ["--mechanism", "AES-CBC", "--iv", "00" * 16, "--input-file", "block", "--output-file", "encrypted"]
        cluster.tool("--encrypt", "--id", "01", *cipher)
        until(site.keys, lambda page: any("LastUse" in key for key in page["Keys"]))
        [process] = set(server.hsm_processes()) - others
        os.kill(process, signal.SIGKILL)
        until(lambda: site.search("--operation=HsmUseGap").stdout, bool)
        cluster.wait("ACTIVE", 1)
        yield site


@pytest.fixture
def page(browser: Browser, site: Site) -> Iterator[Console]:
    with opened(browser, site.account.server.console) as console:
        yield console


def test_the_report_has_every_key_of_the_list_and_the_gap(site: Site) -> None:
    first = site.keys(Limit=KEY_COUNT - 1)
    listed = first["Keys"] + site.keys(Marker=first["NextMarker"])["Keys"]
    found = key_report.report(site.account, site.auditor, Limit=4)
    assert [key["reference"] for key in found["hsm_keys"]] == [key["Reference"] for key in listed]
    assert (len(listed), found["omissions"]) == (KEY_COUNT, [])
    [used], [cluster] = (key for key in found["hsm_keys"] if key["last_used"]), found["hsm_clusters"]
    assert (used["label"], used["last_used_by"], used["last_used_for"]) == (LABEL, "alice", "encrypt")
    assert [(gap["cause"], gap["until"]) for gap in cluster["gaps"]] == [("hsm-killed", used["unused_since"])]

    rows = list(csv.DictReader(io.StringIO(key_report.render(site.account, site.auditor, Format="csv"))))
    assert [row["owner"] for row in rows if row["row"] == "hsm-key"] == ["alice"] * KEY_COUNT
    assert sum(row["row"] == "hsm-gap" for row in rows) == 1
    printed = key_report.render(site.account, site.auditor, Format="html")
    assert HOSTILE not in printed and HOSTILE in html.unescape(printed) and "(hsm-killed)" in printed


@pytest.mark.parametrize("source", [[], ["--data=data"]], ids=["api", "folder"])
def test_a_search_finds_the_use_and_reports_the_gap(site: Site, source: list[str]) -> None:
    for options in (
        ["--key", LABEL],
        ["--key", site.reference],
        ["--key", LABEL, "--operation=Encrypt"],
        ["--key", site.cluster.id, "--operation=Encrypt"],
        ["--principal=alice", "--operation=Encrypt"],
        ["--principal", f"unix:{pwd.getpwuid(os.geteuid()).pw_name}", "--key", LABEL],
        ["--principal", site.account.id, "--operation=UseHsmKey"],
    ):
        done = site.search(*options, *source)
        assert f'key {site.reference} label "{LABEL}" use encrypt count 1 from ' in done.stdout, done
        assert f"Uses of the keys of {site.cluster.id} from " in done.stderr and "(hsm-killed)" in done.stderr, done
    done = site.search("--key", LABEL, "--operation=C_Sign", "--output=refused.txt", *source)
    assert done.returncode == 1 and "(hsm-killed)" in done.stderr and "encrypt, export, read" in done.stderr, done
    [(start, end)] = re.findall(r"from (\S+) to (\S+) may not be recorded", done.stderr)
    for period in (f"--to={start}", f"--from={end}"):
        assert "(hsm-killed)" not in site.search("--key", LABEL, period, *source).stderr


@pytest.mark.parametrize("source", [[], ["--data=data"]], ids=["api", "folder"])
def test_other_searches_are_complete_and_mention_the_gap(site: Site, source: list[str], tmp_path: Path) -> None:
    for number, options in enumerate(([], ["--outcome=denied"], ["--principal", site.account.id])):
        file = tmp_path / f"{number}.txt"
        done = site.search(*options, f"--output={file}", *source)
        assert done.returncode == 0 and file.exists(), done
        assert "Some uses of HSM keys in this period may not be recorded" in done.stderr, done


def test_the_console_pages_through_the_keys_and_shows_the_gap(site: Site, page: Console) -> None:
    page.sign_in(site.account.root, f"clusters/{site.cluster.id}?tab=keys")
    rows = page.rows("Keys")
    expect(rows).to_have_count(KEY_COUNT - 1)
    expect(page.main).to_contain_text("(hsm-killed)")
    check_accessible_in_light_and_dark_and_narrow(page)
    shown = rows.all_inner_texts()
    page.click("Next page")
    shown += rows.all_inner_texts()
    [used] = (row for row in shown if "None recorded" not in row)
    assert "encrypt by alice" in used and "Known to be unused only since" in used
    assert len(shown) == KEY_COUNT and any(HOSTILE in row for row in shown)
    if not page.link(LABEL).count():
        page.click("Previous page")
    page.link(LABEL).click()
    expect(page.rows("Events").first).to_contain_text("encrypt, count 1")
    expect(page.main).to_contain_text("may not be recorded (hsm-killed)")

    note = "Some uses of HSM keys in this period may not be recorded"
    page.open("audit?operation=Sign")
    expect(page.main).to_contain_text(note)
    with page.page.expect_download() as download:
        page.button("Export CSV").click()
    last_row = download.value.path().read_text().splitlines()[-1]
    assert "NOTE: " in last_row and note in last_row
    expect(page.main).to_contain_text(re.compile(f"Exported events.csv..*{note}"))


def test_the_console_sends_no_request_that_is_denied(site: Site, page: Console) -> None:
    viewer = site.account.user("viewer", allow("cloudhsm:Describe*", "cloudwatch:*"))
    page.sign_in(viewer, f"clusters/{site.cluster.id}?tab=keys")
    expect(page.main).to_contain_text("you need strongroom:ListHsmKeys")
    assert site.account.access.search_events(Principal="viewer", Operations=["ListHsmKeys"])["Events"] == []


def test_the_console_shows_a_failure_instead_of_an_empty_list(site: Site, page: Console) -> None:
    without_hsms = Cluster(site.account.server)
    try:
        page.sign_in(site.account.root, f"clusters/{without_hsms.id}?tab=keys")
        expect(page.alert).to_contain_text("none of its HSMs is serving")
        expect(page.main).not_to_contain_text("No token keys")
    finally:
        without_hsms.delete()
