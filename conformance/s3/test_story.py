"""What people do first: encrypt a bucket with a key of their own, by the AWS CLI."""

import json
import os
import subprocess
import time
from pathlib import Path

import aws_cli
import buckets
import clients
import people
import pytest
from aws_cli import aws

RULE = '{"Rules":[{"ApplyServerSideEncryptionByDefault":{"SSEAlgorithm":"aws:kms","KMSMasterKeyID":"%s"}}]}'


def s3(*arguments: str, by: aws_cli.Credentials | None = None) -> subprocess.CompletedProcess[str]:
    """A high-level command, which prints no JSON."""
    done: subprocess.CompletedProcess[str] = aws_cli.run("s3", *arguments, by=by)
    return done


def succeeds(*arguments: str) -> str:
    done = s3(*arguments)
    assert done.returncode == 0, done.stderr
    return done.stdout


@pytest.fixture(scope="module")
def key() -> str:
    made: str = aws("kms", "create-key", "--description", "S3 bucket encryption key")["KeyMetadata"]["Arn"]
    return made


@pytest.fixture(scope="module")
def orders(key: str) -> str:
    name = f"{buckets.RUN}-orders"
    aws("s3api", "create-bucket", "--bucket", name)
    aws(
        "s3api",
        "put-bucket-encryption",
        "--bucket",
        name,
        "--server-side-encryption-configuration",
        RULE % key,
    )
    return name


def test_a_file_goes_in_and_comes_out(orders: str, key: str, tmp_path: Path) -> None:
    report = tmp_path / "report.csv"
    report.write_text("order,amount\n7,12.50\n")
    succeeds("cp", str(report), f"s3://{orders}/")
    assert succeeds("cp", f"s3://{orders}/report.csv", "-") == report.read_text()
    head = aws("s3api", "head-object", "--bucket", orders, "--key", "report.csv")
    assert (head["ServerSideEncryption"], head["SSEKMSKeyId"]) == ("aws:kms", key)
    assert head["ContentLength"] == report.stat().st_size


def test_dave_may_do_everything_in_s3_and_nothing_with_the_key(orders: str) -> None:
    dave = people.User(clients.ROOT_ACCOUNT, people.allowing("s3:*"), name="dave-of-s3")
    aws("s3api", "put-object", "--bucket", orders, "--key", "secret")
    as_dave = buckets.of(dave.session)
    as_dave.list_objects_v2(Bucket=orders)
    error = buckets.refused(as_dave.get_object, 403, "AccessDenied", Bucket=orders, Key="secret")
    assert "kms:Decrypt" in error["Message"]
    buckets.refused(as_dave.put_object, 403, "AccessDenied", Bucket=orders, Key="his own", Body=b"x")


def test_disabling_the_key_closes_the_bucket(tmp_path: Path) -> None:
    key = aws("kms", "create-key")["KeyMetadata"]["Arn"]
    name = f"{buckets.RUN}-closing"
    root = buckets.client("test")
    root.create_bucket(Bucket=name)
    for with_bucket_key in (False, True):
        buckets.encrypted_by(root, name, key, with_bucket_key)
        root.put_object(Bucket=name, Key=f"a-{with_bucket_key}", Body=b"open")
        assert buckets.read(root, name, f"a-{with_bucket_key}") == b"open"
    aws("kms", "disable-key", "--key-id", key)
    for place in ("a-False", "a-True"):
        text = f"{key} is disabled\\."
        buckets.refused(root.get_object, 400, "KMS.DisabledException", text, Bucket=name, Key=place)
    buckets.refused(root.put_object, 400, "KMS.DisabledException", Bucket=name, Key="b", Body=b"x")
    aws("kms", "enable-key", "--key-id", key)
    assert buckets.read(root, name, "a-True") == b"open"


@pytest.mark.long
def test_a_folder_is_synchronized(orders: str, tmp_path: Path) -> None:
    here, there = tmp_path / "here", tmp_path / "there"
    for place in ("a.txt", "deep/b.txt", "deep/größe + 1.txt"):
        file = here / place
        file.parent.mkdir(parents=True, exist_ok=True)
        file.write_text(place)
        # S3 tells whole seconds: what was saved in the second of its upload would look newer than that.
        an_hour_ago = time.time() - 3600
        os.utime(file, (an_hour_ago, an_hour_ago))
    succeeds("sync", str(here), f"s3://{orders}/tree")
    assert succeeds("sync", str(here), f"s3://{orders}/tree") == ""
    succeeds("sync", f"s3://{orders}/tree", str(there))
    found = {str(file.relative_to(there)): file.read_text() for file in there.rglob("*.txt")}
    assert found == {place: place for place in ("a.txt", "deep/b.txt", "deep/größe + 1.txt")}
    (here / "a.txt").unlink()
    assert "delete:" in succeeds("sync", "--delete", str(here), f"s3://{orders}/tree")
    listed = succeeds("ls", "--recursive", f"s3://{orders}/tree/")
    assert len(listed.splitlines()) == 2


@pytest.mark.long
def test_the_trail_shows_who_used_which_key_for_which_object(orders: str, key: str) -> None:
    aws("s3api", "put-object", "--bucket", orders, "--key", "traced")
    found = aws(
        "cloudtrail",
        "lookup-events",
        "--lookup-attributes",
        "AttributeKey=EventName,AttributeValue=GenerateDataKey",
        "--max-results",
        "50",
    )["Events"]
    events = [json.loads(event["CloudTrailEvent"]) for event in found]
    context = {"aws:s3:arn": f"arn:aws:s3:::{orders}/traced"}
    [event] = [event for event in events if (event["requestParameters"] or {}).get("encryptionContext") == context]
    assert event["userIdentity"]["invokedBy"] == "s3.amazonaws.com"
    assert event["sourceIPAddress"] == "s3.amazonaws.com"
    assert event["userIdentity"]["arn"] == "arn:aws:iam::000000000000:root"
    assert [resource["ARN"] for resource in event["resources"]] == [key]
