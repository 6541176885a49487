"""All tests share one server and one browser. Each has a browser profile of its own, and most an account too."""

from collections.abc import Iterator

import alarms
import console_server
import pytest
from console_example import Example
from console_page import Console, chromium, opened
from console_server import TOPIC, Account, ConsoleServer
from pages import ROOT
from playwright.sync_api import Browser


@pytest.fixture(scope="session")
def webhook() -> Iterator[alarms.Webhook]:
    with alarms.webhook() as receiver:
        yield receiver


@pytest.fixture(scope="session")
def server(tmp_path_factory: pytest.TempPathFactory, webhook: alarms.Webhook) -> Iterator[ConsoleServer]:
    options = ["--webhook", f"{TOPIC}={webhook.url}", "--oidc", str(ROOT / "conformance/support/oidc.toml")]
    with console_server.running(tmp_path_factory.mktemp("server"), *options) as started:
        yield started


@pytest.fixture(scope="session")
def browser() -> Iterator[Browser]:
    with chromium() as started:
        yield started


@pytest.fixture(scope="session")
def example(server: ConsoleServer) -> Example:
    return Example(server)


@pytest.fixture
def account(server: ConsoleServer) -> Account:
    return Account(server)


@pytest.fixture
def console(browser: Browser, server: ConsoleServer) -> Iterator[Console]:
    """The sign-in page."""
    with opened(browser, server.console) as page:
        yield page
