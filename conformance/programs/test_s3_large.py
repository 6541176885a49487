"""Objects as long as they come: 5 GB by the AWS CLI, in parts there and back, and in one piece."""

import hashlib
import subprocess

import aws_cli
import buckets
import pytest

pytestmark = pytest.mark.timeout(1800)
BYTES = 5 << 30
PIECE = 8 << 20


def piece(number: int) -> bytes:
    """A part of an object, which no other part is like."""
    return number.to_bytes(8, "big") * (PIECE // 8)


def test_five_gigabytes_there_and_back() -> None:
    bucket = f"{buckets.RUN}-large"
    s3 = buckets.client("test")
    s3.create_bucket(Bucket=bucket)
    command = [str(aws_cli.AWS), "s3", "cp", "--no-progress"]
    sent = hashlib.sha256()
    with subprocess.Popen(
        [*command, "--expected-size", str(BYTES), "-", f"s3://{bucket}/large"], stdin=subprocess.PIPE
    ) as upload:
        assert upload.stdin
        for number in range(BYTES // PIECE):
            sent.update(piece(number))
            upload.stdin.write(piece(number))
    assert upload.returncode == 0
    assert s3.head_object(Bucket=bucket, Key="large")["ContentLength"] == BYTES
    received = hashlib.sha256()
    with subprocess.Popen([*command, f"s3://{bucket}/large", "-"], stdout=subprocess.PIPE) as download:
        assert download.stdout
        while part := download.stdout.read(PIECE):
            received.update(part)
    assert download.returncode == 0
    assert received.digest() == sent.digest()
    # The most that one copy takes.
    s3.copy_object(Bucket=bucket, Key="copy", CopySource={"Bucket": bucket, "Key": "large"})
    last = s3.get_object(Bucket=bucket, Key="copy", Range="bytes=-8")["Body"].read()
    assert last == (BYTES // PIECE - 1).to_bytes(8, "big")
    for key in ("large", "copy"):
        s3.delete_object(Bucket=bucket, Key=key)
    s3.delete_bucket(Bucket=bucket)
