"""One development server for the KMIP tests, and sites for production servers."""

from collections.abc import Iterator

import pytest
from journal_site import Site
from kmip_gateway import Dev, Identity, development
from kmip_service import section
from nodes import ACCOUNT


@pytest.fixture(scope="session")
def dev(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Dev]:
    with development(tmp_path_factory.mktemp("kmip")) as server:
        yield server


@pytest.fixture(scope="session")
def identity(dev: Dev) -> Identity:
    """A client for tests that do not need an empty space."""
    return dev.enroll("common")


@pytest.fixture
def site(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Site]:
    with Site(tmp_path_factory.mktemp("j")) as site:
        site.more_configuration = section(ACCOUNT)
        yield site
