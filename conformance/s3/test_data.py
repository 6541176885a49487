"""No request loses data or ignores a precondition. These tests also run on SeaweedFS."""

import base64
import datetime
import hashlib
import threading
import zlib
from concurrent.futures import ThreadPoolExecutor
from typing import Any

import buckets
import histories
import pytest
from botocore.exceptions import ClientError
from buckets import Client, read, refused
from deployment import enable_versioning

MIB = 1 << 20
LONG_AGO = datetime.datetime(2020, 1, 1, tzinfo=datetime.UTC)


def begin(s3: Client, bucket: str, key: str, **options: str) -> dict[str, str]:
    name = {"Bucket": bucket, "Key": key}
    return name | {"UploadId": s3.create_multipart_upload(**name, **options)["UploadId"]}


@pytest.mark.parametrize(
    ("header", "element", "member", "wrong"),
    [
        ("IfMatch", "ETag", "ETag", '"other"'),
        ("IfMatchSize", "Size", "ContentLength", 4),
        ("IfMatchLastModifiedTime", "LastModifiedTime", "LastModified", LONG_AGO),
    ],
)
def test_conditional_deletes(s3: Client, bucket: str, header: str, element: str, member: str, wrong: object) -> None:
    right = {}
    for key in "ab":
        s3.put_object(Bucket=bucket, Key=key, Body=b"abc")
        right[key] = s3.head_object(Bucket=bucket, Key=key)[member]
    refused(s3.delete_object, 412, "PreconditionFailed", Bucket=bucket, Key="a", **{header: wrong})
    objects = [{"Key": "a", element: wrong}, {"Key": "b", element: right["b"]}]
    errors = s3.delete_objects(Bucket=bucket, Delete={"Objects": objects})["Errors"]
    assert [(it["Key"], it["Code"]) for it in errors] == [("a", "PreconditionFailed")]
    assert read(s3, bucket, "a") == b"abc"
    s3.delete_object(Bucket=bucket, Key="a", **{"IfMatch": "*", header: right["a"]})
    assert s3.list_objects_v2(Bucket=bucket)["KeyCount"] == 0


def test_a_deletion_applies_only_to_the_named_version(s3: Client, bucket: str) -> None:
    name = {"Bucket": bucket, "Key": "k"}
    old = s3.put_object(**name, Body=b"old")["ETag"]
    s3.delete_object(**name, VersionId="0" * 32)
    enable_versioning(s3, bucket)
    new = s3.put_object(**name, Body=b"new")["ETag"]
    refused(s3.delete_object, 412, "PreconditionFailed", **name, VersionId="null", IfMatch=new)
    s3.delete_object(**name, VersionId="null", IfMatch=old)
    assert [it["ETag"] for it in s3.list_object_versions(Bucket=bucket)["Versions"]] == [new]


def test_refusals_keep_multipart_uploads(s3: Client, bucket: str) -> None:
    enable_versioning(s3, bucket)
    upload = begin(s3, bucket, "u+ v")
    etag = s3.upload_part(**upload, PartNumber=1, Body=b"part")["ETag"]
    refused(s3.delete_bucket, 403, "AccessDenied", Bucket=bucket, ExpectedBucketOwner="999999999999")
    s3.put_object(Bucket=bucket, Key="k", Body=b"x")
    marker = s3.delete_object(Bucket=bucket, Key="k")["VersionId"]
    refused(s3.get_object, 405, "MethodNotAllowed", Bucket=bucket, Key="k", VersionId=marker)
    refused(s3.delete_bucket, 409, "BucketNotEmpty", Bucket=bucket)
    refused(s3.abort_multipart_upload, 412, "PreconditionFailed", **upload, IfMatchInitiatedTime=LONG_AGO)
    assert [it["ETag"] for it in s3.list_parts(**upload)["Parts"]] == [etag]
    [listed] = s3.list_multipart_uploads(Bucket=bucket)["Uploads"]
    s3.abort_multipart_upload(**upload, IfMatchInitiatedTime=listed["Initiated"])
    refused(s3.list_parts, 404, "NoSuchUpload", **upload)


@pytest.mark.long
def test_versions_can_be_deleted_page_by_page(s3: Client, bucket: str) -> None:
    enable_versioning(s3, bucket)
    written = [s3.put_object(Bucket=bucket, Key=key, Body=b"x")["VersionId"] for key in "bbbbbaaaaa"]
    listed = []
    for page in s3.get_paginator("list_object_versions").paginate(Bucket=bucket, PaginationConfig={"PageSize": 2}):
        listed += [it["VersionId"] for it in page["Versions"]]
        s3.delete_object(Bucket=bucket, Key=page["Versions"][-1]["Key"], VersionId=listed[-1])
    assert listed == written[::-1]


