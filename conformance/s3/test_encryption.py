"""Which key an object is encrypted with, and what happens without it."""

import base64
import hashlib
import json
import os
import urllib.error
import urllib.request

import buckets
import clients
import people
import pytest
from buckets import Client, read, refused

CUSTOMER = "Requests specifying Server Side Encryption with Customer provided keys "


def customer_key(key: bytes, prefix: str = "") -> dict[str, str]:
    return {
        f"{prefix}SSECustomerAlgorithm": "AES256",
        f"{prefix}SSECustomerKey": base64.b64encode(key).decode(),
        f"{prefix}SSECustomerKeyMD5": base64.b64encode(hashlib.md5(key).digest()).decode(),
    }


def test_a_new_bucket_encrypts_with_keys_of_s3(s3: Client, bucket: str) -> None:
    [rule] = s3.get_bucket_encryption(Bucket=bucket)["ServerSideEncryptionConfiguration"]["Rules"]
    assert rule["ApplyServerSideEncryptionByDefault"] == {"SSEAlgorithm": "AES256"}
    assert rule["BucketKeyEnabled"] is False
    assert s3.put_object(Bucket=bucket, Key="k", Body=b"x")["ServerSideEncryption"] == "AES256"


def test_headers_win_over_the_rule(s3: Client, account: str, bucket: str) -> None:
    of_bucket, of_request = buckets.new_key(account), buckets.new_key(account)
    clients.kms(account).create_alias(AliasName="alias/s3-request", TargetKeyId=of_request)
    buckets.encrypted_by(s3, bucket, of_bucket, with_bucket_key=True)
    put = s3.put_object(Bucket=bucket, Key="a", Body=b"x")
    assert (put["SSEKMSKeyId"], put["BucketKeyEnabled"]) == (of_bucket, True)
    put = s3.put_object(
        Bucket=bucket,
        Key="b",
        Body=b"x",
        ServerSideEncryption="aws:kms",
        SSEKMSKeyId="alias/s3-request",
        BucketKeyEnabled=False,
    )
    assert put["SSEKMSKeyId"] == of_request
    assert "BucketKeyEnabled" not in put
    put = s3.put_object(Bucket=bucket, Key="c", Body=b"x", ServerSideEncryption="AES256")
    assert (put["ServerSideEncryption"], put.get("SSEKMSKeyId")) == ("AES256", None)
    assert [read(s3, bucket, key) for key in "abc"] == [b"x"] * 3
    copied = s3.copy_object(Bucket=bucket, Key="d", CopySource={"Bucket": bucket, "Key": "c"})
    assert copied["SSEKMSKeyId"] == of_bucket


def test_a_key_that_is_none_fails_at_the_first_write(s3: Client, bucket: str) -> None:
    buckets.encrypted_by(s3, bucket, "alias/no-such-key")
    error = refused(s3.put_object, 400, "KMS.NotFoundException", Bucket=bucket, Key="k", Body=b"x")
    assert "alias/no-such-key" in error["Message"]
    refused(s3.head_object, 404, "404", Bucket=bucket, Key="k")
    rule = {"ApplyServerSideEncryptionByDefault": {"SSEAlgorithm": "AES256", "KMSMasterKeyID": "x"}}
    text = "a KMSMasterKeyID is not applicable if the default sse algorithm is not aws:kms or aws:kms:dsse"
    refused(
        s3.put_bucket_encryption,
        400,
        "InvalidArgument",
        text,
        Bucket=bucket,
        ServerSideEncryptionConfiguration={"Rules": [rule]},
    )


def test_without_a_key_it_is_the_accounts_own(s3: Client, account: str, bucket: str) -> None:
    arn = s3.put_object(Bucket=bucket, Key="k", Body=b"x", ServerSideEncryption="aws:kms")["SSEKMSKeyId"]
    known = clients.kms(account).describe_key(KeyId="alias/aws/s3")["KeyMetadata"]
    assert (known["Arn"], known["KeyManager"]) == (arn, "AWS")
    assert read(s3, bucket, "k") == b"x"


