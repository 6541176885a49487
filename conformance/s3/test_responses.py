"""Statuses, error codes and checksums that programs rely on."""

import base64
import hashlib
import re
from collections.abc import Callable
from typing import Any

import boto3
import people
import pytest
from buckets import REGION, Client, of, policy, read, refused
from test_bad_input import raw
from test_encryption import customer_key
from test_forms import HTTP


def test_policies_and_tags_are_stored_without_content(s3: Client, account: str, bucket: str) -> None:
    allow = {"Effect": "Allow", "Principal": {"AWS": account}, "Action": "s3:*", "Resource": f"arn:aws:s3:::{bucket}"}
    for response in (
        s3.put_bucket_policy(Bucket=bucket, Policy=policy(allow)),
        s3.put_bucket_tagging(Bucket=bucket, Tagging={"TagSet": [{"Key": "a", "Value": "b"}]}),
    ):
        assert response["ResponseMetadata"]["HTTPStatusCode"] == 204


def test_requests_fail_with_the_documented_codes(account: str, bucket: str) -> None:
    assert raw(account, "PUT", f"/{bucket}/k", b"x")[0] == 200
    no_key = b"<Tagging><TagSet><Tag><Key></Key><Value>a</Value></Tag></TagSet></Tagging>"
    tags = "&".join(f"{number}=a" for number in range(11))
    cases: list[tuple[str, str, bytes, dict[str, str], int, str]] = [
        ("GET", "/k?partNumber=2", b"", {}, 416, "InvalidPartNumber"),
        ("GET", "/k", b"", {"x_amz_expected_bucket_owner": "1234"}, 400, "InvalidBucketOwnerAWSAccountID"),
        ("GET", "?acl", b"", {"x_amz_expected_bucket_owner": "me"}, 400, "InvalidBucketOwnerAWSAccountID"),
        ("PUT", "/k", b"x", {"x_amz_tagging": tags}, 400, "BadRequest"),
        ("PUT", "/k", b"x", {"x_amz_website_redirect_location": "index.html"}, 400, "InvalidRedirectLocation"),
        ("PUT", "?tagging", no_key, {}, 400, "InvalidTag"),
        ("PUT", "?encryption", b"", {}, 400, "MissingRequestBodyError"),
        ("PUT", "?policy", b"", {}, 400, "MalformedPolicy"),
        ("PUT", "?versioning", b"<VersioningConfiguration/>", {}, 400, "IllegalVersioningConfigurationException"),
        ("POST", "", b"a=b", {"content_type": "text/plain"}, 412, "RequestIsNotMultiPartContent"),
    ]
    for method, target, body, headers, status, code in cases:
        found, text = raw(account, method, f"/{bucket}{target}", body, None, **headers)
        assert (found, re.findall("<Code>(.*)</Code>", text)) == (status, [code]), (method, target)


def test_the_id_of_a_cors_rule_is_limited(s3: Client, bucket: str) -> None:
    rule = {"AllowedMethods": ["GET"], "AllowedOrigins": ["*"]}
    longest, too_long = ({"CORSRules": [{**rule, "ID": "é" * length}]} for length in (255, 256))
    s3.put_bucket_cors(Bucket=bucket, CORSConfiguration=longest)
    refused(s3.put_bucket_cors, 400, "InvalidRequest", Bucket=bucket, CORSConfiguration=too_long)


@pytest.mark.parametrize("count", [0, 10_001])
def test_the_page_size_of_buckets_is_limited(s3: Client, count: int) -> None:
    refused(s3.list_buckets, 400, "InvalidArgument", MaxBuckets=count)


@pytest.mark.parametrize(("chosen", "algorithm"), [({}, "SHA256"), ({"ChecksumAlgorithm": "SHA1"}, "SHA1")])
def test_a_copy_of_a_multipart_object_has_a_checksum_of_its_content(
    s3: Client, bucket: str, chosen: dict[str, str], algorithm: str
) -> None:
    upload = {"Bucket": bucket, "Key": "parts"}
    upload["UploadId"] = s3.create_multipart_upload(**upload, ChecksumAlgorithm="SHA256")["UploadId"]
    etag = s3.upload_part(**upload, PartNumber=1, Body=b"content", ChecksumAlgorithm="SHA256")["ETag"]
    s3.complete_multipart_upload(**upload, MultipartUpload={"Parts": [{"PartNumber": 1, "ETag": etag}]})
    copied = s3.copy_object(Bucket=bucket, Key="copy", CopySource=f"{bucket}/parts", **chosen)["CopyObjectResult"]
    expected = base64.b64encode(hashlib.new(algorithm, b"content").digest()).decode()
    for response in (copied, s3.head_object(Bucket=bucket, Key="copy", ChecksumMode="ENABLED")):
        assert (response[f"Checksum{algorithm}"], response["ChecksumType"]) == (expected, "FULL_OBJECT")
    assert read(s3, bucket, "copy") == b"content"


