"""ListKeyDependents, the report and `status` agree on what depends on a key."""

import json
import os
import subprocess
from collections.abc import Iterator
from pathlib import Path

import kmip_service
import pytest
from access_api import AccessApi
from alarms import refused
from cluster import until
from console_server import DEVELOPMENT_ACCOUNT, Account, ConsoleServer, Json, allow, deny, policy, running
from key_report import auditor, environment, key_policy, report
from previous_release import PREVIOUS_FORMAT

CONDITION = "needed_key_pending_deletion"


@pytest.fixture(scope="module")
def server(tmp_path_factory: pytest.TempPathFactory) -> Iterator[ConsoleServer]:
    socket = f"--service={DEVELOPMENT_ACCOUNT}.kmip.amazonaws.com={kmip_service.SOCKET}"
    with running(tmp_path_factory.mktemp("dependents"), socket) as started:
        yield started


def dependents(account: Account, caller: Json, key: str) -> tuple[dict[str, list[str]], str]:
    found = AccessApi(account.server.endpoint, caller).list_key_dependents(key)
    names = {group["Type"]: [resource["Name"] for resource in group["Resources"]] for group in found["Dependents"]}
    return names, " ".join(found["IncompleteReasons"])


def bucket_notes(account: Account, key: str, caller: Json | None = None) -> list[str]:
    groups = AccessApi(account.server.endpoint, caller or account.root).list_key_dependents(key)["Dependents"]
    return [bucket["Note"] for group in groups if group["Type"] == "bucket" for bucket in group["Resources"]]


def add_bucket(account: Account, key: str, name: str = "invoices") -> None:
    """Creates a bucket with this default key, or changes the key of an existing one."""
    s3 = account.client("s3")
    s3.create_bucket(Bucket=name)
    rule = {"ApplyServerSideEncryptionByDefault": {"SSEAlgorithm": "aws:kms", "KMSMasterKeyID": key}}
    s3.put_bucket_encryption(Bucket=name, ServerSideEncryptionConfiguration={"Rules": [rule]})


def put_under(account: Account, bucket: str, key: str, **more: object) -> None:
    account.client("s3").put_object(Bucket=bucket, Key="a:b/c", ServerSideEncryption="aws:kms", SSEKMSKeyId=key, **more)


def restart(account: Account) -> Account:
    account.server.stop()
    account.server.start()
    return Account(account.server, account.id)


def key_command(account: Account, *words: str, caller: Json | None = None, status: int = 0) -> str:
    command, variables = [account.server.program, "key", *words], environment(account, caller or account.root)
    done = subprocess.run(command, env=variables, capture_output=True, text=True)
    assert done.returncode == status, done.stderr
    return done.stdout + done.stderr


def wait_for_causes(account: Account, count: int) -> list[str]:
    api = AccessApi(account.server.endpoint, account.id)
    return until(
        lambda: [found["Cause"] for found in api.describe_health() if found["Name"] == CONDITION],
        lambda causes: len(causes) == count,
    )


@pytest.mark.long
def test_live_data_under_a_key_that_awaits_deletion_fails_the_check(server: ConsoleServer) -> None:
    account = Account(server, DEVELOPMENT_ACCOUNT)
    key, check = account.key("database"), [server.program, "status", "--check", f"--data={server.data}"]
    client = kmip_service.Client.enroll(account.iam, server.data / kmip_service.SOCKET, "db", "alias/database")
    master = client.create("master")
    assert dependents(account, account.root, "alias/database") == ({"kmip-object": ["db/master"]}, "")
    for scheduled in (account.key("unneeded"), key):
        account.kms.schedule_key_deletion(KeyId=scheduled)
    [cause] = wait_for_causes(account, 1)
    assert key in cause and cause in server.run(*check, status=1)
    [entry] = (entry for entry in report(account, auditor(account))["keys"] if entry["arn"].endswith(key))
    assert entry["dependents"] == [{"type": "kmip-object", "count": 1, "names": ["db/master"]}]
    assert "needed-pending-deletion" in [finding["type"] for finding in entry["findings"]]

    account.kms.cancel_key_deletion(KeyId=key)
    until(lambda: wait_for_causes(account, 1)[0], lambda text: "still unusable" in text)
    assert report(account, account.root)["summary"]["findings"]["needed-unusable"] == 1
    account.kms.enable_key(KeyId=key)
    wait_for_causes(account, 0)
    assert "__type" not in client.call("Get", UniqueIdentifier=master)


