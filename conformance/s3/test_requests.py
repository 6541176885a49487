"""The gateway acts on the whole request, or refuses it and changes nothing."""

import base64
import hashlib
import io

import people
import pytest
from botocore.exceptions import ClientError
from buckets import REGION, TRANSFER, Client, client, fresh_account, of, read, refused
from test_bad_input import raw
from test_forms import HTTP


@pytest.mark.parametrize(
    ("method", "query", "headers", "status"),
    [
        ("PUT", "?partNumber=1", {}, 400),
        ("PUT", "?uploadId=1", {}, 400),
        ("PUT", "?versionId=1", {}, 400),
        ("PUT", "?attributes", {}, 405),
        ("PUT", "?x-amz-copy-source=nothing", {}, 400),
        ("PUT", "", {"content_range": "bytes 0-0/7"}, 501),
        ("PUT", "", {"x_amz_copy_source_range": "bytes=0-1"}, 501),
        ("PUT", "", {"x_amz_storage_class": "COLD"}, 400),
        ("PUT", "", {"x_amz_trailer": "x-amz-checksum-crc32"}, 400),
        ("PUT", "", {"x_amz_server_side_encryption": "äws:kms"}, 400),
        ("DELETE", "?uploads", {}, 405),
        ("DELETE", "?versionId=", {}, 400),
        ("DELETE", "", {"if_unmodified_since": "Mon, 01 Jan 2001 00:00:00 GMT"}, 501),
        ("DELETE", "", {"x_amz_expected_bucket_owner": "ä"}, 400),
    ],
)
def test_a_request_is_not_taken_for_a_simpler_one(
    s3: Client, account: str, bucket: str, method: str, query: str, headers: dict[str, str], status: int
) -> None:
    s3.put_object(Bucket=bucket, Key="k", Body=b"content")
    assert raw(account, method, f"/{bucket}/k{query}", b"", None, **headers)[0] == status
    assert read(s3, bucket, "k") == b"content"


def test_inputs_that_mean_nothing_to_s3_are_accepted(s3: Client, account: str, bucket: str) -> None:
    assert raw(account, "PUT", f"/{bucket}/k?_=1&x-id=PutObject", b"x", x_amz_user_agent="ä", x_trace="1")[0] == 200
    assert raw(account, "GET", f"/{bucket}/k?nocache&v=2") == (200, "x")
    assert read(s3, bucket, "k", ExpectedBucketOwner=account) == b"x"


def test_content_encoding_is_stored_as_sent(s3: Client, bucket: str) -> None:
    s3.put_object(Bucket=bucket, Key="k", ContentEncoding="aws-chunked, deflate, gzip")
    assert s3.head_object(Bucket=bucket, Key="k")["ContentEncoding"] == "deflate, gzip"


def test_non_ascii_headers_are_honoured(s3: Client, account: str, bucket: str) -> None:
    s3.put_object(Bucket=bucket, Key="ä", Body=b"source")
    assert raw(account, "PUT", f"/{bucket}/copy", x_amz_copy_source=f"/{bucket}/ä")[0] == 200
    assert read(s3, bucket, "copy") == b"source"
    writer = of(people.User(account, people.allowing("s3:PutObject")).session)
    refused(
        writer.put_object, 403, "AccessDenied", ".*s3:PutObjectTagging.*", Bucket=bucket, Key="k", Tagging="a=b&z=ä"
    )
    s3.put_object(Bucket=bucket, Key="k", Tagging="z=ä")
    assert s3.get_object_tagging(Bucket=bucket, Key="k")["TagSet"] == [{"Key": "z", "Value": "ä"}]


def test_a_refusal_arrives_although_the_body_is_unread(account: str, bucket: str) -> None:
    assert {raw(account, "PUT", f"/{bucket}?website", bytes(2 << 20))[0] for _ in range(10)} == {405}


def test_oversized_names_in_delete_objects_are_refused(s3: Client, bucket: str) -> None:
    s3.put_object(Bucket=bucket, Key="k", Body=b"x")
    for named, code in (
        ({"Key": "a" * 262_145}, "KeyTooLongError"),
        ({"Key": "a", "VersionId": "1" * (2 << 20)}, "InvalidArgument"),
    ):
        refused(s3.delete_objects, 400, code, Bucket=bucket, Delete={"Objects": [{"Key": "k"}, named]})
    assert read(s3, bucket, "k") == b"x"


