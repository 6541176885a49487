"""Each test has its own account on the shared server."""

import clients
import dev_server
import parameter_clients
import pytest
from dev_server import Client


@pytest.fixture
def account() -> str:
    return str(clients.fresh_account())


@pytest.fixture
def ssm(account: str) -> Client:
    return parameter_clients.client(account)


@pytest.fixture
def iam(account: str) -> Client:
    return dev_server.client(clients.ENDPOINT, "iam", account)


@pytest.fixture
def kms(account: str) -> Client:
    return dev_server.client(clients.ENDPOINT, "kms", account)


@pytest.fixture
def key(kms: Client) -> str:
    """The ARN of `alias/app`."""
    arn = str(kms.create_key()["KeyMetadata"]["Arn"])
    kms.create_alias(AliasName="alias/app", TargetKeyId=arn)
    return arn
