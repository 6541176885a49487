"""A request that fails or has not been answered never looks like an empty result, and Retry recovers."""

from collections.abc import Iterator

import pytest
from console_example import Example
from console_page import Console, opened
from console_server import Account
from console_views import VIEWS
from deployment import eventually
from playwright.sync_api import Browser, expect

pytestmark = pytest.mark.long

# These calls only add an alias, a key's state or suggestions, or decide what is offered.
OPTIONAL = {
    "cloudhsm:DescribeClusters",
    "cloudwatch:ListMetrics",
    "iam:ListPolicyVersions",
    "kms:DescribeKey",
    "kms:ListAliases",
    "strongroom:DescribeOwnAccess",
    "strongroom:SearchKeys",
}
# Notes every operation, and every claim that there is nothing, even one that is shown only while a call is pending.
# A call of the failing operation hangs until the page has the answers to all its other calls.
WATCH = """() => {
  window.watch = { operations: new Set(), claims: new Set() };
  const [post, sent, hanging] = [MessagePort.prototype.postMessage, new Set(), []];
  const failIfIdle = () => setTimeout(() => sent.size === 0 && hanging.splice(0).forEach((fail) => fail()));
  const noteAnswer = ({ data }) => sent.delete(data.id) && failIfIdle();
  MessagePort.prototype.postMessage = function (message) {
    const { operation } = message.request;
    if (operation) watch.operations.add(operation);
    if (!operation || operation !== watch.failing) {
      sent.add(message.id);
      this.addEventListener("message", noteAnswer);
      return post.call(this, message);
    }
    const error = { code: "NetworkError", message: "The server did not respond.", operation };
    hanging.push(() => this.onmessage({ data: { id: message.id, error } }));
    failIfIdle();
  };
  new MutationObserver(() => {
    for (const each of document.querySelectorAll("main :is(.empty > strong, .status, p, dd, td)")) {
      if (/^(No|Nothing|None)\\b/.test(each.textContent)) watch.claims.add(each.textContent);
    }
  }).observe(document.body, { childList: true, subtree: true });
}"""
FAIL = "(failing) => { window.watch = { operations: new Set(), claims: new Set(), failing } }"
# The test decides when the worker's deadlines pass.
HOLD_DEADLINES = """
self.deadlines = [];
AbortSignal.timeout = () => deadlines[deadlines.push(new AbortController()) - 1].signal;"""
PASS_DEADLINES = "deadlines.splice(0).forEach((each) => each.abort(new DOMException('', 'TimeoutError')))"
FAILURES = "main :is(.notice[role=alert], .unknown)"


@pytest.fixture(scope="module")
def administrator(browser: Browser, example: Example) -> Iterator[Console]:
    with opened(browser, example.server.console) as console:
        console.sign_in(example.administrator)
        console.page.evaluate(WATCH)
        yield console


def visit(console: Console, address: str, failing: str | None = None) -> set[str]:
    """Returns what the page has claimed to be absent."""
    console.open("no/such/page")
    console.page.evaluate(FAIL, failing)
    console.open(address)
    return set(console.page.evaluate("[...watch.claims]"))


@pytest.mark.parametrize("name", VIEWS)
def test_each_call_of_a_view_can_hang_and_fail(administrator: Console, example: Example, name: str) -> None:
    page, address = administrator.page, VIEWS[name].of(example)
    true_claims = visit(administrator, address)
    for operation in page.evaluate("[...watch.operations]"):
        assert visit(administrator, address, operation) <= true_claims, operation
        failures = page.locator(FAILURES)
        assert failures.count() > 0 or operation in OPTIONAL, operation
        page.evaluate(FAIL, None)
        retry = administrator.main.get_by_role("button", name="Retry")
        for _ in range(retry.count()):
            if retry.count():
                retry.first.click()
                administrator.settle()
        # The later steps of a wizard are hidden.
        assert failures.filter(visible=True).all_inner_texts() == [], operation


def test_a_hanging_request_shows_progress_until_its_deadline_and_retry_works(
    console: Console, account: Account
) -> None:
    key = account.key("orders")
    account.kms.create_grant(KeyId=key, GranteePrincipal=account.user("erin")["Arn"], Operations=["Decrypt"])
    console.sign_in(account.root, f"keys/{key}")
    console.page.evaluate(WATCH)
    console.run_in_worker(HOLD_DEADLINES)
    with account.server.fault(operations=["ListGrants"], account=account.id, latency="60s"):
        console.main.get_by_role("tab", name="Grants").click()
        expect(console.main.locator(".paged-table[aria-busy]")).to_contain_text("Loading")

        def has_failed() -> bool:
            console.run_in_worker(PASS_DEADLINES)
            return console.alert.count() > 0

        # The worker may not have sent the request yet.
        eventually(has_failed)
    expect(console.alert).to_contain_text("The server did not respond")
    console.click("Retry")
    expect(console.rows("Grants")).to_contain_text(["erin"])
    assert "No grants" not in console.page.evaluate("[...watch.claims]")
    expect(console.alert).to_have_count(0)


def test_a_colleague_s_home_does_not_lose_the_shares(console: Console, account: Account) -> None:
    colleague = account.user("erin")
    account.key("shop")
    account.access.allow("erin", "key", "alias/shop")
    console.sign_in(colleague, "home")
    console.page.evaluate(WATCH)
    assert visit(console, "home", "strongroom:DescribeOwnAccess") == set()
    expect(console.alert.first).to_contain_text("The server is unreachable")
    console.page.evaluate(FAIL, None)
    console.button("Retry").first.click()
    expect(console.rows("Shared with you")).to_contain_text(["shop"])


def test_retry_loads_a_module_that_has_failed(console: Console, account: Account) -> None:
    console.sign_in(account.root)
    # Chromium would log a failed download, so the module arrives but imports one that cannot be resolved.
    console.page.route("**/trails.js", lambda route: route.fulfill(content_type="text/javascript", body='import "x";'))
    console.open("trails")
    expect(console.alert).to_contain_text("The page could not be loaded")
    console.page.unroute("**/trails.js")
    console.button("Retry").click()
    expect(console.main).to_contain_text("No trails")
