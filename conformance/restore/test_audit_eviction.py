"""On a small disk, old segments of the audit log move to the backup target, and searches still find their records."""

import collections
import json
import os
import pathlib
import re
import shutil

import pytest
from access_api import AccessApi
from cluster import until
from journal_site import Site, new_key, recovery, wait
from moved_clock import MovedClock
from nodes import Node
from segment_files import is_compressed
from small_disk import MIB, SmallDisk

DAY = 24 * 60 * 60
# An evicted segment keeps only its descriptor.
EVICTED_BYTES_MAX = 4096


class Server:
    """A single server on a small disk, with a clock that passes a day at a time."""

    def __init__(self, site: Site, monkeypatch: pytest.MonkeyPatch, disk_mib: int) -> None:
        self.node = node = site.single("a")
        self.clock = MovedClock(node.folder)
        monkeypatch.setenv("STRONGROOM", self.clock.program)
        self.disk = site.enter_context(SmallDisk(node.folder / "disk", disk_mib))
        site.callback(node.kill)
        node.program = self.disk.program
        node.settings[""]["data"], node.settings["hsm"]["sockets"] = "disk/data", "disk/data/hsm"
        node.settings["audit"] = {"max_age": "400d"}
        node.configure()
        site.begin(node)
        self.clock.sign_requests(monkeypatch)
        self.key, self.days = new_key(node), 0
        self.log = self.disk.contents / "data" / "audit"
        self.requests: set[str] = set()

    def pass_day(self, calls: int, context_bytes: int) -> None:
        """Each call has a context that cannot be compressed."""
        kms = self.node.connect("kms")
        for _ in range(calls):
            context = {"order": os.urandom(context_bytes).hex()}
            reply = kms.encrypt(KeyId=self.key, Plaintext=b"x", EncryptionContext=context)
            self.requests.add(reply["ResponseMetadata"]["RequestId"])
        self.days += 1
        self.clock.set_ahead(self.days * (DAY + 1))

    def evicted(self, pattern: str = "*.log") -> list[pathlib.Path]:
        closed = sorted(self.log.glob(pattern))[:-1]
        small = [path for path in closed if path.stat().st_size < EVICTED_BYTES_MAX]
        return [path for path in small if is_compressed(path.read_bytes())]

    def evict(self, site: Site, *, is_recovered: bool) -> None:
        """Evicts segments of the server's own log, or of the one from before a recovery."""
        for _ in range(3):
            self.pass_day(calls=20, context_bytes=1000)
        if is_recovered:
            wait(self.node, lambda: len(list(site.target.glob("audit-*/*/*.segment"))) >= 2)
            self.node.stop()
            shutil.rmtree(self.log.parent)
            recovery(self.node)
            self.node.start()
        self.disk.fill(left_bytes=40 * MIB)
        wait(self.node, lambda: self.evicted("copies/*/*.log" if is_recovered else "*.log"))

    def start_with_target(self, folder: pathlib.Path) -> None:
        self.node.settings["backup"]["folder"] = str(folder)
        self.node.configure()
        self.node.start()

    def conditions(self) -> set[str]:
        return {condition["name"] for condition in self.node.status()["conditions"]}

    def assert_complete(self) -> None:
        self.node.command("audit", "list", "--json", "--key", self.key, "--output", "events", "--force")
        lines = (self.node.folder / "events").read_text().splitlines()
        found = collections.Counter(json.loads(line)["requestID"] for line in lines)
        assert {found[request] for request in self.requests} == {1}
        assert self.node.command("audit", "verify").endswith("intact\n")


def attempt(node: Node, *words: str) -> tuple[int, str]:
    done = node.attempt(*words)
    return done.returncode, done.stderr


def segments_in(archive: pathlib.Path) -> set[pathlib.Path]:
    return {path.relative_to(archive) for path in archive.glob("*/*.segment")}


@pytest.mark.long
def test_evicted_segments_are_searched_verified_and_backed_up(site: Site, monkeypatch: pytest.MonkeyPatch) -> None:
    server = Server(site, monkeypatch, disk_mib=128)
    node = server.node
    for _ in range(4):
        server.pass_day(calls=20, context_bytes=1000)
    wait(node, lambda: len(list(site.target.glob("audit-*/*/*.segment"))) >= 3)
    assert not server.evicted()
    damaged = max(site.target.glob("audit-*/*/*.segment"), key=lambda path: path.stat().st_size)
    damaged.write_bytes(damaged.read_bytes()[:-1])
    server.disk.fill(left_bytes=40 * MIB)
    wait(node, lambda: damaged.name.split("-")[0] in [path.stem for path in server.evicted()])
    wait(node, lambda: len(server.evicted()) >= 3)
    wait(node, lambda: len(list(server.log.glob("index/*.summary"))) >= len(server.evicted()))
    summaries = {path: path.read_bytes() for path in server.log.glob("index/*.summary")}
    for path, content in summaries.items():
        path.write_bytes(content[:-1] + bytes([content[-1] ^ 1]))
    server.assert_complete()
    wait(node, lambda: all(path.read_bytes() == content for path, content in summaries.items()))

    api, found = AccessApi(node.endpoint, site.root), set()
    page: dict[str, object] = {"NextMarker": None}
    while "NextMarker" in page:
        page = api.search_events(Resource=server.key, **({"Marker": page["NextMarker"]} if page["NextMarker"] else {}))
        assert "Incomplete" not in page
        found |= {json.loads(event["CloudTrailEvent"])["requestID"] for event in page["Events"]}  # type: ignore[attr-defined]
    assert server.requests <= found

    node.command("backup", "whole")
    records = re.search(r"audit log  (\d+) records", node.run(node.program, "backup", "verify", "whole"))
    assert records and int(records[1]) > len(server.requests)

    with site.outage():
        status, notes = attempt(node, "audit", "list", "--output", "partial")
        assert (status, "backup target" in notes) == (1, True), notes
    node.stop()
    status, notes = attempt(node, "audit", "list", "--key", server.key, "--output", "partial")
    assert status == 1 and re.search(r"from 2\S+ to 2\S+", notes), notes
    assert attempt(node, "audit", "verify")[0] == 2


