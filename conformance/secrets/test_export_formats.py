"""Each format of `secret export` and its reader. The suite `systemd` has that of systemd."""

import json
import os
import random
import subprocess
from pathlib import Path

import pytest
from dotenv import dotenv_values
from exported_values import ORDINARY, PEM, PIECES, export
from workstation import Workstation

NODE = "console.log(JSON.stringify(require('dotenv').parse(fs.readFileSync(process.argv[1]))))"
CHANGED_BY_COMPOSE = ["pa$word9", "${X}", "a$$b", "a #b", '"a"b', "'a'b", " before", "after "]


@pytest.mark.long
def test_both_dotenv_libraries_read_an_export_exactly(tmp_path: Path) -> None:
    me = Workstation(tmp_path)
    text, values = export(me, "dotenv")
    file = me.write(".env", text)
    assert dotenv_values(file) == values
    printed = subprocess.check_output(["node", "-e", NODE, file], cwd=Path(__file__).parents[1] / "javascript")
    assert json.loads(printed) == values


@pytest.mark.long
def test_an_export_follows_the_documented_rule_of_docker(tmp_path: Path) -> None:
    text, values = export(Workstation(tmp_path), "docker")
    lines = [line.removesuffix("\r").lstrip() for line in text.split("\n")]
    assert dict(line.split("=", 1) for line in lines if line and not line.startswith("#")) == values


def read_with_compose(me: Workstation, text: bytes) -> dict[str, str]:
    """Returns the variables that a container gets from this `env_file`. `config` needs no daemon."""
    if "COMPOSE" not in os.environ:
        pytest.skip("COMPOSE does not name docker-compose")
    me.write("shop.env", text)
    me.write("compose.yaml", "name: shop\nservices:\n  shop:\n    image: shop\n    env_file: shop.env\n")
    command = [os.environ["COMPOSE"], "config", "--format", "json"]
    printed = subprocess.check_output(command, cwd=me.folder, env={"HOME": str(me.folder), "X": "expanded"})
    # The output is a Compose file again, in which $$ stands for $.
    found = json.loads(printed)["services"]["shop"]["environment"]
    return {name: value.replace("$$", "$") for name, value in found.items()}


@pytest.mark.long
def test_compose_reads_an_export_exactly(tmp_path: Path) -> None:
    me = Workstation(tmp_path)
    awkward = [*ORDINARY, *CHANGED_BY_COMPOSE, PEM, PEM.replace("\n", "\r\n"), "\\", '\\"', "\\$X", "\\0101", "$"]
    chance = random.Random(1)
    awkward += ["".join(chance.choices(PIECES, k=chance.randint(1, 6))) for _ in range(1500)]
    values = {f"V{number}": value for number, value in enumerate(awkward)}
    me.run("secret put values", json.dumps(values).encode())
    assert read_with_compose(me, me.run("secret export values --format compose")) == values


@pytest.mark.long
def test_the_format_of_docker_warns_of_values_that_compose_changes(tmp_path: Path) -> None:
    me = Workstation(tmp_path)
    for value in ["plain", "C:\\new\\", "it's", *CHANGED_BY_COMPOSE]:
        me.run("secret put V", value.encode())
        status, text, notes = me.attempt("secret export V --format docker")
        assert status == 0, notes
        assert ("--format compose" in notes) == (read_with_compose(me, text) != {"V": value}), value


def test_a_refusal_names_each_variable_and_no_value(tmp_path: Path) -> None:
    me = Workstation(tmp_path)
    me.run("secret put s", json.dumps(dict.fromkeys(["ONE", "TWO"], "hunter2'${a}\n\uffff")).encode())
    messages = [me.refused(f"secret export s --format {form} -o out") for form in ["dotenv", "docker", "systemd"]]
    for message in [*messages, me.notes("secret export s")]:
        assert "ONE" in message and "TWO" in message and "hunter2" not in message
    assert list(tmp_path.iterdir()) == []
