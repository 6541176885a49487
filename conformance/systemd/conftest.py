"""Fixtures of the tests that boot systemd."""

import functools
import pathlib
from collections.abc import Callable, Iterator

import pytest
from machines import Machine, Network, package_under_test
from previous_release import PREVIOUS_FORMAT, RELEASES, Release


@pytest.fixture(scope="session")
def package(tmp_path_factory: pytest.TempPathFactory) -> pathlib.Path:
    return package_under_test(tmp_path_factory.mktemp("package"))


@pytest.fixture(scope="session")
def old_package(tmp_path_factory: pytest.TempPathFactory) -> Callable[[Release], pathlib.Path]:
    """Builds the package of an earlier release once, in a folder with its sources."""
    # A folder that appears during a test is removed with that test.
    folders = {release: tmp_path_factory.mktemp("old") for release in [*RELEASES, PREVIOUS_FORMAT]}
    return functools.cache(lambda release: release.build_package(folders[release]))


@pytest.fixture
def network(tmp_path_factory: pytest.TempPathFactory, package: pathlib.Path) -> Iterator[Network]:
    with Network(tmp_path_factory.mktemp("network"), package) as network:
        yield network


@pytest.fixture
def machine(network: Network) -> Machine:
    return network.add("first", 1)
