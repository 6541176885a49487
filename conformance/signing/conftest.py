"""An account of its own for each test, and an HSM."""

import pathlib
from collections.abc import Iterator

import pytest
from hsm import Hsm
from kms_slot import Account


@pytest.fixture
def account(tmp_path: pathlib.Path) -> Account:
    return Account(tmp_path)


@pytest.fixture
def token(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Hsm]:
    hsm = Hsm(tmp_path_factory.mktemp("token"))
    hsm.start()
    yield hsm
    hsm.stop()
