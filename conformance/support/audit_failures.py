"""Finds failures and uses in the audit log, as an operator does."""

import json
import os
import subprocess
from pathlib import Path

from cluster import until


def outcomes(data: Path, outcome: str, operation: str) -> list[str | None]:
    """Returns the error code of each event that `audit list --outcome` selects."""
    command = [os.environ["STRONGROOM"], "audit", "list", f"--data={data}", "--json"]
    printed = subprocess.check_output([*command, f"--outcome={outcome}", f"--operation={operation}"])
    return [json.loads(line).get("errorCode") for line in printed.splitlines()]


def expect_failure(data: Path, operation: str, code: str) -> None:
    until(lambda: outcomes(data, "failed", operation), lambda codes: code in codes)
    assert not any(outcomes(data, "success", operation))


def expect_use(data: Path, principal: str, resource: str, operation: str) -> None:
    """Requires that a search for the caller and the resource together finds the operation."""
    command = [os.environ["STRONGROOM"], "audit", "list", f"--data={data}", f"--operation={operation}"]
    done = subprocess.run([*command, f"--principal={principal}", f"--key={resource}"], capture_output=True, check=True)
    assert done.stdout, done.stderr
