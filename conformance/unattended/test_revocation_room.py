"""On a full disk, calls that end access still work, durably and with an audit record."""

import json
import pathlib
import secrets
import subprocess
from collections.abc import Callable, Iterator
from functools import partial

import pytest
from botocore.exceptions import ClientError
from cluster import until
from nodes import Client, Credentials, client
from small_disk import MIB, SmallDisk

ROOT = {"AccessKeyId": "test", "SecretAccessKey": "test"}
READ_ONLY = "arn:aws:iam::aws:policy/ReadOnlyAccess"
DENIAL = {"Effect": "Deny", "Action": "kms:Sign", "Resource": "*"}


class Server:
    """A development server on a small disk."""

    def __init__(self, folder: pathlib.Path, disk: SmallDisk) -> None:
        self.folder, self.disk = folder, disk

    def start(self, *options: str) -> None:
        command = [self.disk.program, "dev", "--data", "disk/data", "--listen", "127.0.0.1:0", "--json", *options]
        self.process = subprocess.Popen(command, cwd=self.folder, stdout=subprocess.PIPE)
        assert self.process.stdout
        self.endpoint = json.loads(self.process.stdout.readline())["endpoint"]
        self.kms, self.iam = self.connect("kms"), self.connect("iam")

    def kill(self) -> None:
        self.process.kill()
        self.process.communicate()

    def connect(self, service: str, credentials: Credentials = ROOT) -> Client:
        return client(self.endpoint, service, credentials)

    def command(self, *words: str) -> str:
        command = [self.disk.program, *words, "--data", "disk/data"]
        done = subprocess.run(command, cwd=self.folder, capture_output=True, text=True, timeout=60, check=False)
        assert done.returncode == 0, done.stdout + done.stderr
        return done.stdout


@pytest.fixture
def server(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Server]:
    folder = tmp_path_factory.mktemp("r")
    with SmallDisk(folder / "disk", 64) as disk:
        server = Server(folder, disk)
        server.start()
        yield server
        server.kill()


def error_of(call: Callable[[], object]) -> str:
    try:
        call()
    except ClientError as error:
        return str(error)
    return ""


def policy(*statements: object) -> str:
    return json.dumps({"Version": "2012-10-17", "Statement": statements})


def test_access_ends_although_the_audit_reserve_is_used_up_and_the_disk_keeps_filling(server: Server) -> None:
    kms, iam = server.kms, server.iam
    key, other = (kms.create_key()["KeyMetadata"]["Arn"] for _ in range(2))
    ciphertext = kms.encrypt(KeyId=key, Plaintext=b"text")["CiphertextBlob"]
    user = iam.create_user(UserName="eve")["User"]["Arn"]
    account = user.split(":")[4]
    iam.attach_user_policy(UserName="eve", PolicyArn=READ_ONLY)
    inactive, deleted = (iam.create_access_key(UserName="eve")["AccessKey"]["AccessKeyId"] for _ in range(2))
    grants = [kms.create_grant(KeyId=key, GranteePrincipal=user, Operations=["Decrypt"]) for _ in range(100)]
    statements = json.loads(kms.get_key_policy(KeyId=key)["Policy"])["Statement"]
    guardrail = policy({"Effect": "Allow", "Action": "*", "Resource": "*"}, DENIAL)
    (server.folder / "guardrail.json").write_text(guardrail)
    set_status = partial(iam.update_access_key, UserName="eve", AccessKeyId=inactive)

    with server.disk.kept_full():
        contexts = ({"filler": secrets.token_hex(2000)} for _ in range(100_000))
        errors = (error_of(partial(kms.encrypt, KeyId=key, Plaintext=b"x", EncryptionContext=it)) for it in contexts)
        until(lambda: next(filter(None, errors)), lambda _: "used-up" in server.command("status", "--json"))
        assert "audit record" in error_of(partial(kms.decrypt, CiphertextBlob=ciphertext))
        replies = [kms.revoke_grant(KeyId=key, GrantId=grant["GrantId"]) for grant in grants]
        replies += [
            kms.put_key_policy(KeyId=key, Policy=policy(*statements, DENIAL | {"Principal": "*"})),
            kms.disable_key(KeyId=key),
            kms.schedule_key_deletion(KeyId=other),
            kms.cancel_key_deletion(KeyId=other),
            set_status(Status="Inactive"),
            iam.delete_access_key(UserName="eve", AccessKeyId=deleted),
            iam.detach_user_policy(UserName="eve", PolicyArn=READ_ONLY),
            iam.put_user_policy(UserName="eve", PolicyName="denial", PolicyDocument=policy(DENIAL)),
        ]
        server.command("account", "guardrail", "set", "--account", account, "guardrail.json")
        for ordinary in (kms.create_key, partial(kms.enable_key, KeyId=key), partial(set_status, Status="Active")):
            assert error_of(ordinary)
        server.kill()

    server.disk.free()
    server.start()
    kms, iam = server.kms, server.iam
    assert kms.list_grants(KeyId=key)["Grants"] == []
    assert "Deny" in kms.get_key_policy(KeyId=key)["Policy"]
    assert [kms.describe_key(KeyId=one)["KeyMetadata"]["KeyState"] for one in (key, other)] == ["Disabled"] * 2
    assert [one["Status"] for one in iam.list_access_keys(UserName="eve")["AccessKeyMetadata"]] == ["Inactive"]
    assert iam.list_attached_user_policies(UserName="eve")["AttachedPolicies"] == []
    assert iam.list_user_policies(UserName="eve")["PolicyNames"] == ["denial"]
    assert "kms:Sign" in server.command("account", "guardrail", "get", "--account", account)
    expected = [*(reply["ResponseMetadata"]["RequestId"] for reply in replies), "SetGuardrail"]
    log = until(lambda: server.command("audit", "list", "--json"), lambda log: all(one in log for one in expected))
    assert {log.count(one) for one in expected} == {1}
    server.command("audit", "verify")


