"""Objects that come in parts."""

import base64
import hashlib
import io
import os
import zlib
from typing import Any

import buckets
import pytest
from buckets import Client, read, refused

MIB = 1 << 20


def begin(s3: Client, bucket: str, key: str, **arguments: str) -> dict[str, str]:
    upload = s3.create_multipart_upload(Bucket=bucket, Key=key, **arguments)["UploadId"]
    return {"Bucket": bucket, "Key": key, "UploadId": upload}


def test_parts_come_in_any_order_and_again(s3: Client, bucket: str) -> None:
    upload = begin(s3, bucket, "k", ContentType="text/plain")
    parts = {1: os.urandom(5 * MIB), 3: os.urandom(5 * MIB + 1), 7: b"end"}
    etags = {}
    s3.upload_part(**upload, PartNumber=3, Body=b"replaced later")
    for number in (7, 3, 1):
        etags[number] = s3.upload_part(**upload, PartNumber=number, Body=parts[number])["ETag"]
    listed = s3.list_parts(**upload)["Parts"]
    assert [(part["PartNumber"], part["Size"], part["ETag"]) for part in listed] == [
        (number, len(parts[number]), etags[number]) for number in (1, 3, 7)
    ]
    assert [one["UploadId"] for one in s3.list_multipart_uploads(Bucket=bucket)["Uploads"]] == [upload["UploadId"]]
    refused(s3.get_object, 404, "NoSuchKey", Bucket=bucket, Key="k")
    wanted = [{"PartNumber": number, "ETag": etags[number]} for number in (1, 3, 7)]
    done = s3.complete_multipart_upload(**upload, MultipartUpload={"Parts": wanted})
    assert done["ETag"].endswith('-3"')
    whole = parts[1] + parts[3] + parts[7]
    got = s3.get_object(Bucket=bucket, Key="k")
    assert (got["ContentLength"], got["ContentType"]) == (len(whole), "text/plain")
    assert hashlib.sha256(got["Body"].read()).digest() == hashlib.sha256(whole).digest()
    across = f"bytes={5 * MIB - 3}-{5 * MIB + 3}"
    assert read(s3, bucket, "k", Range=across) == whole[5 * MIB - 3 : 5 * MIB + 4]
    [entry] = s3.list_objects_v2(Bucket=bucket)["Contents"]
    assert entry["Size"] == len(whole)
    assert "Uploads" not in s3.list_multipart_uploads(Bucket=bucket)
    # Who got no answer asks again.
    again = s3.complete_multipart_upload(**upload, MultipartUpload={"Parts": wanted})
    assert {name: again[name] for name in ("ETag", "Key", "Location")} == {
        name: done[name] for name in ("ETag", "Key", "Location")
    }


def test_wrong_lists_are_refused(s3: Client, bucket: str) -> None:
    upload = begin(s3, bucket, "k")
    small = s3.upload_part(**upload, PartNumber=1, Body=b"small")["ETag"]
    last = s3.upload_part(**upload, PartNumber=2, Body=b"last")["ETag"]
    parts = [{"PartNumber": 1, "ETag": small}, {"PartNumber": 2, "ETag": last}]
    complete = s3.complete_multipart_upload
    refused(complete, 400, "EntityTooSmall", **upload, MultipartUpload={"Parts": parts})
    refused(complete, 400, "InvalidPartOrder", **upload, MultipartUpload={"Parts": parts[::-1]})
    other = [{"PartNumber": 1, "ETag": last}]
    refused(complete, 400, "InvalidPart", **upload, MultipartUpload={"Parts": other})
    refused(complete, 400, "InvalidPart", **upload, MultipartUpload={"Parts": [{"PartNumber": 9, "ETag": last}]})
    refused(s3.upload_part, 400, "InvalidArgument", **upload, PartNumber=10_001, Body=b"")
    complete(**upload, MultipartUpload={"Parts": parts[:1]})
    assert read(s3, bucket, "k") == b"small"


def test_an_aborted_upload_is_gone(s3: Client, bucket: str) -> None:
    upload = begin(s3, bucket, "k")
    s3.upload_part(**upload, PartNumber=1, Body=b"x")
    s3.abort_multipart_upload(**upload)
    refused(s3.upload_part, 404, "NoSuchUpload", **upload, PartNumber=2, Body=b"x")
    refused(s3.abort_multipart_upload, 404, "NoSuchUpload", **upload)
    refused(s3.get_object, 404, "NoSuchKey", Bucket=bucket, Key="k")


@pytest.mark.long
def test_parts_are_copied(s3: Client, bucket: str) -> None:
    content = os.urandom(6 * MIB)
    s3.put_object(Bucket=bucket, Key="source", Body=content)
    upload = begin(s3, bucket, "k")
    source = {"Bucket": bucket, "Key": "source"}
    first = s3.upload_part_copy(**upload, PartNumber=1, CopySource=source, CopySourceRange=f"bytes=0-{5 * MIB - 1}")
    last = s3.upload_part_copy(
        **upload, PartNumber=2, CopySource=source, CopySourceRange=f"bytes={5 * MIB}-{6 * MIB - 1}"
    )
    etags = [one["CopyPartResult"]["ETag"] for one in (first, last)]
    parts = [{"PartNumber": number, "ETag": etag} for number, etag in enumerate(etags, 1)]
    s3.complete_multipart_upload(**upload, MultipartUpload={"Parts": parts})
    assert read(s3, bucket, "k") == content


