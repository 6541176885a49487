"""Earlier releases, which `cargo xtask` builds from the repository's history for the long suites."""

import dataclasses
import os
import pathlib
import subprocess

import pytest
from machines import build_package
from pages import ROOT

# The stored version of the program under test.
NEWEST_STORE_VERSION = 5


@dataclasses.dataclass(frozen=True)
class Release:
    # The file in `conformance` that has its commit.
    name: str
    variable: str
    store_version: int

    def __str__(self) -> str:
        return self.name

    @property
    def commit(self) -> str:
        return (ROOT / "conformance" / self.name).read_text().strip()

    @property
    def needs_finalizing(self) -> bool:
        return self.store_version < NEWEST_STORE_VERSION

    def program(self) -> str:
        """Its `strongroom`. The token program and the PKCS#11 library are in the same folder."""
        if self.variable not in os.environ:
            pytest.skip(f"{self.variable} must name the program of commit {self.commit}")
        return os.environ[self.variable]

    def build_package(self, folder: pathlib.Path) -> pathlib.Path:
        """Exports its sources to `folder`, and packages its programs there with its own scripts and units."""
        program = self.program()
        archive = subprocess.check_output(["git", "archive", self.commit], cwd=ROOT)
        subprocess.run(["tar", "-x"], cwd=folder, input=archive, check=True)
        return build_package(folder, program, folder)


PREVIOUS_RELEASE = Release("previous-release", "STRONGROOM_OLD", 4)
# The last release of stored version 1, whose programs know no markers. It only writes data for the tests.
PREVIOUS_FORMAT = Release("previous-format", "STRONGROOM_OLD_FORMAT", 1)
# The releases that can run beside this version, and to which it can be rolled back.
RELEASES = [PREVIOUS_RELEASE]
