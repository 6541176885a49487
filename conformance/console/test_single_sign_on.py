"""Single sign-on against a real provider with a key file, in the console and with `strongroom login`."""

import json
import re
from collections.abc import Iterator
from pathlib import Path

import console_server
import pytest
import sso_provider
from cluster import until
from console_page import Console, check_accessible_in_light_and_dark_and_narrow, tab_to
from console_server import DEVELOPMENT_ACCOUNT, Account, ConsoleServer
from playwright.sync_api import Browser, expect
from sso_clients import WORKER, Terminal, choose, expect_failure, expect_role, log_in, start
from sso_provider import LABEL, MARKUP, Provider

ALICE = f"arn:aws:sts::{DEVELOPMENT_ACCOUNT}:assumed-role/admin/alice@example.com"
MISTAKES = [
    ("query state", "state"),
    ("query iss", "wrong issuer"),
    ("claim iss", "wrong issuer"),
    ("claim nonce", "wrong nonce"),
]


@pytest.fixture(scope="module")
def provider(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Provider]:
    with sso_provider.running(tmp_path_factory.mktemp("provider")) as started:
        yield started


@pytest.fixture(scope="module")
def server(tmp_path_factory: pytest.TempPathFactory, provider: Provider) -> Iterator[ConsoleServer]:
    with console_server.running(tmp_path_factory.mktemp("server"), "--oidc", str(provider.config)) as started:
        sso_provider.create_roles(Account(started, DEVELOPMENT_ACCOUNT).iam)
        yield started


def test_the_pages_may_connect_only_to_the_provider(console: Console, provider: Provider) -> None:
    response = console.page.reload()
    assert response
    assert f"; connect-src 'self' {provider.url};" in response.headers["content-security-policy"]


def test_a_session_survives_a_reload_and_ends_in_all_tabs(console: Console, server: ConsoleServer) -> None:
    check_accessible_in_light_and_dark_and_narrow(console)
    with console.page.context.expect_page() as opening:
        tab_to(console, console.link(f"Sign in with {LABEL}"))
        console.page.keyboard.press("Enter")
    tab = Console(opening.value, "")
    tab.page.get_by_label("Name").press_sequentially("alice\n")
    expect(tab.field("Role")).to_be_focused()
    assert "code" not in tab.page.url
    check_accessible_in_light_and_dark_and_narrow(tab)
    tab.page.keyboard.press("ArrowDown")
    tab_to(tab, tab.button("Continue"))
    with tab.page.expect_event("close"):
        tab.page.keyboard.down("Enter")
    expect_role(console, "admin")
    console.page.goto("about:blank")
    console.page.goto(console.url)
    expect_role(console, "admin")
    second = console.new_tab()
    expect_role(second, "admin")

    second.page.evaluate(WORKER, {"type": "call", "operation": "kms:CreateKey", "input": {}, "region": "us-east-1"})
    trail = Account(server, DEVELOPMENT_ACCOUNT).client("cloudtrail")
    attributes = [{"AttributeKey": "EventName", "AttributeValue": "CreateKey"}]

    def callers() -> set[str]:
        events = trail.lookup_events(LookupAttributes=attributes)["Events"]
        return {json.loads(event["CloudTrailEvent"])["userIdentity"]["arn"] for event in events}

    until(callers, lambda arns: ALICE in arns)

    second.choose_from_account_menu("Sign out")
    expect(console.heading).to_have_text("Sign in")
    # The provider still has a session, but must ask again, even after someone else's session.
    console.button("Continue as development root").click()
    expect_role(console, "Root user")
    console.shift_worker_clock(61)
    console.page.evaluate(WORKER, {"type": "state"})
    expect(start(console).get_by_label("Name")).to_be_visible()


def test_only_the_same_person_gets_the_input_of_an_expired_session(console: Console, server: ConsoleServer) -> None:
    key = Account(server, DEVELOPMENT_ACCOUNT).key("orders")
    choose(log_in(start(console), "alice"), "admin")
    expect_role(console, "admin")
    console.open(f"keys/{key}")
    console.click("Key actions", "Edit description")
    console.field("Description").fill("typed before the end")

    def expire() -> None:
        console.shift_worker_clock(61)
        console.button("Save").click()
        expect(console.alert).to_contain_text("Your session has expired")
        console.shift_worker_clock(0)

    expire()
    tab = start(console)
    expect(tab.get_by_label("Role")).to_have_value(f"arn:aws:iam::{DEVELOPMENT_ACCOUNT}:role/admin")
    choose(tab, "admin")
    expect(console.field("Description")).to_have_value("typed before the end")
    expire()
    console.page.context.clear_cookies()
    choose(log_in(start(console), "namesake"), "admin")
    expect(console.heading).to_have_text("orders")
    assert console.dialog.count() == 0


