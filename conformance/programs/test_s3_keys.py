"""Random keys that are awkward as file paths, on a folder and on SeaweedFS, against a model of S3.

`SEEDS=FIRST-LAST` selects a longer run.
"""

import contextlib
import os
import random
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from http.client import HTTPConnection
from typing import Any
from urllib.parse import urlsplit

import pytest
from botocore.exceptions import ClientError
from buckets import Client, read, refused
from deployment import STORE_KEYS, Deployment, client

FIRST, LAST = map(int, os.environ.get("SEEDS", "0-0").split("-"))
SEEDS = range(FIRST, LAST + 1)
STORES = ["folder", "seaweedfs"]
# Most of these sort before or just after the slash.
PIECES = [*"aaab--..0 +%!ä", "%2B", ".versions", ".uploads", "\U0010ffff"]
DELIMITERS = ["", "", "/", "/", "/", "-", ".", "a", "a/", "/a", "ä", "+"]
# A key and its version or upload ID. A common prefix has the ID `None`.
Item = tuple[str, str | None]
# For each listing: the parameters for the marker and the page size, and the elements with its items.
LISTINGS = {
    "list_objects": ("Marker", "MaxKeys", ["Contents"]),
    "list_objects_v2": ("StartAfter", "MaxKeys", ["Contents"]),
    "list_object_versions": ("KeyMarker", "MaxKeys", ["Versions", "DeleteMarkers"]),
    "list_multipart_uploads": ("KeyMarker", "MaxUploads", ["Uploads"]),
}


@pytest.fixture(scope="module")
def clients(tmp_path_factory: pytest.TempPathFactory) -> Iterator[dict[str, Client]]:
    with Deployment(tmp_path_factory.mktemp("keys")) as site:
        site.dev()
        store = site.seaweedfs()[1]
        yield {
            "folder": client(site.gateway("--folder", "objects")[1]),
            "seaweedfs": client(site.gateway(*site.store_options(store))[1]),
            "store": client(store, STORE_KEYS),
        }


