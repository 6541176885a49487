"""Every Deny applies: condition keys have the values that take effect, and dependent permissions are checked."""

import io
from typing import Any

import people
import pytest
from botocore.exceptions import ClientError
from buckets import TRANSFER, Client, encrypted_by, event, fresh_account, new_key, of, policy, read, refused
from test_bad_input import raw

SSE = "s3:x-amz-server-side-encryption"
SECRET = {"TagSet": [{"Key": "class", "Value": "secret"}]}


def deny(s3: Client, bucket: str, action: str, *conditions: dict[str, Any]) -> None:
    """Replaces the bucket's policy with one Deny for each condition."""
    resources = [f"arn:aws:s3:::{bucket}", f"arn:aws:s3:::{bucket}/*"]
    statement: dict[str, Any] = {"Effect": "Deny", "Principal": "*", "Action": action, "Resource": resources}
    statements = [statement | {"Condition": condition} for condition in conditions] or [statement]
    s3.put_bucket_policy(Bucket=bucket, Policy=policy(*statements))


def user_without(account: str, action: str) -> Client:
    allowed = {"Version": "2012-10-17", "Statement": {"Effect": "Allow", "NotAction": action, "Resource": "*"}}
    return of(people.User(account, allowed).session)


def uploaded(s3: Client, bucket: str, **settings: object) -> dict[str, Any]:
    """Uploads one part, and returns the arguments that complete the upload."""
    upload = {"Bucket": bucket, "Key": "parts"}
    upload["UploadId"] = s3.create_multipart_upload(**upload, **settings)["UploadId"]
    etag = s3.upload_part(**upload, PartNumber=1, Body=b"part")["ETag"]
    return upload | {"MultipartUpload": {"Parts": [{"PartNumber": 1, "ETag": etag}]}}


def test_a_write_once_bucket(s3: Client, bucket: str) -> None:
    deny(
        s3,
        bucket,
        "s3:PutObject",
        {"Null": {"s3:if-none-match": "true"}, "Bool": {"s3:ObjectCreationOperation": "true"}},
    )
    s3.put_object(Bucket=bucket, Key="k", Body=b"first", IfNoneMatch="*")
    refused(s3.put_object, 403, "AccessDenied", Bucket=bucket, Key="k")
    refused(s3.copy_object, 403, "AccessDenied", Bucket=bucket, Key="copy", CopySource=f"{bucket}/k")
    upload = uploaded(s3, bucket)
    refused(s3.complete_multipart_upload, 403, "AccessDenied", **upload)
    s3.complete_multipart_upload(**upload, IfNoneMatch="*")


def test_request_tags_are_the_tags_that_are_stored(s3: Client, bucket: str) -> None:
    s3.put_object(Bucket=bucket, Key="k", Tagging="class=secret")
    deny(s3, bucket, "s3:PutObjectTagging", {"StringEquals": {"s3:RequestObjectTag/class": "secret"}})
    refused(s3.put_object_tagging, 403, "AccessDenied", Bucket=bucket, Key="k", Tagging=SECRET)
    copy = {"Bucket": bucket, "Key": "copy", "CopySource": f"{bucket}/k", "Tagging": "class=open"}
    refused(s3.copy_object, 403, "AccessDenied", **copy)
    s3.copy_object(**copy, TaggingDirective="REPLACE")
    refused(s3.put_object_tagging, 404, "NoSuchKey", Bucket=bucket, Key="missing", Tagging={"TagSet": []})