@pytest.mark.long
def test_the_loss_of_a_needed_key_does_not_end_its_condition(tmp_path: Path) -> None:
    with running(tmp_path) as server:
        account = Account(server)
        key, secrets = account.key("lost"), account.client("secretsmanager")
        secrets.create_secret(Name="database", SecretString="a", KmsKeyId=key)
        add_bucket(account, "alias/lost")
        # A development server keeps the date, and so must not promise to keep the key.
        assert "The key will be deleted at" in key_command(account, "delete", key, "--days=7", "--yes")
        wait_for_causes(account, 1)
        assert "not reported" in key_command(account, "dismiss", key, status=1)
        server.control("POST", "clock", {"advance": "8d"})
        cause = until(lambda: wait_for_causes(account, 1)[0], lambda text: "was deleted" in text)
        assert cause.endswith("Buckets, Secrets")
        [secret] = report(account, account.root)["secrets"]
        assert (secret["access"], secret["findings"][0]["type"]) == ([], "needed-unusable")

        account = restart(account)
        assert wait_for_causes(account, 1) == [cause]
        key_command(account, "dismiss", key)
        wait_for_causes(account, 0)


@pytest.mark.parametrize(
    "change",
    [
        "moved-alias",
        pytest.param("deleted-alias", marks=pytest.mark.long),
        pytest.param("new-default", marks=pytest.mark.long),
        pytest.param("no-default", marks=pytest.mark.long),
        "per-request",
    ],
)
def test_objects_keep_their_key_needed_until_they_are_gone(server: ConsoleServer, change: str) -> None:
    account, arn = Account(server), f"arn:aws:s3:::{change}"
    old, new, s3 = account.key("objects"), account.key("new"), account.client("s3")
    add_bucket(account, new if change == "per-request" else "alias/objects", change)
    s3.put_object(Bucket=change, Key="object")
    match change:
        case "moved-alias":
            account.kms.update_alias(AliasName="alias/objects", TargetKeyId=new)
        case "deleted-alias":
            account.kms.delete_alias(AliasName="alias/objects")
        case "new-default":
            add_bucket(account, new, change)
        case "no-default":
            s3.delete_bucket_encryption(Bucket=change)
        case _:
            put_under(account, change, old)
    account.kms.schedule_key_deletion(KeyId=old)
    assert old in wait_for_causes(account, 1)[0]
    assert arn in key_command(account, "dependents", old)
    s3.delete_object(Bucket=change, Key="a:b/c" if change == "per-request" else "object")
    until(lambda: bucket_notes(account, old), lambda notes: not notes)
    wait_for_causes(account, 0)


def test_earlier_versions_and_uploads_are_counted_until_they_are_gone(server: ConsoleServer) -> None:
    account, bucket = Account(server), "versions"
    old, new, s3 = account.key("former"), account.key("next"), account.client("s3")

    def wait_for(note: str, caller: Json | None = None) -> None:
        until(lambda: bucket_notes(account, old, caller), lambda notes: "".join(notes).startswith(note))

    add_bucket(account, old, bucket)
    s3.put_bucket_versioning(Bucket=bucket, VersioningConfiguration={"Status": "Enabled"})
    versions = [s3.put_object(Bucket=bucket, Key="a", Body=b"text")["VersionId"] for _ in range(2)]
    upload = s3.create_multipart_upload(Bucket=bucket, Key="b")["UploadId"]
    add_bucket(account, new, bucket)
    s3.copy_object(Bucket=bucket, Key="a", CopySource=f"{bucket}/a", ServerSideEncryption="aws:kms", SSEKMSKeyId=new)
    wait_for("2 object versions, 1 unfinished upload at ")
    wait_for("needed this key at ", auditor(account, "no-lists", deny("s3:ListBucketVersions")))
    assert "cannot be dismissed" in key_command(account, "dismiss", old, f"arn:aws:s3:::{bucket}", status=1)

    for version in versions:
        s3.delete_object(Bucket=bucket, Key="a", VersionId=version)
    wait_for("1 unfinished upload at ")
    s3.abort_multipart_upload(Bucket=bucket, Key="b", UploadId=upload)
    until(lambda: bucket_notes(account, old), lambda notes: not notes)
    assert s3.get_object(Bucket=bucket, Key="a")["Body"].read() == b"text"


