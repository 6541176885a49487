"""Waits for a health condition in both `strongroom status --json` and the metrics."""

import contextlib
import re
import time
from collections.abc import Callable
from typing import Any

Finding = dict[str, str]
Status = Callable[[], dict[str, Any]]
Metrics = Callable[[], str]

SECONDS_MAX = 120
_SAMPLE = re.compile(r'^strongroom_health_condition\{condition="(\w+)",severity="(\w+)"\} (\d+)$', re.MULTILINE)


def gauges(metrics: str) -> dict[str, tuple[str, int]]:
    """Returns the severity and the number of occurrences of every condition."""
    return {name: (severity, int(count)) for name, severity, count in _SAMPLE.findall(metrics)}


def wait_for(status: Status, metrics: Metrics, name: str, cause: str = "", next_step: str = "") -> Finding:
    """Waits until both report the condition with these texts, and returns the first such finding.

    Pass the expected texts instead of asserting on the result: a condition may begin with another cause.
    """

    def matches(finding: Finding) -> bool:
        return cause in finding["cause"] and next_step in finding["next_step"]

    [finding, *_] = _wait(status, metrics, name, matches, is_present=True)
    assert finding["cause"] and finding["next_step"], finding
    return finding


def wait_for_absence(status: Status, metrics: Metrics, name: str) -> None:
    """Waits until both answer, and neither reports the condition."""
    _wait(status, metrics, name, lambda _: True, is_present=False)


def _wait(
    status: Status, metrics: Metrics, name: str, matches: Callable[[Finding], bool], *, is_present: bool
) -> list[Finding]:
    start = time.monotonic()
    seen: object = "no answer"
    while (waited := time.monotonic() - start) < SECONDS_MAX:
        # The server may be restarting.
        with contextlib.suppress(OSError):
            counted = gauges(metrics())
            assert name in counted, f"the metrics have no condition {name}"
            severity, count = counted[name]
            seen = {other: found for other, found in counted.items() if found[1]}
            # A scrape costs less than a command.
            if bool(count) == is_present and (conditions := status().get("conditions")) is not None:
                seen = conditions
                findings = [one for one in conditions if one["name"] == name and matches(one)]
                if bool(findings) == is_present:
                    assert all(finding["severity"] == severity for finding in findings)
                    return findings
        time.sleep(min(max(0.2, waited / 4), 2))
    raise AssertionError(f"{name} is {'absent' if is_present else 'still present'}: {seen}")