@pytest.mark.long
def test_a_segment_without_a_copy_is_never_evicted(site: Site, monkeypatch: pytest.MonkeyPatch) -> None:
    server = Server(site, monkeypatch, disk_mib=128)
    with site.outage():
        for _ in range(3):
            server.pass_day(calls=20, context_bytes=1000)
        server.disk.fill(left_bytes=10 * MIB)
        server.node.reports("disk_filling")
        server.clock.set_ahead(4 * DAY)
        until(lambda: len(list(server.log.glob("index/*.summary"))), lambda count: count >= 2)
        assert not server.evicted()
    wait(server.node, server.evicted)
    server.assert_complete()


@pytest.mark.long
@pytest.mark.parametrize("is_recovered", [False, True], ids=["own log", "former log"])
def test_evicted_segments_follow_a_change_of_the_target(
    site: Site, monkeypatch: pytest.MonkeyPatch, is_recovered: bool
) -> None:
    server = Server(site, monkeypatch, disk_mib=128)
    node, new = server.node, site.folder / "new-target"
    server.evict(site, is_recovered=is_recovered)
    node.stop()
    [archive] = site.target.glob("audit-*")
    away = archive.rename(site.folder / "unreachable")
    server.start_with_target(new)
    assert "audit_gap" in server.conditions()
    node.stop()
    node.start()
    assert "audit_gap" in server.conditions()
    node.reports("audit_gap", "lacks segments", f"keep {archive} readable")
    away.rename(archive)
    node.ends("audit_gap")
    archive.rename(away)
    server.assert_complete()
    wait(node, lambda: segments_in(away) <= segments_in(new / archive.name))


@pytest.mark.long
@pytest.mark.parametrize("is_recovered", [False, True], ids=["own log", "former log"])
def test_evicted_segments_that_are_lost_become_an_accepted_gap(
    site: Site, monkeypatch: pytest.MonkeyPatch, is_recovered: bool
) -> None:
    server = Server(site, monkeypatch, disk_mib=128)
    node = server.node
    server.evict(site, is_recovered=is_recovered)
    with site.outage():
        status, notes = attempt(node, "audit", "accept-gaps", "--lost-segments")
        assert (status, "no segment counts as lost" in notes) == (1, True), notes
    server.assert_complete()

    node.stop()
    [archive] = site.target.glob("audit-*")
    shutil.rmtree(archive)
    server.start_with_target(site.folder / "new-target")
    node.reports("audit_gap", "lacks segments", "strongroom audit accept-gaps --lost-segments")
    states = site.folder / "new-target" / archive.name / "logs"
    wait(node, lambda: len(list(states.glob("?" * 32))) >= (2 if is_recovered else 1))
    descriptors = server.evicted("copies/*/*.log" if is_recovered else "*.log")
    status, notes = attempt(node, "audit", "accept-gaps")
    assert (status, "--lost-segments" in notes, str(archive) in notes) == (1, True, True), notes
    assert descriptors
    assert all(path.exists() for path in descriptors)
    assert "audit_gap" in server.conditions()
    # The command refuses until the server has sent the rest of the log.
    wait(node, lambda: attempt(node, "audit", "accept-gaps", "--lost-segments")[0] == 0)
    node.ends("audit_gap")
    assert attempt(node, "audit", "list", "--key", server.key, "--output", "partial")[0] == 1
    node.command("backup", "whole")
    # Pruning passes a gap once the records after it are due. The gap can reach up to the last day.
    server.pass_day(calls=0, context_bytes=0)
    node.command("domain", "confirm-clock")
    node.command("audit", "prune", "--before", f"{server.clock.now():%Y-%m-%dT%H:%M:%SZ}", "--accept-fault")
    assert "intact" in node.command("audit", "verify")


@pytest.mark.long
@pytest.mark.timeout(1800)
def test_a_year_s_load_stops_no_call(site: Site, monkeypatch: pytest.MonkeyPatch) -> None:
    """The records are twice as large as the disk, even when they are compressed."""
    server = Server(site, monkeypatch, disk_mib=128)
    for _ in range(365):
        server.pass_day(calls=200, context_bytes=3800)
    assert sum(path.stat().st_size for path in site.target.glob("audit-*/*/*.segment")) > 256 * MIB
    server.node.connect("kms").create_key()
    server.assert_complete()
