"""`account reset-root` and `recover-key`: the way back into an account, a key or a secret."""

import contextlib
import json
import os
import pathlib
import select
import socket
import socketserver
import subprocess
import threading
import urllib.error
import urllib.request
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from datetime import datetime
from typing import Any

import dev_server
import key_store_server
import pytest
import trails
from access_api import AccessApi
from authorities import Authority, events
from botocore.exceptions import ClientError
from clients import refused
from cluster import Operator, until
from nodes import Client, Credentials, credentials_in
from production import Production, open_server

Json = dict[str, Any]
Done = subprocess.CompletedProcess[str]

REASON = "ticket 4711"
DENIED = "AccessDeniedException"
UNKNOWN = "InvalidClientTokenId"
DENY_ALL = {"Effect": "Deny", "Principal": "*", "Action": "*", "Resource": "*"}


class Account:
    """A new account on a production server, whose folder has three shares in the file `secret`."""

    def __init__(self, server: Production) -> None:
        printed = server.create_account()
        self.server = server
        self.id = printed.split()[4]
        self.root = credentials_in(printed)

    def client(self, service: str, caller: Credentials | None = None, region: str = "us-east-1") -> Client:
        return dev_server.client(self.server.endpoint, service, caller or self.root, region)

    def recover(self, *words: str, status: int = 0, **options: str) -> Done:
        return run(self.server.folder, *words, status=status, **{"secret_file": "secret"} | options)

    def reset_root(self) -> Done:
        done = self.recover("reset-root", self.id)
        self.root = credentials_in(done.stdout)
        return done

    def events(self, name: str, count: int, region: str = "us-east-1") -> list[Json]:
        return events(self.client("cloudtrail", region=region), name, count)

    def is_valid(self, caller: Credentials) -> bool:
        try:
            return bool(self.client("sts", caller).get_caller_identity()["Account"] == self.id)
        except ClientError as error:
            assert error.response["Error"]["Code"] == UNKNOWN
            return False


def command(*words: str, **options: str) -> list[str]:
    named = {"data": "data", "reason": REASON} | options
    flags = [f"--{name.replace('_', '-')}={value}" for name, value in named.items()]
    return [os.environ["STRONGROOM"], "account", *words, *flags]


def run(folder: pathlib.Path, *words: str, status: int = 0, typed: str = "", **options: str) -> Done:
    done = subprocess.run(command(*words, **options), cwd=folder, input=typed, capture_output=True, text=True)
    assert done.returncode == status, done.stderr
    return done


def policy(*statements: Json) -> str:
    return json.dumps({"Version": "2012-10-17", "Statement": statements}, separators=(",", ":"))


def allow(principal: object) -> Json:
    return {"Effect": "Allow", "Principal": {"AWS": principal}, "Action": "kms:*", "Resource": "*"}


def new_key(kms: Client, **settings: object) -> str:
    return str(kms.create_key(**settings)["KeyMetadata"]["Arn"])


def lock(kms: Client, key: str, document: str = policy(DENY_ALL)) -> str:
    kms.put_key_policy(KeyId=key, Policy=document, BypassPolicyLockoutSafetyCheck=True)
    assert is_locked(kms, key)
    return key


def is_locked(kms: Client, key: str) -> bool:
    try:
        kms.get_key_policy(KeyId=key)
    except ClientError as error:
        assert error.response["Error"]["Code"] == DENIED
        return True
    return False


@contextlib.contextmanager
def relay(folder: pathlib.Path, change: Callable[[bytes], bytes]) -> Iterator[str]:
    """Yields a data folder whose admin socket passes each question through `change` to the server."""

    class Handler(socketserver.StreamRequestHandler):
        def handle(self) -> None:
            question = change(self.rfile.readline())
            with socket.socket(socket.AF_UNIX) as upstream, upstream.makefile("rb") as answers:
                upstream.connect(str(folder / "data/admin.sock"))
                upstream.sendall(question)
                self.wfile.write(answers.readline())

    path = folder / "relay/admin.sock"
    path.parent.mkdir(exist_ok=True)
    path.unlink(missing_ok=True)
    with socketserver.UnixStreamServer(str(path), Handler) as listener:
        threading.Thread(target=listener.serve_forever, args=[0.01]).start()
        try:
            yield "relay"
        finally:
            listener.shutdown()