def test_a_marker_does_not_widen_the_prefix(s3: Client, bucket: str) -> None:
    for key in ("a", "private", "public"):
        s3.put_object(Bucket=bucket, Key=key, Body=b"x")
    marker = begin(s3, bucket, "a")["UploadId"]
    begin(s3, bucket, "private")
    query = {"Bucket": bucket, "Prefix": "pub", "KeyMarker": "a"}
    assert [it["Key"] for it in s3.list_object_versions(**query, VersionIdMarker="null")["Versions"]] == ["public"]
    assert "Uploads" not in s3.list_multipart_uploads(**query, UploadIdMarker=marker)


@pytest.mark.parametrize(("algorithm", "kind"), [("CRC32", "FULL_OBJECT"), ("SHA256", "COMPOSITE")])
def test_completion_verifies_checksums(s3: Client, bucket: str, algorithm: str, kind: str) -> None:
    def digest(data: bytes) -> bytes:
        return zlib.crc32(data).to_bytes(4) if algorithm == "CRC32" else hashlib.sha256(data).digest()

    def text(data: bytes) -> str:
        return base64.b64encode(digest(data)).decode()

    member, bodies = f"Checksum{algorithm}", [b"a" * 5 * MIB, b"b"]
    upload = begin(s3, bucket, "k", ChecksumAlgorithm=algorithm, ChecksumType=kind)
    parts = []
    for number, body in enumerate(bodies, 1):
        etag = s3.upload_part(**upload, PartNumber=number, Body=body, ChecksumAlgorithm=algorithm)["ETag"]
        parts.append({"PartNumber": number, "ETag": etag, member: text(body)})
    right = text(b"".join(bodies)) if kind == "FULL_OBJECT" else text(b"".join(map(digest, bodies))) + "-2"
    request: dict[str, Any] = {**upload, "MultipartUpload": {"Parts": parts}}
    cases: list[tuple[str, dict[str, Any]]] = [
        ("BadDigest", {member: text(b"other")}),
        ("BadDigest", {member: right.removesuffix("-2") + "-3"}),
        ("BadDigest", {"ChecksumType": "COMPOSITE" if kind == "FULL_OBJECT" else "FULL_OBJECT"}),
        ("InvalidRequest", {"ChecksumCRC32C": "AAAAAA=="}),
        ("InvalidPart", {"MultipartUpload": {"Parts": [parts[0] | {member: text(b"other")}]}}),
    ]
    for code, wrong in cases:
        refused(s3.complete_multipart_upload, 400, code, **request | wrong)
    assert s3.complete_multipart_upload(**request, **{member: right}, ChecksumType=kind)[member] == right
    assert s3.head_object(Bucket=bucket, Key="k", ChecksumMode="ENABLED")[member] == right


@pytest.mark.long
def test_reads_beside_a_writer_succeed(s3: Client, bucket: str) -> None:
    bodies, done = [b"a" * 20_000, b"b" * 30_000], threading.Event()

    def write() -> None:
        while not done.is_set():
            for body in bodies:
                s3.put_object(Bucket=bucket, Key="k", Body=body)

    s3.put_object(Bucket=bucket, Key="k", Body=bodies[0])
    with ThreadPoolExecutor() as pool:
        writer = pool.submit(write)
        try:
            assert all(read(s3, bucket, "k") in bodies for _ in range(50))
        finally:
            done.set()
        writer.result()


@pytest.mark.long
@pytest.mark.skipif(buckets.IS_REMOTE, reason="programs/test_s3_histories.py runs longer ones")
def test_a_random_history_matches_the_model(s3: Client, bucket: str) -> None:
    statuses = histories.run([s3] * 4, bucket, seed=1, phases=["", "Enabled", "Suspended"], rounds=8)
    assert {200, 204, 412} <= set(statuses)


@pytest.mark.long
@pytest.mark.parametrize("key", ["a/", "a/b", "/a", ".uploads/a", "a.versions/b"])
def test_a_key_is_stored_beside_others_or_refused(s3: Client, bucket: str, key: str) -> None:
    s3.put_object(Bucket=bucket, Key="a", Body=b"kept")
    for call, keys in ((s3.put_object, {"a", key}), (s3.delete_object, {"a"})):
        try:
            call(Bucket=bucket, Key=key)
        except ClientError as error:
            assert buckets.IS_REMOTE and error.response["Error"]["Code"] == "InvalidRequest"
        else:
            assert {it["Key"] for it in s3.list_objects_v2(Bucket=bucket)["Contents"]} == keys
        assert read(s3, bucket, "a") == b"kept"


