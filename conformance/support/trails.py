"""Trails on a server that delivers to its own S3, or to a folder."""

import collections
import contextlib
import gzip
import json
import uuid
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import buckets
import dev_server
from cluster import until
from pages import free_ports

# The account whose credentials deliver the files and own the log buckets.
DELIVERY = "200000000000"
Event = dict[str, Any]


@contextlib.contextmanager
def server(folder: Path, store: str | None = None) -> Iterator[str]:
    """Runs a server that delivers every second to the S3 endpoint `store`, by default to itself."""
    [port] = free_ports(1)
    (folder / "id").write_text(DELIVERY)
    (folder / "secret").write_text("test")
    store = store or f"http://127.0.0.1:{port}"
    (folder / "delivery.toml").write_text(
        f'[delivery]\ninterval_seconds = 1\n[delivery.s3]\nendpoint = "{store}"\nregion = "us-east-1"\n'
        'access_key_id_file = "id"\nsecret_access_key_file = "secret"\n'
    )
    with dev_server.running(folder, "--delivery-config", folder / "delivery.toml", port=port) as endpoint:
        yield endpoint


def delivered(folder: Path) -> collections.Counter[str]:
    """How often each request is in the log files of the bucket `audit`."""
    files = folder.glob("audit/AWSLogs/*/CloudTrail/**/*.json.gz")
    records = (record for file in files for record in json.loads(gzip.decompress(file.read_bytes()))["Records"])
    return collections.Counter(record.get("requestID", "") for record in records)


class Trail:
    """A logging trail with a bucket of the same name."""

    def __init__(self, endpoint: str, account: str, **settings: object) -> None:
        self.name = f"trail-{uuid.uuid4()}"
        self.s3 = dev_server.client(endpoint, "s3", DELIVERY)
        self.s3.create_bucket(Bucket=self.name)
        self.client = dev_server.client(endpoint, "cloudtrail", account)
        self.arn = self.client.create_trail(Name=self.name, S3BucketName=self.name, **settings)["TrailARN"]
        self.client.start_logging(Name=self.name)

    def select(self, **selectors: object) -> None:
        self.client.put_event_selectors(TrailName=self.name, **selectors)

    def files(self, kind: str = "CloudTrail") -> list[str]:
        listed = self.s3.list_objects_v2(Bucket=self.name).get("Contents", [])
        return [entry["Key"] for entry in listed if f"/{kind}/" in entry["Key"]]

    def delivered(self) -> list[Event]:
        contents = (gzip.decompress(buckets.read(self.s3, self.name, key)) for key in self.files())
        return [event for content in contents for event in json.loads(content)["Records"]]

    def events(self) -> list[Event]:
        """Waits until all events up to now are delivered. The trail must select management reads."""
        last = self.client.list_trails()["ResponseMetadata"]["RequestId"]
        return until(self.delivered, lambda events: any(event.get("requestID") == last for event in events))

    def wait_for_error(self, code: str) -> None:
        until(
            lambda: self.client.get_trail_status(Name=self.name),
            lambda status: status.get("LatestDeliveryError") == code,
        )