@pytest.fixture(scope="module")
def server(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Production]:
    for server in open_server(tmp_path_factory.mktemp("r")):
        (server.folder / "secret").write_text("\n".join(server.shares[:3]))
        yield server


@pytest.fixture
def account(server: Production) -> Account:
    return Account(server)


def test_a_root_that_deleted_its_last_key_gets_its_account_back(account: Account) -> None:
    kms = account.client("kms")
    blob = kms.encrypt(KeyId=new_key(kms), Plaintext=b"data")["CiphertextBlob"]
    account.client("iam").delete_access_key(AccessKeyId=account.root["AccessKeyId"])
    assert not account.is_valid(account.root)
    assert account.reset_root().stdout == (
        f"# root of account {account.id}\nexport AWS_ACCESS_KEY_ID={account.root['AccessKeyId']}\n"
        f"export AWS_SECRET_ACCESS_KEY={account.root['SecretAccessKey']}\n"
    )
    assert account.client("kms").decrypt(CiphertextBlob=blob)["Plaintext"] == b"data"


def test_a_reset_ends_the_keys_and_sessions_of_the_root_and_no_others(account: Account) -> None:
    iam, sts, other = account.client("iam"), account.client("sts"), Account(account.server)
    iam.create_user(UserName="dave")
    user = iam.create_access_key(UserName="dave")["AccessKey"]
    kept = [user, account.client("sts", user).get_session_token()["Credentials"]]
    other_session = other.client("sts").get_session_token()["Credentials"]
    # This session has outlived the key that began it.
    deleted = iam.create_access_key()["AccessKey"]
    sessions = [account.client("sts", deleted).get_session_token()["Credentials"]]
    iam.delete_access_key(AccessKeyId=deleted["AccessKeyId"])
    sessions += [sts.get_session_token()["Credentials"], sts.get_federation_token(Name="guest")["Credentials"]]
    keys = [account.root, iam.create_access_key()["AccessKey"]]
    assert all(map(account.is_valid, keys + sessions))

    done = account.reset_root()
    assert not any(map(account.is_valid, keys + sessions))
    assert all(map(account.is_valid, kept)) and other.is_valid(other.root) and other.is_valid(other_session)
    [listed] = account.client("iam").list_access_keys()["AccessKeyMetadata"]
    [event] = account.events("ResetRoot", 1)
    assert event["serviceEventDetails"] == {"reason": REASON, "authorizedBy": "initial"}
    assert event["responseElements"]["accessKeyId"] == listed["AccessKeyId"]
    assert sorted(event["responseElements"]["deletedAccessKeyIds"]) == sorted(key["AccessKeyId"] for key in keys)
    assert all(key["AccessKeyId"] in done.stderr for key in keys)
    assert account.root["SecretAccessKey"] not in json.dumps(event) + done.stderr

    session = account.client("sts").get_session_token()["Credentials"]
    assert account.is_valid(session)
    account.reset_root()
    assert not account.is_valid(session)


def test_no_session_that_begins_during_a_reset_survives_it(account: Account) -> None:
    sts, has_ended = account.client("sts"), threading.Event()
    sessions: list[Credentials] = []

    def begin_sessions() -> None:
        with contextlib.suppress(ClientError):
            while not has_ended.is_set():
                sessions.append(sts.get_session_token()["Credentials"])

    with ThreadPoolExecutor() as pool:
        pool.submit(begin_sessions)
        try:
            until(lambda: sessions, bool)
            account.reset_root()
        finally:
            has_ended.set()
    assert not any(map(account.is_valid, sessions[-3:]))


def test_the_denial_of_an_ended_session_is_evaluated_again(account: Account) -> None:
    kms = account.client("kms")
    key, session = lock(kms, new_key(kms)), account.client("sts").get_session_token()["Credentials"]
    refused(account.client("kms", session).describe_key, DENIED, KeyId=key)
    [event] = account.events("DescribeKey", 1)
    denied = {"EventId": event["eventID"], "EventTime": datetime.fromisoformat(event["eventTime"])}
    account.reset_root()
    account.recover("recover-key", key)
    denial = AccessApi(account.server.endpoint, account.root).explain_denial(denied)["Denial"]
    assert denial["CurrentDecision"] == "allowed"