def test_refusals_name_the_region(s3: Client, bucket: str) -> None:
    stranger = client(fresh_account())
    for call, arguments in (
        (stranger.head_bucket, {}),
        (s3.delete_bucket_lifecycle, {}),
        (stranger.list_objects_v2, {}),
        (s3.head_object, {"Key": "k"}),
    ):
        with pytest.raises(ClientError) as caught:
            call(Bucket=bucket, **arguments)
        assert caught.value.response["ResponseMetadata"]["HTTPHeaders"]["x-amz-bucket-region"] == REGION


def test_the_etag_of_a_kms_object_is_never_its_md5(s3: Client, bucket: str) -> None:
    md5 = hashlib.md5(b"secret").digest()
    sent = base64.b64encode(md5).decode()
    put = s3.put_object(Bucket=bucket, Key="k", Body=b"secret", ContentMD5=sent, ServerSideEncryption="aws:kms")
    assert md5.hex() not in put["ETag"]


def test_a_version_2_url_serves_only_the_signed_request(s3: Client, account: str, bucket: str) -> None:
    s3.put_object(Bucket=bucket, Key="k", Body=b"content")
    presign = client(account, signature_version="s3").generate_presigned_url
    target = {"Bucket": bucket, "Key": "k"}
    get, listing = presign("get_object", target), presign("list_objects", {"Bucket": bucket})
    version = presign("get_object", target | {"ResponseContentType": "a", "VersionId": "null"})
    swallowed = version.replace("versionId=null&", "").replace("type=a", "type=a%26versionId%3Dnull")
    for url, status in (
        (get, 200),
        (listing, 200),
        (version, 200),
        (f"{get}&%76ersionId=null", 403),
        (f"{get}&%74agging", 403),
        (f"{listing}&%76ersions", 403),
        (f"{listing}&publicAccessBlock", 400),
        (swallowed, 400),
    ):
        assert HTTP.request("GET", url).status == status, url


def test_inputs_that_restate_the_default_are_accepted(s3: Client, account: str, bucket: str) -> None:
    assert (
        raw(account, "PUT", f"/{bucket}/k", b"x", content_range="bytes 0-0/1", x_amz_storage_class="standard")[0] == 200
    )
    s3.put_object_acl(Bucket=bucket, Key="k", ACL="bucket-owner-full-control")
    refused(s3.put_object_acl, 400, "AccessControlListNotSupported", Bucket=bucket, Key="k", ACL="public-read")


@pytest.mark.parametrize("header", [{"if_none_match": "*"}, {"if_match": "other"}])
def test_completion_evaluates_the_preconditions_of_its_upload(
    s3: Client, account: str, bucket: str, header: dict[str, str]
) -> None:
    s3.put_object(Bucket=bucket, Key="k", Body=b"content")
    assert raw(account, "POST", f"/{bucket}/k?uploads", b"", None, **header)[0] == 200
    upload_id = s3.list_multipart_uploads(Bucket=bucket)["Uploads"][0]["UploadId"]
    assert raw(account, "PUT", f"/{bucket}/k?partNumber=1&uploadId={upload_id}", b"part", None, **header)[0] == 200
    upload = {"Bucket": bucket, "Key": "k", "UploadId": upload_id}
    parts = [{"PartNumber": 1, "ETag": s3.list_parts(**upload)["Parts"][0]["ETag"]}]
    refused(s3.complete_multipart_upload, 412, "PreconditionFailed", **upload, MultipartUpload={"Parts": parts})
    assert read(s3, bucket, "k") == b"content"


@pytest.mark.long
def test_a_part_is_read_with_its_checksum(s3: Client, bucket: str) -> None:
    content = io.BytesIO(bytes(8 << 20) + b"end")
    s3.upload_fileobj(content, bucket, "k", ExtraArgs={"ChecksumAlgorithm": "SHA256"}, Config=TRANSFER)
    part = s3.get_object(Bucket=bucket, Key="k", PartNumber=2, ChecksumMode="ENABLED")
    assert base64.b64decode(part["ChecksumSHA256"]) == hashlib.sha256(b"end").digest()


def test_the_digest_of_an_empty_document_is_verified(s3: Client, bucket: str) -> None:
    s3.put_object(Bucket=bucket, Key="k", Body=b"")
    request = {"Bucket": bucket, "Key": "k", "ACL": "bucket-owner-full-control"}
    empty, other = (base64.b64encode(hashlib.md5(content).digest()).decode() for content in (b"", b"lost"))
    refused(s3.put_object_acl, 400, "BadDigest", **request, ContentMD5=other)
    s3.put_object_acl(**request, ContentMD5=empty)
