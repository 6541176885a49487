"""Objects, by boto3: written, read in parts and under conditions, listed, copied and deleted."""

import base64
import hashlib
import urllib.error
import urllib.request
import zlib
from collections.abc import Callable
from datetime import timedelta

import buckets
import pytest
from buckets import Client, read, refused

# Names that people and programs use, none of which may become a path, a prefix of another, or markup.
NAMES = [
    "a",
    "a/b",
    "a//b",
    "a/../b",
    "./a",
    "../a",
    "/a",
    "a/",
    "dir/",
    "a b",
    "a+b",
    "a%2Fb",
    "größe",
    "日本語",
    "x" * 1024,
    "<a href='x'>&amp;",
    "a\nb",
    "a\rb",
    "tab\tthere",
    "\x01\x1b[31m\x7f",
    "$HOME;rm -rf",
    "?versionId=1",
    "#",
    "a\\b",
    ".strongroom/x",
    "\u202egpj",
]
# What stores that keep keys as folders and files, as SeaweedFS does, take for another name or refuse.
NOT_IN_FOLDERS = {"a/b", "a//b", "a\\b", "a/../b", "./a", "../a", "/a", "a/", "dir/", "x" * 1024, ".strongroom/x"}


@pytest.mark.skipif(not buckets.IS_REMOTE, reason="our own store has every name")
@pytest.mark.parametrize("name", ["a/../b", "./a", "../a", "/a", "a//b", "a\\b", "/.strongroom/bucket", "x" * 1024])
def test_a_name_that_a_store_cannot_have_is_refused(s3: Client, bucket: str, name: str) -> None:
    refused(s3.put_object, 400, "InvalidRequest", Bucket=bucket, Key=name, Body=b"x")
    assert s3.list_objects_v2(Bucket=bucket)["KeyCount"] == 0


@pytest.mark.long
def test_every_name_is_a_name(s3: Client, bucket: str) -> None:
    names = [name for name in NAMES if not (buckets.IS_REMOTE and name in NOT_IN_FOLDERS)]
    for name in names:
        s3.put_object(Bucket=bucket, Key=name, Body=name.encode())
    for name in names:
        assert read(s3, bucket, name) == name.encode(), name
    pages = s3.get_paginator("list_objects_v2").paginate(Bucket=bucket, PaginationConfig={"PageSize": 4})
    found = [entry["Key"] for page in pages for entry in page.get("Contents", [])]
    assert found == sorted(names, key=str.encode)
    for name in names:
        s3.delete_object(Bucket=bucket, Key=name)
    assert s3.list_objects_v2(Bucket=bucket)["KeyCount"] == 0


def test_an_object_keeps_what_it_was_given(s3: Client, bucket: str) -> None:
    given = {
        "ContentType": "text/csv",
        "CacheControl": "no-cache",
        "ContentDisposition": 'attachment; filename="a.csv"',
        "ContentEncoding": "gzip",
        "ContentLanguage": "de",
        "Metadata": {"team": "shop", "note": "two  spaces"},
    }
    put = s3.put_object(Bucket=bucket, Key="k", Body=b"a,b", Tagging="a=b&c=d%20e", **given)
    if not buckets.IS_REMOTE:
        assert put["ETag"] == f'"{hashlib.md5(b"a,b").hexdigest()}"'
    assert put["ServerSideEncryption"] == "AES256"
    got = s3.get_object(Bucket=bucket, Key="k")
    assert {name: got[name] for name in given} == given
    assert (got["ContentLength"], got["TagCount"], got["ETag"]) == (3, 2, put["ETag"])
    tags = s3.get_object_tagging(Bucket=bucket, Key="k")["TagSet"]
    assert tags == [{"Key": "a", "Value": "b"}, {"Key": "c", "Value": "d e"}]
    head = s3.head_object(Bucket=bucket, Key="k")
    assert head["LastModified"] == got["LastModified"]
    [entry] = s3.list_objects_v2(Bucket=bucket)["Contents"]
    assert (entry["Size"], entry["ETag"], entry["StorageClass"]) == (3, put["ETag"], "STANDARD")


def test_ranges(s3: Client, bucket: str) -> None:
    # Larger than some frames, and no multiple of any.
    content = bytes(number * 7 % 251 for number in range(300_001))
    s3.put_object(Bucket=bucket, Key="k", Body=content)
    for wanted, first, last in [
        ("bytes=0-0", 0, 0),
        ("bytes=65535-65536", 65_535, 65_536),
        ("bytes=-5", 299_996, 300_000),
        ("bytes=299999-", 299_999, 300_000),
        ("bytes=100000-999999", 100_000, 300_000),
    ]:
        got = s3.get_object(Bucket=bucket, Key="k", Range=wanted)
        assert got["ResponseMetadata"]["HTTPStatusCode"] == 206
        assert got["ContentRange"] == f"bytes {first}-{last}/300001"
        assert got["Body"].read() == content[first : last + 1], wanted
    refused(s3.get_object, 416, "InvalidRange", Bucket=bucket, Key="k", Range="bytes=300001-")
    for whole in ("bytes=0-1,3-4", "lines=1-2", "bytes=5-3"):
        assert s3.get_object(Bucket=bucket, Key="k", Range=whole)["ContentLength"] == 300_001, whole


