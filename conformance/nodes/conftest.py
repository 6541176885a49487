"""Fixtures of the tests with several nodes."""

import pathlib

import pytest


@pytest.fixture
def folder(tmp_path_factory: pytest.TempPathFactory) -> pathlib.Path:
    """A temporary folder whose path is short enough for sockets."""
    return tmp_path_factory.mktemp("n")
