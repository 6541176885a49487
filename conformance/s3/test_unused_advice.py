"""The advice of `access --unused` breaks no upload, although a bucket key spares the calls of KMS."""

import io
import subprocess
from pathlib import Path

import boto3
import buckets
import pytest
from periods import start_period
from secret_clients import allow, policy
from workstation import Workstation

MULTIPART = bytes(9 << 20)


@pytest.mark.long
def test_a_multipart_upload_works_after_the_advice(tmp_path: Path) -> None:
    me = Workstation(tmp_path)
    me.run("key create --alias files")
    me.run("key create --alias idle")
    me.run("user add dave")
    me.run("allow dave --key files --key idle")
    iam, owner, bucket = me.client("iam"), buckets.client(me.account), f"{buckets.RUN}-unused"
    iam.put_user_policy(UserName="dave", PolicyName="s3", PolicyDocument=policy(allow("s3:*")))
    owner.create_bucket(Bucket=bucket)
    default = {"SSEAlgorithm": "aws:kms", "KMSMasterKeyID": "alias/files"}
    rule = {"ApplyServerSideEncryptionByDefault": default, "BucketKeyEnabled": True}
    owner.put_bucket_encryption(Bucket=bucket, ServerSideEncryptionConfiguration={"Rules": [rule]})
    key = iam.create_access_key(UserName="dave")["AccessKey"]
    dave = buckets.of(boto3.Session(key["AccessKeyId"], key["SecretAccessKey"], region_name=buckets.REGION))

    since = start_period()
    dave.upload_fileobj(io.BytesIO(MULTIPART), bucket, "first")
    subprocess.run(["sh", "-ec", me.run(f"access --unused {since}")], env=me.environment, check=True)
    dave.upload_fileobj(io.BytesIO(MULTIPART), bucket, "second")
    [user] = me.json("user list")
    assert [(held["Name"], held["Level"]) for held in user["Permissions"]] == [("alias/files", "use")]
