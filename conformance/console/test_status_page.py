"""An operator checks a single server, and a cluster through each of its nodes."""

import contextlib
import json
import re
from collections.abc import Iterator
from pathlib import Path

import pytest
from access_api import AccessApi
from authorities import Authority, days
from clients import refused
from console_page import Console, Visitor, opened
from console_page import check_accessible_in_light_and_dark_and_narrow as check_accessible
from console_server import allow, policy
from deployment import eventually
from journal_site import Site, journal, new_key, wait
from nodes import ACCOUNT, Node, credentials_in
from pages import ROOT, free_ports
from playwright.sync_api import Browser, expect
from second_site import serving
from standbys import create_standby

# The parts that change from one second to the next.
AGES = re.compile(r"just now|\d+ \w+ ago")
FIGURES = re.compile(r"\d+")


@pytest.fixture
def site(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Site]:
    with Site(tmp_path_factory.mktemp("s")) as started:
        yield started


def add_console(node: Node, **settings: object) -> Node:
    [port] = free_ports(1)
    node.settings["console"] = {"listen": f"127.0.0.1:{port}", "status_accounts": [ACCOUNT], **settings}
    node.configure()
    return node


@contextlib.contextmanager
def console_of(browser: Browser, node: Node) -> Iterator[Console]:
    with opened(browser, f"http://{node.settings['console']['listen']}") as console:
        yield console


def status_text(console: Console) -> str:
    console.open("status")
    return AGES.sub("", console.main.inner_text())


def summary(console: Console) -> list[str]:
    """Returns the conditions and the nodes."""
    console.open("status")
    return [text for table in ("Conditions", "Nodes") for text in console.rows(table).all_inner_texts()]


def shows_the_lines_of(node: Node, console: Console, table: str) -> bool:
    """Compares them without their counts and times, which change between the two reads."""

    def words(line: str) -> list[str]:
        return FIGURES.sub("0", line.replace("`", "")).split()

    console.open("status")
    printed = re.split(r"^(?:health|CRITICAL|WARNING) ", node.command("status"), flags=re.MULTILINE)[0]
    return list(map(words, console.rows(table).all_inner_texts())) == list(map(words, printed.splitlines()))


@pytest.mark.long
def test_a_broken_or_stopped_node_looks_the_same_through_the_others(
    browser: Browser, site: Site, tmp_path: Path
) -> None:
    site.etcd.start()
    first, second, third = (add_console(site.node(name, folder="mount/target")) for name in "abc")
    for node in site:
        (node.folder / "mount").symlink_to(site.target.parent)
    site.begin(first)
    site.admit(second)
    site.admit(third)
    leader, (other, broken) = site.leader(), site.followers()
    (broken.folder / "mount").unlink()
    broken.reports("backup_target_unusable")
    wait(leader, lambda: leader.status()["backup"]["restorable_until"])

    with console_of(browser, leader) as one, console_of(browser, other) as two:
        for console, way in zip((one, two), Visitor.WAYS, strict=True):
            operator = Visitor(console, way)
            operator.sign_in(site.root)
            expect(console.rows("Health conditions").filter(has_text="backup_target_unusable")).to_have_count(1)
            operator.navigate("Status")
            row = console.rows("Conditions").filter(has_text="backup_target_unusable")
            expect(row).to_contain_text(f"On node {broken.name}")
            expect(row.locator("td").last).not_to_be_empty()
            expect(console.rows("Nodes").filter(has_text="Serving")).to_have_count(3)
            expect(console.rows("Nodes").filter(has_text="Leader").locator("strong")).to_have_text([leader.name])
            expect(console.rows(f"Node {leader.name}").filter(has_text="restorable")).to_contain_text("up to")
            console.page.screenshot(path=tmp_path / f"status-{way}.png", full_page=True)
        check_accessible(one)
        two.page.set_viewport_size({"width": 1360, "height": 900})
        # A condition can begin between the two reads.
        eventually(lambda: summary(one) == summary(two))
        eventually(lambda: all(shows_the_lines_of(node, two, f"Node {node.name}") for node in site))

        broken.kill()
        for node in (leader, other):
            node.reports("node_unreachable")
        eventually(lambda: summary(one) == summary(two))
        expect(one.rows("Nodes").filter(has_text="Unreachable").locator("strong")).to_have_text([broken.name])
        for finding in json.loads(leader.command("status", "--all", "--json"))["conditions"]:
            if finding["name"] == "node_unreachable":
                next_step = finding["next_step"].replace("`", "").replace(" --config server.toml", "")
                expect(one.rows("Conditions").filter(has_text=next_step)).to_be_visible()
        expect(one.main).to_contain_text("node remove")


