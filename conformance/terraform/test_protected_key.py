"""OpenTofu destroys a protected key only after approval, and needs no change for that."""

import pathlib

import dev_server
import pytest
import server
import tofu
from approvers import DEVELOPMENT_ROOT, Approvers, request_in

ENDPOINT = f"http://127.0.0.1:{server.PORT}"
CONFIGURATION = """
variable "revision" {}

resource "aws_kms_key" "main" {}

output "key" {
  value = aws_kms_key.main.arn
}
"""


@pytest.mark.long
def test_destroy_names_its_request_and_succeeds_after_approval(
    environment: dict[str, str], tmp_path: pathlib.Path
) -> None:
    workspace = tofu.Workspace(tmp_path / "work", environment, [])
    (workspace.folder / "main.tf").write_text(CONFIGURATION)
    workspace.run("apply", 1).checked()
    key, kms = workspace.outputs()["key"], dev_server.client(ENDPOINT, "kms", "test")
    approvers = Approvers(tmp_path, DEVELOPMENT_ROOT)
    approvers.enrol_for_development(tmp_path / "data")
    approvers.run(ENDPOINT, "key", "protect", key)

    [(_, error)] = workspace.run("destroy", 1).errors()
    request = request_in(error)
    assert f"strongroom approve {request}" in error
    assert kms.describe_key(KeyId=key)["KeyMetadata"]["KeyState"] == "Enabled"
    approvers.sign(ENDPOINT, request)
    workspace.run("destroy", 1).checked()
    assert kms.describe_key(KeyId=key)["KeyMetadata"]["KeyState"] == "PendingDeletion"
