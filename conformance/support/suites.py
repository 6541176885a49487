"""The own tests of Python packages, which only their source packages have.

usage: suites.py PACKAGE...     downloads the sources, for tests that run without a network
"""

import collections
import importlib.metadata
import os
import pathlib
import re
import subprocess
import sys
import xml.etree.ElementTree as ElementTree
from dataclasses import dataclass

# Kept for the next run, as long as the environment is.
SOURCES = pathlib.Path(sys.prefix) / "sources"


@dataclass
class Suite:
    """The tests of a package, and what keeps them from running as they are."""

    package: str
    folder: str
    # What is written otherwise here, and why: regular expressions with what takes their place.
    changes: list[tuple[str, str, str]]
    # Those that cannot pass, as FILE::CLASS::TEST, and why that is right.
    left_out: dict[str, str]
    # Why the suite skips others itself: regular expressions for what it says, and what that means.
    skipped: dict[str, str]

    def run(self, place: pathlib.Path, environment: dict[str, str]) -> str:
        """Runs the suite in a new folder, and tells the result; fails where that is not as expected."""
        # The tarfile module of Debian 12 has no extraction filters.
        place.mkdir(parents=True, exist_ok=True)
        subprocess.run(["tar", "--extract", "--no-same-owner", "--file", source(self.package)], cwd=place, check=True)
        [root] = place.iterdir()
        for file in (root / self.folder).rglob("*.py"):
            text = file.read_text()
            for pattern, replacement, _ in self.changes:
                text = re.sub(pattern, replacement, text, flags=re.MULTILINE)
            file.write_text(text)
        # Without the package's code, which is not built: the tests use the one that is installed.
        tests = place / self.folder
        (root / self.folder).rename(tests)
        report = place / "report.xml"
        command = [sys.executable, "-m", "pytest", "-q", "-p", "no:cacheprovider", f"--junit-xml={report}"]
        command += [f"--deselect={self.folder}/{name}" for name in self.left_out]
        done = subprocess.run(
            [*command, "--tb=short", "--timeout=60", "-c", os.devnull, f"--rootdir={place}", self.folder],
            cwd=place,
            env=environment,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            text=True,
            check=False,
        )
        assert done.returncode == 0, done.stdout
        # A test that is no more would be left out for ever.
        assert f"{len(self.left_out)} deselected" in done.stdout, done.stdout
        cases = list(ElementTree.parse(report).iter("testcase"))
        skipped = [skip.attrib["message"] for case in cases for skip in case.iter("skipped")]
        reasons = collections.Counter(self._why(message) for message in skipped)
        lines = [f"{self.package}: {len(cases) - len(skipped)} tests passed. Left out are"]
        lines += [f"  {count} tests: {reason}" for reason, count in reasons.items()]
        return "\n".join(lines + [f"  {name}: {reason}" for name, reason in self.left_out.items()])

    def _why(self, message: str) -> str:
        found = [reason for pattern, reason in self.skipped.items() if re.search(pattern, message)]
        assert found, f"the suite skips a test: {message}"
        return found[0]


def source(package: str) -> pathlib.Path:
    """The source archive of an installed package, which is downloaded once."""
    version = importlib.metadata.version(package)
    folder = SOURCES / f"{package}-{version}"
    if not folder.exists():
        pip = [sys.executable, "-m", "pip", "download", "--quiet", "--disable-pip-version-check", "--no-deps"]
        wanted = ["--no-binary", package, "--dest", f"{folder}.new", f"{package}=={version}"]
        subprocess.run([*pip, *wanted], check=True)
        pathlib.Path(f"{folder}.new").rename(folder)
    [archive] = folder.iterdir()
    return archive


if __name__ == "__main__":
    for name in sys.argv[1:]:
        source(name)