@pytest.mark.parametrize("alias", ["/secret/x", "./secret/x", "public/../secret/x", "secret//x", "secret\\x"])
def test_another_spelling_of_a_key_reveals_nothing(s3: Client, bucket: str, alias: str) -> None:
    s3.put_object(Bucket=bucket, Key="secret/x", Body=b"x", Tagging="class=secret", Metadata={"a": "b"})
    target = {"Bucket": bucket, "Key": alias}
    for call in (s3.get_object, s3.get_object_tagging, s3.get_object_acl):
        refused(call, 404, "NoSuchKey", **target)
    refused(s3.get_object_attributes, 404, "NoSuchKey", **target, ObjectAttributes=["ObjectSize"])
    refused(s3.head_object, 404, "404", **target, IfNoneMatch="*")
    refused(s3.copy_object, 404, "NoSuchKey", Bucket=bucket, Key="copy", CopySource=target)
    assert s3.list_objects_v2(Bucket=bucket, Prefix=alias[:-1], Delimiter="/")["KeyCount"] == 0


HEADERS = {
    "ContentType": "image/png",
    "ContentEncoding": "gzip",
    "ContentLanguage": "de",
    "CacheControl": "no-store",
    "ContentDisposition": "attachment",
}


def attributes(s3: Client, bucket: str, key: str) -> dict[str, object]:
    head = s3.head_object(Bucket=bucket, Key=key)
    tags = s3.get_object_tagging(Bucket=bucket, Key=key)["TagSet"]
    found = {name: head[name] for name in [*HEADERS, "Metadata"] if name in head}
    return found | {"Tagging": "&".join(f"{tag['Key']}={tag['Value']}" for tag in tags)}


@pytest.mark.parametrize("size", [1, 2 * MIB])
@pytest.mark.parametrize("is_versioned", [pytest.param(False, marks=pytest.mark.long), True])
def test_writes_store_exactly_their_headers_and_tags(s3: Client, bucket: str, size: int, is_versioned: bool) -> None:
    if is_versioned:
        enable_versioning(s3, bucket)
    original = {**HEADERS, "Metadata": {"old": "1"}, "Tagging": "public=yes"}
    s3.put_object(Bucket=bucket, Key="source", Body=b"x" * size, **original)
    assert attributes(s3, bucket, "source") == original
    copy = {"Bucket": bucket, "CopySource": f"{bucket}/source"}
    s3.copy_object(**copy, Key="copy")
    assert attributes(s3, bucket, "copy") == original
    other = {"ContentType": "a/b", "Metadata": {"new": "1"}, "Tagging": "n=1"}
    for key, wanted in [
        ("untagged", original | {"Tagging": ""}),
        ("metadata", original | {"Metadata": {"new": "1"}}),
        ("more", original | {"Metadata": {"old": "2", "new": "1"}}),
        ("source", other),
    ]:
        s3.copy_object(**copy, Key=key, MetadataDirective="REPLACE", TaggingDirective="REPLACE", **wanted)
        assert attributes(s3, bucket, key) == wanted
        assert read(s3, bucket, key) == b"x" * size


@pytest.mark.long
@pytest.mark.parametrize("is_versioned", [False, True])
def test_a_directory_is_no_object_and_an_impossible_key_is_final(s3: Client, bucket: str, is_versioned: bool) -> None:
    if is_versioned:
        enable_versioning(s3, bucket)
    s3.put_object(Bucket=bucket, Key="dir/x", Body=b"x")
    for key in ("dir", "dir/"):
        refused(s3.get_object, 404, "NoSuchKey", Bucket=bucket, Key=key)
    for key in ("dir", "x" * 300):
        try:
            s3.put_object(Bucket=bucket, Key=key, Body=b"x" * (2 * MIB))
        except ClientError as error:
            assert buckets.IS_REMOTE and error.response["Error"]["Code"] == "InvalidRequest"
        else:
            assert len(read(s3, bucket, key)) == 2 * MIB


def test_only_one_version_is_the_latest(s3: Client, bucket: str) -> None:
    s3.put_object(Bucket=bucket, Key="k", Body=b"old")
    enable_versioning(s3, bucket)
    new = s3.put_object(Bucket=bucket, Key="k", Body=b"new")["VersionId"]
    assert [it["VersionId"] for it in s3.list_object_versions(Bucket=bucket)["Versions"] if it["IsLatest"]] == [new]


