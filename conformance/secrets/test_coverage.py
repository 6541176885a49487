"""Runs last, and needs the whole suite: every operation in botocore's model must have succeeded in some test."""

import secret_clients
from dev_server import Client


def test_every_operation_has_succeeded(secrets: Client) -> None:
    assert set(secrets.meta.service_model.operation_names) - secret_clients.succeeded == set()
