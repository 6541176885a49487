"""OpenTofu encrypts its state through the Vault port."""

import subprocess
from pathlib import Path

import vault_port
from workstation import Workstation

CONFIGURATION = """
terraform {
  encryption {
    key_provider "openbao" "strongroom" {
      key_name = "state"
    }
    method "aes_gcm" "main" {
      keys = key_provider.openbao.strongroom
    }
    state {
      method = method.aes_gcm.main
    }
  }
}
output "password" {
  value = "hunter2"
}
"""


def test_the_state_opens_after_a_rotation(prefix: Path, tmp_path: Path) -> None:
    with vault_port.running(tmp_path) as port:
        me = Workstation(tmp_path / "work", port.endpoint)
        me.write("main.tf", CONFIGURATION)
        me.run("key create --alias state")
        token = port.client(me, "kms:GenerateDataKey", "kms:Decrypt").token

        def tofu(*arguments: str) -> str:
            environment = {"HOME": str(me.folder), "BAO_ADDR": port.url, "BAO_TOKEN": token}
            return subprocess.check_output([prefix / "bin/tofu", *arguments], cwd=me.folder, env=environment, text=True)

        tofu("apply", "-auto-approve")
        assert "hunter2" not in (me.folder / "terraform.tfstate").read_text()
        me.run("key rotate state")
        assert tofu("output", "-raw", "password") == "hunter2"
