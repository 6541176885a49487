"""The first steps of the manual, one after the other, and what it says of those that fail."""

import pathlib
import re

import pytest
from pages import ROOT, Shell, block, blocks, development

# Each command of the AWS CLI takes seconds on a busy machine.
pytestmark = pytest.mark.timeout(600)
PAGE = "docs/start-aws.md"
STATE = 'aws kms describe-key --key-id "$KEY" --query KeyMetadata.KeyState --output text'
READ_BACK = """aws kms decrypt --ciphertext-blob fileb://cipher --encryption-context bucket=logs \\
    --query Plaintext --output text | base64 -d > recovered"""


def test_first_steps(tmp_path: pathlib.Path) -> None:
    start, *steps = blocks(PAGE)
    tell = "set +e; trap 'echo \"it failed: $BASH_COMMAND\"' ERR"
    printed = Shell(tmp_path).run(development(start), tell, *steps, STATE, READ_BACK)
    refused = re.findall(r"^An error occurred \((\w+)\)", printed, re.MULTILINE)
    assert refused == re.findall(r"# .*\b(\w+Exception)$", (ROOT / PAGE).read_text(), re.MULTILINE), printed
    assert printed.count("it failed: ") == len(refused), printed
    assert "Verified OK" in printed
    assert printed.splitlines()[-1] == "PendingDeletion"
    assert (tmp_path / "recovered").read_text() == "a secret"


def test_a_failed_re_encryption_loses_nothing(tmp_path: pathlib.Path) -> None:
    create, replace, delete = (block(PAGE, text) for text in ("create-alias", "re-encrypt", "schedule-key-deletion"))
    failing = replace.replace("--source-encryption-context bucket=logs", "")
    enable = 'aws kms enable-key --key-id "$KEY"'
    printed = Shell(tmp_path).run("set +e +o pipefail", create, failing, delete, STATE, enable, READ_BACK)
    assert printed.splitlines()[-1] == "Disabled"
    assert (tmp_path / "recovered").read_text() == "a secret"
