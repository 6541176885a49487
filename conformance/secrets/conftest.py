"""Each test has its own account on the shared server. The databases are shared."""

from collections.abc import Iterator

import clients
import dev_server
import pytest
import secret_clients
from databases import Database, MariaDb, PostgreSql
from dev_server import Client


@pytest.fixture
def account() -> str:
    return str(clients.fresh_account())


@pytest.fixture
def secrets(account: str) -> Client:
    return secret_clients.client(account)


@pytest.fixture
def kms(account: str) -> Client:
    return dev_server.client(clients.ENDPOINT, "kms", account)


@pytest.fixture
def iam(account: str) -> Client:
    return dev_server.client(clients.ENDPOINT, "iam", account)


@pytest.fixture
def key(kms: Client) -> str:
    return str(kms.create_key()["KeyMetadata"]["Arn"])


@pytest.fixture
def arn(secrets: Client) -> str:
    """The secret `app`, with the value `first`."""
    return str(secrets.create_secret(Name="app", SecretString="first")["ARN"])


@pytest.fixture(scope="session")
def postgresql() -> Iterator[Database]:
    with PostgreSql.running() as database:
        yield database


@pytest.fixture(scope="session")
def mariadb() -> Iterator[Database]:
    with MariaDb.running() as database:
        yield database


@pytest.fixture(params=["postgresql", "mariadb"])
def database(request: pytest.FixtureRequest) -> Database:
    chosen: Database = request.getfixturevalue(request.param)
    return chosen


def pytest_collection_modifyitems(items: list[pytest.Item]) -> None:
    items.sort(key=lambda item: item.path.name == "test_coverage.py")
