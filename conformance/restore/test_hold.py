"""The work that a restored server holds back, and the work that it does all the same."""

import datetime
import pathlib
import shutil
from collections.abc import Iterator

import aws_cli
import pytest
import s3
from audited_server import ACCOUNT
from authorities import Authority
from clients import refused
from copies import CopiedServer, remove_audit_archive
from damaged_rows import flip, rows
from deployment import eventually
from importing import external_key, fill
from rotation_runner import Response, replacing_value, webhook
from secret_clients import await_rotation

FUNCTION = f"arn:aws:lambda:us-east-1:{ACCOUNT}:function:rotate"
Pair = tuple[CopiedServer, CopiedServer]


@pytest.fixture
def pair(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Pair]:
    """An original and its copy. Neither is started."""
    folder = tmp_path_factory.mktemp("r")
    with CopiedServer(folder / "original") as original, CopiedServer(folder / "copy") as copy:
        yield original, copy


def doomed_key(server: CopiedServer) -> str:
    arn = str(server.kms.create_key()["KeyMetadata"]["Arn"])
    server.kms.schedule_key_deletion(KeyId=arn, PendingWindowInDays=7)
    return arn


def test_deletions_that_fell_due_can_be_cancelled_and_get_a_new_waiting_period(pair: Pair) -> None:
    original, copy = pair
    original.open()
    key, rescued = doomed_key(original), doomed_key(original)
    secret = original.client("secretsmanager").create_secret(Name="old", SecretString="text")["ARN"]
    original.client("secretsmanager").delete_secret(SecretId=secret, RecoveryWindowInDays=7)
    ca = Authority.pending(original.client("acm-pca"), "Old")
    ca.call("delete_certificate_authority", PermanentDeletionTimeInDays=7)
    copy.restore(original.back_up())
    copy.advance(40)
    copy.kms.cancel_key_deletion(KeyId=rescued)
    later = doomed_key(copy)
    dates = {arn: copy.key(arn)["DeletionDate"] for arn in (key, later)}

    work = copy.held_work()
    assert (work["postponed-deletion"], work["scheduled-deletion"]) == ({key, secret, ca.arn}, {later})
    assert copy.key(key)["DeletionDate"] == dates[key]
    assert "restore_hold" in copy.command("status", "--check", status=1)
    assert copy.held_work("--yes") == work
    assert copy.key(later)["DeletionDate"] == dates[later]
    copy.kill()
    copy.open()
    assert "not on hold" in copy.command("resume", "--yes")
    eventually(lambda: [event["eventName"] for event in copy.events()].count("ResumeServer") == 1)

    secrets, ca = copy.client("secretsmanager"), Authority(copy.client("acm-pca"), ca.arn)
    copy.advance(29)
    assert copy.key(key)["KeyState"] == "PendingDeletion" and ca.describe()["Status"] == "DELETED"
    assert "DeletedDate" in secrets.describe_secret(SecretId=secret)
    copy.advance(2)
    refused(copy.kms.describe_key, "NotFoundException", KeyId=key)
    refused(secrets.describe_secret, "ResourceNotFoundException", SecretId=secret)
    refused(ca.describe, "ResourceNotFoundException")
    assert copy.key(rescued)["KeyState"] == "Disabled"


def test_expiry_ends_access_but_keys_do_not_rotate_and_the_log_is_not_pruned(pair: Pair) -> None:
    original, copy = pair
    original.open()
    imported = original.key(external_key(original.kms, "SYMMETRIC_DEFAULT", "ENCRYPT_DECRYPT"))["Arn"]
    expiry = datetime.datetime.now(datetime.UTC) + datetime.timedelta(days=5)
    fill(original.kms, imported, bytes(range(32)), "RSAES_OAEP_SHA_256", valid_to=expiry)
    rotating = original.kms.create_key()["KeyMetadata"]["Arn"]
    original.kms.enable_key_rotation(KeyId=rotating, RotationPeriodInDays=90)
    copy.options += ["--audit-max-age", "30d"]
    copy.restore(original.back_up())
    call = copy.kms.encrypt(KeyId=imported, Plaintext=b"data")["ResponseMetadata"]["RequestId"]
    copy.advance(100)
    refused(copy.kms.encrypt, "KMSInvalidStateException", KeyId=imported, Plaintext=b"data")
    assert not copy.kms.list_key_rotations(KeyId=rotating)["Rotations"]
    assert call in copy.request_ids()

    work = copy.held_work("--yes")
    assert (work["expiry"], work["rotation"]) == ({imported}, {rotating})
    copy.advance(1)
    assert len(copy.kms.list_key_rotations(KeyId=rotating)["Rotations"]) == 1
    eventually(lambda: call not in copy.request_ids())


def test_a_damaged_clock_record_blocks_resuming_and_plans_no_rotation_in_1970(pair: Pair) -> None:
    original, copy = pair
    with webhook() as function:
        copy.options += ["--rotation", f"{FUNCTION}={function.url}"]
        original.open()
        copy.restore(original.back_up())
        copy.stop()
        flip(copy.data, rows(copy.data, "Clock"))
        copy.open()
        secrets = copy.client("secretsmanager")
        arn = secrets.create_secret(Name="database", SecretString="one")["ARN"]
        function.behaviours[arn] = replacing_value(secrets)
        rules = {"AutomaticallyAfterDays": 30}
        version = secrets.rotate_secret(SecretId=arn, RotationLambdaARN=FUNCTION, RotationRules=rules)["VersionId"]
        await_rotation(secrets, arn, version)
        secret = secrets.describe_secret(SecretId=arn)
        assert secret["CreatedDate"] <= secret["LastRotatedDate"] < secret["NextRotationDate"]
        assert "record of the time is damaged" in copy.command("resume", "--yes", status=1)
        copy.command("domain", "confirm-clock")
        assert "rotation" not in copy.held_work("--yes")


