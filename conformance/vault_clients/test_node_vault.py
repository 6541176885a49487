"""The unmodified node-vault, which repeats a key's name in the body."""

import os
import subprocess
from pathlib import Path

import vault_port
from vault_port import Production
from workstation import Workstation


def test_it_logs_in_and_uses_transit_and_kv(port: Production, me: Workstation) -> None:
    settings = vault_port.variables(port.add_user(me, "node", "", "kms:*", "secretsmanager:*"))
    environment = settings | {"PATH": os.environ["PATH"], "NODE_EXTRA_CA_CERTS": settings["VAULT_CACERT"]}
    command = ["node", str(Path(__file__).with_name("node_vault.js")), "node"]
    assert subprocess.check_output(command, env=environment, text=True, timeout=120) == "done\n"
