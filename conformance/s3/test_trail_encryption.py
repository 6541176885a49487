"""A trail with a KmsKeyId delivers files that only users of that key can read."""

import base64
import gzip
import json
import os
import subprocess
from collections.abc import Iterator
from pathlib import Path

import clients
import dev_server
import pytest
import trails
from buckets import Client, fresh_account, policy, refused
from cluster import until
from dev_server import client
from s3 import Server as PlainStore
from trails import DELIVERY, Trail


@pytest.fixture(scope="module")
def endpoint(tmp_path_factory: pytest.TempPathFactory) -> Iterator[str]:
    with trails.server(tmp_path_factory.mktemp("encryption")) as endpoint:
        yield endpoint


def trail_key(endpoint: str, account: str) -> tuple[Client, str]:
    """Creates a key that the account's trails and the delivery credentials may use."""
    arns = f"arn:aws:cloudtrail:*:{account}:trail/*"
    allow, context = {"Effect": "Allow", "Resource": "*"}, {"kms:EncryptionContext:aws:cloudtrail:arn": arns}
    document = policy(
        {**allow, "Principal": {"AWS": account}, "Action": "kms:*"},
        {
            **allow,
            "Principal": {"Service": "cloudtrail.amazonaws.com"},
            "Action": "kms:GenerateDataKey*",
            "Condition": {"StringLike": context | {"aws:SourceArn": arns}},
        },
        {
            **allow,
            "Principal": {"AWS": DELIVERY},
            "Action": ["kms:GenerateDataKey", "kms:Decrypt"],
            "Condition": {"StringLike": context},
        },
    )
    kms = client(endpoint, "kms", account)
    return kms, kms.create_key(Policy=document)["KeyMetadata"]["Arn"]


def test_files_in_s3_use_the_key_and_wait_while_it_is_disabled(endpoint: str) -> None:
    account = fresh_account()
    kms, key = trail_key(endpoint, account)
    kms.create_alias(AliasName="alias/trail", TargetKeyId=key)
    trail = Trail(endpoint, account, KmsKeyId="alias/trail", EnableLogFileValidation=True)
    assert trail.client.get_trail(Name=trail.name)["Trail"]["KmsKeyId"] == key
    logs = until(trail.files, bool)
    kms.disable_key(KeyId=key)
    trail.wait_for_error("KMS.DisabledException")
    refused(trail.s3.get_object, 400, "KMS.DisabledException", Bucket=trail.name, Key=logs[0])
    kms.enable_key(KeyId=key)
    assert {"DisableKey", "GenerateDataKey"} <= {event["eventName"] for event in trail.events()}
    for name in trail.files() + until(lambda: trail.files("CloudTrail-Digest"), bool):
        assert trail.s3.head_object(Bucket=trail.name, Key=name)["SSEKMSKeyId"] == key
    assert trail.client.update_trail(Name=trail.name, S3KeyPrefix="a")["KmsKeyId"] == key
    assert "KmsKeyId" not in trail.client.update_trail(Name=trail.name, KmsKeyId="")


def test_a_key_that_the_trail_cannot_use_is_rejected(endpoint: str) -> None:
    account, other = fresh_account(), fresh_account()
    kms, disabled = trail_key(endpoint, account)
    kms.disable_key(KeyId=disabled)
    cloudtrail = client(endpoint, "cloudtrail", account)
    for key, code in [
        ("not a key", "InvalidKmsKeyIdException"),
        ("alias/missing", "KmsKeyNotFoundException"),
        (disabled, "KmsException"),
        (kms.create_key()["KeyMetadata"]["KeyId"], "InsufficientEncryptionPolicyException"),
        (trail_key(endpoint, other)[1], "InsufficientEncryptionPolicyException"),
        (disabled.replace(account, other), "InsufficientEncryptionPolicyException"),
    ]:
        clients.refused(cloudtrail.create_trail, code, Name="main", S3BucketName="logs", KmsKeyId=key)
    assert cloudtrail.list_trails()["Trails"] == []


@pytest.mark.long
def test_without_recursive_logging_a_trail_omits_its_own_deliveries(endpoint: str) -> None:
    trail = Trail(endpoint, DELIVERY, KmsKeyId=trail_key(endpoint, DELIVERY)[1], RecursiveLogging=False)
    trail.select(
        EventSelectors=[{"DataResources": [{"Type": "AWS::S3::Object", "Values": [f"arn:aws:s3:::{trail.name}/"]}]}]
    )
    trail.events()
    trail.s3.put_object(Bucket=trail.name, Key="other")
    events = [event for event in trail.events() if trail.name in json.dumps(event)]
    writes = [event for event in events if event["eventName"] in ("PutObject", "GenerateDataKey")]
    assert [event["requestParameters"].get("key") for event in writes] == ["other"]


def test_a_store_that_ignores_encryption_is_reported(tmp_path: Path, account: str) -> None:
    with PlainStore("logs") as store, trails.server(tmp_path, store.endpoint) as endpoint:
        trail = Trail(endpoint, account, KmsKeyId=trail_key(endpoint, account)[1])
        trail.client.update_trail(Name=trail.name, S3BucketName="logs")
        trail.wait_for_error("EncryptionNotConfirmed")


@pytest.mark.long
def test_files_in_a_folder_decrypt_and_verify(tmp_path: Path, account: str) -> None:
    (tmp_path / "delivery.toml").write_text('[delivery]\nfolder = "trails"\ninterval_seconds = 1\ndigest_seconds = 1\n')
    folder = tmp_path / "trails"

    def strongroom(*arguments: str | Path) -> None:
        environment = os.environ | {"AWS_ACCESS_KEY_ID": account, "AWS_SECRET_ACCESS_KEY": "test"}
        subprocess.run([os.environ["STRONGROOM"], *arguments], env=environment, check=True)

    def files(kind: str) -> list[Path]:
        return list(folder.glob(f"**/{kind}/**/*.json.gz"))

    with dev_server.running(tmp_path, "--delivery-config", tmp_path / "delivery.toml") as endpoint:
        _, key = trail_key(endpoint, account)
        trail = Trail(endpoint, account, KmsKeyId=key, EnableLogFileValidation=True, RecursiveLogging=False)
        until(lambda: files("CloudTrail"), bool)
        digests = len(files("CloudTrail-Digest"))
        until(lambda: len(files("CloudTrail-Digest")) > digests, bool)
    with dev_server.running(tmp_path) as endpoint:
        keys = client(endpoint, "cloudtrail", account).list_public_keys()["PublicKeyList"]
        listed = [{"Value": base64.b64encode(one["Value"]).decode()} for one in keys]
        (tmp_path / "keys.json").write_text(json.dumps({"PublicKeyList": listed}))
        for file in files("CloudTrail*"):
            with pytest.raises(gzip.BadGzipFile):
                gzip.decompress(file.read_bytes())
            checks = ["--key", key, "--context", f"aws:cloudtrail:arn={trail.arn}"]
            strongroom("decrypt", file, "--output", tmp_path / "plain", "--endpoint-url", endpoint, *checks)
            (tmp_path / "plain").replace(file)
    strongroom("audit", "verify", folder, "--public-key", tmp_path / "keys.json")
