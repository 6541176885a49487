"""Measures `strongroom access` among many principals and over a long audit log, and prints one finding on each line.

The arguments are an empty folder, the program that fills a log, the number of events, and the number of rounds.
"""

import json
import re
import statistics
import subprocess
import sys
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import dev_server
from workstation import Workstation

SIZES = (1_000, 10_000)
FILLED_ACCOUNT = "000000000000"


def report(what: str, figure: float, at_most: float, basis: str) -> None:
    sys.stdout.write(
        json.dumps({"what": what, "figure": figure, "at_most": at_most, "basis": basis}, separators=(",", ":")) + "\n"
    )


def account_with(folder: Path, endpoint: str, users: int) -> Workstation:
    """Returns the root of an account in which every tenth user can read one secret."""
    me = Workstation(folder, endpoint)
    me.run("secret put shop/db", b"value")
    me.run("group add shop")
    me.run("allow shop --secret shop/db")
    iam = me.client("iam")

    def add(number: int) -> None:
        iam.create_user(UserName=f"user-{number}")
        if number % 10 == 0:
            iam.add_user_to_group(GroupName="shop", UserName=f"user-{number}")

    with ThreadPoolExecutor(4) as pool:
        list(pool.map(add, range(users)))
    return me


def measure_principals(folder: Path, rounds: int) -> None:
    folder.mkdir()
    (folder / "quotas.toml").write_text(f"[quotas]\niam = {{ users = {max(SIZES)} }}\n")
    seconds: dict[int, list[float]] = {size: [] for size in SIZES}
    with dev_server.running(folder, "--faults", folder / "quotas.toml") as endpoint:
        accounts = {size: account_with(folder, endpoint, size) for size in SIZES}
        for _ in range(rounds):
            for size, me in accounts.items():
                start = time.monotonic()
                rows = me.json("access --secret shop/db")["Access"]
                seconds[size].append(time.monotonic() - start)
                assert sum(row["Principal"] != "root" for row in rows) == size // 10
    few, many = (statistics.median(seconds[size]) for size in SIZES)
    report("access: time among 10,000 principals, of 1,000", many / few, 11, f"{many:.2f} of {few:.2f} s")


def peak_mib(process: int) -> float:
    """Returns zero for a process that has ended."""
    found = re.search(r"VmHWM:\s*(\d+)", Path(f"/proc/{process}/status").read_text())
    return int(found[1]) / 1024 if found else 0


def measure_unused(folder: Path, filler: str, events: int) -> None:
    folder.mkdir()
    with dev_server.running(folder):
        pass
    subprocess.run([filler, "fill", folder / "data/audit", str(events)], check=True)
    with dev_server.running(folder) as endpoint:
        [server] = map(int, Path("/proc/thread-self/children").read_text().split())
        me = Workstation(folder, endpoint)
        me.environment["AWS_ACCESS_KEY_ID"] = FILLED_ACCOUNT
        me.run("user add dave")
        me.run("allow dave --secret shop/*")
        start, client = time.monotonic(), 0.0
        with me.start("access --unused 90d") as command:
            while command.poll() is None:
                client = max(client, peak_mib(command.pid))
                time.sleep(0.05)
            script, notes = command.communicate()
            assert b"strongroom revoke user/dave" in script, notes
        basis = f"{events} events in {time.monotonic() - start:.0f} s; the command has {client:.0f} MiB"
        report("access --unused: peak MiB of the command and the server", client + peak_mib(server), 256, basis)


if __name__ == "__main__":
    measure_principals(Path(sys.argv[1]) / "principals", int(sys.argv[4]))
    measure_unused(Path(sys.argv[1]) / "unused", sys.argv[2], int(sys.argv[3]))