def test_a_server_starts_on_a_full_disk_and_ends_access(server: Server) -> None:
    key = server.kms.create_key()["KeyMetadata"]["Arn"]
    server.disk.fill(4 * MIB)
    server.kill()
    server.disk.fill()
    server.start()
    assert "disk is full" in error_of(server.kms.create_key)
    server.kms.disable_key(KeyId=key)
    assert "DisabledException" in error_of(partial(server.kms.encrypt, KeyId=key, Plaintext=b"text"))


def test_other_services_and_operators_end_access_too(server: Server) -> None:
    s3, vault = server.connect("s3"), server.connect("secretsmanager")
    key = server.kms.create_key()["KeyMetadata"]["Arn"]
    vault.create_secret(Name="leaked", SecretString="text", AddReplicaRegions=[{"Region": "eu-west-1"}])
    s3.create_bucket(Bucket="leaked")
    denial = {"Effect": "Deny", "Principal": "*", "Action": "s3:ListBucket", "Resource": "arn:aws:s3:::leaked"}
    server.disk.fill(4 * MIB)
    assert "disk is full" in error_of(server.kms.create_key)
    vault.remove_regions_from_replication(SecretId="leaked", RemoveReplicaRegions=["eu-west-1"])
    vault.delete_secret(SecretId="leaked")
    assert "InvalidRequestException" in error_of(partial(vault.get_secret_value, SecretId="leaked"))
    s3.put_bucket_policy(Bucket="leaked", Policy=policy(denial))
    assert "AccessDenied" in error_of(partial(s3.list_objects_v2, Bucket="leaked"))
    server.command("account", "recover-key", key, "--reason", "locked out")
    server.command("account", "reset-root", key.split(":")[4], "--reason", "stolen")


def test_backups_to_another_disk_continue_and_are_pruned(server: Server) -> None:
    def numbers() -> list[int]:
        return sorted(int(file.name.split("-")[2]) for file in server.folder.glob("backups/*.backup"))

    server.kill()
    server.start("--backup-folder", "backups", "--backup-interval", "1s", "--backup-keep", "2")
    server.disk.fill(4 * MIB)
    last = max(until(numbers, bool))
    assert len(until(numbers, lambda found: found[-1] >= last + 4)) <= 3