@pytest.mark.long
def test_boto3_moves_large_files(s3: Client, bucket: str) -> None:
    content = os.urandom(20 * MIB + 17)
    s3.upload_fileobj(io.BytesIO(content), bucket, "large", Config=buckets.TRANSFER)
    back = io.BytesIO()
    s3.download_fileobj(bucket, "large", back, Config=buckets.TRANSFER)
    assert back.getvalue() == content


def test_an_upload_is_encrypted_as_it_began(s3: Client, account: str, bucket: str) -> None:
    key = buckets.new_key(account)
    buckets.encrypted_by(s3, bucket, key)
    upload = begin(s3, bucket, "k")
    s3.delete_bucket_encryption(Bucket=bucket)
    etag = s3.upload_part(**upload, PartNumber=1, Body=b"x")["ETag"]
    done = s3.complete_multipart_upload(**upload, MultipartUpload={"Parts": [{"PartNumber": 1, "ETag": etag}]})
    assert (done["ServerSideEncryption"], done["SSEKMSKeyId"]) == ("aws:kms", key)
    assert read(s3, bucket, "k") == b"x"


def checksum(algorithm: str, content: bytes) -> dict[str, str]:
    digest = zlib.crc32(content).to_bytes(4) if algorithm == "CRC32" else hashlib.new(algorithm, content).digest()
    return {f"Checksum{algorithm}": base64.b64encode(digest).decode()}


@pytest.mark.parametrize("is_chosen", [False, True])
@pytest.mark.parametrize(("algorithm", "other"), [("CRC32", "SHA1"), ("SHA256", "CRC32"), ("SHA512", "SHA256")])
def test_listed_part_checksums_are_verified(
    s3: Client, bucket: str, algorithm: str, other: str, is_chosen: bool
) -> None:
    upload = begin(s3, bucket, "k", **({"ChecksumAlgorithm": algorithm} if is_chosen else {}))
    etag = s3.upload_part(**upload, PartNumber=1, Body=b"part", **checksum(algorithm, b"part"))["ETag"]
    part = {"PartNumber": 1, "ETag": etag}
    for wrong in (checksum(algorithm, b"else"), checksum(other, b"else"), {"ChecksumCRC64NVME": "AAAAAAAAAAA="}):
        parts = {"Parts": [part | wrong]}
        error = refused(s3.complete_multipart_upload, 400, "InvalidPart", **upload, MultipartUpload=parts)
        assert error["PartNumber"] == "1"
    refused(s3.get_object, 404, "NoSuchKey", Bucket=bucket, Key="k")
    s3.complete_multipart_upload(**upload, MultipartUpload={"Parts": [part | checksum(algorithm, b"part")]})
    assert read(s3, bucket, "k", ChecksumMode="ENABLED") == b"part"


def test_a_copied_part_has_no_checksum_of_the_client(s3: Client, bucket: str) -> None:
    s3.put_object(Bucket=bucket, Key="source", Body=b"part")
    upload = begin(s3, bucket, "k")
    result = s3.upload_part_copy(**upload, PartNumber=1, CopySource=f"{bucket}/source")["CopyPartResult"]
    part = {"PartNumber": 1, "ETag": result["ETag"]}
    wrong = {"Parts": [part | checksum("CRC32", b"else")]}
    refused(s3.complete_multipart_upload, 400, "InvalidPart", **upload, MultipartUpload=wrong)
    right = {"Parts": [part | {"ChecksumCRC64NVME": result["ChecksumCRC64NVME"]}]}
    s3.complete_multipart_upload(**upload, MultipartUpload=right)


def test_a_repeated_completion_must_list_the_same_parts(s3: Client, bucket: str) -> None:
    upload = begin(s3, bucket, "k", ChecksumAlgorithm="CRC32")
    etag = s3.upload_part(**upload, PartNumber=1, Body=b"part")["ETag"]
    part = {"PartNumber": 1, "ETag": etag} | checksum("CRC32", b"part")
    for _ in range(2):
        s3.complete_multipart_upload(**upload, MultipartUpload={"Parts": [part]})
    others: list[dict[str, Any]] = [{"PartNumber": 2}, checksum("CRC32", b"else")]
    # The ETag that a remote store gives the object does not identify the parts.
    others += [] if buckets.IS_REMOTE else [{"ETag": hashlib.md5(b"else").hexdigest()}]
    for other in others:
        refused(s3.complete_multipart_upload, 404, "NoSuchUpload", **upload, MultipartUpload={"Parts": [part | other]})
