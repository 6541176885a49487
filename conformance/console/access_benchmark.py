"""Times the first screen of the access pages for `cargo xtask bench console-access`, and prints a finding on each line.

Arguments: an empty folder, the number of secrets, the rounds. An account has a tenth as many users as secrets.
"""

import pathlib
import statistics
import sys
from concurrent.futures import ThreadPoolExecutor

import console_server
from console_page import Console, chromium, opened
from console_server import Account, ConsoleServer, Json, allow
from inventory_benchmark import report
from playwright.sync_api import Browser

GROWTH_MAX = 1.3
# For each page: who opens it, its address, and the table whose first row completes its first screen.
PAGES = {
    "a secret's access": ("lead", "secrets/shop%2Fs00000?tab=access", "Who has access"),
    "a folder's access": ("lead", "secrets?folder=shop/&tab=access", "Who has access"),
    "a user's access": ("lead", "users/erin?tab=access", "Permissions"),
    "Status": ("lead", "status", "Nodes"),
    "a colleague's Home": ("erin", "home", "Shared with you"),
    "a shared folder": ("erin", "shared/shop%2F*", "Names"),
}
# Returns the milliseconds until that row appears, and the calls that were sent by then.
OPEN = """([address, label]) => new Promise((resolve) => {
  const [send, start] = [MessagePort.prototype.postMessage, performance.now()];
  let calls = 0;
  MessagePort.prototype.postMessage = function (message) { calls++; send.call(this, message); };
  const observer = new MutationObserver(() => {
    if (!document.querySelector(`table[aria-label="${label}"] tbody tr`)) return;
    observer.disconnect();
    MessagePort.prototype.postMessage = send;
    resolve([performance.now() - start, calls]);
  });
  observer.observe(document.body, { childList: true, subtree: true });
  location.hash = `#/us-east-1/${address}`;
})"""


def fill(server: ConsoleServer, count: int) -> dict[str, Json]:
    """Returns the credentials of a new account's lead and colleague."""
    account = Account(server)
    secrets = account.client("secretsmanager")
    with ThreadPoolExecutor(8) as pool:
        list(pool.map(lambda number: secrets.create_secret(Name=f"shop/s{number:05}", SecretString="x"), range(count)))
        list(pool.map(lambda number: account.iam.create_user(UserName=f"user{number}"), range(count // 10)))
    people = {"lead": account.user("lead", allow("*")), "erin": account.user("erin")}
    account.access.allow("erin", "secret", "shop/*")
    return people


def first_screen(console: Console, address: str, table: str) -> tuple[float, int]:
    console.open("no/such/page")
    milliseconds, calls = console.page.evaluate(OPEN, [address, table])
    console.settle()
    return milliseconds, calls


def measure(browser: Browser, server: ConsoleServer, accounts: list[dict[str, Json]], name: str, rounds: int) -> None:
    person, address, table = PAGES[name]
    with opened(browser, server.console) as small, opened(browser, server.console) as large:
        for console, people in zip((small, large), accounts, strict=True):
            # This also loads the page's modules and the server's indexes.
            console.sign_in(people[person], address)
        runs = [[first_screen(console, address, table) for console in (small, large)] for _ in range(rounds)]
    few, many = (statistics.median(run[index][0] for run in runs) for index in (0, 1))
    calls = [max(run[index][1] for run in runs) for index in (0, 1)]
    basis = f"{many:.0f} ms and {calls[1]} calls; a tenth: {few:.0f} ms and {calls[0]} calls"
    report(f"first screen of {name}: time, of that with a tenth", many / few, basis, GROWTH_MAX)


def main(folder: pathlib.Path, secrets: int, rounds: int) -> None:
    with console_server.running(folder) as server:
        accounts = [fill(server, count) for count in (secrets // 10, secrets)]
        with chromium() as browser:
            for name in PAGES:
                measure(browser, server, accounts, name, rounds)


if __name__ == "__main__":
    main(pathlib.Path(sys.argv[1]), int(sys.argv[2]), int(sys.argv[3]))
