"""Buckets that keep versions."""

from buckets import Client, read, refused
from deployment import enable_versioning


def test_what_was_replaced_or_deleted_is_still_there(s3: Client, bucket: str) -> None:
    s3.put_object(Bucket=bucket, Key="k", Body=b"before")
    enable_versioning(s3, bucket)
    first = s3.put_object(Bucket=bucket, Key="k", Body=b"first")["VersionId"]
    second = s3.put_object(Bucket=bucket, Key="k", Body=b"second")["VersionId"]
    deleted = s3.delete_object(Bucket=bucket, Key="k")
    assert deleted["DeleteMarker"] is True
    error = refused(s3.get_object, 404, "NoSuchKey", Bucket=bucket, Key="k")
    assert error["Key"] == "k"
    for version, content in ((first, b"first"), (second, b"second"), ("null", b"before")):
        assert read(s3, bucket, "k", VersionId=version) == content
    refused(s3.get_object, 405, "MethodNotAllowed", Bucket=bucket, Key="k", VersionId=deleted["VersionId"])
    listed = s3.list_object_versions(Bucket=bucket)
    assert [(entry["VersionId"], entry["IsLatest"]) for entry in listed["Versions"]] == [
        (second, False),
        (first, False),
        ("null", False),
    ]
    assert [entry["VersionId"] for entry in listed["DeleteMarkers"]] == [deleted["VersionId"]]
    s3.delete_object(Bucket=bucket, Key="k", VersionId=deleted["VersionId"])
    assert read(s3, bucket, "k") == b"second"
    refused(s3.delete_bucket, 409, "BucketNotEmpty", Bucket=bucket)
