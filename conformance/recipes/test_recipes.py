"""Every recipe, run as its reader would: with `strongroom` on the PATH, and the environment that `strongroom dev` prints."""

import json
import os
import pathlib
import re
import shutil
import subprocess
import sys

import aws_cli
import dev_server
import pytest
import yaml

ROOT = pathlib.Path(__file__).parents[2]
RECIPES = ROOT / "recipes"
SECONDS_MAX = 3600


@pytest.fixture(scope="session")
def path(tmp_path_factory):
    """A PATH with the binary under test, the AWS CLI and Python of these suites."""
    folder = tmp_path_factory.mktemp("bin")
    (folder / "strongroom").symlink_to(os.environ["STRONGROOM"])
    return os.pathsep.join([str(folder), str(aws_cli.AWS.parent), str(pathlib.Path(sys.executable).parent), os.environ["PATH"]])


@pytest.fixture
def run(path):
    def run(*command, folder, **options):
        environment = {**os.environ, "PATH": path, **options.pop("env", {})}
        done = subprocess.run(
            command, cwd=folder, env=environment, capture_output=True, timeout=SECONDS_MAX, **options
        )
        assert done.returncode == 0, (done.stdout + done.stderr).decode(errors="replace")
        return done.stdout

    return run


@pytest.fixture
def key(run):
    query = ("--query", "KeyMetadata.Arn", "--output", "text")
    return run("aws", "kms", "create-key", *query, folder=ROOT).decode().strip()


def copied(recipe, folder):
    """A recipe beside nothing else of this project's."""
    return pathlib.Path(shutil.copytree(RECIPES / recipe, folder / recipe))


@pytest.mark.long
def test_pytest(run, tmp_path):
    printed = run("python", "-m", "pytest", "-q", "-p", "no:cacheprovider", folder=copied("pytest", tmp_path))
    assert b"10 passed" in printed


@pytest.mark.long
def test_javascript(run, tmp_path):
    folder = copied("javascript", tmp_path)
    (folder / "node_modules").symlink_to(ROOT / "conformance" / "javascript" / "node_modules")
    assert b"# pass 1" in run("node", "--test", "--test-reporter=tap", folder=folder)


def test_rust_recipe_starts_a_server():
    """The suite `programs` compiles and runs the recipe."""
    [arguments] = re.findall(r"\.args\((\[.*\])\)", (RECIPES / "rust/tests/kms.rs").read_text())
    with subprocess.Popen([os.environ["STRONGROOM"], *json.loads(arguments)], stdout=subprocess.PIPE) as server:
        try:
            kms = dev_server.client(json.loads(server.stdout.readline())["endpoint"], "kms", "test")
            sealed = kms.encrypt(KeyId=kms.create_key()["KeyMetadata"]["KeyId"], Plaintext=b"secret")
            assert kms.decrypt(CiphertextBlob=sealed["CiphertextBlob"])["Plaintext"] == b"secret"
        finally:
            server.terminate()


@pytest.mark.long
def test_encryption_sdk(run, key):
    folder, plain = RECIPES / "encryption-sdk", os.urandom(100_000)
    sealed = run("python", "seal.py", key, folder=folder, input=plain)
    assert plain not in sealed
    assert run("python", "seal.py", "--open", key, folder=folder, input=sealed) == plain


@pytest.mark.long
def test_secrets_file(run, key):
    folder = RECIPES / "secrets-file"
    plain = {"database": {"user": "app", "password": "correct horse"}, "ports": [5432, None]}
    sealed = json.loads(run("python", "secrets_file.py", "seal", key, folder=folder, input=json.dumps(plain).encode()))
    assert list(sealed["values"]["database"]) == ["user", "password"]
    assert "correct horse" not in json.dumps(sealed)
    opened = run("python", "secrets_file.py", "open", folder=folder, input=json.dumps(sealed).encode())
    assert json.loads(opened) == plain
    # A value that was moved to another place does not open there.
    secrets = sealed["values"]["database"]
    secrets["user"], secrets["password"] = secrets["password"], secrets["user"]
    with pytest.raises(AssertionError, match="InvalidTag"):
        run("python", "secrets_file.py", "open", folder=folder, input=json.dumps(sealed).encode())


@pytest.mark.long
def test_infrastructure(run, tmp_path):
    folder = copied("infrastructure", tmp_path)
    first = run("./apply.sh", folder=folder).decode().splitlines()
    assert first == ["alias/orders: created", "alias/orders: rotates", "alias/logs: created"]
    assert run("./apply.sh", folder=folder) == b""
    (folder / "keys.tsv").write_text("alias/orders\tOrders\tno\n")
    assert run("./apply.sh", folder=folder).decode().splitlines() == [
        "alias/orders: described",
        "alias/orders: rotates no more",
    ]


def test_github_actions(run):
    job = yaml.safe_load((RECIPES / "github-actions" / "tests.yml").read_text())["jobs"]["tests"]
    # The server under test stands in for the service's container.
    environment = {**job["env"], "AWS_ENDPOINT_URL_KMS": os.environ["AWS_ENDPOINT_URL"]}
    printed = [run("bash", "-e", "-c", step["run"], folder=ROOT, env=environment) for step in job["steps"]]
    assert printed[-1].startswith(b"arn:aws:kms:us-east-1:000000000000:key/")
