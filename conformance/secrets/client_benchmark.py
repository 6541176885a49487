"""Compares the client with the server's program for `cargo xtask bench client`. Both come from the last commit.

Usage: client_benchmark.py FOLDER ROUNDS

STRONGROOM_OLD may name the program of an earlier release, from `cargo install`.
"""

import json
import os
import statistics
import subprocess
import sys
import time
from pathlib import Path

from pages import ROOT
from workstation import Workstation

READS_PER_ROUND = 20


def report(what: str, figure: float, at_most: float, basis: str) -> None:
    finding = {"what": what, "figure": figure, "at_most": at_most, "basis": basis}
    sys.stdout.write(json.dumps(finding, separators=(",", ":")) + "\n")


def compare(what: str, pairs: list[tuple[float, float]], at_most: float) -> None:
    first, second = (statistics.median(times) for times in zip(*pairs, strict=True))
    report(what, statistics.median(a / b for a, b in pairs), at_most, f"{first:.3f} s and {second:.3f} s")


def seconds(me: Workstation, program: str, command: str) -> float:
    start = time.perf_counter()
    subprocess.run([program, *command.split()], cwd=me.folder, env=me.environment, capture_output=True, check=True)
    return time.perf_counter() - start


def cpu_seconds() -> float:
    times = os.times()
    return times.children_user + times.children_system


def install(folder: Path, package: str) -> tuple[str, float]:
    """Returns the program, and the CPU time of its build."""
    root, start = folder / package, cpu_seconds()
    folders = [f"--root={root}", f"--target-dir={root}/target"]
    subprocess.run(["cargo", "install", "--locked", "--git", ROOT.as_uri(), package, *folders], check=True)
    return str(root / "bin/strongroom"), cpu_seconds() - start


def measure_reading(me: Workstation, client: str, others: dict[str, str], rounds: int) -> None:
    me.run("secret put app", b"x" * 32)
    get = "secret get app"
    for name, other in others.items():
        pairs = [(seconds(me, client, get), seconds(me, other, get)) for _ in range(rounds * READS_PER_ROUND)]
        compare(f"time of secret get, client / {name}", pairs, 1)


def main(folder: Path, rounds: int) -> None:
    client, client_seconds = install(folder, "strongroom-cli")
    server, server_seconds = install(folder, "strongroom")
    compare("CPU time of cargo install, client / server's program", [(client_seconds, server_seconds)], 0.25)
    report("size of the client, in MB", Path(client).stat().st_size / 1e6, 20, "cargo install")
    others = {"server's program": server}
    if earlier := os.environ.get("STRONGROOM_OLD"):
        others["earlier release"] = earlier
    measure_reading(Workstation(folder), client, others, rounds)


if __name__ == "__main__":
    main(Path(sys.argv[1]), int(sys.argv[2]))
