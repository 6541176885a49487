"""A server on a small disk of its own, which fills while an object is on its way."""

import json
import os
import pathlib
import subprocess
from collections.abc import Iterator
from typing import Any

import boto3
import buckets
import pytest
from botocore.config import Config

DISK = "size=160m"
# More than the server keeps free, so that it does not refuse at once.
OBJECT_BYTES = 60 << 20


class Server:
    """A development server whose folder is a file system in memory, which nobody else sees."""

    def __init__(self, folder: pathlib.Path) -> None:
        mount = f'mount -t tmpfs -o {DISK} none "$0" && exec "$@"'
        alone = ["unshare", "--user", "--map-root-user", "--mount", "sh", "-c", mount, str(folder)]
        server = [os.environ["STRONGROOM"], "dev", "--data", str(folder / "data"), "--listen", "127.0.0.1:0", "--json"]
        self.process = subprocess.Popen([*alone, *server], stdout=subprocess.PIPE)
        assert self.process.stdout
        self.endpoint = json.loads(self.process.stdout.readline())["endpoint"]
        # The same folder, as the server sees it.
        self.disk = pathlib.Path(f"/proc/{self.process.pid}/root{folder}")

    def fill(self) -> None:
        with (self.disk / "filler").open("wb", buffering=0) as filler:
            try:
                while filler.write(bytes(1 << 16)):
                    pass
            except OSError:
                return

    def stop(self) -> None:
        self.process.terminate()
        self.process.wait(timeout=60)


class Body:
    """An object that fills the server's disk when half of it was sent."""

    def __init__(self, server: Server) -> None:
        self.server, self.sent = server, 0

    def __len__(self) -> int:
        return OBJECT_BYTES

    def read(self, count: int = -1) -> bytes:
        before = self.sent
        self.sent = OBJECT_BYTES if count < 0 else min(OBJECT_BYTES, self.sent + count)
        if before < OBJECT_BYTES // 2 <= self.sent:
            self.server.fill()
        return bytes(self.sent - before)

    def tell(self) -> int:
        return self.sent

    def seek(self, place: int, whence: int = 0) -> int:
        self.sent = place + (OBJECT_BYTES if whence == 2 else 0)
        return self.sent


@pytest.fixture
def server(tmp_path: pathlib.Path) -> Iterator[Server]:
    can = subprocess.run(["unshare", "--user", "--map-root-user", "--mount", "true"], capture_output=True, check=False)
    if can.returncode or os.geteuid() != 0:
        pytest.skip("this machine lets nobody have a file system of his own")
    server = Server(tmp_path)
    yield server
    server.stop()


@pytest.mark.long
def test_a_disk_that_fills_during_an_upload_loses_nothing(server: Server) -> None:
    options = Config(
        retries={"total_max_attempts": 1},
        request_checksum_calculation="when_required",
        s3={"payload_signing_enabled": False},
    )
    s3 = boto3.client("s3", endpoint_url=server.endpoint, config=options)
    s3.create_bucket(Bucket="small")
    s3.put_object(Bucket="small", Key="kept", Body=b"before")
    put = {"Bucket": "small", "Key": "large"}
    buckets.refused(s3.put_object, 503, "ServiceUnavailable", "The object store is full.*", **put, Body=Body(server))
    assert [one["Key"] for one in s3.list_objects_v2(Bucket="small")["Contents"]] == ["kept"]
    assert buckets.read(s3, "small", "kept") == b"before"
    # What there was of it is gone, and with room everything goes on.
    (server.disk / "filler").unlink()
    s3.put_object(**put, Body=bytes(OBJECT_BYTES))
    assert s3.head_object(**put)["ContentLength"] == OBJECT_BYTES


def test_every_service_reports_a_full_disk_under_its_own_name(server: Server) -> None:
    cluster = {"HsmType": "hsm2m.medium", "SubnetIds": ["subnet-01234567"]}
    calls: list[tuple[str, str, dict[str, Any], str]] = [
        ("kms", "create_key", {}, "KMSInternalException"),
        ("iam", "create_user", {"UserName": "dave"}, "ServiceFailure"),
        ("s3", "put_bucket_tagging", {"Bucket": "small", "Tagging": {"TagSet": []}}, "InternalError"),
        ("cloudtrail", "create_trail", {"Name": "all", "S3BucketName": "small"}, "InternalFailure"),
        ("cloudwatch", "enable_alarm_actions", {"AlarmNames": ["a"]}, "InternalServiceError"),
        ("cloudhsmv2", "create_cluster", cluster, "CloudHsmInternalFailureException"),
        ("secretsmanager", "create_secret", {"Name": "s"}, "InternalServiceError"),
    ]
    options = Config(retries={"total_max_attempts": 1})
    clients = {name: boto3.client(name, endpoint_url=server.endpoint, config=options) for name, *_ in calls}
    clients["s3"].create_bucket(Bucket="small")
    server.fill()
    # The audit log has room, but the store's reserve does not.
    filler = server.disk / "filler"
    os.truncate(filler, filler.stat().st_size - (4 << 20))
    for name, operation, arguments, code in calls:
        buckets.refused(getattr(clients[name], operation), 500, code, ".* disk is full.*", **arguments)
    events = clients["cloudtrail"].lookup_events()["Events"]
    [event] = [json.loads(event["CloudTrailEvent"]) for event in events if event["EventName"] == "CreateUser"]
    assert event["errorCode"] == "ServiceFailureException"