def test_a_requested_rotation_runs_and_a_restored_one_waits(pair: Pair) -> None:
    original, copy = pair
    with webhook() as failing, webhook() as working:
        original.options += ["--rotation", f"{FUNCTION}={failing.url}"]
        copy.options += ["--rotation", f"{FUNCTION}={working.url}"]
        original.open()
        secrets = original.client("secretsmanager")
        unfinished, requested = (secrets.create_secret(Name=name, SecretString="first")["ARN"] for name in "ab")
        failing.behaviours[unfinished] = lambda *_: Response(body=b"{}", function_error="Unhandled")
        pending = secrets.rotate_secret(SecretId=unfinished, RotationLambdaARN=FUNCTION)["VersionId"]
        copy.restore(original.back_up())
        secrets = copy.client("secretsmanager")
        working.behaviours |= dict.fromkeys([unfinished, requested], replacing_value(secrets))
        copy.advance(1)
        version = secrets.rotate_secret(SecretId=requested, RotationLambdaARN=FUNCTION)["VersionId"]
        await_rotation(secrets, requested, version)
        assert not working.steps(unfinished)
        assert copy.held_work("--yes")["rotation"] == {unfinished}
        await_rotation(secrets, unfinished, pending)


@pytest.mark.parametrize("has_anchor", [True, False])
def test_a_copied_data_folder_is_held(pair: Pair, has_anchor: bool) -> None:
    original, copy = pair
    original.open()
    key = doomed_key(original)
    original.stop()
    remove_audit_archive(original.backups)
    shutil.copytree(original.data, copy.data, ignore=shutil.ignore_patterns("*.sock"))
    if has_anchor:
        (copy.data / "restore-hold").touch()
        copy.open()
    else:
        (copy.data / "anchor").unlink()
        copy.open()
        sequence = copy.command("anchor", "show").split("--store ")[1].split()[0]
        copy.command("anchor", "accept", "--store", sequence, "--reason", "snapshot")
    copy.advance(10)
    assert copy.held_work()["postponed-deletion"] == {key}
    eventually(lambda: "lost in a restore" in copy.command("audit", "list", "--format=csv"))


@pytest.mark.long
def test_the_aws_cli_validates_the_chains_before_and_after_a_restore(pair: Pair, tmp_path: pathlib.Path) -> None:
    original, copy = pair
    start = datetime.datetime.now(datetime.UTC) - datetime.timedelta(minutes=1)
    with s3.Server("audit") as bucket:

        def digests() -> int:
            return sum("-Digest/" in key for key in list(bucket.store.buckets["audit"]))

        (tmp_path / "secret").write_text("secret")
        (tmp_path / "delivery.toml").write_text(
            f'[delivery]\ninterval_seconds = 1\ndigest_seconds = 1\n[delivery.s3]\nendpoint = "{bucket.endpoint}"\n'
            'region = "us-east-1"\naccess_key_id_file = "secret"\nsecret_access_key_file = "secret"\n'
        )
        for server in pair:
            server.options += ["--delivery-config", tmp_path / "delivery.toml"]
        original.open()
        trails = original.client("cloudtrail")
        arn = trails.create_trail(Name="all", S3BucketName="audit", EnableLogFileValidation=True)["TrailARN"]
        trails.start_logging(Name="all")
        eventually(digests)
        backup, count = original.back_up(), digests()
        eventually(lambda: digests() > count + 1)
        original.stop()
        count, stopped = digests(), datetime.datetime.now(datetime.UTC)
        copy.restore(backup)
        # The CLI passes over a digest that ends in the same second as the first of the next chain.
        eventually(lambda: datetime.datetime.now(datetime.UTC) > stopped + datetime.timedelta(seconds=1))
        trails = copy.client("cloudtrail")
        assert trails.get_trail_status(Name="all")["LatestDeliveryError"] == "ServerOnHold"
        trails.stop_logging(Name="all")
        earlier = set(bucket.store.buckets["audit"])
        assert arn in copy.held_work("--yes")["delivery"]
        eventually(lambda: digests() > count)
        delivered = [key for key in list(bucket.store.buckets["audit"]) if "-Digest/" in key or key not in earlier]
        assert len(delivered) > digests()

        caller = aws_cli.Credentials(ACCOUNT, "test")
        caller.environment |= {"AWS_ENDPOINT_URL": copy.endpoint, "AWS_ENDPOINT_URL_S3": bucket.endpoint}
        options = ["--trail-arn", arn, "--start-time", start.isoformat(), "--verbose"]
        done = aws_cli.run("cloudtrail", "validate-logs", *options, by=caller)
    assert done.returncode == 0, done.stderr
    assert all(f"{key}\tvalid" in done.stdout for key in delivered), done.stdout
