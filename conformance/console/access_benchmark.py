"""Times the first screen of the access pages for `cargo xtask bench console-access`, and prints a finding on each line.

Arguments: an empty folder, the number of secrets, the rounds. An account has a tenth as many users as secrets.
"""

import json
import pathlib
import statistics
import sys
from concurrent.futures import ThreadPoolExecutor
from typing import NamedTuple

import console_server
import kmip_service
from console_page import TIMEOUT_MILLISECONDS, Console, chromium, opened
from console_server import Account, ConsoleServer, Json, allow
from playwright.sync_api import Browser

GROWTH_MAX = 1.3
# Go to asks once for each kind of resource.
CALLS_MAX = 25
# For each page: who opens it, its address, and the table whose first rows complete its first screen.
PAGES = {
    "a secret's access": ("lead", "secrets/shop%2Fs00000?tab=access", "Who has access"),
    "a folder's access": ("lead", "secrets?folder=shop/&tab=access", "Who has access"),
    "a key's access": ("lead", "keys/alias%2Fshop?tab=access", "Who has access"),
    "a parameter's access": ("lead", "parameters/%2Fshop%2Furl?tab=access", "Who has access"),
    "a user's access": ("lead", "users/erin?tab=access", "Permissions"),
    "Status": ("lead", "status", "Nodes"),
    "KMIP spaces": ("lead", "kmip-spaces", "KMIP spaces"),
    "trails": ("lead", "trails", "Trails"),
    "identity providers": ("lead", "providers", "Identity providers"),
    "Go to": ("lead", "find/shop", "Matches"),
    "a colleague's Home": ("erin", "home", "Shared with you"),
    "a shared folder": ("erin", "shared/shop%2F*", "Names"),
}
# Returns the milliseconds and the calls until those rows appear, and the same until nothing is loading.
OPEN = """([address, label, timeout]) => new Promise((resolve, reject) => {
  const [send, start] = [MessagePort.prototype.postMessage, performance.now()];
  let [calls, first] = [0, undefined];
  MessagePort.prototype.postMessage = function (message) { calls++; send.call(this, message); };
  const fail = () => reject(new Error(`${address} shows: ${document.querySelector("main").innerText}`));
  const timer = setTimeout(fail, timeout);
  const observer = new MutationObserver(() => {
    if (!document.querySelector(`table[aria-label="${label}"] tbody tr`)) return;
    first ??= [performance.now() - start, calls];
    if (document.querySelector("[aria-busy]")) return;
    if (document.querySelector("main .notice[role=alert]")) fail();
    observer.disconnect();
    clearTimeout(timer);
    MessagePort.prototype.postMessage = send;
    resolve([...first, performance.now() - start, calls]);
  });
  observer.observe(document.body, { attributes: true, childList: true, subtree: true });
  location.hash = `#/us-east-1/${address}`;
})"""


class Load(NamedTuple):
    """The cost of the first screen, and of the whole page."""

    milliseconds: float
    calls: float
    all_milliseconds: float
    all_calls: float


def report(what: str, figure: float, basis: str, at_most: float) -> None:
    finding = {"what": what, "figure": round(figure, 3), "basis": basis, "at_most": at_most}
    print(json.dumps(finding, separators=(",", ":")), flush=True)


def fill(server: ConsoleServer, owner: str, count: int) -> dict[str, Json]:
    """Returns the credentials of a new account's lead and colleague."""
    account = Account(server, owner)
    secrets = account.client("secretsmanager")
    with ThreadPoolExecutor(8) as pool:
        list(pool.map(lambda number: secrets.create_secret(Name=f"shop/s{number:05}", SecretString="x"), range(count)))
        list(pool.map(lambda number: account.iam.create_user(UserName=f"user{number}"), range(count // 10)))
    account.key("shop")
    account.iam.create_group(GroupName="shop")
    account.client("ssm").put_parameter(Name="/shop/url", Value="x", Type="String")
    account.iam.create_open_id_connect_provider(Url="https://login.example.com", ClientIDList=["shop"])
    account.client("cloudtrail").create_trail(Name="events", S3BucketName="events")
    kmip_service.Client.enroll(account.iam, server.data / f"{owner}.sock", "database").create("master")
    people = {"lead": account.user("lead", allow("*")), "erin": account.user("erin")}
    account.access.allow("erin", "secret", "shop/*")
    return people


def open_page(console: Console, address: str, table: str) -> Load:
    console.open("no/such/page")
    return Load(*console.page.evaluate(OPEN, [address, table, TIMEOUT_MILLISECONDS]))


def measure(browser: Browser, server: ConsoleServer, accounts: list[dict[str, Json]], name: str, rounds: int) -> None:
    person, address, table = PAGES[name]
    with opened(browser, server.console) as small, opened(browser, server.console) as large:
        for console, people in zip((small, large), accounts, strict=True):
            # This also loads the page's modules and the server's indexes.
            console.sign_in(people[person], address)
        runs = [[open_page(console, address, table) for console in (small, large)] for _ in range(rounds)]
    few, many = (Load(*map(statistics.median, zip(*loads, strict=True))) for loads in zip(*runs, strict=True))
    ratio = many.milliseconds / few.milliseconds
    basis = f"{many.milliseconds:.0f} ms of {many.all_milliseconds:.0f}; a tenth: {few.milliseconds:.0f} ms"
    report(f"first screen of {name}: time, of that with a tenth", ratio, basis, GROWTH_MAX)
    basis = f"of {many.all_calls:.0f}; a tenth: {few.calls:.0f} of {few.all_calls:.0f}"
    report(f"first screen of {name}: calls", many.calls, basis, CALLS_MAX)


def main(folder: pathlib.Path, secrets: int, rounds: int) -> None:
    sizes = {"400000000001": secrets // 10, "400000000002": secrets}
    sockets = [f"--service={owner}.kmip.amazonaws.com={owner}.sock" for owner in sizes]
    with console_server.running(folder, *sockets) as server:
        accounts = [fill(server, owner, count) for owner, count in sizes.items()]
        with chromium() as browser:
            for name in PAGES:
                measure(browser, server, accounts, name, rounds)


if __name__ == "__main__":
    main(pathlib.Path(sys.argv[1]), int(sys.argv[2]), int(sys.argv[3]))