@pytest.mark.long
def test_a_serving_standby_shows_whether_it_answers(browser: Browser, site: Site) -> None:
    main = site.begin(site.single("a"))
    standby = serving(site)
    address = f"127.0.0.1:{standby.metrics_port}"
    main.stop()
    add_console(main, standby_metrics=[f"http://{address}/metrics"]).start()
    with console_of(browser, main) as console:
        console.sign_in(site.root)
        console.open("status")
        expect(console.rows("Nodes").filter(has_text=address)).to_contain_text("Serving reads")
        (site.files()[-1].with_stem(f"{999:012}")).write_text("not a journal file")
        standby.reports("standby_stale")
        console.open("status")
        expect(console.rows("Nodes").filter(has_text=address)).to_contain_text("Stale")
        expect(console.rows("Conditions").filter(has_text="standby_stale")).to_contain_text(address)


@pytest.mark.long
def test_a_standby_shows_its_lag_or_why_that_is_unknown(browser: Browser, site: Site, tmp_path: Path) -> None:
    main, standby = site.single("a"), site.single("b")
    add_console(main, standby_metrics=["http://127.0.0.1:4600"])
    assert "[console] standby_metrics: expected a URL" in main.command("config", "check", status=1)
    address = f"127.0.0.1:{standby.metrics_port}"
    site.begin(add_console(main, standby_metrics=[f"http://{address}/metrics"]))
    create_standby(standby)

    with console_of(browser, main) as console:

        def check_unknown(state: str, cause: str) -> None:
            console.open("status")
            expect(row).to_contain_text(state)
            expect(console.main).to_contain_text("Its details are unknown")
            expect(console.rows("Conditions").filter(has_text="standby_unknown")).to_contain_text(f"{address} {cause}")

        row = console.rows("Nodes").filter(has_text=address)
        console.sign_in(site.root)
        before = journal(standby)
        console.open("status")
        expect(row).to_contain_text("Following")
        lag, after = float(console.rows(f"Standby {address}").inner_text().split()[1]), journal(standby)
        # The lag grows until the next file arrives.
        assert before["file"] != after["file"] or before["lag_seconds"] - 0.1 <= lag <= after["lag_seconds"] + 0.1
        assert "standby_" not in console.main.inner_text()
        console.page.screenshot(path=tmp_path / "standby.png", full_page=True)

        with site.outage():
            standby.reports("standby_behind")
            assert f"a condition of the standby {address}" in status_text(console)
        standby.stop()
        check_unknown("Unreachable", "is unreachable")
        del standby.settings["seal"]
        standby.configure()
        standby.spawn()
        wait(standby, lambda: standby.status().get("state") == "sealed")
        check_unknown("Sealed", "is sealed")