class Bucket:
    """A bucket, and what S3 would hold in it."""

    def __init__(self, clients: dict[str, Client], store: str, name: str, seed: int) -> None:
        self.s3, self.name, self.random = clients[store], f"{name}-{store}-{seed}", random.Random(seed)
        self.store = clients["store"] if store == "seaweedfs" else None
        self.objects: dict[str, bytes] = {}
        # The version IDs of each key, oldest first.
        self.versions: dict[str, list[str]] = {}
        self.used = ["a"]
        self.s3.create_bucket(Bucket=self.name)

    def new_key(self) -> str:
        """Returns a key that is often a sibling, parent, child or extension of an earlier one."""
        other = self.random.choice(self.used)
        parent = other[: other.rfind("/") + 1]
        name = "".join(self.random.choices(PIECES, k=self.random.randint(1, 3)))
        keys = [name, name, parent + name, parent + name, other + name, f"{other.rstrip('/')}/{name}"]
        keys += [f"{name}/a", f"{other}/", parent.rstrip("/") or name, other]
        self.used.append(self.random.choice(keys))
        return self.used[-1]

    def near_key(self) -> str:
        key = self.random.choice(self.used)
        return key[: self.random.randint(0, len(key) + 2)] + self.random.choice(["", "", "", "/", *PIECES[:9:2]])

    @contextlib.contextmanager
    def unless_refused(self) -> Iterator[None]:
        """Only SeaweedFS may refuse a key, and only with a final error."""
        try:
            yield
        except ClientError as error:
            assert self.store and error.response["Error"]["Code"] == "InvalidRequest", self.used[-1]

    def written(self, key: str, body: bytes | None, response: dict[str, Any]) -> None:
        version = response.get("VersionId", "null")
        self.versions[key] = [it for it in self.versions.get(key, []) if it != version]
        if body is None:
            self.objects.pop(key, None)
        else:
            self.objects[key] = body
        if body is not None or response.get("DeleteMarker"):
            self.versions[key].append(version)

    def put(self, key: str, size: int = 0) -> None:
        body = self.random.randbytes(size)
        with self.unless_refused():
            self.written(key, body, self.s3.put_object(Bucket=self.name, Key=key, Body=body))

    def delete(self, key: str) -> None:
        with self.unless_refused():
            self.written(key, None, self.s3.delete_object(Bucket=self.name, Key=key))

    def copy(self, key: str) -> None:
        sources = [it for it in self.objects if it != key and not it.endswith("/")]
        if sources:
            source = {"Bucket": self.name, "Key": self.random.choice(sources)}
            with self.unless_refused():
                response = self.s3.copy_object(Bucket=self.name, Key=key, CopySource=source)
                self.written(key, self.objects[source["Key"]], response)

    def upload(self, key: str) -> None:
        body, upload = self.random.randbytes(9), {"Bucket": self.name, "Key": key}
        with self.unless_refused():
            upload["UploadId"] = self.s3.create_multipart_upload(**upload)["UploadId"]
            part = {"PartNumber": 1, "ETag": self.s3.upload_part(**upload, PartNumber=1, Body=body)["ETag"]}
            self.written(key, body, self.s3.complete_multipart_upload(**upload, MultipartUpload={"Parts": [part]}))

    def change(self, count: int) -> None:
        for _ in range(count):
            if self.random.random() < 0.75:
                self.put(self.new_key())
            else:
                self.delete(self.random.choice(self.used))

    def enable_versioning(self) -> None:
        # The guide says to rename these keys first.
        for key in [it for it in self.objects if ".versions" in it or ".uploads" in it]:
            self.delete(key)
        for s3 in filter(None, [self.store, self.s3]):
            s3.put_bucket_versioning(Bucket=self.name, VersioningConfiguration={"Status": "Enabled"})

    def suspend_versioning(self) -> None:
        self.s3.put_bucket_versioning(Bucket=self.name, VersioningConfiguration={"Status": "Suspended"})

    def check_object(self, key: str) -> None:
        if key not in self.objects:
            with self.unless_refused():
                try:
                    read(self.s3, self.name, key)
                except self.s3.exceptions.NoSuchKey:
                    return
                raise AssertionError(f"{key!r} exists")
        elif not (self.store and key.endswith("/")):
            assert read(self.s3, self.name, key) == self.objects[key], key

    def items(self, operation: str) -> list[Item]:
        if operation == "list_object_versions":
            return [(key, it) for key in sorted(self.versions) for it in reversed(self.versions[key])]
        return [(key, "") for key in sorted(self.objects)]

    def check_listing(self, operation: str, items: list[Item], size: int, **query: str) -> None:
        """Compares each page with the next entries of the model."""
        prefix, delimiter, marker = (query.get(name, "") for name in ("prefix", "delimiter", "marker"))
        marker_name, size_name, elements = LISTINGS[operation]
        expected = model(items, prefix, delimiter, marker, skips_prefix=operation != "list_objects_v2")
        request = {"Bucket": self.name, "Prefix": prefix, "Delimiter": delimiter, marker_name: marker, size_name: size}
        while True:
            try:
                page = getattr(self.s3, operation)(**request)
            except ClientError as error:
                assert self.store and error.response["Error"]["Code"] == "InvalidRequest" and not expected, request
                return
            lists: list[list[Item]] = [[(it["Prefix"], None) for it in page.get("CommonPrefixes", [])]]
            for element in elements:
                lists.append([(it["Key"], it.get("VersionId", it.get("UploadId", ""))) for it in page.get(element, [])])
            count = sum(map(len, lists))
            wanted, expected = expected[:count], expected[count:]
            assert lists == [[it for it in wanted if it in listed] for listed in lists], (request, wanted)
            assert count <= size and page["IsTruncated"] == bool(expected), (request, expected)
            if not expected:
                return
            assert count == size or (self.store and operation == "list_object_versions" and count), request
            request.pop("VersionIdMarker", None)
            request.pop("UploadIdMarker", None)
            request |= {name.removeprefix("Next"): page[name] for name in page if name.startswith("Next")}
            if operation == "list_objects" and not delimiter:
                request["Marker"] = wanted[-1][0]

    def check_random_listings(self, operation: str, items: list[Item], count: int) -> None:
        self.check_listing(operation, items, 1000)
        for _ in range(count):
            prefix = self.random.choice(["", self.near_key()[:2], self.near_key()])
            marker = self.random.choice(["", self.near_key(), prefix + self.near_key()])
            delimiter = self.random.choice(DELIMITERS)
            entries = len(model(items, prefix, delimiter, marker, skips_prefix=False))
            size = self.random.choice([1, 2, 3, 15, 40, 1000]) + entries // 20
            self.check_listing(operation, items, min(size, 1000), prefix=prefix, delimiter=delimiter, marker=marker)


