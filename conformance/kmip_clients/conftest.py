"""One development server for the KMIP tests."""

from collections.abc import Iterator

import pytest
from kmip_gateway import Dev, Identity, development


@pytest.fixture(scope="session")
def dev(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Dev]:
    with development(tmp_path_factory.mktemp("kmip")) as server:
        yield server


@pytest.fixture(scope="session")
def identity(dev: Dev) -> Identity:
    """A client for tests that do not need an empty space."""
    return dev.enroll("common")
