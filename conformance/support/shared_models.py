"""A pytest plugin that makes all botocore sessions share one loader, which parses each model once."""

import functools

import botocore.session


def pytest_configure() -> None:
    botocore.session.create_loader = functools.cache(botocore.session.create_loader)
