"""The tests share a server from `setup`."""

from collections.abc import Iterator
from pathlib import Path

import pytest
import vault_port
from vault_port import Production
from workstation import Workstation


@pytest.fixture(scope="session")
def port() -> Iterator[Production]:
    with vault_port.from_setup() as port:
        yield port


@pytest.fixture
def me(tmp_path: Path, port: Production) -> Workstation:
    return port.administrator(tmp_path)
