"""Airflow and Confluent's Kafka client, run as their recipes say."""

import json
import os
from pathlib import Path

import pytest
from pages import DISABLE, Shell, blocks, user_of_key


@pytest.fixture
def shell(tmp_path: Path) -> Shell:
    return Shell(tmp_path)


def test_kafka_fields_are_encrypted_only_while_the_key_is_enabled(shell: Shell) -> None:
    [program] = blocks("recipes/kafka.md", "python")
    (shell.folder / "orders.py").write_text(program)
    user = user_of_key(shell, "kafka", *blocks("recipes/kafka.md"))
    run = 'SCHEMA_REGISTRY_URL=mock:// "$PIPELINE_PROGRAMS/python" orders.py'
    *_, message, order = shell.run(run, **user).splitlines()
    assert "book" in message
    assert "4111 1111" not in message
    assert order == "{'item': 'book', 'card': '4111 1111'}"
    assert "DisabledException" in shell.run(DISABLE, f"! {run}", **user)


def test_airflow_reads_a_connection(shell: Shell) -> None:
    store, read = blocks("recipes/airflow.md")
    shell.run(store)
    path = os.pathsep.join([os.environ["PIPELINE_PROGRAMS"], shell.environment["PATH"]])
    [connection] = json.loads(shell.run(read, PATH=path).splitlines()[-1])
    assert (connection["host"], connection["login"], connection["password"]) == ("db.example.com", "etl", "s3cret")
