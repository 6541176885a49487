"""Runs the commands of the guides to secrets, with system paths moved into the test's folder."""

import json
import re
from collections.abc import Iterator

import pytest
from databases import ADMINISTRATOR_PASSWORD, Database, MariaDb
from pages import ROOT, Shell, block, blocks, free_ports
from secret_clients import value
from secret_server import SecretServer

pytestmark = pytest.mark.timeout(600)
# xtask has installed the packages, and the tests have no system users.
SKIPPED = "apt() { :; }; chown() { :; }; chgrp() { :; }"
# Stands in for systemd. The runner gets only the command and the environment of its unit.
SERVICES = """
runuser() { "${@:4}" --secret-file shares; }
systemctl() {
    if [ "$1" = restart ]; then
        strongroom serve --config etc/strongroom/strongroom.toml &> server.log &
    else
        CREDENTIALS_DIRECTORY=$PWD
        cp "$UNIT_TOKEN" token
        eval "env -i $(xargs < "$UNIT_ENVIRONMENT") $UNIT_COMMAND &> runner.log &"
    fi
}
await_rotation() {
    while aws secretsmanager describe-secret --secret-id database/app | grep AWSPENDING > /dev/null; do
        if grep failed runner.log; then exit 1; fi
        sleep 0.3
    done
}
"""


@pytest.fixture
def server(tmp_path_factory: pytest.TempPathFactory) -> Iterator[SecretServer]:
    server = SecretServer(tmp_path_factory.mktemp("g"))
    server.open()
    yield server
    server.stop()


def shell_of(server: SecretServer) -> Shell:
    shell = Shell(server.folder)
    shell.environment |= {
        "AWS_ENDPOINT_URL": server.endpoint,
        "AWS_ACCESS_KEY_ID": server.root["AccessKeyId"],
        "AWS_SECRET_ACCESS_KEY": server.root["SecretAccessKey"],
    }
    return shell


def replaced(text: str, replacements: dict[str, str]) -> str:
    return re.sub("|".join(map(re.escape, replacements)), lambda match: replacements[match[0]], text)


def test_secrets_manager(server: SecretServer) -> None:
    shell = shell_of(server)
    store, versions, access, find, delete = blocks("docs/operations/secrets.md")
    assert shell.run(store).endswith("\nfirst value\n")
    *_, access_key_id, secret = shell.run(versions, access).split()
    read = "aws secretsmanager get-secret-value --query SecretString --output text --secret-id"
    user = {"AWS_ACCESS_KEY_ID": access_key_id, "AWS_SECRET_ACCESS_KEY": secret}
    assert shell.run(f"{read} shop/payments", **user) == "second value\n"
    assert "AccessDeniedException" in shell.run(f"! {read} shop/api-key", **user)
    assert re.search('"shop/payments".*"ResourceARN": "[^"]*:secret:shop/api-key-', shell.run(find), re.DOTALL)
    shell.run(delete)
    assert value(server.secrets, "shop/api-key") == "first value"


def test_rotating_a_password(server: SecretServer, postgresql: Database) -> None:
    """Uses Debian's Python and its packages, as the unit does."""
    first = postgresql.create_user("app", "the current password")
    folder, [port] = server.folder, free_ports(1)
    (folder / "etc/strongroom").mkdir(parents=True)
    configuration = (folder / "server.toml").read_text().replace('"data"', f'"{server.data}"')
    (folder / "etc/strongroom/strongroom.toml").write_text(configuration)
    here = {
        "/etc/": f"{folder}/etc/",
        "/usr/bin/": f"{ROOT}/rotation/",
        "9001": str(port),
        "5432": str(postgresql.port),
        "the admin password": ADMINISTRATOR_PASSWORD,
        "systemctl restart": f"kill {server.process.pid}; flock data/lock true; systemctl restart",
    }
    unit = replaced((ROOT / "docs/operations/strongroom-rotation.service").read_text(), here)
    settings = dict(re.findall(r"^(\w+)=(?:token:)?(.*)$", unit, re.MULTILINE))
    *setup, single, connect, alternating = (
        replaced(text, here) for text in blocks("docs/operations/secret-rotation.md")
    )
    save = "aws secretsmanager get-secret-value --secret-id database/app --query SecretString --output text > saved"
    schedules = re.findall(
        r"^\| `((?:Auto|Schedule).*?)` \|", (ROOT / "docs/operations/secret-rotation.md").read_text(), re.MULTILINE
    )
    assert schedules
    schedule = "aws secretsmanager rotate-secret --secret-id database/app --no-rotate-immediately --rotation-rules"
    printed = shell_of(server).run(
        SKIPPED,
        SERVICES,
        *setup,
        *[single, "await_rotation", connect],
        *[alternating, "await_rotation", connect, save],
        *(f"{schedule} '{rules}'; await_rotation" for rules in schedules),
        UNIT_COMMAND=settings["ExecStart"],
        UNIT_ENVIRONMENT=settings["EnvironmentFile"],
        UNIT_TOKEN=settings["LoadCredential"],
    )
    assert re.findall(r"session_user *\n-+\n (\w+)", printed) == ["app", "app_clone"]
    assert not postgresql.accepts(first)
    assert postgresql.accepts(json.loads((folder / "saved").read_text()))


def test_an_encrypted_mariadb_table_opens_only_with_its_key(server: SecretServer) -> None:
    page, shell = "docs/operations/database-encryption.md", shell_of(server)
    here = {"/etc/mysql/mariadb.conf.d/": "", "http://127.0.0.1:8200": server.vault, "systemctl": ":"}
    create, user, configure, rotate, disable, revoke = (replaced(text, here) for text in blocks(page))
    *_, key, access_key_id = shell.run(SKIPPED, create, user, configure, 'echo "$KEY $ID"').split()
    _, *settings = (server.folder / "strongroom.cnf").read_text().splitlines()
    options = ["--" + setting.replace(" = ", "=") for setting in settings]
    [new_key] = re.findall("^new_key.*}$", create, re.MULTILINE)
    number = "4000-0566-5566-5556"

    with MariaDb.running() as database:

        def read_after_restart() -> object:
            database.stop()
            database.start(*options)
            try:
                return database.administer("SELECT number FROM cards")
            except database.error:
                return "locked"

        database.stop()
        database.start(*options)
        database.administer(block(page, "ENCRYPTED", "sql"), "CREATE TABLE plain (number varchar(32))")
        database.administer(*(f"INSERT INTO {table} VALUES ('{number}')" for table in ["cards", "plain"]))
        shell.run(new_key, rotate)
        assert read_after_restart() == [(number,)]
        assert number.encode() in (database.folder / "data/shop/plain.ibd").read_bytes()
        assert number.encode() not in (database.folder / "data/shop/cards.ibd").read_bytes()

        shell.run(disable, KEY=key)
        assert read_after_restart() == "locked"
        assert database.administer("SELECT number FROM plain") == [(number,)]
        shell.run(disable.replace("disable", "enable"), KEY=key)
        assert read_after_restart() == [(number,)]
        shell.run(revoke, ID=access_key_id)
        assert read_after_restart() == "locked"