@pytest.mark.parametrize(
    "condition",
    [
        {"StringEquals": {"s3:authType": "REST-HEADER"}},
        {"StringEquals": {"s3:signatureversion": "AWS4-HMAC-SHA256"}},
        {"NumericGreaterThanEquals": {"s3:signatureAge": "0"}},
        {"Null": {"s3:x-amz-content-sha256": "false"}},
        {"Null": {"s3:ResourceAccount": "false"}},
        {"StringEquals": {"aws:Referer": "https://example.com/ä"}},
        {"StringLike": {"aws:UserAgent": "crawler*"}},
    ],
)
def test_common_keys_apply_to_buckets_and_objects(
    s3: Client, account: str, bucket: str, condition: dict[str, Any]
) -> None:
    def statuses() -> list[int]:
        targets = (f"/{bucket}", f"/{bucket}/k", f"/{bucket}?versioning")
        return [raw(account, "GET", it, referer="https://example.com/ä", user_agent="crawler ä")[0] for it in targets]

    assert statuses() == [200, 404, 200]
    deny(s3, bucket, "s3:*", condition)
    assert statuses() == [403, 403, 403]


@pytest.mark.parametrize(
    ("key", "member", "value"),
    [
        ("s3:x-amz-acl", "ACL", "private"),
        ("s3:x-amz-metadata-directive", "MetadataDirective", "REPLACE"),
        ("s3:x-amz-object-annotation-directive", "AnnotationDirective", "EXCLUDE"),
        ("s3:x-amz-storage-class", "StorageClass", "GLACIER"),
        ("s3:x-amz-website-redirect-location", "WebsiteRedirectLocation", "/elsewhere"),
    ],
)
def test_headers_are_condition_keys(s3: Client, bucket: str, key: str, member: str, value: str) -> None:
    deny(s3, bucket, "s3:PutObject", {"StringEquals": {key: value}})
    s3.put_object(Bucket=bucket, Key="k")
    refused(s3.copy_object, 403, "AccessDenied", Bucket=bucket, Key="c", CopySource=f"{bucket}/k", **{member: value})


def test_no_spelling_of_a_copy_source_evades_a_deny(s3: Client, account: str, bucket: str) -> None:
    for key in ("secret/a", "open/a"):
        s3.put_object(Bucket=bucket, Key=key)
    deny(s3, bucket, "s3:PutObject", {"StringLike": {"s3:x-amz-copy-source": f"{bucket}/secret/*"}})
    for source in (f"{bucket}/secret/a", f"/{bucket}/secret/a", f"{bucket}%2F%73ecret/a"):
        assert raw(account, "PUT", f"/{bucket}/copy", x_amz_copy_source=source)[0] == 403
    deny(s3, bucket, "s3:PutObject", {"StringNotLike": {"s3:x-amz-copy-source": f"/{bucket}/open/*"}})
    assert raw(account, "PUT", f"/{bucket}/copy", x_amz_copy_source=f"/{bucket}/open/a")[0] == 200


def test_deletions_are_decided_alike_one_by_one_and_together(s3: Client, bucket: str) -> None:
    etag = s3.put_object(Bucket=bucket, Key="k")["ETag"]
    deny(s3, bucket, "s3:DeleteObject", {"Null": {"s3:if-match": "true"}})
    for named in ({"Key": "k"}, {"Key": "k", "VersionId": "null"}):
        refused(s3.delete_object, 403, "AccessDenied", Bucket=bucket, **named)
        assert s3.delete_objects(Bucket=bucket, Delete={"Objects": [named]})["Errors"][0]["Code"] == "AccessDenied"
    objects = [{"Key": str(number)} for number in range(120)] + [{"Key": "k", "ETag": etag}]
    assert s3.delete_objects(Bucket=bucket, Delete={"Objects": objects})["Deleted"] == [{"Key": "k"}]


def test_the_null_version_evades_no_deny(s3: Client, bucket: str) -> None:
    s3.put_object(Bucket=bucket, Key="k")
    version = {"Bucket": bucket, "Key": "k", "VersionId": "null"}
    deny(s3, bucket, "s3:GetObject")
    refused(s3.get_object, 403, "AccessDenied", **version)
    refused(s3.copy_object, 403, "AccessDenied", Bucket=bucket, Key="copy", CopySource=version)
    deny(s3, bucket, "s3:PutObjectTagging")
    refused(s3.put_object_tagging, 403, "AccessDenied", **version, Tagging=SECRET)
    assert read(s3, bucket, "k", VersionId="null") == b""