def test_a_reset_keeps_the_guardrail_and_says_so(account: Account) -> None:
    server = account.server
    (server.folder / "guardrail").write_text(policy({"Effect": "Deny", "Action": "*", "Resource": "*"}))
    guardrail = [server.program, "account", "guardrail"]
    server.run(*guardrail, "set", "--data=data", "--account", account.id, "guardrail")
    session = account.client("sts").get_session_token()["Credentials"]
    assert "guardrail still limits" in account.reset_root().stderr
    refused(account.client("kms").list_keys, DENIED)
    server.run(*guardrail, "remove", "--data=data", "--account", account.id)
    account.client("kms").list_keys()
    assert not account.is_valid(session)


def test_the_old_credentials_stay_until_the_new_ones_are_read(account: Account) -> None:
    reset, folder = command("reset-root", account.id, secret_file="secret"), account.server.folder
    reader, closed = os.pipe()
    os.close(reader)
    with open(closed, "w") as pipe, open(os.devnull, "w") as null, open("/dev/full", "w") as full:
        for output, text in [(pipe, "was not reset"), (null, "would be lost"), (full, "was not reset")]:
            done = subprocess.run(reset, cwd=folder, stdout=output, stderr=subprocess.PIPE, text=True)
            assert done.returncode != 0 and text in done.stderr
    with subprocess.Popen(reset, cwd=folder, stdout=subprocess.PIPE) as process:
        assert process.stdout and select.select([process.stdout], [], [], 60)[0]
        process.kill()
    assert account.is_valid(account.root)


def test_credentials_drafted_before_a_domain_rotation_are_declared_invalid(account: Account) -> None:
    def rotate_first(question: bytes) -> bytes:
        if b"reset-root" in question:
            account.server.run(account.server.program, "domain", "rotate", "--data=data")
        return question

    with relay(account.server.folder, rotate_first) as data:
        done = account.recover("reset-root", account.id, data=data, status=1)
    assert "credentials shown are invalid" in done.stderr and "try again" in done.stderr
    assert account.is_valid(account.root) and not account.is_valid(credentials_in(done.stdout))


def test_a_key_whose_only_user_is_deleted_gets_the_default_policy(account: Account) -> None:
    kms, iam = account.client("kms", region="eu-west-1"), account.client("iam")
    key, user = new_key(kms), iam.create_user(UserName="dave")["User"]
    default = kms.get_key_policy(KeyId=key)["Policy"]
    blob = kms.encrypt(KeyId=key, Plaintext=b"data")["CiphertextBlob"]
    kms.create_grant(KeyId=key, GranteePrincipal=user["Arn"], Operations=["Decrypt"])
    lock(kms, key, policy(allow(user["Arn"])))
    iam.delete_user(UserName="dave")

    done = account.recover("recover-key", key)
    assert json.loads(done.stdout)["Statement"] == [allow(user["UserId"])]
    assert kms.get_key_policy(KeyId=key)["Policy"] == default
    assert kms.decrypt(CiphertextBlob=blob)["Plaintext"] == b"data"
    assert "grants (1) remain" in done.stderr and len(kms.list_grants(KeyId=key)["Grants"]) == 1
    [event] = account.events("RecoverPolicy", 1, "eu-west-1")
    assert event["serviceEventDetails"] == {"reason": REASON, "authorizedBy": "initial"}
    assert event["responseElements"] == {"oldPolicy": done.stdout.rstrip()}
    assert [resource["ARN"] for resource in event["resources"]] == [key]
    assert account.recover("recover-key", key).stdout.rstrip() == default


@pytest.mark.parametrize("state", ["Enabled", "Disabled", "PendingImport", "PendingDeletion"])
def test_an_explicit_deny_is_removed_in_any_state(account: Account, state: str) -> None:
    kms = account.client("kms")
    key = new_key(kms, Origin="EXTERNAL" if state == "PendingImport" else "AWS_KMS")
    if state == "Disabled":
        kms.disable_key(KeyId=key)
    elif state == "PendingDeletion":
        kms.schedule_key_deletion(KeyId=key)
    done = account.recover("recover-key", lock(kms, key, policy(allow(account.id), DENY_ALL)))
    assert kms.describe_key(KeyId=key)["KeyMetadata"]["KeyState"] == state
    assert ("CancelKeyDeletion" in done.stderr) == (state == "PendingDeletion")
    if state == "PendingDeletion":
        kms.cancel_key_deletion(KeyId=key)