def test_a_write_with_a_cached_bucket_key_counts_until_the_bucket_is_deleted(server: ConsoleServer) -> None:
    account, arn = Account(server), "arn:aws:s3:::cached"
    key, s3 = account.describe(account.key("cached"))["Arn"], account.client("s3")
    s3.create_bucket(Bucket="cached")
    put_under(account, "cached", key, BucketKeyEnabled=True)
    s3.delete_object(Bucket="cached", Key="a:b/c")
    until(lambda: bucket_notes(account, key), lambda notes: not notes)
    # The gateway has cached the bucket key, and does not call KMS again.
    put_under(account, "cached", key, BucketKeyEnabled=True)

    reader = auditor(account, "reader", deny("s3:GetEncryptionConfiguration"))
    assert dependents(account, reader, key)[0] == {}
    assert "RemoveKeyDependent" in key_command(account, "dismiss", key, arn, caller=reader, status=1)
    refused(s3.delete_bucket, "BucketNotEmpty", Bucket="cached")
    assert dependents(account, account.root, key) == ({"bucket": ["cached"]}, "")

    s3.delete_object(Bucket="cached", Key="a:b/c")
    s3.delete_bucket(Bucket="cached")
    s3.create_bucket(Bucket="cached")
    assert dependents(account, account.root, key) == ({}, "")


def test_delivered_log_files_keep_their_key_needed(tmp_path: Path) -> None:
    (logs := tmp_path / "logs").mkdir()
    with running(tmp_path, f"--delivery={logs}") as server:
        account = Account(server)
        for_trails = allow("kms:*", Principal={"Service": "cloudtrail.amazonaws.com"})
        key, trails = account.key("logs", Policy=key_policy(account, for_trails)), account.client("cloudtrail")
        arn = trails.create_trail(Name="main", S3BucketName="logs", KmsKeyId=key)["TrailARN"]
        trails.start_logging(Name="main")
        until(lambda: account.key_count() and list(logs.rglob("*.json.gz*")), bool)
        assert dependents(account, account.root, key)[0] == {"trail": ["main"]}
        trails.update_trail(Name="main", KmsKeyId="")
        account.kms.schedule_key_deletion(KeyId=key)
        wait_for_causes(account, 1)
        trails.delete_trail(Name="main")
        assert "log files can remain" in key_command(account, "dependents", key)
        key_arn = account.describe(key)["Arn"]
        assert "No trail or client" in key_command(Account(server), "dismiss", key_arn, arn, status=1)
        key_command(account, "dismiss", key, arn)
        wait_for_causes(account, 0)


