"""Measures the key inventory for `cargo xtask bench inventory`, and prints one finding on each line.

Arguments: the endpoint and process ID of a seeded server, its number of keys, the rounds, and the seconds of a load.
"""

import json
import os
import pathlib
import re
import statistics
import subprocess
import sys
import tempfile
import threading
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor

import dev_server
from access_api import AccessApi
from console_server import DEVELOPMENT_ACCOUNT

PAGE_MILLISECONDS_MAX = 200
LATENCY_RATIO_MAX = 1.5
# The time for a key in a complete export, as a multiple of that in its first tenth.
GROWTH_MAX = 1.3
PAGES = [
    ("alias", ["manager=CUSTOMER"]),
    ("alias", ["description=tenant-1"]),
    ("last-used", ["tag=environment=production", "state=Enabled", "rotation=off"]),
]


def report(what: str, figure: float, basis: str = "", at_most: float | None = None) -> None:
    finding = {"what": what, "figure": round(figure, 3), "basis": basis, "at_most": at_most}
    print(json.dumps(finding, separators=(",", ":")), flush=True)


def peak_mib(process: int) -> float:
    """Returns 0 for a process that has ended."""
    found = re.search(r"VmHWM:\s*(\d+)", pathlib.Path(f"/proc/{process}/status").read_text())
    return int(found[1]) / 1024 if found else 0


class Benchmark:
    def __init__(self, endpoint: str, seconds: int) -> None:
        self.endpoint, self.seconds = endpoint, seconds
        self.program = pathlib.Path(os.environ["STRONGROOM"])
        iam, user = dev_server.client(endpoint, "iam", DEVELOPMENT_ACCOUNT), {"UserName": "auditor"}
        iam.create_user(**user)
        iam.attach_user_policy(**user, PolicyArn="arn:aws:iam::aws:policy/SecurityAudit")
        key = iam.create_access_key(**user)["AccessKey"]
        self.api = AccessApi(endpoint, key)
        self.environment = {
            "AWS_ENDPOINT_URL": endpoint,
            "AWS_REGION": "us-east-1",
            "AWS_ACCESS_KEY_ID": key["AccessKeyId"],
            "AWS_SECRET_ACCESS_KEY": key["SecretAccessKey"],
        }

    def page(self, order: str, filters: list[str]) -> float:
        """Returns milliseconds."""
        start = time.perf_counter()
        page = self.api.search_keys(*filters, SortBy=order, Limit=41)
        assert page["Keys"][0]["Denied"] == []
        assert page["Undetermined"] == 0
        return (time.perf_counter() - start) * 1000

    def export(self, command: str, keys: int, stop: threading.Event | None = None) -> tuple[float, float]:
        """Returns the seconds and the peak MiB of a command, which `stop` interrupts."""
        stop, peak, start = stop or threading.Event(), 0.0, time.perf_counter()
        with tempfile.TemporaryDirectory() as folder:
            file = pathlib.Path(folder, "keys.csv")
            with subprocess.Popen([self.program, *command.split(), "--output", file], env=self.environment) as process:
                while process.poll() is None:
                    peak = max(peak, peak_mib(process.pid))
                    if stop.wait(0.05):
                        process.terminate()
                        process.wait()
            seconds = time.perf_counter() - start
            if not stop.is_set():
                assert process.returncode == 0, command
                with file.open() as lines:
                    assert sum(1 for _ in lines) > keys
        return seconds, peak

    def report_growth(self, keys: int) -> float:
        """Returns the time for a key in the whole report, as a multiple of that in its first tenth."""
        # The first page also counts all keys, which would hide growth.
        page = self.api.get_key_report(Format="csv", Limit=1)
        start, averages = time.perf_counter(), []
        while page["KeysDone"] < keys:
            page = self.api.get_key_report(Format="csv", Marker=page["NextMarker"])
            if page["KeysDone"] >= keys // 10:
                averages.append((time.perf_counter() - start) / page["KeysDone"])
        return float(averages[-1] / averages[0])

    def encrypt_p95(self) -> float:
        options = f"--endpoint {self.endpoint} --key alias/tenant-1 --rate 1000 --seconds {self.seconds}"
        return float(
            json.loads(subprocess.check_output([self.program.with_name("strongroom-load"), *options.split()]))["p95_us"]
        )

    def encrypt_p95_beside(self, work: Callable[[threading.Event], object]) -> float:
        stop = threading.Event()

        def repeat() -> None:
            while not stop.is_set():
                work(stop)

        with ThreadPoolExecutor(1) as pool:
            running = pool.submit(repeat)
            try:
                return self.encrypt_p95()
            finally:
                stop.set()
                running.result()


def main(endpoint: str, service: int, keys: int, rounds: int, seconds: int) -> None:
    bench = Benchmark(endpoint, seconds)
    for order, filters in PAGES:
        what = f"{keys} keys, {' '.join(filters)}, by {order}"
        first, *later = (bench.page(order, filters) for _ in range(rounds + 1))
        report(f"{what}: ms for a page", statistics.median(later), f"slowest {max(later):.0f}", PAGE_MILLISECONDS_MAX)
        report(f"{what}: ms for the first page after a start", first, "extends the index")
    report("peak MiB of the service after the pages", peak_mib(service))

    tenth, tenth_mib = bench.export(f"key list --csv --limit {keys // 10}", keys // 10)
    whole, whole_mib = bench.export("key list --csv", keys)
    report(
        "key list --csv: time for a key, of that in a tenth", whole / tenth / 10, f"{whole:.1f} s in all", GROWTH_MAX
    )
    report(
        "key list --csv: peak memory, of that for a tenth", whole_mib / tenth_mib, f"{whole_mib:.0f} MiB", GROWTH_MAX
    )
    whole, whole_mib = bench.export("report --format csv", keys)
    report("report --format csv: seconds", whole, f"{whole_mib:.0f} MiB")
    report("report: time for a key, of that in a tenth", bench.report_growth(keys), "GetKeyReport as CSV", GROWTH_MAX)
    report("peak MiB of the service after the exports", peak_mib(service))

    works: dict[str, Callable[[threading.Event], object]] = {
        "pages": lambda _: bench.page(*PAGES[-1]),
        "key list --csv": lambda stop: bench.export("key list --csv", keys, stop),
        "report": lambda stop: bench.export("report --format csv", keys, stop),
    }
    runs = [
        (bench.encrypt_p95(), {name: bench.encrypt_p95_beside(work) for name, work in works.items()})
        for _ in range(rounds)
    ]
    basis = f"idle: {statistics.median(idle for idle, _ in runs):.0f} us at 1000 calls a second"
    for name in works:
        ratio = statistics.median(beside[name] / idle for idle, beside in runs)
        report(f"Encrypt's p95 beside {name}, of idle", ratio, basis, LATENCY_RATIO_MAX)


if __name__ == "__main__":
    main(sys.argv[1], *map(int, sys.argv[2:]))
