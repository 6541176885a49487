"""Calls on a cluster with a trail, and the checks that every reader of the audit log has each of them once."""

import collections
import contextlib
import json
import pathlib
import re
import shutil
import socketserver
import threading
import uuid
from collections.abc import Iterable, Iterator
from typing import Any

from access_api import AccessApi
from botocore.config import Config
from cluster import until
from nodes import REGION, Node, Nodes, client, running
from segment_files import read_plain
from trails import delivered

# Nodes deliver only when they start, so their later events reach the trail from a copy or not at all.
DELIVERY = '[delivery]\nfolder = "../trails"\ninterval_seconds = 3600\n'


@contextlib.contextmanager
def cluster(folder: pathlib.Path, names: str = "abc", configuration: str = "") -> Iterator[Nodes]:
    (folder / "trails/audit").mkdir(parents=True)
    with running(folder, names, configuration=DELIVERY + configuration) as nodes:
        yield nodes


@contextlib.contextmanager
def syslog(path: pathlib.Path) -> Iterator[list[str]]:
    """The messages that arrive at this socket."""
    messages: list[str] = []

    class Handler(socketserver.BaseRequestHandler):
        def handle(self) -> None:
            messages.append(self.request[0].decode(errors="replace"))

    with socketserver.UnixDatagramServer(str(path), Handler) as server:
        threading.Thread(target=server.serve_forever).start()
        try:
            yield messages
        finally:
            server.shutdown()


def segments(log: pathlib.Path) -> dict[str, bytes]:
    found = {}
    for path in log.glob("*.log"):
        with contextlib.suppress(FileNotFoundError):
            found[path.name] = read_plain(path)
    return found


def wait_for_copy(node: Node, holder: Node) -> pathlib.Path:
    """Returns the folder in which `holder` has exactly the segments of `node`."""

    def look() -> list[pathlib.Path]:
        log = segments(node.data / "audit")
        return [copy for copy in holder.data.glob("audit/copies/*/") if segments(copy) == log]

    return pathlib.Path(until(look, bool)[0])


def remove(node: Node, survivor: Node) -> None:
    """Loses a node with its disk."""
    node.kill()
    shutil.rmtree(node.data)
    node.nodes.leader()
    survivor.command("node", "remove", node.name)


def search(node: Node, **times: float) -> tuple[list[str], bool]:
    """Returns the events of all pages of SearchEvents, and whether one is incomplete."""
    api = AccessApi(node.endpoint, node.nodes.root, REGION)
    filters: dict[str, Any] = {"Operations": ["Encrypt", "UpdateKeyDescription"], "Limit": 20, **times}
    pages = [api.search_events(**filters)]
    while "NextMarker" in pages[-1]:
        pages.append(api.search_events(**filters, Marker=pages[-1]["NextMarker"]))
    events = [event["CloudTrailEvent"] for page in pages for event in page["Events"]]
    return events, any(page.get("Incomplete") for page in pages)


def verify(node: Node) -> str:
    """The output of `audit verify`, whatever its exit status."""
    return node.attempt("audit", "verify").stdout


def trail_error(node: Node) -> str:
    return str(node.connect("cloudtrail").get_trail_status(Name="all").get("LatestDeliveryError", ""))


def wait_for_gap(node: Node, cause: str = "did not sign off") -> None:
    """Requires that every reader reports a gap."""
    node.reports("audit_gap", cause, "accept-gaps")
    until(lambda: verify(node), lambda printed: bool(re.search(f"GAP .*{cause}", printed)))
    node.command("audit", "verify", status=1)
    assert search(node)[1]
    assert trail_error(node) == "AuditLogIncomplete"


def accept_gap(node: Node, cause: str = "did not sign off") -> None:
    wait_for_gap(node, cause)
    assert "Accepted the gap" in node.command("audit", "accept-gaps")
    node.ends("audit_gap")


def outbox_length(node: Node) -> int:
    return int(re.findall(r"\nstrongroom_audit_outbox_records (\d+)", node.monitor("/metrics"))[0])


class History:
    """The requests that must be in the audit history."""

    def __init__(self, node: Node) -> None:
        self.folder = node.nodes.folder / "trails"
        self.requests: list[str] = []
        trails = node.connect("cloudtrail")
        trails.create_trail(Name="all", S3BucketName="audit")
        trails.start_logging(Name="all")
        self.key = node.connect("kms").create_key()["KeyMetadata"]["KeyId"]

    def encrypt(self, node: Node, count: int = 5) -> None:
        kms = node.connect("kms")
        replies = [kms.encrypt(KeyId=self.key, Plaintext=b"x") for _ in range(count)]
        self.requests += [reply["ResponseMetadata"]["RequestId"] for reply in replies]

    def change(self, node: Node, count: int = 3) -> None:
        kms = node.connect("kms")
        replies = [kms.update_key_description(KeyId=self.key, Description=str(uuid.uuid4())) for _ in range(count)]
        self.requests += [reply["ResponseMetadata"]["RequestId"] for reply in replies]

    def counts(self, events: Iterable[str]) -> set[int]:
        """How often the requests are among these JSON events."""
        found = collections.Counter(json.loads(event).get("requestID") for event in events)
        return {found[request] for request in self.requests}

    def wait_until_listed(self, node: Node, *options: str) -> None:
        """Ignores warnings, because the listing is incomplete until the node has its copies."""

        def listed() -> list[str]:
            lines = node.command("audit", "list", "--json", *options).splitlines()
            return [line for line in lines if not line.startswith("strongroom: ")]

        until(listed, lambda events: self.counts(events) == {1})

    def check_trail(self, node: Node) -> None:
        # A change of the trail makes every node deliver.
        node.connect("cloudtrail").start_logging(Name="all")
        found = until(lambda: delivered(self.folder), lambda found: set(self.requests) <= set(found))
        assert {found[request] for request in self.requests} == {1}

    def check(self, node: Node) -> None:
        """Requires a complete history without duplicates on `node`."""
        self.wait_until_listed(node, "--all-nodes")
        events, is_incomplete = search(node)
        assert (self.counts(events), is_incomplete) == ({1}, False)
        patient = Config(retries={"mode": "standard", "max_attempts": 10})
        pages = client(node.endpoint, "cloudtrail", node.nodes.root, patient).get_paginator("lookup_events")
        assert self.counts(pages.paginate().search("Events[].CloudTrailEvent")) == {1}
        self.check_trail(node)
        assert not trail_error(node)
        verdicts = ("intact\n", "intact, except for the accepted gaps\n")
        until(lambda: verify(node), lambda printed: printed.endswith(verdicts))