def test_conditions(s3: Client, bucket: str) -> None:
    etag = s3.put_object(Bucket=bucket, Key="k", Body=b"1")["ETag"]
    written = s3.head_object(Bucket=bucket, Key="k")["LastModified"]
    refused(s3.get_object, 304, "304", Bucket=bucket, Key="k", IfNoneMatch=etag)
    refused(s3.get_object, 412, "PreconditionFailed", Bucket=bucket, Key="k", IfMatch='"other"')
    refused(s3.get_object, 304, "304", Bucket=bucket, Key="k", IfModifiedSince=written)
    earlier = written - timedelta(days=1)
    refused(s3.get_object, 412, "PreconditionFailed", Bucket=bucket, Key="k", IfUnmodifiedSince=earlier)
    assert read(s3, bucket, "k", IfNoneMatch='"other"', IfModifiedSince=written) == b"1"
    refused(s3.put_object, 412, "PreconditionFailed", Bucket=bucket, Key="k", Body=b"2", IfNoneMatch="*")
    refused(s3.put_object, 412, "PreconditionFailed", Bucket=bucket, Key="k", Body=b"2", IfMatch='"other"')
    s3.put_object(Bucket=bucket, Key="k", Body=b"3", IfMatch=etag)
    s3.put_object(Bucket=bucket, Key="new", Body=b"3", IfNoneMatch="*")
    assert read(s3, bucket, "k") == b"3"


@pytest.mark.parametrize("algorithm", ["CRC32", "CRC32C", "CRC64NVME", "SHA1", "SHA256"])
def test_checksums(s3: Client, bucket: str, algorithm: str) -> None:
    put = s3.put_object(Bucket=bucket, Key="k", Body=b"checked", ChecksumAlgorithm=algorithm)
    got = s3.get_object(Bucket=bucket, Key="k", ChecksumMode="ENABLED")
    assert got[f"Checksum{algorithm}"] == put[f"Checksum{algorithm}"]
    assert got["Body"].read() == b"checked"
    part = s3.get_object(Bucket=bucket, Key="k", ChecksumMode="ENABLED", Range="bytes=0-2")
    assert f"Checksum{algorithm}" not in part
    attributes = s3.get_object_attributes(Bucket=bucket, Key="k", ObjectAttributes=["Checksum", "ObjectSize", "ETag"])
    assert attributes["Checksum"][f"Checksum{algorithm}"] == put[f"Checksum{algorithm}"]
    assert (attributes["ObjectSize"], attributes["ETag"]) == (7, put["ETag"].strip('"'))


# Of `123456789`, as OpenSSL and the C library of xxHash compute them.
DIGESTS = {
    "SHA512": "2eZ2LdHI6vbWGzxhkvxAjU1tXxF20MKRabwk5xw/J0rSf81YEbMT1oH35V7ALXPUmclUVba1u1A6z1dPuo/+hQ==",
    "MD5": "JfnnlDI7RTiF9RgfG2JNCw==",
    "XXHASH64": "jLhB20DmroM=",
    "XXHASH3": "ctyxi2ehff8=",
    "XXHASH128": "MxGUd+3l3NXpcWQnaB1YYA==",
}


@pytest.mark.long
@pytest.mark.parametrize("algorithm", DIGESTS)
def test_checksums_that_botocore_does_not_compute(s3: Client, bucket: str, algorithm: str) -> None:
    right = {f"Checksum{algorithm}": DIGESTS[algorithm]}
    text = f"The {algorithm} you specified did not match the calculated checksum\\."
    refused(s3.put_object, 400, "BadDigest", text, Bucket=bucket, Key="k", Body=b"other", **right)
    put = s3.put_object(Bucket=bucket, Key="k", Body=b"123456789", **right)
    assert put[f"Checksum{algorithm}"] == DIGESTS[algorithm]
    head = s3.head_object(Bucket=bucket, Key="k", ChecksumMode="ENABLED")
    assert (head[f"Checksum{algorithm}"], head["ChecksumType"]) == (DIGESTS[algorithm], "FULL_OBJECT")


def test_wrong_checksums_store_nothing(s3: Client, bucket: str) -> None:
    other = base64.b64encode(zlib.crc32(b"other").to_bytes(4, "big")).decode()
    text = "The CRC32 you specified did not match the calculated checksum\\."
    refused(s3.put_object, 400, "BadDigest", text, Bucket=bucket, Key="k", Body=b"x", ChecksumCRC32=other)
    md5 = base64.b64encode(hashlib.md5(b"other").digest()).decode()
    refused(s3.put_object, 400, "BadDigest", Bucket=bucket, Key="k", Body=b"x", ContentMD5=md5)
    refused(s3.put_object, 400, "InvalidDigest", Bucket=bucket, Key="k", Body=b"x", ContentMD5="nonsense")
    refused(s3.head_object, 404, "404", Bucket=bucket, Key="k")