def test_dependent_permissions(s3: Client, account: str, bucket: str) -> None:
    target = {"Bucket": bucket, "Key": "k"}
    etag = s3.put_object(**target, Tagging="a=b", ServerSideEncryption="aws:kms", SSEKMSKeyId=new_key(account))["ETag"]
    copy = {"Bucket": bucket, "Key": "copy", "CopySource": f"{bucket}/k"}
    s3.put_object(Bucket=bucket, Key="sse-s3")
    update = target | {"ObjectEncryption": {"SSEKMS": {"KMSKeyArn": new_key(account)}}}
    for action, method, arguments in (
        ("s3:GetObjectTagging", "copy_object", copy),
        ("s3:PutObjectTagging", "copy_object", copy),
        ("s3:GetObject", "put_object", target | {"IfMatch": etag}),
        ("s3:GetObject", "delete_object", target | {"IfMatch": etag}),
        (
            "s3:PutBucketOwnershipControls",
            "create_bucket",
            {"Bucket": f"{bucket}-2", "ObjectOwnership": "BucketOwnerEnforced"},
        ),
        ("kms:Encrypt", "update_object_encryption", update),
        ("kms:ReEncryptFrom", "update_object_encryption", update),
        ("kms:ReEncryptTo", "update_object_encryption", update),
        ("kms:ReEncryptTo", "update_object_encryption", update | {"Key": "sse-s3"}),
    ):
        refused(getattr(user_without(account, action), method), 403, "AccessDenied", f".*{action} .*", **arguments)
    assert "TagCount" not in user_without(account, "s3:GetObjectTagging").get_object(**target)
    assert s3.get_object(**target)["TagCount"] == 1


def test_a_new_key_is_a_condition_of_update_object_encryption(s3: Client, account: str, bucket: str) -> None:
    s3.put_object(Bucket=bucket, Key="k", ServerSideEncryption="aws:kms")
    foreign = {"SSEKMS": {"KMSKeyArn": new_key(fresh_account())}}
    refused(s3.update_object_encryption, 400, "InvalidRequest", Bucket=bucket, Key="k", ObjectEncryption=foreign)
    for name in ("", "alias/a", f"arn:aws:kms:us-east-1:{account}:alias/a"):
        no_key = {"SSEKMS": {"KMSKeyArn": name}}
        refused(s3.update_object_encryption, 400, "MalformedXML", Bucket=bucket, Key="k", ObjectEncryption=no_key)
    approved, other = ({"SSEKMS": {"KMSKeyArn": new_key(account)}} for _ in range(2))
    deny(
        s3,
        bucket,
        "s3:UpdateObjectEncryption",
        {"StringNotEquals": {f"{SSE}-aws-kms-key-id": approved["SSEKMS"]["KMSKeyArn"]}},
    )
    refused(s3.update_object_encryption, 403, "AccessDenied", Bucket=bucket, Key="k", ObjectEncryption=other)
    s3.update_object_encryption(Bucket=bucket, Key="k", ObjectEncryption=approved)


def test_parts_inherit_the_encryption_of_their_upload(s3: Client, account: str, bucket: str) -> None:
    key, earlier = new_key(account), uploaded(s3, bucket)
    deny(
        s3,
        bucket,
        "s3:PutObject",
        {"StringNotEquals": {SSE: "aws:kms"}},
        {"StringNotEquals": {f"{SSE}-aws-kms-key-id": key}},
    )
    settings = {"ServerSideEncryption": "aws:kms", "SSEKMSKeyId": key}
    s3.upload_fileobj(io.BytesIO(bytes(9 << 20)), bucket, "large", ExtraArgs=dict(settings), Config=TRANSFER)
    s3.copy({"Bucket": bucket, "Key": "large"}, bucket, "copy", ExtraArgs=dict(settings), Config=TRANSFER)
    assert read(s3, bucket, "copy") == bytes(9 << 20)
    refused(s3.complete_multipart_upload, 403, "AccessDenied", **earlier)
    upload = uploaded(s3, bucket, **settings)
    assert s3.complete_multipart_upload(**upload)["ETag"] == s3.complete_multipart_upload(**upload)["ETag"]


