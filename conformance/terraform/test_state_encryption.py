"""OpenTofu encrypts its state through the Vault port."""

import subprocess
from pathlib import Path

import vault_port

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
    with vault_port.from_setup() as port:
        me = port.administrator(tmp_path)
        me.write("main.tf", CONFIGURATION)
        me.run("key create --alias state")
        environment = {"HOME": str(me.folder), **vault_port.variables(port.add_user(me, "tofu", "--key state"))}

        def tofu(*arguments: str) -> str:
            return subprocess.check_output([prefix / "bin/tofu", *arguments], cwd=me.folder, env=environment, text=True)

        tofu("apply", "-auto-approve")
        assert "hunter2" not in (me.folder / "terraform.tfstate").read_text()
        me.run("key rotate state")
        assert tofu("output", "-raw", "password") == "hunter2"
