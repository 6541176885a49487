"""Three approvers, and the commands with which they and an account's root protect keys."""

import os
import pathlib
import re
import subprocess
from collections.abc import Callable

import pytest
from botocore.exceptions import ClientError
from nodes import ACCOUNT, REGION, Credentials, Node

NAMES = ("alice", "bob", "carol")
DEVELOPMENT_ROOT = {"AccessKeyId": "test", "SecretAccessKey": "test"}


def request_in(message: str) -> str:
    """The ID of the request that a denial names."""
    found = re.search(r"needs approval, request ([0-9a-f]{12})", message)
    assert found, message
    return found[1]


def awaited(call: Callable[[], object]) -> str:
    """Checks that `call` needs approval, and returns the ID of its request."""
    with pytest.raises(ClientError, match="AccessDeniedException") as denial:
        call()
    return request_in(str(denial.value))


class Approvers:
    """Their keys are in `folder`. Their commands run with the credentials `caller`."""

    def __init__(self, folder: pathlib.Path, caller: Credentials) -> None:
        self.folder, self.caller = folder / "approvers", caller
        self.folder.mkdir()
        for name in NAMES:
            self.run("", "approver", "new-key", "--key", f"{name}.key", "--no-passphrase")
        self.enrolment = [f"{name}={self.folder / name}.key.pub" for name in NAMES] + ["--reason", "test"]

    def run(self, endpoint: str, *words: str, status: int = 0) -> str:
        variables = {"HOME": str(self.folder), "AWS_ENDPOINT_URL": endpoint, "AWS_REGION": REGION}
        variables["AWS_ACCESS_KEY_ID"] = self.caller["AccessKeyId"]
        variables["AWS_SECRET_ACCESS_KEY"] = self.caller["SecretAccessKey"]
        command = [os.environ["STRONGROOM"], *words]
        done = subprocess.run(command, cwd=self.folder, env=variables, capture_output=True, text=True, check=False)
        assert done.returncode == status, done.stdout + done.stderr
        return done.stdout + done.stderr

    def enrol(self, node: Node) -> None:
        node.command("account", "set-approvers", ACCOUNT, *self.enrolment, "--secret-file", "../secret")

    def enrol_for_development(self, data: pathlib.Path, account: str = "000000000000") -> None:
        self.run("", "account", "set-approvers", account, *self.enrolment, "--data", str(data))

    def sign(self, endpoint: str, request: str, *names: str) -> None:
        """By default, enough of them sign."""
        for name in names or NAMES[:2]:
            self.run(endpoint, "approve", request, "--key", f"{name}.key", "--yes")
