"""Each format of `secret export` and its reader. The suite `systemd` has that of systemd."""

import json
import subprocess
from pathlib import Path

from dotenv import dotenv_values
from exported_values import export
from workstation import Workstation

NODE = "console.log(JSON.stringify(require('dotenv').parse(fs.readFileSync(process.argv[1]))))"


def test_both_dotenv_libraries_read_an_export_exactly(tmp_path: Path) -> None:
    me = Workstation(tmp_path)
    text, values = export(me, "dotenv")
    file = me.write(".env", text)
    assert dotenv_values(file) == values
    printed = subprocess.check_output(["node", "-e", NODE, file], cwd=Path(__file__).parents[1] / "javascript")
    assert json.loads(printed) == values


def test_an_export_follows_the_documented_rule_of_docker(tmp_path: Path) -> None:
    text, values = export(Workstation(tmp_path), "docker")
    lines = [line.removesuffix("\r").lstrip() for line in text.split("\n")]
    assert dict(line.split("=", 1) for line in lines if line and not line.startswith("#")) == values


def test_a_refusal_names_each_variable_and_no_value(tmp_path: Path) -> None:
    me = Workstation(tmp_path)
    me.run("secret put s", json.dumps(dict.fromkeys(["ONE", "TWO"], "hunter2'${a}\n\uffff")).encode())
    messages = [me.refused(f"secret export s --format {form} -o out") for form in ["dotenv", "docker", "systemd"]]
    for message in [*messages, me.notes("secret export s")]:
        assert "ONE" in message and "TWO" in message and "hunter2" not in message
    assert list(tmp_path.iterdir()) == []
