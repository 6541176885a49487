from collections.abc import Iterator

import pytest
from key_store_server import KeyStoreServer, running


@pytest.fixture(scope="module")
def server(tmp_path_factory: pytest.TempPathFactory) -> Iterator[KeyStoreServer]:
    yield from running(tmp_path_factory.mktemp("k"))
