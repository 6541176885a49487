"""Long random histories of four S3 clients, on a folder and on SeaweedFS. `SEED` selects one."""

import contextlib
import os
from collections.abc import Iterator

import histories
import pytest
from botocore.exceptions import ClientError
from buckets import Client, read, refused
from deployment import STORE_KEYS, Deployment, client

SEEDS = [int(os.environ["SEED"])] if "SEED" in os.environ else range(10)
# The gateway refuses to enable versioning on SeaweedFS.
PHASES = {"folder": ["", "", "", "Enabled", "Suspended", "Enabled"], "seaweedfs": [""] * 6}


@pytest.fixture(scope="module")
def site(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Deployment]:
    with Deployment(tmp_path_factory.mktemp("histories")) as deployment:
        deployment.dev()
        yield deployment


@pytest.fixture(scope="module")
def folder(site: Deployment) -> Client:
    return client(site.gateway("--folder", "objects")[1])


@pytest.fixture(scope="module")
def store_endpoint(site: Deployment) -> str:
    return site.seaweedfs()[1]


@pytest.fixture(scope="module")
def seaweedfs(site: Deployment, store_endpoint: str) -> Client:
    return client(site.gateway(*site.store_options(store_endpoint))[1])


@pytest.mark.parametrize("seed", SEEDS)
@pytest.mark.parametrize("store", ["folder", "seaweedfs"])
def test_histories_match_the_model(request: pytest.FixtureRequest, store: str, seed: int) -> None:
    s3, bucket = request.getfixturevalue(store), f"{store}-{seed}"
    s3.create_bucket(Bucket=bucket)
    statuses = histories.run([s3] * 4, bucket, seed, PHASES[store], rounds=12)
    assert {200, 204, 404, 412} <= set(statuses)


@pytest.mark.parametrize("is_suspended", [False, True])
def test_seaweedfs_needs_an_operator_to_enable_versioning(seaweedfs: Client, is_suspended: bool) -> None:
    bucket = f"versioned-{is_suspended}".lower()
    seaweedfs.create_bucket(Bucket=bucket)
    if is_suspended:
        seaweedfs.put_bucket_versioning(Bucket=bucket, VersioningConfiguration={"Status": "Suspended"})
    enable = {"Bucket": bucket, "VersioningConfiguration": {"Status": "Enabled"}}
    refused(seaweedfs.put_bucket_versioning, 501, "NotImplemented", ".*in the store itself.", **enable)
    assert seaweedfs.get_bucket_versioning(Bucket=bucket).get("Status") != "Enabled"


def test_a_missing_binding_does_not_disable_the_checks_for_seaweedfs(site: Deployment, store_endpoint: str) -> None:
    # A new gateway has not yet probed the store.
    s3 = client(site.gateway(*site.store_options(store_endpoint))[1])
    for bucket in ("unbound", "bound"):
        s3.create_bucket(Bucket=bucket)
    store = client(store_endpoint, STORE_KEYS)
    etag = s3.put_object(Bucket="unbound", Key="k")["ETag"]
    store.delete_object(Bucket="unbound", Key=".strongroom/bucket")
    # The gateway refuses this write if its cached binding has expired.
    with contextlib.suppress(ClientError):
        s3.put_object(Bucket="unbound", Key="a/b")
    with pytest.raises(ClientError):
        s3.delete_object(Bucket="unbound", Key="/k")
    assert store.head_object(Bucket="unbound", Key="k")["ETag"] == etag
    s3.put_object(Bucket="bound", Key="a", Body=b"kept")
    refused(s3.put_object, 400, "InvalidRequest", Bucket="bound", Key="a/b")
    assert read(s3, "bound", "a") == b"kept"


def test_suspending_leaves_a_seaweedfs_bucket_unversioned(seaweedfs: Client, store_endpoint: str) -> None:
    bucket, tags = "suspended", [{"Key": "a", "Value": "b"}]
    seaweedfs.create_bucket(Bucket=bucket)
    for key in ("folder/k", "k"):
        seaweedfs.put_object(Bucket=bucket, Key=key, Body=key.encode())
    seaweedfs.put_bucket_versioning(Bucket=bucket, VersioningConfiguration={"Status": "Suspended"})
    assert seaweedfs.get_bucket_versioning(Bucket=bucket)["Status"] == "Suspended"
    assert "Status" not in client(store_endpoint, STORE_KEYS).get_bucket_versioning(Bucket=bucket)
    seaweedfs.put_object_tagging(Bucket=bucket, Key="folder/k", Tagging={"TagSet": tags})
    assert seaweedfs.get_object_tagging(Bucket=bucket, Key="folder/k")["TagSet"] == tags
    assert read(seaweedfs, bucket, "k") == b"k"