def test_the_context_of_a_request_is_recorded_with_the_object(s3: Client, account: str, bucket: str) -> None:
    key = buckets.new_key(account)
    context = base64.b64encode(json.dumps({"tenant": "7"}).encode()).decode()
    s3.put_object(
        Bucket=bucket,
        Key="k",
        Body=b"x",
        ServerSideEncryption="aws:kms",
        SSEKMSKeyId=key,
        SSEKMSEncryptionContext=context,
    )
    trail = clients.of_session(clients.session(account), "cloudtrail")
    found = trail.lookup_events(LookupAttributes=[{"AttributeKey": "ResourceName", "AttributeValue": key}])["Events"]
    made = [json.loads(event["CloudTrailEvent"]) for event in found if event["EventName"] == "GenerateDataKey"]
    arn = f"arn:aws:s3:::{bucket}/k"
    assert [event["requestParameters"]["encryptionContext"] for event in made] == [{"aws:s3:arn": arn, "tenant": "7"}]


@pytest.mark.long
def test_a_bucket_key_asks_kms_once(s3: Client, account: str, bucket: str) -> None:
    key = buckets.new_key(account)
    buckets.encrypted_by(s3, bucket, key, with_bucket_key=True)
    for number in range(10):
        s3.put_object(Bucket=bucket, Key=f"k{number}", Body=b"x")
        assert read(s3, bucket, f"k{number}") == b"x"
    trail = clients.of_session(clients.session(account), "cloudtrail")
    found = trail.lookup_events(LookupAttributes=[{"AttributeKey": "ResourceName", "AttributeValue": key}])["Events"]
    events = [json.loads(event["CloudTrailEvent"]) for event in found]
    used = [event for event in events if event["eventName"] in ("GenerateDataKey", "Decrypt")]
    assert len(used) <= 2
    contexts = [event["requestParameters"]["encryptionContext"] for event in used]
    assert all(context == {"aws:s3:arn": f"arn:aws:s3:::{bucket}"} for context in contexts)


def test_a_bucket_key_follows_its_alias_at_once(s3: Client, account: str, bucket: str) -> None:
    kms, alias = clients.kms(account), f"alias/{bucket}"
    kms.create_alias(AliasName=alias, TargetKeyId=buckets.new_key(account))
    buckets.encrypted_by(s3, bucket, alias, with_bucket_key=True)
    for key in (buckets.new_key(account), buckets.new_key(account)):
        kms.update_alias(AliasName=alias, TargetKeyId=key)
        assert s3.put_object(Bucket=bucket, Key="k")["SSEKMSKeyId"] == key
        named = s3.put_object(Bucket=bucket, Key="k", ServerSideEncryption="aws:kms", SSEKMSKeyId=alias)
        assert (named["SSEKMSKeyId"], named["BucketKeyEnabled"]) == (key, True)


def test_rights_that_end_close_a_bucket_key_at_once(s3: Client, account: str, bucket: str) -> None:
    key = buckets.new_key(account)
    buckets.encrypted_by(s3, bucket, key, with_bucket_key=True)
    s3.put_object(Bucket=bucket, Key="k", Body=b"x")
    reader = people.User(account, people.allowing("s3:*", "kms:*"))
    theirs = buckets.of(reader.session)
    assert read(theirs, bucket, "k") == b"x"
    reader.iam.put_user_policy(
        UserName=reader.name,
        PolicyName="p",
        PolicyDocument=json.dumps(people.allowing("s3:*")),
    )
    refused(theirs.get_object, 403, "AccessDenied", Bucket=bucket, Key="k")
    refused(theirs.put_object, 403, "AccessDenied", Bucket=bucket, Key="k", Body=b"y")
    assert read(s3, bucket, "k") == b"x"


def test_customers_keys(s3: Client, bucket: str) -> None:
    key, other = os.urandom(32), os.urandom(32)
    put = s3.put_object(Bucket=bucket, Key="k", Body=b"mine", **customer_key(key))
    assert (put["SSECustomerAlgorithm"], put["SSECustomerKeyMD5"]) == ("AES256", customer_key(key)["SSECustomerKeyMD5"])
    assert read(s3, bucket, "k", **customer_key(key)) == b"mine"
    text = (
        "The object was stored using a form of Server Side Encryption\\. "
        "The correct parameters must be provided to retrieve the object\\."
    )
    refused(s3.get_object, 400, "InvalidRequest", text, Bucket=bucket, Key="k")
    text = f"{CUSTOMER}must provide the correct secret key\\."
    refused(s3.get_object, 403, "AccessDenied", text, Bucket=bucket, Key="k", **customer_key(other))
    s3.put_object(Bucket=bucket, Key="plain", Body=b"x")
    text = "The encryption parameters are not applicable to this object\\."
    refused(s3.get_object, 400, "InvalidRequest", text, Bucket=bucket, Key="plain", **customer_key(key))
    source = {"Bucket": bucket, "Key": "k"}
    s3.copy_object(
        Bucket=bucket,
        Key="copy",
        CopySource=source,
        **customer_key(key, "CopySource"),
        **customer_key(other),
    )
    assert read(s3, bucket, "copy", **customer_key(other)) == b"mine"


