"""Runs recipes/dynamodb.md with dynalite as the database."""

import pathlib
import subprocess
from collections.abc import Iterator

import boto3
import pytest
from pages import DISABLE, ROOT, Shell, blocks, process_group, user_of_key

PAGE = "recipes/dynamodb.md"
SERVER = """
const server = require("dynalite")({ createTableMs: 0 });
server.listen(0, "127.0.0.1", () => console.log(server.address().port));
"""
PROFILE = "[database]\naws_access_key_id = database\naws_secret_access_key = database\n"
READ = """python -c 'from people import people; people.get_item(Key={"id": "1"})' && exit 1 || true"""


@pytest.fixture
def database() -> Iterator[str]:
    folder = ROOT / "conformance/javascript"
    command = ["node", "--input-type=commonjs", "--eval", SERVER]
    with (
        process_group() as group,
        subprocess.Popen(command, cwd=folder, stdout=subprocess.PIPE, process_group=group) as server,
    ):
        assert server.stdout
        yield f"http://127.0.0.1:{int(server.stdout.readline())}"
        server.kill()


@pytest.mark.long
def test_dynamodb(tmp_path: pathlib.Path, database: str) -> None:
    shell = Shell(tmp_path)
    create_key, create_table = blocks(PAGE)
    [program] = blocks(PAGE, "python")
    (tmp_path / "people.py").write_text(program)
    (tmp_path / "credentials").write_text(PROFILE)
    user = user_of_key(shell, "dynamodb", create_key)
    user |= {"DYNAMODB_URL": database, "DYNAMODB_REGION": "eu-west-1", "AWS_SHARED_CREDENTIALS_FILE": "credentials"}
    assert shell.run(create_table, "python people.py", **user).splitlines()[-1] == "078-05-1120"

    table = boto3.resource("dynamodb", endpoint_url=database).Table("people")
    stored = table.get_item(Key={"id": "1"})["Item"]
    assert stored["country"] == "US"
    assert b"078-05-1120" not in bytes(stored["number"])

    table.put_item(Item=stored | {"country": "CA"})
    assert "SignatureVerificationError" in shell.run(READ, **user)
    table.put_item(Item=stored)
    assert "DisabledException" in shell.run(DISABLE, READ, **user)
