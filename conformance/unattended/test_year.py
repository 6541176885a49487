"""A year on the development clock, on a disk that is smaller than the audit records of that year.

The short case makes few calls, and ends after the first rotation of the key.
"""

import gzip
import json
import pathlib
import secrets

import dev_server
import health
import pytest
from audited_server import ACCOUNT, AuditedServer, small_disk
from cluster import until
from deployment import eventually
from rotation_runner import replacing_value, webhook

MIB = 1 << 20
DISK_BYTES = 96 * MIB
YEAR_DAYS = 365
RETENTION_DAYS = 30
BACKUPS_KEPT = 3
ROUND_TRIPS_PER_DAY = 25
# Random text, which the log cannot shorten.
CONTEXT_BYTES = 6000
FUNCTION = f"arn:aws:lambda:us-east-1:{ACCOUNT}:function:rotate"


def run_day(server: AuditedServer, key: str, round_trips: int) -> list[str]:
    """Encrypts and decrypts, and returns the request IDs."""
    replies = []
    for _ in range(round_trips):
        context = {"filler": secrets.token_urlsafe(CONTEXT_BYTES * 3 // 4)}
        made = server.kms.generate_data_key(KeyId=key, KeySpec="AES_256", EncryptionContext=context)
        opened = server.kms.decrypt(CiphertextBlob=made["CiphertextBlob"], EncryptionContext=context)
        assert opened["Plaintext"] == made["Plaintext"]
        replies += [made, opened]
    return [reply["ResponseMetadata"]["RequestId"] for reply in replies]


def wait_for_rotation(client: dev_server.Client, secret: str) -> None:
    def stages() -> list[list[str]]:
        return list(client.describe_secret(SecretId=secret)["VersionIdsToStages"].values())

    until(stages, lambda found: ["AWSPENDING"] not in found)


def delivered_requests(trails: pathlib.Path) -> list[str]:
    files = (json.loads(gzip.decompress(file.read_bytes())) for file in trails.rglob("*.json.gz"))
    return [event["requestID"] for file in files for event in file["Records"] if "requestID" in event]


@pytest.mark.long
@pytest.mark.timeout(3600)
@pytest.mark.parametrize(("day_count", "round_trips"), [(95, 2), (YEAR_DAYS, ROUND_TRIPS_PER_DAY)])
def test_months_pass_without_an_operator(
    tmp_path_factory: pytest.TempPathFactory, day_count: int, round_trips: int
) -> None:
    assert YEAR_DAYS * 2 * ROUND_TRIPS_PER_DAY * CONTEXT_BYTES > DISK_BYTES
    folder = tmp_path_factory.mktemp("year")
    (folder / "delivery.toml").write_text('[delivery]\nfolder = "trails"\ninterval_seconds = 1\n')
    with small_disk(folder / "disk", DISK_BYTES) as disk, AuditedServer(folder, disk) as server, webhook() as runner:
        server.start(
            *("--audit-max-age", f"{RETENTION_DAYS}d", "--audit-max-bytes", str(24 * MIB)),
            *("--backup-folder", disk.folder / "backups", "--backup-interval", "1d"),
            *("--backup-keep", str(BACKUPS_KEPT), "--rotation", f"{FUNCTION}={runner.url}"),
            *("--delivery-config", folder / "delivery.toml"),
        )
        cloudtrail, vault = server.client("cloudtrail"), server.client("secretsmanager")
        cloudtrail.create_trail(Name="all", S3BucketName="audit")
        cloudtrail.start_logging(Name="all")
        key = server.kms.create_key()["KeyMetadata"]["KeyId"]
        server.kms.enable_key_rotation(KeyId=key, RotationPeriodInDays=90)
        oldest = server.kms.encrypt(KeyId=key, Plaintext=b"January")["CiphertextBlob"]
        secret = vault.create_secret(Name="database", SecretString="first")["ARN"]
        runner.behaviours[secret] = replacing_value(vault)
        vault.rotate_secret(SecretId=secret, RotationLambdaARN=FUNCTION, RotationRules={"AutomaticallyAfterDays": 30})

        days, values, backups = [], set(), set()
        for _ in range(day_count):
            days.append(run_day(server, key, round_trips))
            wait_for_rotation(vault, secret)
            value = vault.get_secret_value(SecretId=secret)["SecretString"]
            values.add(value)
            newest = server.kms.encrypt(KeyId=key, Plaintext=b"December")["CiphertextBlob"]
            dev_server.advance(server.endpoint, 1)
            backups |= {file.name for file in (disk.from_outside / "backups").glob("*.backup")}
            assert disk.free_bytes() > DISK_BYTES // 3

        assert len(server.kms.list_key_rotations(KeyId=key)["Rotations"]) == day_count // 90
        assert len(values) >= day_count // 30
        assert len(backups) >= day_count

        # The log holds the last days, and the trail holds every call once.
        eventually(lambda: server.request_ids().isdisjoint(days[-RETENTION_DAYS - 2]))
        assert {call for day in days[-RETENTION_DAYS + 1 :] for call in day} <= server.request_ids()
        assert "by max_age" in server.verify()
        eventually(lambda: days[-1][-1] in delivered_requests(folder / "trails"))
        calls = {call for day in days for call in day}
        assert sorted(call for call in delivered_requests(folder / "trails") if call in calls) == sorted(calls)
        for condition in ["disk_filling", "audit_pruning_stalled", "backup_failed", "backup_overdue"]:
            health.wait_for_absence(server.status, server.metrics, condition)
        server.stop()
        kept = sorted((disk.from_outside / "backups").glob("*.backup"))
        assert len(kept) == BACKUPS_KEPT
        (folder / "backup").write_bytes(kept[-1].read_bytes())

    with AuditedServer(folder) as restored:
        made = restored.command("restore", folder / "backup").split()[-1]
        restored.start()
        restored.command("anchor", "accept", "--backup", made)
        for ciphertext, plaintext in [(oldest, b"January"), (newest, b"December")]:
            assert restored.kms.decrypt(CiphertextBlob=ciphertext)["Plaintext"] == plaintext
        assert restored.client("secretsmanager").get_secret_value(SecretId=secret)["SecretString"] == value
        restored.stop()
        restored.verify()
