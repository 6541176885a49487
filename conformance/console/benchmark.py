"""Times the key list for `cargo xtask bench console`. Arguments: an empty folder, the number of keys, the rounds."""

import json
import pathlib
import sys
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor

import console_server
from console_page import Console, chromium, opened
from console_server import Account

SMALL_ACCOUNT_KEYS = 50
PAGE_SIZE = 20
# Resolves when a row shows the alias, without the delay of polling.
ROW_APPEARS = """(alias) => new Promise((resolve) => {
  const check = () => document.querySelector("tbody")?.textContent.startsWith(alias) && resolve();
  new MutationObserver(check).observe(document.body, { childList: true, subtree: true });
  check();
})"""


def alias_of(number: int) -> str:
    return f"service-{number:05}-data"


def fill(account: Account, keys: int) -> None:
    with ThreadPoolExecutor(8) as pool:
        list(pool.map(lambda number: account.key(alias_of(number)), range(keys)))


def seconds(*steps: Callable[[], object]) -> float:
    start = time.perf_counter()
    for step in steps:
        step()
    return round(time.perf_counter() - start, 4)


def search(console: Console, text: str, alias: str, *waits: Callable[[], object]) -> float:
    """Opens the list again, and times a search."""
    console.open("keys")
    box = console.field("Search keys")
    box.fill(text)
    enter = console.page.keyboard.press
    return seconds(lambda: enter("Enter"), lambda: console.page.evaluate(ROW_APPEARS, alias), *waits)


def measure(console: Console, account: Account, keys: int) -> dict[str, float]:
    console.page.evaluate("location.hash = '#/us-east-1/keys'")
    console.field("Access key ID").fill(account.id)
    console.field("Secret access key").fill("test")
    first_page = seconds(lambda: console.page.keyboard.press("Enter"), console.settle)
    assert console.rows("Customer managed keys").count() == min(keys, PAGE_SIZE)
    alias = alias_of(keys - 1)
    whole_alias = search(console, alias, alias)
    part_of_alias = search(console, alias.removeprefix("service"), alias, console.settle)
    assert console.rows("Customer managed keys").count() == 1
    return {"keys": keys, "first_page": first_page, "whole_alias": whole_alias, "part_of_alias": part_of_alias}


def main(folder: pathlib.Path, keys: int, rounds: int) -> None:
    with console_server.running(folder) as server:
        accounts = [(Account(server), count) for count in (SMALL_ACCOUNT_KEYS, keys)]
        for account, count in accounts:
            fill(account, count)
        with chromium() as browser:
            for account, count in accounts * rounds:
                with opened(browser, server.console) as console:
                    print(json.dumps(measure(console, account, count), separators=(",", ":")))


if __name__ == "__main__":
    main(pathlib.Path(sys.argv[1]), int(sys.argv[2]), int(sys.argv[3]))
