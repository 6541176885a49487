"""Long random histories of four S3 clients, on a folder and on SeaweedFS. `SEED` selects one."""

import os
from collections.abc import Iterator

import histories
import pytest
from buckets import Client, refused
from deployment import Deployment, client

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
def seaweedfs(site: Deployment) -> Client:
    return client(site.gateway(*site.store_options(site.seaweedfs()[1]))[1])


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
