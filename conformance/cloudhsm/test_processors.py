"""A worker shares one processor with its lane in the key process, and nothing that it starts inherits that."""

import os
import pathlib

import boto3
from cluster import ZONES, Cluster, Owner


def threads(process: int) -> list[tuple[int, str, set[int]]]:
    """Returns the process, name and processors of each thread of `process` and its descendants."""
    found = []
    for task in pathlib.Path(f"/proc/{process}/task").iterdir():
        try:
            found.append((process, (task / "comm").read_text().strip(), os.sched_getaffinity(int(task.name))))
            children = (task / "children").read_text().split()
        except (FileNotFoundError, ProcessLookupError):
            continue
        found += [thread for child in children for thread in threads(int(child))]
    return found


def test_only_workers_their_lanes_and_the_pools_are_pinned(tmp_path: pathlib.Path) -> None:
    owner = Owner(tmp_path)
    owner.start()
    try:
        # These calls start an HSM, the S3 gateway and threads that read the audit log.
        cluster = Cluster(owner)
        cluster.add_hsm(ZONES[0])
        cluster.wait("UNINITIALIZED", 1)
        boto3.client("s3", endpoint_url=owner.endpoint).create_bucket(Bucket="pinned")
        boto3.client("cloudtrail", endpoint_url=owner.endpoint).lookup_events()
        everywhere, [hsm] = os.sched_getaffinity(0), owner.hsm_processes()
        found = threads(owner.process.pid)
    finally:
        owner.stop()

    assert len({process for process, _, _ in found}) == 4
    names = {name for process, name, _ in found if process == owner.process.pid}
    workers = [name for name in names if name.startswith("worker")]
    expected = {}
    # A CPU quota leaves fewer workers than processors, and then the kernel places them.
    if len(workers) == len(everywhere) > 1:
        lanes = {name for process, name, _ in found if process != hsm}
        for number, processor in enumerate(sorted(everywhere), 1):
            expected[f"worker{number}"] = {processor}
            if f"lane{number + 1}" in lanes:
                expected[f"lane{number + 1}"] = {processor}
    pinned = [(name, own) for _, name, own in found if own != everywhere and not name.startswith("pool")]
    assert sorted(pinned) == sorted(expected.items())