def is_top_folder(key: str) -> bool:
    return key.find("/") == len(key) - 1


def model(items: list[Item], prefix: str, delimiter: str, marker: str, skips_prefix: bool) -> list[Item]:
    """Lists sorted items as S3 does. Python sorts strings as their UTF-8 bytes."""
    entries: list[Item] = []
    for key, identifier in items:
        if key.startswith(prefix) and key > marker:
            at = key.find(delimiter, len(prefix)) if delimiter else -1
            entries.append((key, identifier) if at < 0 else (key[: at + len(delimiter)], None))
    return [it for it in dict.fromkeys(entries) if not (skips_prefix and it == (marker, None))]


@pytest.mark.parametrize("seed", SEEDS)
@pytest.mark.parametrize("is_versioned", [False, True])
@pytest.mark.parametrize("store", STORES)
def test_listings_match_the_model(clients: dict[str, Client], store: str, is_versioned: bool, seed: int) -> None:
    bucket = Bucket(clients, store, "versions" if is_versioned else "objects", seed)
    bucket.change(100)
    if is_versioned:
        bucket.enable_versioning()
    bucket.change(100)
    for operation in ("list_objects", "list_objects_v2", "list_object_versions"):
        bucket.check_random_listings(operation, bucket.items(operation), 15)


@pytest.mark.parametrize("seed", SEEDS)
@pytest.mark.parametrize("store", STORES)
def test_upload_listings_match_the_model(clients: dict[str, Client], store: str, seed: int) -> None:
    bucket = Bucket(clients, store, "uploads", seed)
    uploads: list[Item] = []
    for _ in range(40):
        with bucket.unless_refused():
            key = bucket.new_key()
            uploads.append((key, bucket.s3.create_multipart_upload(Bucket=bucket.name, Key=key)["UploadId"]))
    bucket.check_random_listings("list_multipart_uploads", sorted(uploads), 20)


@pytest.mark.parametrize("seed", SEEDS)
@pytest.mark.parametrize("is_versioned", [False, True])
@pytest.mark.parametrize("store", STORES)
def test_a_change_affects_only_its_key(clients: dict[str, Client], store: str, is_versioned: bool, seed: int) -> None:
    bucket = Bucket(clients, store, "versioned-changes" if is_versioned else "changes", seed)
    bucket.change(15)
    if is_versioned:
        bucket.enable_versioning()

    def put(key: str) -> None:
        bucket.put(key, bucket.random.choice([0, 5, 5, 2000, 2000, 2 << 20]))

    for _ in range(100):
        key = bucket.new_key()
        bucket.random.choice([put, put, bucket.copy, bucket.upload, bucket.delete])(key)
        bucket.check_object(key)
        listed = bucket.s3.list_objects_v2(Bucket=bucket.name).get("Contents", [])
        assert {it["Key"]: it["Size"] for it in listed} == {key: len(it) for key, it in bucket.objects.items()}, key
    for key in bucket.used:
        bucket.check_object(key)
    bucket.check_listing("list_object_versions", bucket.items("list_object_versions"), 1000)
    # With versioning, SeaweedFS needs `b/` deleted before `a/b/`, and the keys below `a/b/` too.
    for key, version in sorted(reversed(bucket.items("list_object_versions")), key=lambda it: not is_top_folder(it[0])):
        refused(bucket.s3.delete_bucket, 409, "BucketNotEmpty", Bucket=bucket.name)
        bucket.s3.delete_object(Bucket=bucket.name, Key=key, VersionId=version)
    bucket.s3.delete_bucket(Bucket=bucket.name)


