"""Drives the web console in Chromium, by the roles and labels that a user sees."""

import contextlib
import datetime
import functools
import json
import shutil
from collections.abc import Iterator
from typing import Any

from pages import ROOT
from playwright.sync_api import Browser, Locator, Page, ViewportSize, expect, sync_playwright

Json = dict[str, Any]
AXE = ROOT / "crates/daemon/console/node_modules/axe-core/axe.min.js"
TIMEOUT_MILLISECONDS = 60_000
START_REVIEWS_AT = """(StartTime) => {
  const post = MessagePort.prototype.postMessage;
  MessagePort.prototype.postMessage = function (message) {
    if (message.request?.operation === "strongroom:ListUnusedAccess") message.request.input.StartTime = StartTime;
    post.call(this, message);
  };
}"""
FLAGS = [
    "--disable-background-networking",
    "--disable-component-update",
    "--disable-gpu",
    "--disable-quic",
    "--disable-sync",
    "--no-first-run",
    "--no-proxy-server",
    # Chromium resolves no names, so it cannot reach the network.
    "--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1",
]
# The console's own event leaves an edited form without asking.
NAVIGATE = """(address) => {
  if (location.hash !== address) history.pushState(null, "", address);
  dispatchEvent(new HashChangeEvent("hashchange"));
}"""
# Playwright's own waits poll at growing intervals, which would add up over hundreds of views.
SETTLE = """(timeout) => new Promise((resolve, reject) => {
  const check = () => document.querySelector(".shell h1") && !document.querySelector("[aria-busy]") && resolve();
  new MutationObserver(check).observe(document.body, { attributes: true, childList: true, subtree: true });
  setTimeout(() => reject(new Error("The page is still loading.")), timeout);
  check();
})"""
TABS_MAX = 60
HAS_FOCUS = "(elements) => elements.includes(document.activeElement)"
HAS_FOCUS_RING = "getComputedStyle(document.activeElement).outlineStyle !== 'none'"
OVERFLOW = "document.documentElement.scrollWidth - document.documentElement.clientWidth"
RUN_AXE = """async (options) => (await axe.run({ ...options, resultTypes: ["violations"] })).violations
  .flatMap(({ id, nodes }) => nodes.map((node) => `${id}: ${node.html} ${node.failureSummary}`))"""


@contextlib.contextmanager
def chromium() -> Iterator[Browser]:
    """Starts the system's headless shell, which builds no browser window for each profile. Nothing is downloaded."""
    program = shutil.which("chromium-headless-shell")
    assert program, "Chromium is missing: install the package chromium-headless-shell"
    expect.set_options(timeout=TIMEOUT_MILLISECONDS)
    with sync_playwright() as playwright, playwright.chromium.launch(executable_path=program, args=FLAGS) as browser:
        yield browser


@contextlib.contextmanager
def opened(browser: Browser, url: str) -> Iterator["Console"]:
    """Opens the console in a new profile, and fails if the page logs a message or throws."""
    size: ViewportSize = {"width": 1360, "height": 900}
    # Without a GPU, animations take processor time from the server.
    with browser.new_context(viewport=size, timezone_id="UTC", reduced_motion="reduce") as context:
        context.set_default_timeout(TIMEOUT_MILLISECONDS)
        messages: list[str] = []
        context.on("console", lambda message: messages.append(message.text))
        context.on("weberror", lambda error: messages.append(str(error.error.stack)))
        yield Console(context.new_page(), url)
        # A test can type into the identity provider's login page before that has focused its field.
        unexpected = [message for message in messages if not message.startswith("Autofocus processing was blocked")]
        assert not unexpected, unexpected