@pytest.mark.long
def test_a_tenant_learns_nothing_and_the_operator_misses_no_backup(browser: Browser, site: Site) -> None:
    server = site.single("a")
    del server.settings["backup"], server.settings["health"]
    server.settings[""]["attestation_roots"] = str(ROOT / "conformance/support/attestation-root.pem")
    site.admit(add_console(server))
    tenant = credentials_in(server.command("account", "create"))
    remedy = re.compile(".*status_accounts.*")
    refused(AccessApi(server.endpoint, tenant).describe_cluster_status, "AccessDeniedException", remedy)
    iam = server.connect("iam")
    iam.create_user(UserName="erin")
    erin = iam.create_access_key(UserName="erin")["AccessKey"]
    refused(AccessApi(server.endpoint, erin).describe_cluster_status, "AccessDeniedException")

    with console_of(browser, server) as console:
        console.sign_in(tenant, "home")
        expect(console.navigation).not_to_contain_text("Health")
        console.navigation.get_by_role("link", name="Status").click()
        expect(console.main.get_by_role("heading", level=2)).to_have_text(["Conditions"])
        expect(console.main).to_contain_text("No backups are scheduled")
        assert console.alert.count() == 0
    with console_of(browser, server) as console:
        console.sign_in(site.root)
        for view in ("home", "status"):
            console.open(view)
            expect(console.main).to_contain_text("No backups are scheduled")
            expect(console.main).not_to_contain_text(re.compile("Nothing needs attention|No health conditions"))
        expect(console.rows("Certificates")).to_contain_text(["attestation-root.pem"])

        expiring = Authority.pending(server.connect("acm-pca", tenant), "Root")
        expiring.install(expiring.issue(expiring.csr(), "RootCACertificate", Validity=days(20)))
        server.reports("ca_expiring")
        assert "ca_expiring" in status_text(console)
        assert expiring.arn not in str(AccessApi(server.endpoint, site.root).describe_cluster_status())

        own = Authority.pending(server.connect("acm-pca"), "Root")
        own.install(own.issue(own.csr(), "RootCACertificate", Validity=days(20)))
        eventually(lambda: own.arn in status_text(console))
        expect(console.rows("Conditions").filter(has_text="ca_expiring")).to_have_count(1)


@pytest.mark.long
def test_the_page_shows_the_lines_of_the_command(browser: Browser, site: Site, tmp_path: Path) -> None:
    server = site.begin(add_console(site.single("a")))
    wait(server, lambda: "only here  every key" in server.command("status"))
    iam = server.connect("iam")
    iam.create_user(UserName="erin")
    document = policy(allow("strongroom:DescribeClusterStatus"))
    iam.put_user_policy(UserName="erin", PolicyName="status", PolicyDocument=document)
    with console_of(browser, server) as console:
        console.sign_in(iam.create_access_key(UserName="erin")["AccessKey"], "status")
        # A backup or a checkpoint can add a line between the two reads.
        eventually(lambda: shows_the_lines_of(server, console, "Server"))
        expect(console.rows("Server").filter(has_text="only here")).to_contain_text("every key")
        console.page.screenshot(path=tmp_path / "status.png", full_page=True)
        expect(console.main).to_contain_text("need strongroom:DescribeHealth")
        assert console.alert.count() == 0
        check_accessible(console)


def test_a_revocation_without_a_copy_is_shown_as_a_failure(browser: Browser, site: Site) -> None:
    main = site.begin(add_console(site.single("a")))
    key = new_key(main).split("/")[-1]
    with console_of(browser, main) as console, site.outage():
        console.sign_in(site.root, f"keys/{key}")
        console.click("Key actions", "Disable", "Disable key")
        assert main.connect("kms").describe_key(KeyId=key)["KeyMetadata"]["KeyState"] == "Disabled"
        failure = console.main.get_by_role("alert").filter(has_text="has no copy")
        expect(failure).to_be_visible()
        console.open("keys")
        expect(failure).to_be_visible()


@pytest.mark.long
def test_a_next_step_names_options_only_in_a_block_with_the_whole_command(console: Console) -> None:
    script = """async (steps) => {
      const main = document.querySelector("script[type=module]").src;
      const { nextStep } = await import(new URL("views/monitoring/health.js", main));
      const text = (part) => (part.matches?.(".code") ? `[${part.textContent}]` : (part.textContent ?? part));
      return steps.map((step) => nextStep(step).map(text).join(""));
    }"""
    elsewhere = "the server's operator finds it in the output of [strongroom status --all]"
    steps = {
        "run `strongroom unseal`": "run strongroom unseal",
        "wait, or run `strongroom audit prune --before TIME`": "wait, or run [strongroom audit prune --before TIME]",
        "run `strongroom resume --dry-run`, and choose with --keep": elsewhere,
        "pass `--dry-run`": elsewhere,
    }
    assert console.page.evaluate(script, list(steps)) == list(steps.values())