def test_groups_decide_the_roles_and_a_sign_out_cancels_pending_sign_ins(console: Console) -> None:
    tab = log_in(start(console), "guest")
    expect(tab.get_by_role("alert")).to_contain_text(f"No role is offered to the groups of {MARKUP}")
    tab.get_by_role("button", name="Try again").click()
    log_in(tab, "bob")
    expect_role(console, "viewer")
    console.page.context.clear_cookies()
    pending = console.page.context.new_page()
    pending.goto(f"{console.url}/sso.html", wait_until="commit")
    expect(log_in(pending, "alice").get_by_label("Role")).to_be_visible()
    console.choose_from_account_menu("Sign out")
    expect(console.heading).to_have_text("Sign in")
    choose(pending, "admin")
    expect_failure(pending, "was cancelled")


def test_wrong_responses_and_a_provider_that_is_down_are_named(console: Console, provider: Provider) -> None:
    with provider.fault(isDown=True):
        expect_failure(start(console), "The identity provider is unreachable")
    for mistake, cause in MISTAKES:
        console.page.context.clear_cookies()
        with provider.fault(mistake=mistake):
            expect_failure(log_in(start(console), "bob"), cause)


def test_login_gives_both_command_lines_one_identity(browser: Browser, server: ConsoleServer, tmp_path: Path) -> None:
    terminal, saved = Terminal(tmp_path, server, browser), tmp_path / ".cache/strongroom/login.json"
    output = terminal.login("alice", "--role", "admin")
    assert ALICE in output
    assert saved.stat().st_mode & 0o777 == 0o600
    (tmp_path / ".aws").mkdir()
    (tmp_path / ".aws/config").write_text(output[output.index("[profile strongroom]") :])
    assert ALICE in terminal.run("aws --profile strongroom sts get-caller-identity")
    assert ALICE in terminal.run("strongroom key list", AWS_PROFILE="other", AWS_SESSION_TOKEN="stale")
    keys = {"AWS_ACCESS_KEY_ID": "test", "AWS_SECRET_ACCESS_KEY": "test", "AWS_REGION": "us-east-1"}
    assert "your login is not used" in terminal.run("strongroom key list", 0, AWS_ENDPOINT_URL=server.endpoint, **keys)

    credentials, other = f"strongroom credentials --endpoint-url {server.endpoint}", server.console
    assert "your login is for" in terminal.run(f"strongroom credentials --endpoint-url {other}", 1)
    assert "your login is for" in terminal.run(credentials, 1, AWS_ENDPOINT_URL=other)
    assert "your login is for" in terminal.run("strongroom key list", 1, AWS_ENDPOINT_URL=other)
    key = f"arn:aws:kms:us-east-1:{DEVELOPMENT_ACCOUNT}:key/11111111-1111-4111-8111-111111111111"
    plugin = f"strongroom kubernetes --socket {tmp_path}/kms.sock --key {key} --endpoint-url {server.endpoint}"
    assert "no credentials found" in terminal.run(plugin, 1)

    login = json.loads(saved.read_text())
    login["Credentials"]["Expiration"] = "2020-01-01T00:00:00Z"
    saved.write_text(json.dumps(login))
    assert "expired" in terminal.run("strongroom key list", 1)
    assert "expired" in terminal.run(credentials, 1)
    terminal.run("strongroom logout")
    assert "not signed in" in terminal.run(credentials, 1)


def test_each_server_keeps_its_session(browser: Browser, server: ConsoleServer, tmp_path: Path) -> None:
    # The client knows a server only by its URL.
    terminal, other = Terminal(tmp_path, server, browser), server.endpoint.replace("127.0.0.1", "localhost")
    config = tmp_path / ".aws/config"
    config.parent.mkdir()
    with config.open("a", buffering=1) as profiles:
        for person, role, endpoint in [("alice", "admin", server.endpoint), ("bob", "viewer", other)]:
            output = terminal.login(person, "--role", role, endpoint=endpoint)
            profiles.write(output[output.index("[profile ") :])
    first, second = re.findall(r"\[profile (.*)\]", config.read_text())
    assert "/viewer/" in terminal.run("strongroom whoami")
    assert ALICE in terminal.run(f"strongroom whoami --endpoint-url {server.endpoint}")
    assert ALICE in terminal.run(f"aws --profile {first} sts get-caller-identity")
    assert "/viewer/" in terminal.run(f"strongroom --profile {second} whoami")

    terminal.run(f"strongroom --profile {second} logout")
    assert "no credentials found" in terminal.run("strongroom whoami", 1)
    assert ALICE in terminal.run(f"strongroom --profile {first} whoami")
    terminal.run("strongroom logout")
    assert list((tmp_path / ".cache/strongroom").iterdir()) == []


def test_login_saves_nothing_after_a_refusal(
    browser: Browser, server: ConsoleServer, provider: Provider, tmp_path: Path
) -> None:
    terminal = Terminal(tmp_path, server, browser)
    # The client asks for the role, so it is the trust policy that refuses.
    assert "Not authorized" in terminal.login("bob", "--role", "admin", status=1)
    for mistake, cause in MISTAKES:
        with provider.fault(mistake=mistake):
            assert cause in terminal.login("bob", status=1)
    with provider.fault(isDown=True):
        output = terminal.run(f"strongroom login --no-browser --endpoint-url {server.endpoint}", 1)
    assert "cannot reach the identity provider" in output
    assert not (tmp_path / ".cache").exists()
