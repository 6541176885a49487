"""Clients of S3, and what is needed to look at buckets from outside."""

import itertools
import json
import os
import re
import time
from collections.abc import Callable
from typing import Any

import boto3
import clients
import pytest
from boto3.s3.transfer import TransferConfig
from botocore.config import Config
from botocore.exceptions import ClientError

# Where S3 is: the server's address, or a gateway's own.
ENDPOINT = os.environ.get("STRONGROOM_S3_ENDPOINT") or os.environ["AWS_ENDPOINT_URL"]
# Stores of others have ETags of their own, which are no digests of the content.
IS_REMOTE = os.environ.get("STRONGROOM_S3_STORE") == "remote"
REGION = os.environ.get("AWS_REGION", "us-east-1")
# Names of buckets are everybody's: each run has its own.
RUN = f"t{os.getpid():x}"
# On some EC2 instances, boto3 would choose the CRT's transfer client, which ignores the client's endpoint.
TRANSFER = TransferConfig(preferred_transfer_client="classic")

Client = Any
EVENT_SECONDS_MAX = 10
_accounts = itertools.count(300_000_000_001)


def fresh_account() -> str:
    """An account that no test has used before."""
    return str(next(_accounts))


def client(account: str, region: str = REGION, **options: object) -> Client:
    """The S3 client of an account's root, as people make it."""
    session = boto3.Session(aws_access_key_id=account, aws_secret_access_key="test", region_name=region)
    return of(session, **options)


def of(session: boto3.Session, **options: object) -> Client:
    """The S3 client of whoever the session is. It sends what it is told, once."""
    options.setdefault("retries", {"total_max_attempts": 1})
    return session.client("s3", endpoint_url=ENDPOINT, config=Config(parameter_validation=False, **options))


def anonymous() -> Client:
    """Somebody who signs nothing."""
    from botocore import UNSIGNED

    return boto3.client("s3", endpoint_url=ENDPOINT, region_name=REGION, config=Config(signature_version=UNSIGNED))


def refused(
    call: Callable[..., object], status: int, code: str, text: str | None = None, /, **arguments: object
) -> dict[str, Any]:
    """Checks how `call` is refused, and returns the elements of the error. `text` is a pattern."""
    with pytest.raises(ClientError) as caught:
        call(**arguments)
    response = caught.value.response
    error: dict[str, Any] = response["Error"]
    assert (response["ResponseMetadata"]["HTTPStatusCode"], error["Code"]) == (status, code), error
    if text is not None:
        assert re.fullmatch(text, error.get("Message", ""), re.DOTALL), error["Message"]
    return error


def read(s3: Client, bucket: str, key: str, **arguments: object) -> bytes:
    body: bytes = s3.get_object(Bucket=bucket, Key=key, **arguments)["Body"].read()
    return body


def event(account: str, name: str, is_it: Callable[[dict[str, Any]], bool]) -> dict[str, Any]:
    """The event of CloudTrail called `name` that `is_it`. What changes something is told within seconds."""
    config = Config(retries={"total_max_attempts": 10, "mode": "standard"})
    trail = clients.session(account).client("cloudtrail", endpoint_url=clients.ENDPOINT, config=config)
    ends = time.monotonic() + EVENT_SECONDS_MAX
    attribute = {"AttributeKey": "EventName", "AttributeValue": name}
    while time.monotonic() < ends:
        for page in trail.get_paginator("lookup_events").paginate(LookupAttributes=[attribute]):
            for found in page["Events"]:
                one: dict[str, Any] = json.loads(found["CloudTrailEvent"])
                if is_it(one):
                    return one
    raise AssertionError(f"no such event of {name}")


def policy(*statements: dict[str, Any]) -> str:
    return json.dumps({"Version": "2012-10-17", "Statement": list(statements)})


def encrypted_by(s3: Client, bucket: str, key: str, with_bucket_key: bool = False) -> None:
    """Has the bucket encrypt with a key of KMS."""
    rule = {
        "ApplyServerSideEncryptionByDefault": {"SSEAlgorithm": "aws:kms", "KMSMasterKeyID": key},
        "BucketKeyEnabled": with_bucket_key,
    }
    s3.put_bucket_encryption(Bucket=bucket, ServerSideEncryptionConfiguration={"Rules": [rule]})


def new_key(account: str) -> str:
    """The ARN of a new key of KMS."""
    arn: str = clients.kms(account).create_key()["KeyMetadata"]["Arn"]
    return arn