def test_policies_see_the_default_key_of_the_bucket(s3: Client, account: str, bucket: str) -> None:
    key, key_id = new_key(account), f"{SSE}-aws-kms-key-id"
    deny(s3, bucket, "s3:PutObject", {"Null": {key_id: "true"}})
    refused(s3.put_object, 403, "AccessDenied", Bucket=bucket, Key="k")
    encrypted_by(s3, bucket, key, with_bucket_key=False)
    assert s3.put_object(Bucket=bucket, Key="k")["SSEKMSKeyId"] == key
    refused(s3.put_object, 403, "AccessDenied", Bucket=bucket, Key="k", ServerSideEncryption="AES256")
    upload, unfinished = uploaded(s3, bucket), uploaded(s3, bucket)
    assert s3.complete_multipart_upload(**upload)["ETag"] == s3.complete_multipart_upload(**upload)["ETag"]

    deny(s3, bucket, "s3:PutObject", {"StringEquals": {key_id: key}})
    refused(s3.put_object, 403, "AccessDenied", Bucket=bucket, Key="k")
    refused(s3.copy_object, 403, "AccessDenied", Bucket=bucket, Key="copy", CopySource=f"{bucket}/k")
    refused(s3.create_multipart_upload, 403, "AccessDenied", Bucket=bucket, Key="k")
    encrypted_by(s3, bucket, new_key(account), with_bucket_key=False)
    s3.put_object(Bucket=bucket, Key="k")
    refused(s3.complete_multipart_upload, 403, "AccessDenied", **unfinished)


def test_parts_do_not_inherit_headers_that_were_never_sent(s3: Client, bucket: str) -> None:
    deny(s3, bucket, "s3:PutObject", {"Null": {SSE: "false"}})
    s3.complete_multipart_upload(**uploaded(s3, bucket))
    assert read(s3, bucket, "parts") == b"part"


def test_a_bucket_key_guards_the_content_only_and_denials_are_audited(s3: Client, account: str, bucket: str) -> None:
    s3.put_object(Bucket=bucket, Key="source", Body=b"x")
    encrypted_by(s3, bucket, new_key(account), with_bucket_key=True)
    user = people.User(account, people.allowing("s3:*", "kms:GenerateDataKey"))
    writer, target = of(user.session), {"Bucket": bucket, "Key": "k"}
    # Writing leaves the bucket key in the gateway's cache.
    writer.put_object(**target, Body=b"content")
    assert writer.head_object(**target)["ContentLength"] == 7
    writer.put_object_tagging(**target, Tagging=SECRET)
    refused(writer.get_object, 403, "AccessDenied", ".*kms:Decrypt.*", **target)
    denial = event(account, "Decrypt", lambda found: found["userIdentity"].get("arn") == user.arn)
    assert denial["errorCode"].startswith("AccessDenied")
    with pytest.raises(ClientError, match="403"):
        writer.head_object(**target, ChecksumMode="ENABLED")
    part = target | {"UploadId": writer.create_multipart_upload(**target)["UploadId"], "PartNumber": 1}
    refused(writer.upload_part_copy, 403, "AccessDenied", ".*kms:Decrypt.*", **part, CopySource=f"{bucket}/source")
    assert writer.list_parts(**target, UploadId=part["UploadId"])["Key"] == "k"
    assert writer.get_object_attributes(**target, ObjectAttributes=["ObjectSize"])["ObjectSize"] == 7
    refused(writer.get_object_attributes, 403, "AccessDenied", **target, ObjectAttributes=["Checksum"])
