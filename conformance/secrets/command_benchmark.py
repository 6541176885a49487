"""Measures the command line for `cargo xtask bench commands`, and prints one finding on each line.

Usage: command_benchmark.py FOLDER ROUNDS
"""

import json
import os
import re
import statistics
import subprocess
import sys
import time
from pathlib import Path

import openbao
from workstation import Workstation

READS_PER_ROUND = 20
FILE_BYTES = 2 << 30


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


def measure_reading(me: Workstation, rounds: int) -> None:
    with openbao.running(me.folder) as bao:
        me.environment |= openbao.variables(bao)
        openbao.mount(bao, "kv")
        bao.write_data("kv/data/app", data={"data": {"password": "x" * 32}})
        me.run("secret import --from-vault kv")
        pairs = [
            (
                seconds(me, me.program, "secret get kv/app --field password"),
                seconds(me, openbao.BAO, "kv get -field=password kv/app"),
            )
            for _ in range(rounds * READS_PER_ROUND)
        ]
    compare("time of secret get / bao kv get", pairs, 0.5)


def import_seconds(folder: Path, count: int) -> float:
    me = Workstation(folder)
    me.write(".env", "".join(f"NAME_{number}={number:032}\n" for number in range(count)))
    return seconds(me, me.program, "secret import .env")


def measure_reencryption(me: Workstation) -> None:
    me.run("key create --alias files")
    plain = me.write("plain", b"")
    os.truncate(plain, FILE_BYTES)
    me.run("encrypt plain --key files")
    # The peak that wait4 reports would include this interpreter, from before the exec.
    peak_kib = 0
    with me.start("reencrypt plain.encrypted --key files") as process:
        while process.poll() is None:
            if found := re.search(r"VmHWM:\s*(\d+)", Path(f"/proc/{process.pid}/status").read_text()):
                peak_kib = int(found[1])
            time.sleep(0.01)
    (me.folder / "plain.encrypted").unlink()
    assert process.returncode == 0
    report("peak memory of reencrypt, in MiB", peak_kib / 1024, 64, "a signed file of 2 GiB")


def main(folder: Path, rounds: int) -> None:
    measure_reading(Workstation(folder), rounds)
    pairs = [(import_seconds(folder, 10_000), import_seconds(folder, 1000)) for _ in range(rounds)]
    compare("time to import 10,000 secrets / 1,000", pairs, 11)
    measure_reencryption(Workstation(folder))


if __name__ == "__main__":
    main(Path(sys.argv[1]), int(sys.argv[2]))
