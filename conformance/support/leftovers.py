"""A pytest plugin that kills the processes that failed or timed-out tests did not stop."""

import contextlib
import os
import pathlib
import signal


def parents() -> dict[int, int]:
    """The parent of every process."""
    found = {}
    for entry in pathlib.Path("/proc").glob("[0-9]*"):
        with contextlib.suppress(OSError, IndexError):
            # The state and the parent follow the name, which may contain any character.
            found[int(entry.name)] = int((entry / "stat").read_bytes().rpartition(b") ")[2].split()[1])
    return found


def kill_descendants(ancestor: int, parent_of: dict[int, int]) -> None:
    for process, parent in parent_of.items():
        if parent == ancestor:
            with contextlib.suppress(ProcessLookupError):
                os.kill(process, signal.SIGKILL)
            kill_descendants(process, parent_of)


def pytest_unconfigure() -> None:
    kill_descendants(os.getpid(), parents())
