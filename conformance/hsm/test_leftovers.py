"""A Python test that fails before it stops its server leaves no server behind."""

import fcntl
import pathlib
import subprocess
import sys

import pytest
from pages import ROOT

FAILING = """
import pathlib
from hsm import Hsm

def test_fails():
    Hsm(pathlib.Path.cwd()).start()
    raise RuntimeError("the server runs")
"""


@pytest.mark.long
def test_a_failed_test_leaves_no_server_behind(tmp_path: pathlib.Path) -> None:
    (tmp_path / "test_failing.py").write_text(FAILING)
    command = [sys.executable, "-m", "pytest", "-c", str(ROOT / "conformance/pytest.ini"), "test_failing.py"]
    done = subprocess.run(command, cwd=tmp_path, capture_output=True, text=True, check=False)
    assert "RuntimeError: the server runs" in done.stdout
    # A server holds this lock for as long as it runs, so a survivor makes the test time out.
    with (tmp_path / "data/lock").open() as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
