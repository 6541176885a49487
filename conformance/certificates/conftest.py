"""Each test has its own account on one development server."""

import itertools
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from datetime import timedelta
from pathlib import Path

import pytest
from authorities import Authority, Json, policy
from dev_server import Client, advance, client, running
from moved_clock import MovedClock
from pages import Shell, free_ports

_accounts = itertools.count(800_000_000_001)


@dataclass
class Server:
    endpoint: str
    crls: str


@pytest.fixture(scope="session")
def server(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Server]:
    [port] = free_ports(1)
    with running(tmp_path_factory.mktemp("ca"), "--crl", f"127.0.0.1:{port}", "--acme", "127.0.0.1:0") as endpoint:
        yield Server(endpoint, f"http://127.0.0.1:{port}")


@pytest.fixture
def api(server: Server) -> str:
    return server.endpoint


@pytest.fixture
def crls(server: Server) -> str:
    return server.crls


@pytest.fixture
def account() -> str:
    return str(next(_accounts))


@pytest.fixture
def connect(server: Server, account: str) -> Callable[[str], Client]:
    return lambda service: client(server.endpoint, service, account)


@pytest.fixture
def connect_user(server: Server, connect: Callable[[str], Client]) -> Callable[..., Client]:
    """Returns a client of a service for a new user with the given policy statements."""
    iam, numbers = connect("iam"), itertools.count()

    def create(service: str, *statements: Json) -> Client:
        name = f"user{next(numbers)}"
        iam.create_user(UserName=name)
        iam.put_user_policy(UserName=name, PolicyName="p", PolicyDocument=policy(*statements))
        return client(server.endpoint, service, iam.create_access_key(UserName=name)["AccessKey"])

    return create


@pytest.fixture
def pca(connect: Callable[[str], Client]) -> Client:
    return connect("acm-pca")


@pytest.fixture
def root(pca: Client) -> Authority:
    return Authority.root(pca)


@pytest.fixture
def shell(api: str, account: str, tmp_path: Path) -> Shell:
    shell = Shell(tmp_path)
    shell.environment |= {"AWS_ENDPOINT_URL": api, "AWS_ACCESS_KEY_ID": account}
    return shell


@pytest.fixture
def pass_days(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Callable[[str, int], None]:
    """Advances both the system clock and the development clock of the server that the test starts."""
    clock = MovedClock(tmp_path)
    clock.sign_requests(monkeypatch)
    monkeypatch.setenv("STRONGROOM", clock.program)

    def move(endpoint: str, days: int) -> None:
        clock.set_ahead(int((clock.ahead + timedelta(days)).total_seconds()))
        advance(endpoint, days)

    return move
