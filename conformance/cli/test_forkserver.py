"""The forked AWS CLI behaves like the stock CLI. No command here calls a server."""

import os
import pathlib
import subprocess

import aws_forkserver
import pytest

PRESIGN = "aws s3 presign s3://bucket/key --endpoint-url http://127.0.0.1:9"
CREATE = "aws kms create-key --tags"
TAGS = """echo '[{"Unknown": 1}]'"""
# Each script, with a part of what it must print.
SCRIPTS = [
    ("aws kms encrypt 2> errors; echo status $?; cat errors", "status 2\n"),
    (f"AWS_ACCESS_KEY_ID=other {PRESIGN} | grep -c other; {PRESIGN} | grep -c other", "1\n0\n"),
    (f"{TAGS} | {CREATE} file:///dev/stdin", '"Unknown"'),
    (f"{CREATE} file://<({TAGS})", '"Unknown"'),
    ("umask 077; printf 'a\\nb\\nc\\nd\\n' | AWS_CONFIG_FILE=new/config aws configure; stat -c %a new", "700\n"),
    (
        "mkdir -p .aws/cli; printf '[toplevel]\\nhello = !echo aliased\\n' > .aws/cli/alias; HOME=$PWD aws hello",
        "aliased\n",
    ),
]


@pytest.fixture(scope="module")
def forked() -> pathlib.Path:
    return aws_forkserver.start(os.environ)


def run(aws: pathlib.Path, script: str, folder: pathlib.Path) -> tuple[int, str, str]:
    folder.mkdir()
    path = f"{aws.parent}{os.pathsep}{os.environ['PATH']}"
    environment = os.environ | {"PATH": path, "AWS_SHARED_CREDENTIALS_FILE": "./credentials"}
    done = subprocess.run(["bash", "-c", script], cwd=folder, env=environment, capture_output=True, text=True)
    return done.returncode, done.stdout, done.stderr


@pytest.mark.parametrize(("script", "expected"), SCRIPTS)
@pytest.mark.long
def test_both_give_the_same_result(forked: pathlib.Path, tmp_path: pathlib.Path, script: str, expected: str) -> None:
    status, output, errors = run(forked, script, tmp_path / "forked")
    assert expected in output + errors
    assert (status, output, errors) == run(aws_forkserver.STOCK, script, tmp_path / "stock")
