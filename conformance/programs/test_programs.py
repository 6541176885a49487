"""Programs of others that use keys, configured and run as the pages of `recipes/` say: those that take their time."""

import os
import pathlib
import shutil
import subprocess

import pytest
from pages import AS_ROOT, DISABLE, ROOT, Shell, answering, blocks, free_ports, user_of_key

# Each command of the AWS CLI takes seconds on a busy machine.
pytestmark = pytest.mark.timeout(600)
ENABLE = f'{AS_ROOT} aws kms enable-key --key-id "$KEY"'


def test_openbao(tmp_path: pathlib.Path) -> None:
    shell = Shell(tmp_path)
    port, cluster = free_ports(2)
    create, start, initialize = (
        block.replace("8200", str(port)).replace("8201", str(cluster)) for block in blocks("recipes/openbao.md")
    )
    user = user_of_key(shell, "openbao", create)
    health = f"http://127.0.0.1:{port}/v1/sys/health"
    printed = shell.run(start, answering(f"{health}?uninitcode=200"), initialize, answering(health), **user)
    assert "Recovery Key 5: " in printed
    assert "Unseal Key" not in printed
    # Later it unseals itself, as soon as the key can be used.
    sealed = answering(f"{health}?sealedcode=200&activecode=404")
    shell.run(DISABLE, start, sealed, ENABLE, answering(health), **user)


def test_seaweedfs(tmp_path: pathlib.Path) -> None:
    shell = Shell(tmp_path)
    create, start, store = blocks("recipes/seaweedfs.md")
    # Its other ports lie this much above these.
    master, volume, filer, s3 = free_ports(4, span=10_000)
    ports = f"-master.port={master} -volume.port={volume} -filer.port={filer} -s3.port={s3}"
    start = start.replace("weed server", f"weed server {ports} -s3.port.iceberg=0")
    assert ports in start
    user = user_of_key(shell, "seaweedfs", create.replace('"cache_ttl": "1m"', '"cache_enabled": false'))
    store = store.replace("8333", str(s3))
    refused = "if AWS_MAX_ATTEMPTS=1 s3 cp s3://orders/1 copy; then exit 1; fi"
    ready = answering(f"http://127.0.0.1:{s3}/healthz")
    printed = shell.run(start, ready, store, DISABLE, refused, **user)
    assert "an order" in printed.splitlines()
    assert f"{user['KEY']} is disabled" in printed
    stored = [path.read_bytes() for path in (tmp_path / "storage").rglob("*") if path.is_file()]
    assert stored
    assert not any(b"an order" in content for content in stored)


def test_ansible(tmp_path: pathlib.Path) -> None:
    shell = Shell(tmp_path)
    [playbook] = blocks("recipes/ansible.md", "yaml")
    [run] = blocks("recipes/ansible.md")
    (tmp_path / "keys.yml").write_text(playbook)
    assert "changed=2 " in shell.run(run)
    assert "changed=0 " in shell.run(run)
    key = "aws kms describe-key --key-id alias/orders --query KeyMetadata.KeyId --output text"
    grants = f'aws kms list-grants --key-id "$({key})" --query "Grants[].Operations[]" --output text'
    assert sorted(shell.run(grants).split()) == ["Decrypt", "Encrypt", "GenerateDataKey"]


@pytest.mark.timeout(3600)
def test_rust(tmp_path: pathlib.Path) -> None:
    programs = pathlib.Path(os.environ["STRONGROOM"]).parent
    done = subprocess.run(
        ["cargo", "test", "--locked", "--target-dir", programs.with_name("recipes")],
        cwd=shutil.copytree(ROOT / "recipes/rust", tmp_path / "rust"),
        env=os.environ | {"PATH": os.pathsep.join([str(programs), os.environ["PATH"]])},
        capture_output=True,
        text=True,
        check=False,
    )
    assert done.returncode == 0, done.stdout + done.stderr
    assert "1 passed" in done.stdout