def test_lists_have_folders(s3: Client, bucket: str) -> None:
    for name in ("a/1", "a/2", "b", "c/d/3", "c/e"):
        s3.put_object(Bucket=bucket, Key=name, Body=b"")
    top = s3.list_objects_v2(Bucket=bucket, Delimiter="/")
    assert [entry["Prefix"] for entry in top["CommonPrefixes"]] == ["a/", "c/"]
    assert ([entry["Key"] for entry in top["Contents"]], top["KeyCount"]) == (["b"], 3)
    below = s3.list_objects_v2(Bucket=bucket, Delimiter="/", Prefix="c/")
    assert [entry["Prefix"] for entry in below["CommonPrefixes"]] == ["c/d/"]
    pages = s3.get_paginator("list_objects_v2").paginate(Bucket=bucket, Delimiter="/", PaginationConfig={"PageSize": 1})
    found = [
        entry.get("Key") or entry["Prefix"]
        for page in pages
        for entry in page.get("Contents", []) + page.get("CommonPrefixes", [])
    ]
    assert found == ["a/", "b", "c/"]
    after = s3.list_objects_v2(Bucket=bucket, StartAfter="a/2")
    assert [entry["Key"] for entry in after["Contents"]] == ["b", "c/d/3", "c/e"]
    first = s3.list_objects(Bucket=bucket, MaxKeys=2)
    assert first["IsTruncated"]
    rest = s3.list_objects(Bucket=bucket, Marker=first["Contents"][-1]["Key"])
    assert [entry["Key"] for entry in rest["Contents"]] == ["b", "c/d/3", "c/e"]


def test_copies(s3: Client, new_bucket: Callable[[], str]) -> None:
    here, there = new_bucket(), new_bucket()
    s3.put_object(Bucket=here, Key="a b/ö", Body=b"x", Metadata={"m": "1"}, ContentType="text/plain", Tagging="t=1")
    source = {"Bucket": here, "Key": "a b/ö"}
    copied = s3.copy_object(Bucket=there, Key="copy", CopySource=source)["CopyObjectResult"]
    got = s3.get_object(Bucket=there, Key="copy")
    assert (got["Body"].read(), got["Metadata"], got["ContentType"], got["ETag"]) == (
        b"x",
        {"m": "1"},
        "text/plain",
        copied["ETag"],
    )
    assert s3.get_object_tagging(Bucket=there, Key="copy")["TagSet"] == [{"Key": "t", "Value": "1"}]
    s3.copy_object(Bucket=there, Key="copy", CopySource=source, MetadataDirective="REPLACE", Metadata={"m": "2"})
    assert s3.head_object(Bucket=there, Key="copy")["Metadata"] == {"m": "2"}
    itself = {"Bucket": here, "Key": "a b/ö", "CopySource": source}
    refused(s3.copy_object, 400, "InvalidRequest", **itself)
    s3.copy_object(**itself, MetadataDirective="REPLACE")
    refused(s3.copy_object, 404, "NoSuchKey", Bucket=there, Key="x", CopySource={"Bucket": here, "Key": "none"})
    refused(
        s3.copy_object, 412, "PreconditionFailed", Bucket=there, Key="x", CopySource=source, CopySourceIfMatch='"other"'
    )


def test_many_are_deleted_at_once(s3: Client, bucket: str) -> None:
    names = [f"k{number}" for number in range(20)] + ["<&>", "a\nb"]
    for name in names:
        s3.put_object(Bucket=bucket, Key=name, Body=b"")
    deleted = s3.delete_objects(Bucket=bucket, Delete={"Objects": [{"Key": name} for name in [*names, "never was"]]})
    assert {entry["Key"] for entry in deleted["Deleted"]} == {*names, "never was"}
    assert s3.list_objects_v2(Bucket=bucket)["KeyCount"] == 0
    assert "Deleted" not in s3.delete_objects(Bucket=bucket, Delete={"Objects": [{"Key": "x"}], "Quiet": True})


def test_links_open_without_credentials(s3: Client, account: str, bucket: str) -> None:
    s3.put_object(Bucket=bucket, Key="a b", Body=b"linked")
    for version in ("s3v4", "s3"):
        signer = buckets.client(account, signature_version=version)
        link = signer.generate_presigned_url("get_object", {"Bucket": bucket, "Key": "a b"}, ExpiresIn=60)
        with urllib.request.urlopen(link) as answer:
            assert answer.read() == b"linked", version
        with pytest.raises(urllib.error.HTTPError) as caught:
            urllib.request.urlopen(link.replace("a%20b", "other"))
        assert caught.value.code == 403
    signer = buckets.client(account, signature_version="s3v4")
    link = signer.generate_presigned_url("put_object", {"Bucket": bucket, "Key": "up"}, ExpiresIn=60)
    with urllib.request.urlopen(urllib.request.Request(link, b"sent", method="PUT")) as answer:
        assert answer.status == 200
    assert read(s3, bucket, "up") == b"sent"
