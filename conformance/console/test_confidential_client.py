"""Single sign-on with a client secret and an issuer with a port, for which the server calls the provider."""

import datetime
import json
from collections.abc import Iterator
from pathlib import Path

import console_server
import pytest
import sso_provider
from console_page import Console
from console_server import DEVELOPMENT_ACCOUNT, Account, ConsoleServer, allow
from playwright.sync_api import Browser, expect
from sso_clients import WORKER, Terminal, choose, expect_role, log_in, start
from sso_provider import Provider

HOST = "sso.example.com:8443"
SECRET = "a secret+with:marks%"


@pytest.fixture(scope="module")
def provider(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Provider]:
    with sso_provider.running(
        tmp_path_factory.mktemp("provider"), HOST, method="client_secret_basic", secret=SECRET
    ) as started:
        yield started


@pytest.fixture(scope="module")
def server(tmp_path_factory: pytest.TempPathFactory, provider: Provider) -> Iterator[ConsoleServer]:
    with console_server.running(tmp_path_factory.mktemp("server"), "--oidc", str(provider.config)) as started:
        sso_provider.create_roles(Account(started, DEVELOPMENT_ACCOUNT).iam, HOST, hours=8)
        yield started


def switch_long_ago(console: Console, role: str) -> None:
    """Switches the role, and leaves the worker's clock two days behind from the response on."""
    console.run_in_worker("""{
        const [send, now] = [fetch, self.realNow ?? Date.now];
        self.fetch = (...request) => send(...request).finally(() => {
            if (!request[1]?.body?.includes("AssumeRole")) return;
            [self.fetch, self.realNow, Date.now] = [send, now, () => now() - 48 * 3600_000];
        });
    }""")
    console.page.evaluate(WORKER, {"type": "switchRole", "roleArn": role, "region": "us-east-1"})


@pytest.mark.long
def test_the_console_gets_the_hours_of_the_role_after_a_rotation(
    console: Console, server: ConsoleServer, provider: Provider
) -> None:
    provider.control({"keep": 0})
    choose(log_in(start(console), "alice"), "admin")
    expect_role(console, "admin")
    assert "secret" not in console.page.evaluate(
        "async () => JSON.stringify((await (await fetch('/config.json')).json()).signIn)"
    )

    # A role that was switched to long ago has expired, and is assumed again.
    role = Account(server, DEVELOPMENT_ACCOUNT).role("other", allow("kms:ListKeys"))
    switch_long_ago(console, role)
    console.shift_worker_clock(0)
    call = {"type": "call", "operation": "kms:ListKeys", "input": {}, "region": "us-east-1"}
    assert console.page.evaluate(WORKER, call)["Keys"] == []
    expect_role(console, "other")
    switch_long_ago(console, role)
    iam = Account(server, DEVELOPMENT_ACCOUNT).iam
    iam.delete_role_policy(RoleName="other", PolicyName="inline")
    iam.delete_role(RoleName="other")
    console.shift_worker_clock(0)
    assert console.page.evaluate(f"(call) => ({WORKER})(call).catch(() => 'refused')", call) == "refused"
    expect(console.heading).to_have_text("Return to your role")

    for minutes, is_signed_in in (7 * 60 + 30, True), (8 * 60 + 1, False):
        console.shift_worker_clock(minutes)
        assert bool(console.page.evaluate(WORKER, {"type": "state"}).get("session")) == is_signed_in


def hours_left(home: Path) -> int:
    saved = json.loads((home / ".cache/strongroom/login.json").read_text())
    end = datetime.datetime.fromisoformat(saved["Credentials"]["Expiration"])
    return round((end - datetime.datetime.now(datetime.UTC)) / datetime.timedelta(hours=1))


@pytest.mark.long
def test_login_gets_the_hours_of_the_role_and_names_a_missing_claim(
    browser: Browser, server: ConsoleServer, tmp_path: Path
) -> None:
    terminal = Terminal(tmp_path, server, browser)
    terminal.login("bob")
    assert hours_left(tmp_path) == 8
    assert 'has no "groups" claim' in terminal.login("unmapped", status=1)


@pytest.mark.long
def test_refusals_name_their_cause_but_not_the_secret(
    browser: Browser, server: ConsoleServer, provider: Provider, tmp_path: Path
) -> None:
    terminal, file = Terminal(tmp_path, server, browser), provider.config.with_name("client-secret")
    assert "too many groups" in terminal.login("overage", status=1)
    assert "MaxSessionDuration" in terminal.login("bob", "--duration-seconds=43200", status=1)
    for mistake, cause in ("query state", "state"), ("claim nonce", "nonce"), ("claim aud", "audience"):
        with provider.fault(mistake=mistake):
            assert f"wrong {cause}" in terminal.login("bob", status=1)
    file.write_text("outdated")
    assert "check client_id and client_secret_file" in terminal.login("bob", status=1)
    file.write_text(SECRET)
    terminal.login("bob", "--duration-seconds=7200")
    assert hours_left(tmp_path) == 2
    assert "marks" not in (server.folder / "server.log").read_text()
