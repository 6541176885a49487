"""CompleteMultipartUpload needs the customer's key only if the upload chose a checksum algorithm."""

import os
from typing import Any

import pytest
from buckets import IS_REMOTE, Client, policy, read, refused
from test_encryption import customer_key

KEY = customer_key(os.urandom(32))
CONTENTS = [os.urandom(5 << 20), b"last"]


def upload(s3: Client, bucket: str, contents: list[bytes], **options: str) -> dict[str, Any]:
    """Uploads the parts, and returns the arguments that complete the upload."""
    target = {"Bucket": bucket, "Key": "k"}
    target["UploadId"] = s3.create_multipart_upload(**target, **KEY, **options)["UploadId"]
    parts = [
        {"PartNumber": number, "ETag": s3.upload_part(**target, **KEY, PartNumber=number, Body=content)["ETag"]}
        for number, content in enumerate(contents, 1)
    ]
    return {**target, "MultipartUpload": {"Parts": parts}}


def test_an_upload_completes_without_the_key(s3: Client, bucket: str) -> None:
    s3.complete_multipart_upload(**upload(s3, bucket, CONTENTS))
    assert read(s3, bucket, "k", **KEY) == b"".join(CONTENTS)
    assert read(s3, bucket, "k", PartNumber=2, **KEY) == b"last"
    refused(s3.get_object, 400, "InvalidRequest", Bucket=bucket, Key="k")
    source_key = {f"CopySource{name}": value for name, value in KEY.items()}
    s3.copy_object(Bucket=bucket, Key="copy", CopySource=f"{bucket}/k", **source_key)
    assert read(s3, bucket, "copy") == b"".join(CONTENTS)


@pytest.mark.skipif(IS_REMOTE, reason="a remote store assigns the ETag by which a repetition is recognized")
def test_a_completion_without_the_key_can_be_repeated(s3: Client, bucket: str) -> None:
    condition = {"Null": {"s3:x-amz-server-side-encryption-customer-algorithm": "true"}}
    deny = {"Effect": "Deny", "Principal": "*", "Action": "s3:PutObject", "Resource": f"arn:aws:s3:::{bucket}/*"}
    s3.put_bucket_policy(Bucket=bucket, Policy=policy(deny | {"Condition": condition}))
    arguments = upload(s3, bucket, [b"x"])
    first, second = (s3.complete_multipart_upload(**arguments)["ETag"] for _ in range(2))
    assert first == second
    s3.delete_bucket_policy(Bucket=bucket)
    other = {"MultipartUpload": {"Parts": [{"PartNumber": 1, "ETag": "0" * 32}]}}
    refused(s3.complete_multipart_upload, 404, "NoSuchUpload", **arguments | other)


def test_what_cannot_be_verified_without_the_key_is_refused(s3: Client, bucket: str) -> None:
    refused(
        s3.complete_multipart_upload, 400, "InvalidRequest", **upload(s3, bucket, [b"x"], ChecksumAlgorithm="CRC32")
    )
    arguments = upload(s3, bucket, [b"x"])
    for wrong in (customer_key(os.urandom(32)), {"ChecksumCRC64NVME": "AAAAAAAAAAA="}, {"MpuObjectSize": 2}):
        refused(s3.complete_multipart_upload, 400, "InvalidRequest", **arguments, **wrong)
    arguments["MultipartUpload"]["Parts"][0]["ChecksumCRC32"] = "jNwWgw=="
    refused(s3.complete_multipart_upload, 400, "InvalidRequest", ".* Send the encryption parameters.*", **arguments)
    s3.complete_multipart_upload(**arguments, **KEY)
    assert read(s3, bucket, "k", **KEY) == b"x"
