"""cosign, castellan and Ceph use the Vault port of a server from `setup`, and cosign also its KMS API."""

import os
import subprocess
from collections.abc import Iterator
from pathlib import Path

import pytest
import vault_port
from botocore.exceptions import ClientError
from ceph import radosgw
from pages import blocks
from vault_port import Production, send
from workstation import Workstation

# Runs a program with the /usr of another system.
IN_TREE = ["unshare", "--map-root-user", "--mount", "sh", "-c", 'mount --bind "$0/usr" /usr && exec "$@"']
CEPH_ACTIONS = ["CreateKey", "CreateAlias", "TagResource", "DescribeKey", "GenerateDataKey", "Decrypt"]


@pytest.fixture(scope="module")
def port() -> Iterator[Production]:
    with vault_port.from_setup() as port:
        yield port


@pytest.fixture
def me(tmp_path: Path, port: Production) -> Workstation:
    return port.administrator(tmp_path)


def test_cosign_signs_and_verifies(port: Production, me: Workstation) -> None:
    me.run("key create --alias signing --spec ECC_NIST_P256 --usage SIGN_VERIFY")
    environment = {"HOME": str(me.folder), **vault_port.variables(port.add_user(me, "cosign", "--key signing"))}

    def cosign(line: str) -> int:
        command = [os.environ["COSIGN"], *line.split()]
        return subprocess.run(command, cwd=me.folder, env=environment, check=False, timeout=120).returncode

    me.write("signed", "release")
    me.write("changed", "releases")
    offline = "--use-signing-config=false --tlog-upload=false --new-bundle-format=false"
    assert cosign("public-key --key hashivault://signing --outfile key.pub") == 0
    assert cosign(f"sign-blob --yes --key hashivault://signing {offline} --output-signature sig signed") == 0
    for key in ["hashivault://signing", "key.pub"]:
        verify = f"verify-blob --key {key} --insecure-ignore-tlog --signature sig"
        assert [cosign(f"{verify} {file}") for file in ["signed", "changed"]] == [0, 1]
    assert send(port.add_user(me, "keeper", "--key signing --administer"), "POST transit/keys/signing/rotate")[0] == 200
    assert cosign("public-key --key hashivault://signing --outfile new.pub") == 0
    assert cosign(f"sign-blob --yes --key hashivault://signing {offline} --output-signature sig signed") == 0
    verify = "verify-blob --insecure-ignore-tlog --signature sig signed --key"
    assert [cosign(f"{verify} {key}") for key in ["new.pub", "key.pub"]] == [0, 1]


def test_cosign_follows_its_recipe(me: Workstation) -> None:
    create, sign, verify = blocks("recipes/cosign.md")
    environment = me.environment | {"PATH": f"{Path(os.environ['COSIGN']).parent}:{me.environment['PATH']}"}

    def run(commands: str) -> int:
        return subprocess.run(["bash", "-ec", commands], cwd=me.folder, env=environment, check=False).returncode

    me.write("release.tar.gz", "release")
    assert [run(create), run(sign), run(verify)] == [0, 0, 0]
    me.write("release.tar.gz", "releases")
    assert run(verify) == 1
    me.run("key disable releases")
    assert run(sign) == 1


def test_castellan_notices_every_failure_and_its_deleted_key_is_gone(port: Production, me: Workstation) -> None:
    writer = port.add_user(me, "writer", "--secret 'secret/*' --write")
    owner = port.add_user(me, "owner", "--secret 'secret/*' --write", "secretsmanager:DeleteSecret")

    def castellan(token: str, *arguments: str) -> str:
        settings = f"vault_url = {port.url}\nroot_token_id = {token}\nssl_ca_crt_file = {owner.session.verify}"
        environment = {"CASTELLAN_CONFIG": str(me.write("castellan.conf", f"[vault]\n{settings}\n"))}
        command = ["/usr/bin/python3", str(Path(__file__).with_name("castellan_client.py")), *arguments]
        return subprocess.check_output(command, env=environment, text=True).strip()

    key = castellan(writer.token, "store", "32")
    assert castellan(writer.token, "delete", key) == "Forbidden"
    assert castellan(writer.token, "get", key) == "32"
    assert castellan(owner.token, "delete", key) == "deleted"
    assert castellan(owner.token, "get", key) == "ManagedObjectNotFoundError"
    # castellan sends hexadecimal digits, so these exceed the limits of a secret and of a request.
    for size in [40_000, 600_000]:
        assert castellan(owner.token, "store", str(size)) == "KeyManagerError"


@pytest.mark.timeout(600)
def test_radosgw_encrypts_with_its_own_and_with_a_named_key(
    port: Production, me: Workstation, tmp_path_factory: pytest.TempPathFactory
) -> None:
    me.run("key create --alias objects")
    client = port.add_user(me, "ceph", "", "kms:ListAliases", *(f"kms:{name}" for name in CEPH_ACTIONS))
    token = me.write("token", client.token)
    token.chmod(0o600)
    tree = Path(os.environ["CEPH_TREE"])
    # The default is a relative path.
    [classes] = tree.glob("usr/lib/*/rados-classes")
    settings = f"osd class dir = {classes}\nrgw crypt s3 kms backend = vault\nrgw crypt sse s3 backend = vault\n"
    for start, mount in [("rgw crypt vault", "transit"), ("rgw crypt sse s3 vault", "buckets")]:
        options = {"addr": port.url, "auth": "token", "token file": token, "ssl cacert": client.session.verify}
        options |= {"secret engine": "transit", "prefix": f"/v1/{mount}"}
        settings += "".join(f"{start} {name} = {value}\n" for name, value in options.items())
    with radosgw(tmp_path_factory.mktemp("c"), settings, [*IN_TREE, str(tree)]) as s3:
        s3.create_bucket(Bucket="orders")
        s3.put_object(Bucket="orders", Key="s3", Body=b"order", ServerSideEncryption="AES256")
        s3.put_object(Bucket="orders", Key="kms", Body=b"order", ServerSideEncryption="aws:kms", SSEKMSKeyId="objects")
        [name] = send(client, "LIST buckets/keys")[1]["keys"]
        for item, alias in [("s3", f"buckets/{name.replace('.', '//')}"), ("kms", "objects")]:
            me.run(f"key rotate {alias}")
            me.run(f"key disable {alias}")
            with pytest.raises(ClientError):
                s3.get_object(Bucket="orders", Key=item)
            me.run(f"key enable {alias}")
            assert s3.get_object(Bucket="orders", Key=item)["Body"].read() == b"order"
            s3.delete_object(Bucket="orders", Key=item)
        s3.delete_bucket(Bucket="orders")
    # Ceph 18 goes no further, because the response has a body, as OpenBao's does.
    assert send(client, f"GET buckets/keys/{name}")[1]["deletion_allowed"]