@pytest.mark.parametrize("store", STORES)
def test_a_listing_passes_many_deleted_keys(clients: dict[str, Client], store: str) -> None:
    bucket = Bucket(clients, store, "deleted", 0)
    bucket.enable_versioning()
    for number in range(40):
        bucket.delete(f"a/{number}")
    bucket.put("a/z")
    bucket.check_listing("list_objects_v2", [("a/z", "")], 1, delimiter="/")


@pytest.mark.parametrize("store", STORES)
def test_versions_are_paged_in_key_order(clients: dict[str, Client], store: str) -> None:
    bucket = Bucket(clients, store, "deep", 0)
    keys = ["a", "a-", "a-1", "a.txt", "a0", "b", "b-/a", *(f"a-{number}" for number in range(20))]
    for key in keys:
        bucket.put(key)
    bucket.enable_versioning()
    for key in keys + ["a", "a-1"] * 20:
        bucket.put(key)
    for operation in ("list_objects_v2", "list_object_versions"):
        for size in (1, 7, 16, 21):
            bucket.check_listing(operation, bucket.items(operation), size)


@pytest.mark.parametrize("store", STORES)
def test_an_id_names_no_other_object(clients: dict[str, Client], store: str) -> None:
    bucket = Bucket(clients, store, "ids", 0)
    bucket.enable_versioning()
    bucket.put("a", 5)
    name = {"Bucket": bucket.name, "Key": "a"}
    upload, [version] = bucket.s3.create_multipart_upload(**name)["UploadId"], bucket.versions["a"]
    for pattern in ["{}/", "{}/.", "x/../{}", "/{}", "{}\0", "\0", "{}\n", "..", "{}" * 20, "{}ä", "{} "]:
        for call in (bucket.s3.list_parts, bucket.s3.abort_multipart_upload):
            refused(call, 404, "NoSuchUpload", **name, UploadId=pattern.replace("{}", upload))
        for call in (bucket.s3.get_object, bucket.s3.get_object_tagging, bucket.s3.delete_object):
            try:
                status = call(**name, VersionId=pattern.replace("{}", version))["ResponseMetadata"]["HTTPStatusCode"]
            except ClientError as error:
                status = error.response["ResponseMetadata"]["HTTPStatusCode"]
            assert status in (204, 400, 404), pattern
    bucket.check_object("a")
    bucket.check_listing("list_multipart_uploads", [("a", upload)], 10)


@pytest.mark.parametrize("key", [".strongroom", ".uploads", "a/.uploads/b"])
def test_seaweedfs_refuses_a_reserved_name_at_once(clients: dict[str, Client], key: str) -> None:
    bucket = Bucket(clients, "seaweedfs", "reserved", len(key))
    for call in (bucket.s3.put_object, bucket.s3.create_multipart_upload):
        refused(call, 400, "InvalidRequest", Bucket=bucket.name, Key=key)


def test_a_deletion_leaves_a_directory_of_the_same_name(clients: dict[str, Client]) -> None:
    bucket = Bucket(clients, "seaweedfs", "directory", 0)
    for call, key in ((bucket.put, "a/"), (bucket.put, "a/b"), (bucket.delete, "a")):
        call(key)
    bucket.check_listing("list_objects_v2", [("a/", ""), ("a/b", "")], 10)


@pytest.mark.parametrize("version", ["null", "x", "0" * 32])
@pytest.mark.parametrize("is_versioned", [False, True])
def test_deleting_a_version_spares_the_key_with_or_without_a_slash(
    clients: dict[str, Client], is_versioned: bool, version: str
) -> None:
    bucket = Bucket(clients, "seaweedfs", f"slash-{version}", int(is_versioned))
    keys = ["a", "b/", "c/a", "c/b/"]
    for key in keys:
        bucket.put(key)
    if is_versioned:
        bucket.enable_versioning()
    for key in ("a/", "b", "c/a/", "c/b"):
        bucket.s3.delete_object(Bucket=bucket.name, Key=key, VersionId=version)
    bucket.check_listing("list_objects_v2", [(key, "") for key in keys], 10)