class Console:
    def __init__(self, page: Page, url: str) -> None:
        """Opens `url`, unless it is empty."""
        self.page, self.url = page, url
        self.main, self.dialog = page.get_by_role("main"), page.get_by_role("dialog")
        self.heading = page.get_by_role("heading", level=1)
        self.alert = page.get_by_role("alert").filter(visible=True)
        self.navigation = page.get_by_role("navigation", name="Main", include_hidden=True)
        self.flash = page.locator(".flash[role=status]")
        if url:
            page.goto(url)
            self.heading.wait_for()

    def new_tab(self) -> "Console":
        return Console(self.page.context.new_page(), self.url)

    def submit_credentials(self, credentials: Json, code: str = "") -> None:
        self.field("Access key ID").fill(credentials["AccessKeyId"])
        self.field("Secret access key").fill(credentials["SecretAccessKey"])
        self.field("MFA code").fill(code)
        self.button("Sign in").click()

    def sign_in(self, credentials: Json, view: str = "keys", code: str = "") -> None:
        self.page.evaluate("(address) => { location.hash = address }", f"#/us-east-1/{view}")
        self.submit_credentials(credentials, code)
        self.page.get_by_role("banner").wait_for()
        self.settle()

    def open(self, view: str) -> None:
        self.page.evaluate(NAVIGATE, f"#/us-east-1/{view}")
        self.settle()

    def settle(self) -> None:
        """Waits until no part of the page is loading."""
        self.page.evaluate(SETTLE, TIMEOUT_MILLISECONDS)

    def button(self, name: str) -> Locator:
        """Returns the button in the open dialog, or else in the page."""
        scope = self.dialog if self.dialog.count() else self.page
        return scope.get_by_role("button", name=name, exact=True)

    def link(self, name: str) -> Locator:
        return self.main.get_by_role("link", name=name, exact=True)

    def field(self, label: str) -> Locator:
        exact = self.page.get_by_label(label, exact=True)
        optional = self.page.get_by_label(f"{label} \N{EN DASH} optional", exact=True)
        return exact.or_(optional).and_(self.page.locator("input, select, textarea")).filter(visible=True)

    def value(self, label: str) -> Locator:
        """Returns the value of a labelled property."""
        return self.page.locator(f"dt:text-is({json.dumps(label)}) + dd").filter(visible=True)

    def rows(self, table: str) -> Locator:
        return self.page.get_by_role("table", name=table, exact=True).locator("tbody tr")

    def go_to(self, text: str) -> None:
        self.field("Go to").fill(text)
        self.page.keyboard.press("Enter")

    def click(self, *buttons: str) -> None:
        for name in buttons:
            self.button(name).click()
            self.settle()

    def choose_from_account_menu(self, item: str) -> None:
        self.page.get_by_role("button", name="Account:").click()
        self.button(item).click()

    def accessibility_findings(self, *rules: str) -> list[str]:
        """Runs axe-core with all its default rules, or with `rules`."""
        if not self.page.evaluate("'axe' in window"):
            self.page.evaluate(axe_source())
        return list(self.page.evaluate(RUN_AXE, {"runOnly": list(rules)} if rules else {}))

    def start_reviews_at(self, since: str) -> None:
        """Shortens the period of the reviews of unused access, since no test's log is 90 days old."""
        self.page.evaluate(START_REVIEWS_AT, datetime.datetime.fromisoformat(since).timestamp())

    def shift_worker_clock(self, minutes: int) -> None:
        """Shifts the clock by which the shared worker signs and expires. Playwright's clock covers only pages."""
        self.run_in_worker(f"self.realNow ??= Date.now; Date.now = () => realNow() + {minutes * 60_000}")

    def run_in_worker(self, expression: str) -> None:
        context = self.page.context
        assert context.browser
        own = context.new_cdp_session(self.page).send("Target.getTargetInfo")["targetInfo"]["browserContextId"]
        devtools = context.browser.new_browser_cdp_session()
        targets = devtools.send("Target.getTargets")["targetInfos"]
        [worker] = (each for each in targets if (each["type"], each["browserContextId"]) == ("shared_worker", own))
        session = devtools.send("Target.attachToTarget", {"targetId": worker["targetId"]})["sessionId"]
        message = {"id": 1, "method": "Runtime.evaluate", "params": {"expression": expression}}
        replies: list[object] = []
        devtools.on("Target.receivedMessageFromTarget", lambda reply: replies.append(reply))
        devtools.send("Target.sendMessageToTarget", {"sessionId": session, "message": json.dumps(message)})
        while not replies:
            self.page.wait_for_timeout(10)
        devtools.detach()


class Visitor:
    """Follows a story by keyboard alone, or with a pointer in a phone's window. It counts its activations."""

    WAYS = ("keyboard", "phone")

    def __init__(self, console: Console, way: str) -> None:
        self.console, self.has_pointer, self.clicks = console, way == "phone", 0
        if self.has_pointer:
            console.page.set_viewport_size({"width": 390, "height": 844})

    def sign_in(self, credentials: Json) -> None:
        self.type(self.console.field("Access key ID"), credentials["AccessKeyId"])
        self.type(self.console.field("Secret access key"), credentials["SecretAccessKey"] + "\n")
        expect(self.console.heading).to_have_text("Home")
        self.console.settle()

    def choose(self, target: Locator) -> None:
        target.wait_for()
        self.clicks += 1
        if self.has_pointer:
            target.click()
        else:
            tab_to(self.console, target, "Enter")
        self.console.settle()
        assert self.console.page.evaluate(OVERFLOW) == 0

    def navigate(self, name: str) -> None:
        """Opening the navigation of a phone does not count."""
        if self.has_pointer:
            self.console.button("Navigation").click()
        self.choose(self.console.navigation.get_by_role("link", name=name, exact=True))

    def type(self, target: Locator, text: str) -> None:
        if self.has_pointer:
            target.click()
        else:
            tab_to(self.console, target)
        self.console.page.keyboard.type(text)


def tab_to(console: Console, target: Locator, *keys: str) -> None:
    """Presses Tab until `target` has a visible focus, then presses `keys`."""
    keyboard = console.page.keyboard
    for _ in range(TABS_MAX):
        if target.evaluate_all(HAS_FOCUS):
            break
        keyboard.press("Tab")
    assert target.evaluate_all(HAS_FOCUS)
    assert console.page.evaluate(HAS_FOCUS_RING)
    for key in keys:
        keyboard.press(key)
        console.settle()


def check_accessible_in_light_and_dark_and_narrow(console: Console) -> None:
    page, size = console.page, console.page.viewport_size
    assert size
    assert console.accessibility_findings() == []
    page.emulate_media(color_scheme="dark")
    page.set_viewport_size({"width": 360, "height": 700})
    try:
        assert console.accessibility_findings("color-contrast") == []
        assert page.evaluate(OVERFLOW) == 0
    finally:
        page.emulate_media(color_scheme="light")
        page.set_viewport_size(size)


@functools.cache
def axe_source() -> str:
    return AXE.read_text()
