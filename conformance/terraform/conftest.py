"""Each test has its own server and provider, and all of them run in a network namespace.

The namespace hides every other server from this process, so run this suite on its own.
"""

import os
import pathlib
from collections.abc import Iterator

import namespace
import pytest
import server
import tofu
from pages import block


@pytest.fixture(scope="session")
def prefix(tmp_path_factory: pytest.TempPathFactory) -> pathlib.Path:
    """Enters the namespace, and returns the conda environment that has OpenTofu and the provider."""
    if "OPENTOFU_PREFIX" not in os.environ:
        pytest.skip("OPENTOFU_PREFIX is not set: `cargo xtask` needs micromamba to install OpenTofu")
    if not namespace.is_available():
        pytest.skip("this system does not allow user namespaces")
    hosts = tmp_path_factory.mktemp("namespace") / "hosts"
    hosts.write_text("127.0.0.1 localhost\n" + block(tofu.RECIPE, "127.0.0.1", "text"))
    namespace.enter(hosts)
    return pathlib.Path(os.environ["OPENTOFU_PREFIX"])


@pytest.fixture
def environment(prefix: pathlib.Path, tmp_path: pathlib.Path) -> Iterator[dict[str, str]]:
    """The environment in which OpenTofu manages a new server."""
    with server.running(tmp_path) as credentials, tofu.provider(prefix, tmp_path, credentials) as attached:
        yield attached