def test_tagging_a_null_version_changes_no_other_object(s3: Client, bucket: str) -> None:
    for key in ("folder/k", "k"):
        s3.put_object(Bucket=bucket, Key=key, Body=key.encode(), Tagging="old=1")
    enable_versioning(s3, bucket)
    tagging = {"Tagging": {"TagSet": [{"Key": "new", "Value": "1"}]}}
    for call, arguments in ((s3.put_object_tagging, tagging), (s3.delete_object_tagging, {})):
        if buckets.IS_REMOTE:
            refused(call, 400, "InvalidRequest", Bucket=bucket, Key="folder/k", **arguments)
        else:
            call(Bucket=bucket, Key="folder/k", **arguments)
        assert read(s3, bucket, "k") == b"k"
        assert attributes(s3, bucket, "k")["Tagging"] == "old=1"


@pytest.mark.parametrize("is_deleted", [False, True])
def test_a_write_is_current_while_versioning_is_suspended(s3: Client, bucket: str, is_deleted: bool) -> None:
    enable_versioning(s3, bucket)
    s3.put_object(Bucket=bucket, Key="source", Body=b"new")
    for key in ("a/upload", "a/copy"):
        s3.put_object(Bucket=bucket, Key=key, Body=b"old")
        if is_deleted:
            s3.delete_object(Bucket=bucket, Key=key)
    s3.put_bucket_versioning(Bucket=bucket, VersioningConfiguration={"Status": "Suspended"})
    wanted = {"ContentType": "a/b", "Tagging": "t=1"}
    upload = {"Bucket": bucket, "Key": "a/upload"}
    upload["UploadId"] = s3.create_multipart_upload(**upload, **wanted)["UploadId"]
    part = {"PartNumber": 1, "ETag": s3.upload_part(**upload, PartNumber=1, Body=b"new")["ETag"]}
    completed = s3.complete_multipart_upload(**upload, MultipartUpload={"Parts": [part]})
    replace = {"MetadataDirective": "REPLACE", "TaggingDirective": "REPLACE"}
    copied = s3.copy_object(Bucket=bucket, Key="a/copy", CopySource=f"{bucket}/source", **replace, **wanted)
    for key, result in (("a/upload", completed), ("a/copy", copied["CopyObjectResult"])):
        assert read(s3, bucket, key, IfMatch=result["ETag"]) == b"new"
        assert attributes(s3, bucket, key) == {**wanted, "Metadata": {}}


def test_a_hidden_null_version_is_not_listed_as_current(s3: Client, bucket: str) -> None:
    for key in ("deleted", "kept", "replaced"):
        s3.put_object(Bucket=bucket, Key=key, Body=b"old")
    enable_versioning(s3, bucket)
    s3.delete_object(Bucket=bucket, Key="deleted")
    newer = s3.put_object(Bucket=bucket, Key="replaced", Body=b"newer")["VersionId"]
    listed = s3.list_objects_v2(Bucket=bucket)["Contents"]
    assert [(it["Key"], it["Size"]) for it in listed] == [("kept", 3), ("replaced", 5)]
    pages = s3.get_paginator("list_object_versions").paginate(Bucket=bucket, PaginationConfig={"PageSize": 1})
    latest = [(it["Key"], it["VersionId"]) for page in pages for it in page.get("Versions", []) if it["IsLatest"]]
    assert latest == [("kept", "null"), ("replaced", newer)]


@pytest.mark.parametrize("parent", ["", "x/"])
@pytest.mark.parametrize("size", [1, pytest.param(2, marks=pytest.mark.long), pytest.param(3, marks=pytest.mark.long)])
def test_paging_with_a_partial_name_lists_everything_once(s3: Client, bucket: str, parent: str, size: int) -> None:
    keys = [parent + key for key in ("logs/1", "logs/2", "logs/3", "logs2/a", "logs3/a", "logs4")]
    for key in (*keys, parent + "log/a", parent + "logt/a"):
        s3.put_object(Bucket=bucket, Key=key)
    folders = [parent + name for name in ("logs/", "logs2/", "logs3/", "logs4")]
    for delimiter, expected in (("", keys), ("/", folders)):
        options = {"Prefix": parent + "logs", "Delimiter": delimiter, "PaginationConfig": {"PageSize": size}}
        pages = s3.get_paginator("list_objects_v2").paginate(Bucket=bucket, **options)
        assert sorted(filter(None, pages.search("[Contents[].Key, CommonPrefixes[].Prefix][]"))) == expected