def test_deleting_a_nested_folder_object_spares_its_namesake(clients: dict[str, Client]) -> None:
    bucket = Bucket(clients, "seaweedfs", "namesake", 0)
    keys = ["a/b/", "a/b/c", "b/"]
    for key in keys:
        bucket.put(key)
    bucket.enable_versioning()
    null = {"Bucket": bucket.name, "VersionId": "null"}
    refused(bucket.s3.delete_object, 400, "InvalidRequest", **null, Key="a/b/")
    bucket.check_listing("list_objects_v2", [(key, "") for key in keys], 10)
    bucket.s3.delete_object(**null, Key="a/b/c")
    refused(bucket.s3.delete_object, 400, "InvalidRequest", **null, Key="a/b/")
    for key in ("b/", "a/b/"):
        bucket.s3.delete_object(**null, Key=key)
    bucket.check_listing("list_objects_v2", [], 10)


def test_a_folder_object_is_deleted_while_versioning_is_suspended(clients: dict[str, Client]) -> None:
    bucket = Bucket(clients, "seaweedfs", "suspended", 0)
    bucket.put("a/b/")
    bucket.enable_versioning()
    bucket.suspend_versioning()
    for _ in range(2):
        bucket.s3.delete_object(Bucket=bucket.name, Key="a/b/")
        bucket.check_listing("list_object_versions", [], 10)


@pytest.mark.parametrize("other", ["b/", "b/c", "c"])
@pytest.mark.parametrize("hidden", [".uploads/x", "x.versions/y"])
def test_hidden_entries_keep_a_nested_folder_object(clients: dict[str, Client], hidden: str, other: str) -> None:
    bucket = Bucket(clients, "seaweedfs", f"hidden-{len(hidden)}", len(other))
    for key in ("a/b/", other):
        bucket.put(key)
    clients["store"].put_object(Bucket=bucket.name, Key=f"a/b/{hidden}", Body=b"x")
    bucket.enable_versioning()
    refused(bucket.s3.delete_object, 400, "InvalidRequest", Bucket=bucket.name, Key="a/b/", VersionId="null")
    bucket.check_listing("list_objects_v2", [("a/b/", ""), (other, "")], 10)


def test_versioning_that_only_the_store_knows_of_protects_versions(clients: dict[str, Client]) -> None:
    bucket = Bucket(clients, "seaweedfs", "stale", 0)
    bucket.put("a", 5)
    clients["store"].put_bucket_versioning(Bucket=bucket.name, VersioningConfiguration={"Status": "Enabled"})
    bucket.s3.delete_object(Bucket=bucket.name, Key="a")
    for key in ("a/b", "c.versions"):
        refused(bucket.s3.put_object, 400, "InvalidRequest", Bucket=bucket.name, Key=key)


@pytest.mark.parametrize("removal", ["folder", "key"])
def test_the_name_of_a_directory_is_refused_until_its_removal(clients: dict[str, Client], removal: str) -> None:
    bucket = Bucket(clients, "seaweedfs", f"removed-{removal}", 0)
    for key in ["a/", "a/b"] if removal == "folder" else ["a/b"]:
        bucket.put(key)
    if removal == "key":
        bucket.enable_versioning()
        bucket.suspend_versioning()
    bucket.s3.delete_object(Bucket=bucket.name, Key="a/b", VersionId="null")
    bucket.s3.delete_object(Bucket=bucket.name, Key="a/" if removal == "folder" else "a")
    refused(bucket.s3.put_object, 400, "InvalidRequest", Bucket=bucket.name, Key="a")


