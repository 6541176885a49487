"""The first steps of hvac and of OpenBao's command line, which is a fork of Vault's."""

import json
import pathlib
import sys
from collections.abc import Iterator

import hvac
import pytest
from secret_clients import allow
from secret_server import SecretServer, Vault

BAO = str(pathlib.Path(sys.executable).with_name("bao"))


@pytest.fixture(scope="module")
def server(tmp_path_factory: pytest.TempPathFactory) -> Iterator[SecretServer]:
    server = SecretServer(tmp_path_factory.mktemp("s"))
    server.open()
    yield server
    server.stop()


def bao(server: SecretServer, *arguments: str, status: int = 0) -> str:
    """Runs the command line, which keeps its token in the home directory."""
    settings = {"HOME": str(server.folder), "BAO_ADDR": server.vault, "BAO_TOKEN": "", "VAULT_TOKEN": ""}
    return server.run(BAO, *arguments, status=status, BAO_MAX_RETRIES="0", **settings)


def test_hvac_reads_writes_and_lists(server: SecretServer) -> None:
    client = hvac.Client(server.vault, Vault(server, allow("secretsmanager:*")).token)
    assert client.is_authenticated()
    secrets = client.secrets.kv.v2
    assert secrets.create_or_update_secret("app/db", {"password": "größe"})["data"]["version"] == 1
    secrets.create_or_update_secret("app/db", {"password": "größe", "user": "app"}, cas=1)
    found = secrets.read_secret_version("app/db", raise_on_deleted_version=True)["data"]
    assert (found["data"], found["metadata"]["version"]) == ({"password": "größe", "user": "app"}, 2)
    assert secrets.list_secrets("")["data"]["keys"] == ["app/"]


def test_a_token_needs_no_permission_to_describe_itself_while_it_is_valid(server: SecretServer) -> None:
    vault = Vault(server)
    client = hvac.Client(server.vault, vault.token)
    found = client.auth.token.lookup_self()["data"]
    assert (found["id"], found["display_name"]) == (vault.token, vault.user["Arn"])
    assert (found["ttl"], found["renewable"]) == (0, False)
    assert not hvac.Client(server.vault, vault.token.replace("us-east-1", "us-east-2")).is_authenticated()
    key = {member: vault.user[member] for member in ["UserName", "AccessKeyId"]}
    server.client_of("iam").update_access_key(**key, Status="Inactive")
    assert not client.is_authenticated()


def test_the_command_line_logs_in_and_uses_secrets(server: SecretServer) -> None:
    token = Vault(server, allow("secretsmanager:*")).token
    bao(server, "login", "wrong", status=2)
    assert "Success!" in bao(server, "login", token)
    assert bao(server, "token", "lookup", "-format=json").count(token) == 1
    bao(server, "kv", "put", "-mount=shop", "app/db", "password=correct horse")
    assert bao(server, "kv", "get", "-field=password", "shop/app/db") == "correct horse"
    assert json.loads(bao(server, "kv", "list", "-format=json", "shop")) == ["app/"]


def test_anyone_learns_whether_the_server_is_sealed_and_little_else(tmp_path: pathlib.Path) -> None:
    server = SecretServer(tmp_path)
    system = hvac.Client(server.vault, "").sys
    server.start()
    for is_sealed, health, exit_status in [(True, 503, 2), (False, 200, 0)]:
        if not is_sealed:
            server.unseal()
        assert system.is_initialized()
        assert system.is_sealed() == is_sealed
        assert system.read_health_status().status_code == health
        found = system.read_health_status(method="GET", standby_ok=True, sealed_code=200)
        assert found["sealed"] == is_sealed
        assert set(found) == {"initialized", "sealed", "standby", "server_time_utc", "version"}
        assert set(system.read_seal_status()) == {"type", "initialized", "sealed", "version"}
        assert json.loads(bao(server, "status", "-format=json", status=exit_status))["sealed"] == is_sealed
    server.stop()