@pytest.mark.long
def test_related_keys_are_recovered_one_by_one(account: Account) -> None:
    home, abroad = account.client("kms"), account.client("kms", region="eu-west-1")
    primary = new_key(home, MultiRegion=True)
    replica = home.replicate_key(KeyId=primary, ReplicaRegion="eu-west-1")["ReplicaKeyMetadata"]["Arn"]
    home.schedule_key_deletion(KeyId=primary)
    lock(home, primary)
    assert "keep their own policies" in account.recover("recover-key", lock(abroad, replica)).stderr
    assert is_locked(home, primary) and not is_locked(abroad, replica)
    assert "PendingReplicaDeletion" in account.recover("recover-key", primary).stderr
    assert not is_locked(home, primary)


def test_the_key_of_an_authority_is_recovered_but_cannot_sign(account: Account) -> None:
    kms, authority = account.client("kms"), Authority.root(account.client("acm-pca"))
    key = kms.describe_key(KeyId=authority.id)["KeyMetadata"]["Arn"]
    kms.disable_key(KeyId=key)
    assert "kms:Sign stays denied" in account.recover("recover-key", lock(kms, key)).stderr
    kms.enable_key(KeyId=key)
    authority.issue()
    refused(kms.sign, DENIED, KeyId=key, Message=b"data", SigningAlgorithm="ECDSA_SHA_256")


def test_the_largest_policies_are_recorded_completely(account: Account) -> None:
    kms = account.client("kms")
    user = account.client("iam").create_user(UserName="dave", Path=f"/{'p' * 500}/")["User"]
    # With ARNs in place of the IDs, the second policy would have 700 kB.
    documents = [policy(DENY_ALL | {"Resource": ["*"] * 8150}), policy(allow([user["UserId"]] * 1350))]
    for document in documents:
        assert 32_000 < len(document) <= 32_768
        printed = account.recover("recover-key", lock(kms, new_key(kms), document)).stdout
        assert json.loads(printed) == json.loads(document)
    recorded = [event["responseElements"]["oldPolicy"] for event in account.events("RecoverPolicy", 2)]
    assert list(map(json.loads, recorded)) == list(map(json.loads, documents))


@pytest.mark.long
def test_policies_and_reasons_stay_text(account: Account) -> None:
    kms, reason = account.client("kms"), 'a "b"\n\x1b[2J\u202e ü'
    document = policy(DENY_ALL | {"Sid": "\x9b2J"})
    printed = account.recover("recover-key", f" {lock(kms, new_key(kms), document)}\n", reason=reason).stdout
    assert "\x9b" not in printed and json.loads(printed) == json.loads(document)
    assert account.events("RecoverPolicy", 1)[0]["serviceEventDetails"]["reason"] == reason


def lock_secret(account: Account, secret: str, *, delete: bool = False) -> str:
    """The lockout check makes a principal spare itself, so a user does it and is then deleted."""
    iam = account.client("iam")
    user = iam.create_user(UserName="dave")["User"]
    everything = policy({"Effect": "Allow", "Action": "*", "Resource": "*"})
    iam.put_user_policy(UserName="dave", PolicyName="all", PolicyDocument=everything)
    key = iam.create_access_key(UserName="dave")["AccessKey"]
    document = policy(DENY_ALL | {"Condition": {"StringNotEquals": {"aws:userid": user["UserId"]}}})
    secrets = account.client("secretsmanager", key)
    secrets.put_resource_policy(SecretId=secret, ResourcePolicy=document)
    if delete:
        secrets.delete_secret(SecretId=secret)
    iam.delete_access_key(UserName="dave", AccessKeyId=key["AccessKeyId"])
    iam.delete_user_policy(UserName="dave", PolicyName="all")
    iam.delete_user(UserName="dave")
    return document