@pytest.mark.parametrize("change", [{"SSECustomerAlgorithm": "AES128"}, {"SSECustomerKeyMD5": "AAAA"}])
def test_wrong_customers_keys(s3: Client, bucket: str, change: dict[str, str]) -> None:
    code = {"SSECustomerAlgorithm": "InvalidEncryptionAlgorithmError", "SSECustomerKeyMD5": "InvalidArgument"}
    wrong = customer_key(os.urandom(32)) | change
    refused(s3.put_object, 400, code[next(iter(change))], Bucket=bucket, Key="k", Body=b"x", **wrong)


def test_parts_need_the_customers_key(s3: Client, bucket: str) -> None:
    key, other = os.urandom(32), os.urandom(32)
    upload = s3.create_multipart_upload(Bucket=bucket, Key="k", **customer_key(key))["UploadId"]
    part = {"Bucket": bucket, "Key": "k", "UploadId": upload, "PartNumber": 1, "Body": b"x"}
    text = (
        "The multipart upload initiate requested encryption\\. "
        "Subsequent part requests must include the appropriate encryption parameters\\."
    )
    refused(s3.upload_part, 400, "InvalidRequest", text, **part)
    text = "The provided encryption parameters did not match the ones used originally\\."
    refused(s3.upload_part, 400, "InvalidRequest", text, **part, **customer_key(other))
    etag = s3.upload_part(**part, **customer_key(key))["ETag"]
    parts = {"Parts": [{"PartNumber": 1, "ETag": etag}]}
    s3.complete_multipart_upload(Bucket=bucket, Key="k", UploadId=upload, MultipartUpload=parts, **customer_key(key))
    assert read(s3, bucket, "k", **customer_key(key)) == b"x"


def test_a_copy_or_an_update_changes_the_key(s3: Client, account: str, bucket: str) -> None:
    old, new = buckets.new_key(account), buckets.new_key(account)
    for key in ("copied", "updated"):
        s3.put_object(Bucket=bucket, Key=key, Body=b"x", ServerSideEncryption="aws:kms", SSEKMSKeyId=old)
    source = {"Bucket": bucket, "Key": "copied"}
    s3.copy_object(Bucket=bucket, Key="copied", CopySource=source, ServerSideEncryption="aws:kms", SSEKMSKeyId=new)
    etag = s3.head_object(Bucket=bucket, Key="updated")["ETag"]
    s3.update_object_encryption(Bucket=bucket, Key="updated", ObjectEncryption={"SSEKMS": {"KMSKeyArn": new}})
    clients.kms(account).disable_key(KeyId=old)
    for key in ("copied", "updated"):
        assert read(s3, bucket, key) == b"x"
        assert s3.head_object(Bucket=bucket, Key=key)["SSEKMSKeyId"] == new
    if not buckets.IS_REMOTE:
        assert s3.head_object(Bucket=bucket, Key="updated")["ETag"] == etag


def test_a_link_opens_a_kms_object_only_if_it_is_signed_by_version_4(s3: Client, account: str, bucket: str) -> None:
    s3.put_object(Bucket=bucket, Key="k", Body=b"linked", ServerSideEncryption="aws:kms")

    def link(version: str) -> str:
        signer = buckets.client(account, signature_version=version)
        made: str = signer.generate_presigned_url("get_object", {"Bucket": bucket, "Key": "k"}, ExpiresIn=60)
        return made

    with urllib.request.urlopen(link("s3v4")) as answer:
        assert answer.read() == b"linked"
    with pytest.raises(urllib.error.HTTPError) as caught:
        urllib.request.urlopen(link("s3"))
    assert caught.value.code == 400
    assert b"require AWS Signature Version 4" in caught.value.read()
