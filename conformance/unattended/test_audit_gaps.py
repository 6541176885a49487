"""A server notices that files of its audit log are gone, continues, and reports the gap to every reader."""

import contextlib
import json
import os
import pathlib
import secrets
import shutil
import time
from collections.abc import Callable, Iterator

import health
import pytest
from access_api import AccessApi
from audited_server import ACCOUNT, AuditedServer, now, small_disk
from botocore.exceptions import ClientError
from deployment import eventually

GAP = "audit_gap"
HARMS: dict[str, Callable[[pathlib.Path], object]] = {
    "remove": pathlib.Path.unlink,
    "rename": lambda segment: segment.rename(segment.with_suffix(".old")),
    "empty": lambda segment: os.truncate(segment, 0),
    "shorten": lambda segment: os.truncate(segment, segment.stat().st_size // 2),
    "overwrite": lambda segment: segment.write_bytes(b"something else\n"),
    "remove the folder": lambda segment: shutil.rmtree(segment.parent),
    "rename the folder": lambda segment: segment.parent.rename(segment.parent.with_suffix(".old")),
}
QUICK = {"remove"}


@pytest.fixture
def server(tmp_path_factory: pytest.TempPathFactory) -> Iterator[AuditedServer]:
    with AuditedServer(tmp_path_factory.mktemp("g")) as server:
        server.start()
        yield server


def restart(server: AuditedServer) -> None:
    server.stop()
    server.start()


def listed(server: AuditedServer) -> set[str]:
    lines = server.command("audit", "list", "--json").splitlines()
    return {json.loads(line).get("requestID") for line in lines if not line.startswith("strongroom: ")}


def check_history_starts_after(server: AuditedServer, loss: float) -> None:
    api = AccessApi(server.endpoint, ACCOUNT)
    for options in ({}, {"Summarize": True}):
        assert api.search_events(**options)["HistoryStart"] >= int(loss), options
    assert "deleted" in server.command("audit", "list", "--from=2020-01-01")


@pytest.mark.long
@pytest.mark.parametrize("is_running", [True, False])
@pytest.mark.parametrize("harm", [pytest.param(it, marks=() if it in QUICK else pytest.mark.long) for it in HARMS])
def test_a_lost_end_is_a_gap_until_it_is_accepted(server: AuditedServer, harm: str, is_running: bool) -> None:
    before = server.call()
    restart(server)
    for _ in range(10):
        server.call()
    server.command("status", "--check")
    if not is_running:
        server.stop()
    loss = time.time()
    HARMS[harm](server.segments()[-1])
    if not is_running:
        assert "GAP" in server.verify(status=2 if "folder" in harm else 1)
        if "folder" not in harm and harm != "overwrite":
            assert "events may be missing" in server.command("audit", "list")
        server.start()
    server.call()
    health.wait_for(server.status, server.metrics, GAP, "earlier run", "accept-gaps")
    after = server.call()

    for _ in range(2):
        assert GAP in server.command("status", "--check", status=1)
        assert "intact" not in server.verify(status=1)
        found = listed(server)
        assert (before in found, after in found) == ("folder" not in harm, True)
        assert "events may be missing" in server.command("audit", "list")
        page = AccessApi(server.endpoint, ACCOUNT).search_events()
        assert "has a gap" in page["IncompleteReasons"][0] and after in str(page["Events"])
        check_history_starts_after(server, loss)
        restart(server)
        health.wait_for(server.status, server.metrics, GAP, "earlier run")

    assert "Accepted the gap in the log of this server" in server.command("audit", "accept-gaps")
    health.wait_for_absence(server.status, server.metrics, GAP)
    restart(server)
    server.command("status", "--check")
    assert server.verify().endswith("intact, except for the accepted gaps\n")
    assert "IncompleteReasons" not in AccessApi(server.endpoint, ACCOUNT).search_events()
    check_history_starts_after(server, loss)


@pytest.mark.long
@pytest.mark.parametrize(
    ("number", "harm"),
    [
        pytest.param(1, "remove", marks=pytest.mark.long),
        pytest.param(1, "empty", marks=pytest.mark.long),
        (2, "rename"),
        (2, "shorten"),
    ],
)
def test_a_lost_closed_segment_is_a_gap_until_it_returns(server: AuditedServer, number: int, harm: str) -> None:
    for _ in range(number):
        server.call()
        loss = time.time()
        restart(server)
    segment = server.segments()[number - 1]
    content = segment.read_bytes()
    HARMS[harm](segment)
    health.wait_for(server.status, server.metrics, GAP, f"before number {number + 1}", "back into")
    check_history_starts_after(server, loss)
    server.call()
    assert "FAULT" in server.verify(status=1)
    segment.write_bytes(content)
    health.wait_for_absence(server.status, server.metrics, GAP)
    assert server.verify().endswith("intact\n")


def test_a_wildcard_that_removes_the_log_does_not_hide_the_gap(server: AuditedServer) -> None:
    server.call()
    server.stop()
    assert {*server.data.glob("*audit*"), *server.data.glob("*log*")} == {server.log}
    shutil.rmtree(server.log)
    server.start()
    health.wait_for(server.status, server.metrics, GAP, "earlier run")


@pytest.mark.long
def test_an_accepted_gap_hides_no_other(server: AuditedServer) -> None:
    for _ in range(4):
        server.call()
        restart(server)
    _, second, _, fourth, _ = server.segments()
    for segment, cause in [(fourth, "before number 5"), (second, "before number 3")]:
        segment.unlink()
        health.wait_for(server.status, server.metrics, GAP, cause)
        assert "has a gap" in server.command("audit", "list")
        assert cause in server.command("audit", "accept-gaps")
        restart(server)
        assert "no gap" in server.command("audit", "accept-gaps")
    assert [event["eventName"] for event in server.events()].count("AcceptAuditGap") == 2
    assert "FAULT" in server.verify(status=1)
    server.prune(now(), "--accept-fault")
    server.verify()
    assert "no gap" in server.command("audit", "accept-gaps")


@pytest.mark.long
def test_a_removed_segment_makes_room_for_the_next_on_a_full_disk(tmp_path_factory: pytest.TempPathFactory) -> None:
    folder = tmp_path_factory.mktemp("g")
    with small_disk(folder / "disk", 96 << 20) as disk, AuditedServer(folder, disk) as server:
        server.start()
        key = server.kms.create_key()["KeyMetadata"]["KeyId"]

        def write_records(count: int) -> None:
            for _ in range(count):
                server.kms.encrypt(KeyId=key, Plaintext=b"x", EncryptionContext={"filler": secrets.token_hex(2000)})

        def is_used_up() -> bool:
            disk.fill()
            with contextlib.suppress(ClientError):
                write_records(200)
            return bool(server.status()["audit"]["reserve"] == "used-up")

        write_records(50)
        eventually(is_used_up)
        server.segments()[-1].unlink()
        health.wait_for(server.status, server.metrics, GAP)
        eventually(server.segments)
        assert server.call() in listed(server)


@pytest.mark.long
def test_a_moved_data_folder_is_no_gap(server: AuditedServer) -> None:
    before = server.call()
    server.stop()
    server.data = server.data.rename(server.folder / "moved")
    server.start()
    assert "no gap" in server.command("audit", "accept-gaps")
    assert before in server.request_ids() and server.verify().endswith("intact\n")


@pytest.mark.long
def test_pruning_and_kills_are_no_gap(server: AuditedServer) -> None:
    witness = server.data / "chain-end"
    eventually(witness.exists)
    for _ in range(2):
        server.call()
        outdated = witness.read_bytes()
        server.prune(now())
        server.kill()
        witness.write_bytes(outdated)
        assert server.verify().endswith("intact\n")
        server.start()
        assert "no gap" in server.command("audit", "accept-gaps")
