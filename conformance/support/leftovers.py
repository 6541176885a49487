"""A pytest plugin that removes what tests leave behind: processes, and the folders of tests that passed."""

import contextlib
import os
import pathlib
import shutil
import signal
from collections.abc import Generator

import pytest

# The folders that the fixture being set up has created. A fixture can set up others.
created: list[list[pathlib.Path]] = []


def pytest_configure() -> None:
    make = pytest.TempPathFactory.mktemp

    def make_and_note(factory: pytest.TempPathFactory, basename: str, numbered: bool = True) -> pathlib.Path:
        folder = make(factory, basename, numbered)
        if created:
            created[-1].append(folder)
        return folder

    pytest.MonkeyPatch().setattr(pytest.TempPathFactory, "mktemp", make_and_note)


@pytest.hookimpl(wrapper=True)
def pytest_fixture_setup(request: pytest.FixtureRequest) -> Generator[None, object, object]:
    """Empties a fixture's folders after its last use. Servers reserve disk space, over 20 GB in all."""
    folders: list[pathlib.Path] = []
    failures = request.session.testsfailed

    def empty() -> None:
        for folder in folders if request.session.testsfailed == failures else []:
            shutil.rmtree(folder, ignore_errors=True)
            # The name stays taken, so that no later test gets it.
            folder.mkdir(exist_ok=True)

    request.addfinalizer(empty)
    created.append(folders)
    try:
        return (yield)
    finally:
        created.pop()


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