@pytest.mark.long
def test_a_secret_is_recovered_with_its_replicas(account: Account) -> None:
    home, abroad = account.client("secretsmanager"), account.client("secretsmanager", region="eu-west-1")
    arn = home.create_secret(Name="db", SecretString="value", AddReplicaRegions=[{"Region": "eu-west-1"}])["ARN"]
    document = lock_secret(account, arn)
    for secrets in (home, abroad):
        refused(secrets.get_secret_value, DENIED, SecretId="db")
    refused(home.delete_resource_policy, DENIED, SecretId=arn)

    replica = arn.replace("us-east-1", "eu-west-1")
    assert f"recover {arn} instead" in account.recover("recover-policy", replica, status=1).stderr
    assert json.loads(account.recover("recover-policy", arn).stdout) == json.loads(document)
    for secrets in (home, abroad):
        assert secrets.get_secret_value(SecretId="db")["SecretString"] == "value"
    [event] = account.events("RecoverPolicy", 1)
    assert json.loads(event["responseElements"]["oldPolicy"]) == json.loads(document)
    assert account.recover("recover-policy", arn).stdout == ""


def test_a_secret_that_awaits_deletion_can_be_restored(account: Account) -> None:
    secrets = account.client("secretsmanager")
    arn = secrets.create_secret(Name="db", SecretString="value")["ARN"]
    lock_secret(account, arn, delete=True)
    refused(secrets.restore_secret, DENIED, SecretId=arn)
    assert "RestoreSecret" in account.recover("recover-policy", arn.rsplit("-", 1)[0]).stderr
    secrets.restore_secret(SecretId=arn)
    assert secrets.get_secret_value(SecretId=arn)["SecretString"] == "value"


def test_a_wrong_secret_changes_nothing_and_is_audited(account: Account, tmp_path: pathlib.Path) -> None:
    kms, server = account.client("kms"), account.server
    key = lock(kms, new_key(kms))
    (server.folder / "few").write_text("\n".join(server.shares[:2]))
    (server.folder / "foreign").write_text("\n".join(Production(tmp_path).shares[:3]))
    for words, name in [(("reset-root", account.id), "ResetRoot"), (("recover-key", key), "RecoverPolicy")]:
        for file, text in [("few", "too few shares"), ("foreign", "secret is wrong")]:
            done = account.recover(*words, secret_file=file, status=1)
            assert text in done.stderr and done.stdout == ""
        for event in account.events(name, 2):
            assert (event["errorCode"], event["serviceEventDetails"]) == ("AccessDenied", {"reason": REASON})
    assert is_locked(kms, key)


def test_a_proof_is_valid_only_for_its_own_request(account: Account) -> None:
    kms = account.client("kms")
    key, other = lock(kms, new_key(kms)), lock(kms, new_key(kms))

    def replace(old: str, new: str) -> Callable[[bytes], bytes]:
        return lambda question: question.replace(old.encode(), new.encode())

    def drop_proof(question: bytes) -> bytes:
        members = json.loads(question)
        members.pop("proof", None)
        return json.dumps(members).encode() + b"\n"

    for change, text in [
        (replace(key, other), "no longer valid"),
        (replace(REASON, "routine"), "no longer valid"),
        (drop_proof, "unexpected response"),
    ]:
        with relay(account.server.folder, change) as data:
            assert text in account.recover("recover-key", key, data=data, status=1).stderr
    assert is_locked(kms, key) and is_locked(kms, other)


def test_the_root_repairs_a_trust_policy_itself(account: Account) -> None:
    iam = account.client("iam")
    denial = {"Effect": "Deny", "Principal": {"AWS": "*"}, "Action": "*"}
    iam.create_role(RoleName="admin", AssumeRolePolicyDocument=policy(denial))
    iam.update_assume_role_policy(RoleName="admin", PolicyDocument=policy(denial | {"Action": "sts:TagSession"}))


