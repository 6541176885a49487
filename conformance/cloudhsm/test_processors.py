"""A worker shares one processor with its lane in the key process, and nothing that it starts inherits that."""

import contextlib
import os
import pathlib
import subprocess
from collections.abc import Iterator

import boto3
import pytest
from cluster import ZONES, Cluster, Owner


@pytest.fixture
def server(tmp_path: pathlib.Path) -> Iterator[Owner]:
    """Runs a server on at most two processors, because it pins nothing on a large machine."""
    owner, processors = Owner(tmp_path), os.sched_getaffinity(0)
    os.sched_setaffinity(0, sorted(processors)[-2:])
    try:
        owner.start()
    finally:
        os.sched_setaffinity(0, processors)
    yield owner
    owner.stop()


def threads(process: int) -> list[tuple[str, set[int]]]:
    """Returns the name and processors of each thread."""
    found = []
    for task in pathlib.Path(f"/proc/{process}/task").iterdir():
        with contextlib.suppress(FileNotFoundError, ProcessLookupError):
            found.append(((task / "comm").read_text().strip(), os.sched_getaffinity(int(task.name))))
    return found


@pytest.mark.long
def test_only_workers_their_lanes_and_the_pools_are_pinned(server: Owner) -> None:
    # These calls start an HSM, the S3 gateway and a thread that hashes a password.
    cluster = Cluster(server)
    cluster.add_hsm(ZONES[0])
    cluster.wait("UNINITIALIZED", 1)
    boto3.client("s3", endpoint_url=server.endpoint).create_bucket(Bucket="pinned")
    iam = boto3.client("iam", endpoint_url=server.endpoint)
    iam.create_user(UserName="dave")
    iam.create_login_profile(UserName="dave", Password="Correct horse 1!")

    service = server.process.pid
    children = [int(child) for child in subprocess.check_output(["pgrep", "-P", str(service)]).split()]
    assert len(children) == 3
    processors = os.sched_getaffinity(service)
    expected = []
    # One processor or a CPU quota leaves a single worker, which the kernel places.
    if "worker2" in dict(threads(service)):
        for number, processor in enumerate(sorted(processors), 1):
            expected += [(f"worker{number}", {processor}), (f"lane{number + 1}", {processor})]
    found = [thread for process in [service, *children] for thread in threads(process)]
    pinned = [(name, own) for name, own in found if own != processors and not name.startswith("pool")]
    assert sorted(pinned) == sorted(expected)
