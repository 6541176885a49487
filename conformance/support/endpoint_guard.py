"""A pytest plugin that refuses to run without an endpoint, because clients would then call AWS."""

import os

import pytest


@pytest.hookimpl(tryfirst=True)
def pytest_load_initial_conftests() -> None:
    if not os.environ.get("AWS_ENDPOINT_URL"):
        raise pytest.UsageError(
            "AWS_ENDPOINT_URL is not set; run `cargo xtask conform SUITE`, "
            "or export the variables that `strongroom dev` prints"
        )