@pytest.mark.long
def test_refusals_name_the_remedy_before_a_secret_is_read(account: Account) -> None:
    place = f"us-east-1:{account.id}"
    managed = account.client("kms").describe_key(KeyId="alias/aws/s3")["KeyMetadata"]["Arn"]
    for arn, text in [
        (managed, "AWS managed key"),
        (managed.replace("us-east-1", "eu-west-1"), "no such key"),
        (managed.replace("arn:aws:", "arn:aws-cn:"), "expected a key ARN"),
        (f"arn:aws:kms:{place}:alias/aws/s3", "ListAliases"),
        (f"arn:aws:secretsmanager:{place}:secret:absent-AbCdEf", "no such secret"),
        ("arn:aws:s3:::bucket", "DeleteBucketPolicy"),
        (f"arn:aws:cloudhsm:{place}:backup/backup-aaaaaaaaaaa", "DeleteResourcePolicy"),
        (f"arn:aws:iam::{account.id}:role/admin", "UpdateAssumeRolePolicy"),
        (f"arn:aws:iam::{account.id}:root", "account reset-root"),
        (f"arn:aws:acm-pca:{place}:certificate-authority/x", "no resource policy"),
        ("\x1b[2J", "expected an ARN"),
    ]:
        message = account.recover("recover-policy", arn, secret_file="absent", status=1).stderr
        assert text in message and "\x1b" not in message
    assert "no such account" in account.recover("reset-root", "9" * 12, secret_file="absent", status=1).stderr
    for reason in [" ", "x" * 513]:
        assert "1 to 512 bytes" in account.recover("reset-root", account.id, reason=reason, status=2).stderr


@pytest.mark.long
def test_a_passphrase_is_read_from_standard_input_and_a_sealed_server_refuses(tmp_path: pathlib.Path) -> None:
    server = Operator(tmp_path)
    server.start()
    try:
        account = server.run(server.program, "account", "list", "--data=data").split()[0]
        printed = run(tmp_path, "reset-root", account, typed=(tmp_path / "passphrase").read_text() + "\n").stdout
        dev_server.client(server.endpoint, "kms", credentials_in(printed)).list_keys()
        server.operate("seal")
        assert "strongroom unseal" in run(tmp_path, "reset-root", account, status=1).stderr
    finally:
        server.stop()


@pytest.mark.long
def test_a_development_server_recovers_with_its_key_file_and_delivers_the_events(tmp_path: pathlib.Path) -> None:
    account = "111122223333"
    with trails.server(tmp_path) as endpoint:
        trail, kms = trails.Trail(endpoint, account), dev_server.client(endpoint, "kms", account)
        done = run(tmp_path, "reset-root", account)
        assert "built-in credentials" in done.stderr
        key = lock(kms, new_key(kms))
        run(tmp_path, "recover-key", key)
        assert not is_locked(dev_server.client(endpoint, "kms", credentials_in(done.stdout)), key)
        until(trail.delivered, lambda found: {"ResetRoot", "RecoverPolicy"} <= {one["eventName"] for one in found})

        # The remedy that the refusal names for a bucket.
        s3 = dev_server.client(endpoint, "s3", account)
        s3.create_bucket(Bucket="locked")
        denial = DENY_ALL | {"Action": "s3:*", "Resource": "arn:aws:s3:::locked"}
        s3.put_bucket_policy(Bucket="locked", Policy=policy(denial))
        refused(s3.list_objects_v2, "AccessDenied", Bucket="locked")
        s3.delete_bucket_policy(Bucket="locked")
        s3.list_objects_v2(Bucket="locked")

        # A reset ends the presigned URLs of the root's keys and sessions.
        root = credentials_in(done.stdout)
        session = dev_server.client(endpoint, "sts", root).get_session_token()["Credentials"]
        signers = [dev_server.client(endpoint, "s3", caller) for caller in (root, session)]
        urls = [signer.generate_presigned_url("list_objects", {"Bucket": "locked"}) for signer in signers]
        for url in urls:
            urllib.request.urlopen(url).close()
        run(tmp_path, "reset-root", account)
        for url in urls:
            with pytest.raises(urllib.error.HTTPError, match=r"Error 40[03]"):
                urllib.request.urlopen(url)


@pytest.mark.long
def test_a_key_in_a_disconnected_key_store_is_recovered(tmp_path: pathlib.Path) -> None:
    with contextlib.contextmanager(key_store_server.running)(tmp_path) as server:
        store = server.external_store()
        key = lock(store.kms, store.create_key())
        store.disconnect()
        run(tmp_path, "recover-key", key)
        store.connect()
        store.kms.encrypt(KeyId=key, Plaintext=b"data")
