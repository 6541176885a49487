"""Measures searches of a long audit log, and the size of closed segments, and prints one finding on each line.

The arguments are an empty folder, the programs that fill a log and generate load, the number of records, and the number
of rounds.
"""

import datetime
import json
import os
import statistics
import subprocess
import sys
import time
from collections.abc import Callable
from pathlib import Path

import dev_server
from access_api import AccessApi
from access_benchmark import FILLED_ACCOUNT, peak_mib, report

DAYS = 400
# See `fill` in bench/src/audit.rs. The API reaches back 90 days.
KEY_OF_A_WEEK = f"{(DAYS - 60) // 7:08}-0000-4000-8000-000000000007"
LASTING_KEY = "1234abcd-12ab-34cd-56ef-1234567890ab"
# The largest page, which `audit list` asks for too.
PAGE_SIZE = 500
SUMMARIZING_SECONDS_MAX = 1800
SECONDS_MAX = 1
MIB_MAX = 256
# Half of the size in version 0.7.0.
LOW_RATE_BYTES_MAX = 121


def wait_for_summaries(log: Path, count: int) -> None:
    deadline = time.monotonic() + SUMMARIZING_SECONDS_MAX
    while len(list(log.glob("index/*.summary"))) < count:
        assert time.monotonic() < deadline
        time.sleep(0.2)


def list_locally(data: Path, *options: str) -> tuple[int, float]:
    """Returns the number of events, and the command's peak MiB."""
    command = [os.environ["STRONGROOM"], "audit", "list", "--json", "--data", str(data), *options]
    with subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.DEVNULL) as process:
        assert process.stdout
        count = process.stdout.read().count(b"\n")
        _, status, usage = os.wait4(process.pid, 0)
    assert status == 0
    return count, usage.ru_maxrss / 1024


def search(endpoint: str, server: int, **request: object) -> tuple[int, float]:
    """Returns the number of events on all pages, and the server's peak MiB."""
    api = AccessApi(endpoint, {"AccessKeyId": FILLED_ACCOUNT, "SecretAccessKey": "test"})
    request["Limit"] = PAGE_SIZE
    pages = [api.search_events(**request)]
    while "NextMarker" in pages[-1]:
        pages.append(api.search_events(**request, Marker=pages[-1]["NextMarker"]))
    return sum(len(page["Events"]) for page in pages), peak_mib(server)


def time_search(what: str, rounds: int, run: Callable[[], tuple[int, float]]) -> None:
    seconds, peak = [], 0.0
    for _ in range(rounds):
        # Otherwise the rounds together exceed an account's searches for each second.
        time.sleep(1)
        start = time.monotonic()
        count, mib = run()
        seconds.append(time.monotonic() - start)
        peak = max(peak, mib)
    assert count
    report(f"{what}: seconds", statistics.median(seconds), SECONDS_MAX, f"{count} events; first {seconds[0]:.2f} s")
    report(f"{what}: peak MiB", peak, MIB_MAX, f"{count} events")


def measure_searches(folder: Path, filler: str, records: int, rounds: int) -> None:
    folder.mkdir()
    data = folder / "data"
    with dev_server.running(folder):
        pass
    subprocess.run([filler, data / "audit", str(records), f"--days={DAYS}"], check=True)
    with dev_server.running(folder):
        # Only the first segment is too small for a summary, and the last one is open.
        wait_for_summaries(data / "audit", len(list(data.glob("audit/*.log"))) - 2)
    start = datetime.datetime.now(datetime.UTC) - datetime.timedelta(days=60)
    end = start + datetime.timedelta(hours=1)
    hour = [f"--from={start:%Y-%m-%dT%H:%M:%SZ}", f"--to={end:%Y-%m-%dT%H:%M:%SZ}"]
    time_search("audit list, one hour", rounds, lambda: list_locally(data, *hour))
    time_search("audit list, a key of one week", rounds, lambda: list_locally(data, "--key", KEY_OF_A_WEEK))
    time_search("audit list, a key of every day", rounds, lambda: list_locally(data, "--key", LASTING_KEY))
    with dev_server.running(folder) as endpoint:
        [server] = map(int, Path("/proc/thread-self/children").read_text().split())
        period = {"StartTime": start.timestamp(), "EndTime": end.timestamp()}
        time_search("SearchEvents, one hour", rounds, lambda: search(endpoint, server, **period))
        time_search("SearchEvents, a key of one week", rounds, lambda: search(endpoint, server, Resource=KEY_OF_A_WEEK))
        time_search("SearchEvents, a key of every day", rounds, lambda: search(endpoint, server, Resource=LASTING_KEY))


def measure_bytes(folder: Path, load: str, rate: int, seconds: int) -> None:
    """A restart closes the segment."""
    folder.mkdir()
    with dev_server.running(folder) as endpoint:
        command = [load, f"--endpoint={endpoint}", "--operation=Decrypt", f"--rate={rate}", f"--seconds={seconds}"]
        assert not json.loads(subprocess.check_output(command))["errors_total"]
    [segment] = (folder / "data/audit").glob("*.log")
    plain = segment.stat().st_size
    with dev_server.running(folder):
        wait_for_summaries(segment.parent, 1)
    [summary] = segment.parent.glob("index/*.summary")
    closed = segment.stat().st_size + summary.stat().st_size
    calls, _ = list_locally(folder / "data", "--operation", "Decrypt")
    what = f"bytes for a Decrypt at {rate} calls a second, in a closed segment"
    report(what, closed / calls, LOW_RATE_BYTES_MAX, f"{calls} calls; {plain / calls:.0f} bytes while it is open")


if __name__ == "__main__":
    measure_bytes(Path(sys.argv[1]) / "low", sys.argv[3], rate=10, seconds=60)
    measure_bytes(Path(sys.argv[1]) / "high", sys.argv[3], rate=2000, seconds=5)
    measure_searches(Path(sys.argv[1]) / "searches", sys.argv[2], int(sys.argv[4]), int(sys.argv[5]))
