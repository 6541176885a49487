"""Times the first rows of pages for `cargo xtask bench`, and prints a finding on each line.

Arguments: an empty folder, the measurement, a number of resources, and how often each page is opened. `access` compares
the pages about access in an account with that many secrets and in one with a tenth. `pages` times all lists in an
account with that many keys, secrets and users.
"""

import json
import pathlib
import statistics
import sys
from concurrent.futures import ThreadPoolExecutor
from contextlib import AbstractContextManager
from typing import NamedTuple

import console_server
import kmip_service
from console_page import TIMEOUT_MILLISECONDS, Console, chromium, opened
from console_server import Account, ConsoleServer, Json, allow
from playwright.sync_api import Browser

GROWTH_MAX = 1.3
MILLISECONDS_MAX = 1000
# Go to asks once for each kind of resource.
CALLS_MAX = 25
# For each page: who opens it, its address, and the table whose first rows complete its first screen.
ACCESS_PAGES = {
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
LIST_PAGES = {
    "Home": ("lead", "home", "Keys pending deletion"),
    "keys": ("lead", "keys", "Customer managed keys"),
    "a search of keys": ("lead", "keys?search=shop", "Customer managed keys"),
    "keys by last use": ("lead", "keys?sort=-last-used", "Customer managed keys"),
    "AWS managed keys": ("lead", "managed-keys", "AWS managed keys"),
    "the editor of a key policy": ("lead", "keys/alias%2Fshop/policy", "Users and roles to select as key users"),
    "a key's events": ("lead", "keys/alias%2Fshop?tab=activity", "Events"),
    "secrets": ("lead", "secrets", "Secrets and parameters"),
    "a folder": ("lead", "secrets?folder=shop/", "Secrets and parameters"),
    "users": ("lead", "users", "Users"),
    "a group's users": ("lead", "groups/shop?tab=users", "Users"),
    "the key report": ("lead", "report", "Findings"),
    "the event history": ("lead", "audit", "Events"),
}
# Returns the milliseconds and the calls until those rows appear, and the same until nothing is loading, if asked to.
OPEN = """([address, label, timeout, waitsForAll]) => new Promise((resolve, reject) => {
  const [send, start] = [MessagePort.prototype.postMessage, performance.now()];
  let [calls, first] = [0, undefined];
  MessagePort.prototype.postMessage = function (message) { calls++; send.call(this, message); };
  const fail = () => reject(new Error(`${address} shows: ${document.querySelector("main").innerText}`));
  const timer = setTimeout(fail, timeout);
  const observer = new MutationObserver(() => {
    if (!document.querySelector(`table[aria-label="${label}"] tbody tr`)) return;
    first ??= [performance.now() - start, calls];
    if (waitsForAll && document.querySelector("[aria-busy]")) return;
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


def fill(server: ConsoleServer, owner: str, *, secrets: int, users: int, keys: int = 0) -> dict[str, Json]:
    """Returns the credentials of a new account's lead and colleague."""
    account = Account(server, owner)
    manager = account.client("secretsmanager")
    names = [f"user{number}" for number in range(users)]
    account.iam.create_group(GroupName="shop")
    with ThreadPoolExecutor(8) as pool:
        list(pool.map(lambda index: manager.create_secret(Name=f"shop/s{index:05}", SecretString="x"), range(secrets)))
        list(pool.map(lambda name: account.iam.create_user(UserName=name), names))
        list(pool.map(lambda name: account.iam.add_user_to_group(GroupName="shop", UserName=name), names[::5]))
        list(pool.map(lambda index: account.key(f"k{index:05}"), range(keys)))
    account.key("shop")
    account.kms.schedule_key_deletion(KeyId=account.key("former"))
    account.client("ssm").put_parameter(Name="/shop/url", Value="x", Type="String")
    account.iam.create_open_id_connect_provider(Url="https://login.example.com", ClientIDList=["shop"])
    account.client("cloudtrail").create_trail(Name="events", S3BucketName="events")
    kmip_service.Client.enroll(account.iam, server.data / f"{owner}.sock", "database").create("master")
    people = {"lead": account.user("lead", allow("*")), "erin": account.user("erin")}
    account.access.allow("erin", "secret", "shop/*")
    return people


def open_page(console: Console, address: str, table: str, *, waits_for_all: bool = True) -> Load:
    console.open("no/such/page")
    return Load(*console.page.evaluate(OPEN, [address, table, TIMEOUT_MILLISECONDS, waits_for_all]))


def compare(browser: Browser, server: ConsoleServer, accounts: list[dict[str, Json]], name: str, rounds: int) -> None:
    person, address, table = ACCESS_PAGES[name]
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


def serving(folder: pathlib.Path, *owners: str) -> AbstractContextManager[ConsoleServer]:
    quotas = folder / "quotas.toml"
    quotas.write_text("[quotas]\niam = { users = 10000 }\n")
    sockets = [f"--service={owner}.kmip.amazonaws.com={owner}.sock" for owner in owners]
    return console_server.running(folder, f"--faults={quotas}", *sockets)


def measure_access(folder: pathlib.Path, secrets: int, rounds: int) -> None:
    sizes = {"400000000001": secrets // 10, "400000000002": secrets}
    with serving(folder, *sizes) as server:
        accounts = [fill(server, owner, secrets=count, users=count // 10) for owner, count in sizes.items()]
        with chromium() as browser:
            for name in ACCESS_PAGES:
                compare(browser, server, accounts, name, rounds)


def measure_pages(folder: pathlib.Path, count: int, rounds: int) -> None:
    """The first opening counts too, although it loads the page's modules and the server's indexes."""
    owner = "400000000001"
    with serving(folder, owner) as server:
        # The lead, the colleague and the KMIP client are users too, and no quota allows more than 10,000.
        people = fill(server, owner, secrets=count, users=count - 3, keys=count)
        with chromium() as browser:
            for name, (person, address, table) in (LIST_PAGES | ACCESS_PAGES).items():
                with opened(browser, server.console) as console:
                    console.sign_in(people[person], "no/such/page")
                    times = [open_page(console, address, table, waits_for_all=False)[0] for _ in range(rounds)]
                basis = f"the first: {times[0]:.0f} ms; the median: {statistics.median(times):.0f} ms"
                report(f"first rows of {name}: ms, the slowest of {rounds}", max(times), basis, MILLISECONDS_MAX)


if __name__ == "__main__":
    measure = {"access": measure_access, "pages": measure_pages}[sys.argv[2]]
    measure(pathlib.Path(sys.argv[1]), int(sys.argv[3]), int(sys.argv[4]))
