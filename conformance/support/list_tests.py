"""Prints the tests that pytest collects, so that xtask can compare docs/design/guarantees.md with the tiers.

Each argument holds pytest's arguments for one suite. Suites have modules of the same name, so each needs its own
process. Forking those after the common imports saves most of the time.
"""

import gc
import importlib
import multiprocessing
import sys
import tempfile

import pytest


class Printer:
    def pytest_collection_finish(self, session: pytest.Session) -> None:
        print()
        for item in session.items:
            file, *_, function = item.nodeid.partition("[")[0].split("::")
            print("test:", file, function, "long" if item.get_closest_marker("long") else "short")


def collect(arguments: str) -> None:
    options = ["--collect-only", "-qq", "--assert=plain", "--disable-plugin-autoload", "-p", "pytest_timeout"]
    # A forked process runs no exit handlers, so it would leave the folders that imports create.
    with tempfile.TemporaryDirectory() as tempfile.tempdir:
        sys.exit(pytest.main([*options, *arguments.split()], plugins=[Printer()]))


def main() -> None:
    gc.disable()
    for module in ("boto3", "cryptography.x509"):
        importlib.import_module(module)
    for arguments in sys.argv[1:]:
        process = multiprocessing.get_context("fork").Process(target=collect, args=[arguments])
        process.start()
        process.join()
        if process.exitcode:
            sys.exit(f"pytest cannot collect {arguments}")


if __name__ == "__main__":
    main()