def test_a_missing_key_is_reported_where_the_caller_may_list(
    account: str, bucket: str, new_bucket: Callable[[], str]
) -> None:
    other = new_bucket()
    listing = {"Action": "s3:ListBucket", "Resource": f"arn:aws:s3:::{bucket}"}
    statements: list[dict[str, Any]] = [
        {"Effect": "Allow", "Action": ["s3:GetObject*", "s3:PutObject"], "Resource": "*"},
        {"Effect": "Allow", **listing, "Condition": {"StringLike": {"s3:prefix": "home/*"}}},
        {"Effect": "Deny", **listing, "Condition": {"StringLike": {"s3:prefix": "home/secret/*"}}},
    ]
    theirs = of(people.User(account, {"Version": "2012-10-17", "Statement": statements}).session)
    for name, key, status, code in [
        (bucket, "home/a", 404, "NoSuchKey"),
        (bucket, "home", 403, "AccessDenied"),
        (bucket, "home/secret/a", 403, "AccessDenied"),
        (other, "home/a", 403, "AccessDenied"),
    ]:
        refused(theirs.head_object, status, str(status), Bucket=name, Key=key)
        for call in (theirs.get_object, theirs.get_object_tagging):
            refused(call, status, code, Bucket=name, Key=key)
        refused(theirs.copy_object, status, code, Bucket=bucket, Key="home/copy", CopySource=f"{name}/{key}")
        if status == 403:
            refused(theirs.list_objects_v2, status, code, Bucket=name, Prefix=key)
    # The request's own parameter must not stand in for the key.
    url = theirs.generate_presigned_url("get_object", {"Bucket": bucket, "Key": "elsewhere"})
    assert HTTP.request("GET", f"{url}&prefix=home/a").status == 403


@pytest.fixture
def mistaken(account: str) -> Client:
    session = boto3.Session(aws_access_key_id=account, aws_secret_access_key="wrong", region_name=REGION)
    return of(session, signature_version="s3v4")


def test_a_wrong_signature_shows_the_canonical_request(mistaken: Client, bucket: str) -> None:
    error = refused(mistaken.list_objects_v2, 403, "SignatureDoesNotMatch", Bucket=bucket, Prefix="a b")
    canonical = error["CanonicalRequest"]
    assert canonical.startswith(f"GET\n/{bucket}\nencoding-type=url&list-type=2&prefix=a%20b\n")
    assert error["StringToSign"].endswith(hashlib.sha256(canonical.encode()).hexdigest())


def test_the_canonical_request_hides_secrets(mistaken: Client, bucket: str) -> None:
    key = customer_key(bytes(range(32)))
    error = refused(mistaken.get_object, 403, "SignatureDoesNotMatch", Bucket=bucket, Key="k", **key)
    assert "\nx-amz-server-side-encryption-customer-key:HIDDEN\n" in error["CanonicalRequest"]
    assert key["SSECustomerKey"] not in str(error)
    url = mistaken.generate_presigned_url("list_objects_v2", {"Bucket": bucket})
    body = HTTP.request("GET", f"{url}&x-amz-server-side-encryption-customer-key=SECRET").data.decode()
    assert "x-amz-server-side-encryption-customer-key=HIDDEN" in body
    assert "SECRET" not in body
    url = url.replace("SignedHeaders=host", "SignedHeaders=cookie%3Bhost")
    assert "\ncookie:HIDDEN\n" in HTTP.request("GET", url, headers={"Cookie": "session=SECRET"}).data.decode()


def test_the_string_to_sign_of_version_2_hides_secrets(account: str, bucket: str) -> None:
    session = boto3.Session(aws_access_key_id=account, aws_secret_access_key="wrong", region_name=REGION)
    url = of(session, signature_version="s3").generate_presigned_url("get_object", {"Bucket": bucket, "Key": "k"})
    names = (f"x-amz-server-side-encryption-customer-{name}" for name in ("algorithm", "key", "key-md5"))
    headers = dict(zip(names, customer_key(bytes(range(32))).values(), strict=True))
    body = HTTP.request("GET", url, headers=headers).data.decode()
    assert "\nx-amz-server-side-encryption-customer-key:HIDDEN\n" in body, body
