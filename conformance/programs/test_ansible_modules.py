"""Ansible's own modules for IAM, KMS, secrets and parameters: playbooks make, change and delete, each only once."""

import json
import os
import pathlib
import re
import subprocess
import sys

import pytest
import vault_port

PLAYBOOKS = pathlib.Path(__file__).with_name("ansible")
ANSIBLE = pathlib.Path(sys.executable).with_name("ansible-playbook")
# Nobody else has anything there.
ACCOUNT = "456000000777"
SECONDS_MAX = 600
CHANGED = {"purpose": "second", "session_seconds": 7200, "key_is_active": False}


@pytest.fixture(scope="module")
def environment(tmp_path_factory: pytest.TempPathFactory) -> dict[str, str]:
    """What keeps Ansible within a folder of its own, on this machine and on the server under test."""
    home = tmp_path_factory.mktemp("ansible")
    configuration = home / "ansible.cfg"
    configuration.touch()
    settings = {
        "ANSIBLE_CONFIG": str(configuration),
        "ANSIBLE_HOME": str(home),
        "ANSIBLE_LOCAL_TEMP": str(home / "local"),
        "ANSIBLE_REMOTE_TEMP": str(home / "remote"),
        "ANSIBLE_PYTHON_INTERPRETER": sys.executable,
        "ANSIBLE_NOCOLOR": "1",
        "HOME": str(home),
        "TMPDIR": str(home),
        "LC_ALL": "C.UTF-8",
        "AWS_ACCESS_KEY_ID": ACCOUNT,
    }
    return {**os.environ, **settings}


def changes(environment: dict[str, str], playbook: str, **variables: object) -> int:
    """How many tasks of a playbook that succeeds changed something."""
    where = ["--inventory", "localhost,", "--connection", "local"]
    command = [str(ANSIBLE), *where, "--extra-vars", json.dumps(variables), str(PLAYBOOKS / playbook)]
    done = subprocess.run(
        command, cwd=environment["HOME"], env=environment, capture_output=True, text=True, timeout=SECONDS_MAX
    )
    assert done.returncode == 0, done.stdout + done.stderr
    recap = re.search(r"^localhost .* changed=(\d+) ", done.stdout, re.MULTILINE)
    assert recap, done.stdout
    return int(recap[1])


@pytest.mark.timeout(6 * SECONDS_MAX)
def test_a_playbook_changes_only_what_differs(environment: dict[str, str]) -> None:
    assert changes(environment, "present.yml") > 0
    assert changes(environment, "present.yml") == 0
    assert changes(environment, "present.yml", **CHANGED) > 0
    assert changes(environment, "present.yml", **CHANGED) == 0
    assert changes(environment, "absent.yml") > 0
    assert changes(environment, "absent.yml") == 0


@pytest.mark.timeout(6 * SECONDS_MAX)
def test_the_secret_module_changes_only_what_differs(environment: dict[str, str]) -> None:
    for purpose, state in [("first", "present"), ("second", "present"), ("second", "absent"), ("third", "present")]:
        assert [changes(environment, "secret.yml", purpose=purpose, state=state) for _ in range(2)] == [1, 0]


@pytest.mark.timeout(6 * SECONDS_MAX)
def test_the_parameter_module_changes_only_what_differs(environment: dict[str, str]) -> None:
    for purpose, state in [("first", "present"), ("second", "present"), ("second", "absent")]:
        assert [changes(environment, "parameter.yml", purpose=purpose, state=state) for _ in range(2)] == [1, 0]


def test_the_collection_for_vault(environment: dict[str, str], tmp_path: pathlib.Path) -> None:
    with vault_port.from_setup() as port:
        client = port.add_user(port.administrator(tmp_path), "ansible", "", "kms:*", "secretsmanager:*")
        settings = environment | vault_port.variables(client)
        assert [changes(settings, "hashi_vault.yml", remove=remove) for remove in [False, False, True]] == [1, 0, 1]
        assert vault_port.send(client, "GET secret/data/ansible/db")[0] == 404
