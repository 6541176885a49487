"""Measures `strongroom access` among many principals and over a long audit log, and prints one finding on each line.

The arguments are an empty folder, the program that fills a log, the number of events, the number of rounds, the program
that generates load, and optionally an earlier `strongroom` to compare with.
"""

import contextlib
import json
import os
import pty
import re
import select
import statistics
import subprocess
import sys
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from unittest import mock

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


def compare_with_earlier(folder: Path, earlier: str, rounds: int) -> None:
    accounts = []
    with contextlib.ExitStack() as stack:
        for name, program in [("before", earlier), ("after", os.environ["STRONGROOM"])]:
            (folder / name).mkdir(parents=True)
            (folder / name / "quotas.toml").write_text(f"[quotas]\niam = {{ users = {max(SIZES)} }}\n")
            with mock.patch.dict(os.environ, STRONGROOM=program):
                endpoint = stack.enter_context(
                    dev_server.running(folder / name, "--faults", folder / name / "quotas.toml")
                )
                accounts.append(account_with(folder / name, endpoint, max(SIZES)))
            accounts[-1].run("key create --alias orders")
            accounts[-1].run("allow shop --key orders")
        for command in ("access --secret shop/db", "access --key orders", "report"):
            seconds: list[list[float]] = [[], []]
            for _ in range(rounds):
                for times, me in zip(seconds, accounts, strict=True):
                    start = time.monotonic()
                    me.json(command)
                    times.append(time.monotonic() - start)
            before, after = map(statistics.median, seconds)
            report(
                f"{command}: time among 10,000 principals / before", after / before, 1, f"{after:.2f} of {before:.2f} s"
            )


def measure_permissions(folder: Path, load: str, rounds: int) -> None:
    """Each permission has an end of its own, and the one that is used comes last."""
    folder.mkdir()
    with dev_server.running(folder) as endpoint:
        me, commands = Workstation(folder, endpoint), []
        me.run("key create --alias values")
        me.client("secretsmanager").create_secret(Name="shop/db", SecretString="value", KmsKeyId="alias/values")
        for count in (1, 100):
            me.client("iam").create_user(UserName=f"holds-{count}")
            for number in range(1, count):
                me.run(f"allow holds-{count} --secret shop/db-{number} --write --future --for {number}h")
            me.run(f"allow holds-{count} --secret shop/db --write --for 200h")
            key = me.client("iam").create_access_key(UserName=f"holds-{count}")["AccessKey"]
            call = [
                "--service=secretsmanager",
                "--operation=GetSecretValue",
                '--body={"SecretId":"shop/db"}',
                "--expect=value",
            ]
            credentials = [f"--access-key={key['AccessKeyId']}", f"--secret-key={key['SecretAccessKey']}"]
            commands.append([load, f"--endpoint={endpoint}", *call, *credentials])
        runs = [[json.loads(subprocess.check_output(command)) for command in commands] for _ in range(rounds)]
    assert not any(run["errors_total"] for pair in runs for run in pair)
    ratios = sorted(one["good"] / many["good"] for one, many in runs)
    basis = f"the rounds range from {ratios[0]:.2f} to {ratios[-1]:.2f}"
    report("GetSecretValue: rate with one permission / with 100", statistics.median(ratios), 1 / 0.9, basis)


def peak_mib(process: int) -> float:
    """Returns zero for a process that has ended."""
    found = re.search(r"VmHWM:\s*(\d+)", Path(f"/proc/{process}/status").read_text())
    return int(found[1]) / 1024 if found else 0


def review(me: Workstation) -> tuple[float, list[int]]:
    """Runs `access --unused` on a terminal, and returns its peak MiB and the counts that it showed."""
    screen, terminal = pty.openpty()
    words, peak, shown = [me.program, "access", "--unused", "90d"], 0.0, b""
    with subprocess.Popen(words, env=me.environment | {"TERM": "xterm"}, stdout=terminal, stderr=terminal) as command:
        is_running = True
        while is_running:
            peak = max(peak, peak_mib(command.pid))
            is_running = command.poll() is None
            while select.select([screen], [], [], 0.05)[0]:
                shown += os.read(screen, 4096)
    os.close(screen)
    os.close(terminal)
    assert b"user/dave: secret shop/* (read)" in shown, shown
    return peak, [int(count) for count in re.findall(rb"(\d+) audit events", shown)]


def measure_unused(folder: Path, filler: str, events: int) -> None:
    folder.mkdir()
    with dev_server.running(folder):
        pass
    subprocess.run([filler, folder / "data/audit", str(events)], check=True)
    with dev_server.running(folder) as endpoint:
        [server] = map(int, Path("/proc/thread-self/children").read_text().split())
        me = Workstation(folder, endpoint)
        me.environment["AWS_ACCESS_KEY_ID"] = FILLED_ACCOUNT
        me.run("user add dave")
        me.run("allow dave --secret shop/*")
        start = time.monotonic()
        client, counts = review(me)
        # The last count is shown shortly before the end.
        assert max(counts, default=0) > events / 2, counts
        basis = (
            f"{events} events in {time.monotonic() - start:.0f} s; the command has {client:.0f} MiB; "
            f"it showed its progress {len(counts)} times and last at {counts[-1]} events"
        )
        report("access --unused: peak MiB of the command and the server", client + peak_mib(server), 256, basis)


if __name__ == "__main__":
    measure_principals(Path(sys.argv[1]) / "principals", int(sys.argv[4]))
    measure_unused(Path(sys.argv[1]) / "unused", sys.argv[2], int(sys.argv[3]))
    measure_permissions(Path(sys.argv[1]) / "permissions", sys.argv[5], int(sys.argv[4]))
    if sys.argv[6:]:
        compare_with_earlier(Path(sys.argv[1]) / "earlier", sys.argv[6], int(sys.argv[4]))