def test_a_recreated_bucket_keeps_an_object_named_like_an_old_directory(clients: dict[str, Client]) -> None:
    bucket = Bucket(clients, "seaweedfs", "recreated", 0)
    bucket.enable_versioning()
    bucket.put("a", 5)
    bucket.s3.delete_object(Bucket=bucket.name, Key="a", VersionId=bucket.versions["a"][0])
    bucket.s3.delete_bucket(Bucket=bucket.name)
    bucket.s3.create_bucket(Bucket=bucket.name)
    bucket.s3.put_object(Bucket=bucket.name, Key="a.versions", Body=b"new")
    # SeaweedFS works through its queue of directories within 15 seconds.
    time.sleep(16)
    assert read(bucket.s3, bucket.name, "a.versions") == b"new"


def test_deleting_a_missing_key_leaves_its_parent_writable(clients: dict[str, Client]) -> None:
    bucket = Bucket(clients, "seaweedfs", "missing", 0)
    bucket.put("a", 5)
    for key in ("a/b", "b/c/d"):
        bucket.s3.delete_object(Bucket=bucket.name, Key=key)
    for key in ("a", "b"):
        bucket.s3.put_object(Bucket=bucket.name, Key=key, Body=b"new")
        assert read(bucket.s3, bucket.name, key) == b"new"


def test_a_copy_keeps_its_locks_when_the_client_disconnects(clients: dict[str, Client]) -> None:
    bucket = Bucket(clients, "seaweedfs", "disconnect", 0)
    bucket.put("large", 32 << 20)
    source = f"{bucket.name}/large"
    copy = {"Bucket": bucket.name, "Key": "a/b", "CopySource": source}
    url = urlsplit(bucket.s3.generate_presigned_url("copy_object", copy))
    with contextlib.closing(HTTPConnection(url.netloc)) as connection:
        connection.request("PUT", f"{url.path}?{url.query}", headers={"x-amz-copy-source": source})
        time.sleep(0.1)
    bucket.put("a", 5)
    # A second copy takes as long as the first, which has therefore ended afterwards.
    bucket.s3.copy_object(**copy | {"Key": "other"})
    keys = [it["Key"] for it in bucket.s3.list_objects_v2(Bucket=bucket.name, Prefix="a")["Contents"]]
    assert keys == ["a" if "a" in bucket.objects else "a/b"]


@pytest.mark.parametrize("store", STORES)
def test_concurrent_writes_of_a_key_and_its_child_lose_neither(clients: dict[str, Client], store: str) -> None:
    bucket = Bucket(clients, store, "races", 0)
    with ThreadPoolExecutor(2) as pool:
        for number in range(60):
            keys = [str(number), str(number) + ["/x", "/x/y", "/"][number % 3]]
            list(pool.map(bucket.put, keys, [5, 0]))
            assert any(key in bucket.objects for key in keys), keys
    bucket.check_listing("list_objects_v2", bucket.items("list_objects_v2"), 1000)
    for key in bucket.objects:
        bucket.check_object(key)


def test_a_version_that_seaweedfs_garbles_keeps_its_bucket(clients: dict[str, Client]) -> None:
    bucket = Bucket(clients, "seaweedfs", "garbled", 0)
    bucket.put("\x01/a")
    bucket.enable_versioning()
    clients["store"].delete_object(Bucket=bucket.name, Key="\x01/a")
    refused(bucket.s3.delete_bucket, 409, "BucketNotEmpty", Bucket=bucket.name)


@pytest.mark.parametrize("store", STORES)
def test_a_part_that_is_uploaded_again_replaces_the_earlier_one(clients: dict[str, Client], store: str) -> None:
    bucket = Bucket(clients, store, "parts", 0)
    upload = {"Bucket": bucket.name, "Key": "a"}
    upload["UploadId"] = bucket.s3.create_multipart_upload(**upload)["UploadId"]
    for size in [5 << 20] * 5 + [1, 5 << 20]:
        body = bucket.random.randbytes(size)
        etag = bucket.s3.upload_part(**upload, PartNumber=1, Body=body)["ETag"]
        assert [it["ETag"] for it in bucket.s3.list_parts(**upload)["Parts"]] == [etag]
    bucket.s3.complete_multipart_upload(**upload, MultipartUpload={"Parts": [{"PartNumber": 1, "ETag": etag}]})
    assert read(bucket.s3, bucket.name, "a") == body