@pytest.mark.long
def test_the_objects_of_a_release_that_noted_no_keys_count_under_their_default_or_once_read(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    current = os.environ["STRONGROOM"]
    monkeypatch.setenv("STRONGROOM", PREVIOUS_FORMAT.program())
    with running(tmp_path) as server:
        account = Account(server)
        default, named = account.key("default"), account.key("named")
        add_bucket(account, "alias/default")
        account.client("s3").put_object(Bucket="invoices", Key="object")
        put_under(account, "invoices", named)
        server.program = current
        account = restart(account)
        account.kms.delete_alias(AliasName="alias/default")
        account.client("s3").get_object(Bucket="invoices", Key="a:b/c")
        for key in (default, named):
            account.kms.schedule_key_deletion(KeyId=key)
        wait_for_causes(account, 2)


def test_a_waiting_primary_counts_and_each_account_sees_only_its_own_data(server: ConsoleServer) -> None:
    owner, user = Account(server), Account(server)
    key = owner.key("shared", MultiRegion=True, Policy=key_policy(owner, allow("kms:*", Principal={"AWS": user.id})))
    owner.kms.replicate_key(KeyId=key, ReplicaRegion="eu-west-1")
    arn, secrets = owner.describe(key)["Arn"], user.client("secretsmanager")
    secrets.create_secret(Name="theirs", SecretString="a", KmsKeyId=arn)
    assert dependents(owner, owner.root, key)[0] == {"replica": ["eu-west-1"], "other-account": ["Secrets"]}
    shown = key_command(owner, "dependents", key, "--json")
    answer = json.loads(shown)
    assert "theirs" not in shown and user.id not in str(answer["Dependents"])
    # The owner's event history names the calling account too.
    assert {caller["Principal"] for caller in answer["Use"]["Callers"]} == {user.id}
    refused(AccessApi(server.endpoint, user.id).list_key_dependents, "AccessDeniedException", key=arn)
    owner.kms.schedule_key_deletion(KeyId=key)
    assert "after its replicas" in wait_for_causes(user, 1)[0]
    assert wait_for_causes(owner, 1)[0].endswith("but another account needs it")
    secrets.delete_secret(SecretId="theirs")
    wait_for_causes(user, 0)
    wait_for_causes(owner, 0)


def test_a_missing_permission_is_named_and_hides_its_dependents(server: ConsoleServer) -> None:
    account = Account(server)
    for_trails = allow("kms:*", Principal={"Service": "cloudtrail.amazonaws.com"})
    key = account.key("orders", Policy=key_policy(account, for_trails))
    secrets = account.client("secretsmanager")
    secrets.create_secret(Name="moved", SecretString="a", KmsKeyId=key)
    secrets.update_secret(SecretId="moved", KmsKeyId=account.key("other"))
    add_bucket(account, "alias/orders")
    trails = account.client("cloudtrail", region="eu-west-1")
    trails.create_trail(Name="main", S3BucketName="logs", KmsKeyId=account.describe(key)["Arn"])
    account.kms.create_grant(KeyId=key, Name="job", GranteePrincipal=account.role("job"), Operations=["Decrypt"])
    whole = {"secret": ["moved"], "bucket": ["invoices"], "trail": ["main"], "grant": ["job"]}
    session = account.client("sts", auditor(account)).get_session_token()["Credentials"]
    assert dependents(account, session, key) == (whole, "")
    of_root = account.client("sts").get_session_token()["Credentials"]
    used = AccessApi(server.endpoint, of_root).list_key_dependents(key)["Use"]
    assert (used["Callers"], "GetSessionToken" in " ".join(used["IncompleteReasons"])) == ([], True)
    for action, hidden in {
        "secretsmanager:ListSecrets": "secret",
        "secretsmanager:ListSecretVersionIds": "secret",
        "s3:ListAllMyBuckets": "bucket",
        "s3:GetEncryptionConfiguration": "bucket",
        "cloudtrail:DescribeTrails": "trail",
        "kms:ListGrants": "grant",
    }.items():
        found, reasons = dependents(account, auditor(account, action.split(":")[1], deny(action)), key)
        assert (whole.keys() - found.keys(), action in reasons) == ({hidden}, True), action
    refused(AccessApi(server.endpoint, account.user("nobody")).list_key_dependents, "AccessDeniedException", key=key)


def test_the_readers_of_a_kmip_space_agree_with_real_calls(server: ConsoleServer) -> None:
    account = Account(server, DEVELOPMENT_ACCOUNT)
    denials = {"primary": "s3:*", "standby": "s3:*", "no-get": "kmip:Get", "no-key": "kms:Decrypt", "outside": "s3:*"}
    clients = {}
    for name, action in denials.items():
        clients[name] = kmip_service.Client.enroll(account.iam, server.data / kmip_service.SOCKET, name)
        account.iam.put_user_policy(UserName=name, PolicyName="p", PolicyDocument=policy(deny(action)))
        if name not in ("primary", "outside"):
            account.iam.tag_user(UserName=name, Tags=[{"Key": "KMIP:space", "Value": "primary"}])
    created = clients["primary"].create("master")
    real = {name for name, client in clients.items() if "__type" not in client.call("Get", UniqueIdentifier=created)}
    [space] = (space for space in report(account, account.root, Limit=1)["kmip_spaces"] if space["name"] == "primary")
    listed = {row["principal"].split("/")[-1]: row["conditional"] for row in space["access"] if "Get" in row["use"]}
    assert real == set(listed) and listed == {"primary": [], "standby": []}
    partial = report(account, auditor(account, "restricted", deny("kmip:ListObjects")))
    assert partial["kmip_spaces"] == [] and "without kmip:ListObjects" in json.dumps(partial["omissions"])
