"""The unmodified Vault provider, under OpenTofu."""

import os
import shutil
import subprocess
from pathlib import Path

import vault_port
from vault_port import Production, send
from workstation import Workstation


def test_it_applies_twice_plans_no_change_and_destroys(port: Production, me: Workstation) -> None:
    prefix = Path(os.environ["OPENTOFU_VAULT_PREFIX"])
    client = port.add_user(me, "tofu", "", "kms:*", "secretsmanager:*")
    shutil.copy(Path(__file__).with_name("main.tf"), me.folder)

    def tofu(line: str, password: str = "") -> str:
        environment = {"HOME": str(me.folder), "TF_VAR_password": password, **vault_port.variables(client)}
        command = [str(prefix / "bin/tofu"), *line.split()]
        done = subprocess.run(command, cwd=me.folder, env=environment, capture_output=True, text=True, check=False)
        assert done.returncode == 0, done.stdout + done.stderr
        return done.stdout

    tofu(f"init -plugin-dir={prefix}/plugins")
    for password in ["first", "second"]:
        tofu("apply -auto-approve -no-color", password)
        tofu("plan -detailed-exitcode -no-color", password)
        assert tofu("output -raw decrypted") == password
        found = send(client, "GET secret/data/tofu/db")[1]
        assert found["data"] == {"password": password}
        assert found["metadata"]["custom_metadata"] == {"owner": f"shop, {password}"}
    tofu("destroy -auto-approve -no-color", "second")
    paths = ["secret/metadata/tofu/db", "secret/data/tofu/api", "transit/keys/tofu-ecdsa-p256"]
    assert [send(client, f"GET {path}")[0] for path in paths] == [404] * 3
