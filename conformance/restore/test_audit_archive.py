"""The audit log survives its server in the backup target, and the main site has the records of its standbys."""

import collections
import contextlib
import json
import os
import pathlib
import shutil
import threading
import time
from collections.abc import Iterator

import alarms
import pytest
import subscriptions
from access_api import AccessApi
from audit_history import syslog, verify
from botocore.exceptions import BotoCoreError, ClientError
from cluster import until
from copies import remove_audit_archive
from journal_site import Site, accept, destroy, move, new_key, recovery, unwritable, wait, wait_for_copy
from nodes import Node
from second_site import own_clock, serving
from snapshots import remedy
from standbys import promote
from trails import delivered

CONTEXT = {"customer": "a text that only the audit log has"}
# The limit is a minute. A bucket receives the log every ten seconds.
LAG_SECONDS = {"folder": 5, "bucket": 15}


def call(node: Node, key: str, count: int = 5) -> set[str]:
    """Returns the request IDs of some Encrypts."""
    kms = node.connect("kms")
    replies = [kms.encrypt(KeyId=key, Plaintext=b"x", EncryptionContext=CONTEXT) for _ in range(count)]
    return {reply["ResponseMetadata"]["RequestId"] for reply in replies}


@contextlib.contextmanager
def load(nodes: list[Node], key: str) -> Iterator[dict[str, float]]:
    """Calls the nodes until they fail, and yields the time of each response."""
    answered: dict[str, float] = {}

    def keep_calling() -> None:
        with contextlib.suppress(BotoCoreError, ClientError):
            while True:
                for node in nodes:
                    answered.update(dict.fromkeys(call(node, key), time.monotonic()))

    thread = threading.Thread(target=keep_calling)
    thread.start()
    try:
        yield answered
    finally:
        destroy(*nodes)
        thread.join()


def listed(node: Node, *options: str) -> collections.Counter[str]:
    lines = node.command("audit", "list", "--json", "--all-nodes", *options).splitlines()
    return collections.Counter(json.loads(line).get("requestID") for line in lines if line.startswith("{"))


def searched(node: Node, key: str) -> tuple[collections.Counter[str], str]:
    """Returns the requests that SearchEvents finds, and what its pages say about themselves."""
    api = AccessApi(node.endpoint, node.nodes.root)
    pages = [api.search_events(Resource=key)]
    while "NextMarker" in pages[-1]:
        pages.append(api.search_events(Resource=key, Marker=pages[-1]["NextMarker"]))
    events = [json.loads(event["CloudTrailEvent"]) for page in pages for event in page.pop("Events")]
    return collections.Counter(event["requestID"] for event in events), json.dumps(pages, default=str)


def has_each_once(found: collections.Counter[str], requests: set[str]) -> bool:
    return {found[request] for request in requests} == {1}


def assert_history(node: Node, key: str, requests: set[str]) -> None:
    wait(node, lambda: has_each_once(listed(node, "--key", key), requests))
    found, pages = until(lambda: searched(node, key), lambda result: "Incomplete" not in result[1])
    assert has_each_once(found, requests), pages
    until(lambda: verify(node), lambda printed: printed.endswith("intact\n"))
    assert not [it for it in node.status()["conditions"] if it["name"].startswith("audit_")]


def recovered(site: Site, name: str) -> Node:
    recovery(node := site.single(name))
    node.start()
    return node


def archived(site: Site) -> list[pathlib.Path]:
    return sorted(path for path in site.target.glob("audit-*/*/*") if path.suffix in {".part", ".segment"})


def states(site: Site) -> set[bytes]:
    return {path.read_bytes() for path in site.target.glob("audit-*/logs/*") if not path.suffix}


def wait_for_archive(site: Site, node: Node) -> None:
    """Waits until the folder has all that the node has written so far."""
    last = max(node.data.glob("audit/*.log"))
    length = last.stat().st_size

    def is_stated(piece: pathlib.Path) -> bool:
        # A recovery reads no segment that the state lacks, and the state is sent after the pieces.
        state = piece.parent.with_name("logs") / piece.parent.name
        try:
            return state.stat().st_mtime_ns >= piece.stat().st_mtime_ns
        except FileNotFoundError:
            return False

    def has_end(piece: pathlib.Path) -> bool:
        return last.stem in piece.name and int(piece.stem.split("-")[-2]) >= length

    wait(node, lambda: any(has_end(piece) and is_stated(piece) for piece in archived(site)))


@pytest.mark.long
@pytest.mark.parametrize(
    ("site", "names"),
    [
        ("folder", ""),
        pytest.param("bucket", "", marks=pytest.mark.long),
        pytest.param("folder", "ab", marks=pytest.mark.long),
    ],
    indirect=["site"],
)
def test_a_recovery_finds_and_verifies_all_but_the_last_seconds(site: Site, names: str) -> None:
    if names:
        site.etcd.start()
    nodes = [site.node(name) for name in names] or [site.single("a")]
    site.begin(nodes[0])
    for node in nodes[1:]:
        site.admit(node)
    key, lag = new_key(nodes[0]), LAG_SECONDS["bucket" if "backup.s3" in site.tables else "folder"]
    with load(nodes, key) as answered:
        wait(nodes[0], lambda: answered)
        time.sleep(lag + 1)
        lost = time.monotonic()
    old = {request for request, moment in answered.items() if moment < lost - lag}
    assert old

    node = recovered(site, "recovered")
    assert_history(node, key, old | call(node, key))
    assert "was last copied at" in searched(node, key)[1]
    assert "was last copied at" in node.command("audit", "list")
    assert "was last copied at" in verify(node)
    for path in filter(pathlib.Path.is_file, site.target.rglob("*")):
        with contextlib.suppress(FileNotFoundError):
            assert CONTEXT["customer"].encode() not in path.read_bytes(), path


@pytest.mark.long
def test_a_second_recovery_has_the_logs_of_both_earlier_servers(site: Site) -> None:
    first = site.begin(site.single("a"))
    requests = call(first, key := new_key(first))
    first.stop()
    second = recovered(site, "b")
    requests |= call(second, key)
    assert_history(second, key, requests)
    second.stop()
    assert_history(recovered(site, "c"), key, requests)


@pytest.mark.long
def test_an_altered_copy_is_a_gap_and_never_a_record(site: Site) -> None:
    main = site.begin(site.single("a"))
    requests = call(main, key := new_key(main))
    main.stop()
    piece = archived(site)[-1]
    content = bytearray(piece.read_bytes())
    content[len(content) // 2] ^= 1
    piece.write_bytes(content)
    node = recovered(site, "b")
    node.reports("audit_gap")
    assert "Incomplete" in searched(node, key)[1]
    assert not requests & set(listed(node))
    node.command("audit", "verify", status=1)


@pytest.mark.long
def test_records_of_an_outage_follow_it(site: Site) -> None:
    main = site.begin(site.single("a"))
    key = new_key(main)
    wait_for_archive(site, main)
    with site.outage():
        requests = call(main, key)
        time.sleep(LAG_SECONDS["folder"])
    wait_for_archive(site, main)
    destroy(main)
    assert_history(recovered(site, "b"), key, requests)


def history_start(node: Node) -> float:
    return float(AccessApi(node.endpoint, node.nodes.root).search_events().get("HistoryStart", 0))


@pytest.mark.long
def test_a_moved_server_copies_its_log_before_it_is_resumed(site: Site) -> None:
    main = site.begin(site.single("a"))
    key, moved = new_key(main), move(site, main)
    moved.start()
    new_key(moved)
    requests = call(moved, key)
    wait_for_archive(site, moved)
    destroy(moved)
    assert_history(recovered(site, "b"), key, requests)


@pytest.mark.long
def test_a_recovery_with_a_clock_that_is_far_behind_expires_nothing(site: Site) -> None:
    main = site.begin(site.single("a"))
    requests = call(main, key := new_key(main))
    main.stop()
    node = site.single("b")
    node.settings["audit"] = {"max_age": "400d"}
    node.configure()
    clock = own_clock(node)
    clock.set_ahead(-500 * 24 * 60 * 60)
    node.command("recover", "--secret-file", "../secret", "--yes", status=1)
    clock.set_ahead(0)
    recovery(node)
    node.start()
    assert_history(node, key, requests)


@pytest.mark.long
def test_a_later_recovery_remembers_that_an_earlier_one_found_no_log(site: Site) -> None:
    main = site.begin(site.single("a"))
    main.command("backup", backup := str(site.folder / "manual"))
    call(main, key := new_key(main))
    destroy(main)
    lost = int(time.time())
    remove_audit_archive(site.target)
    recovery(second := site.single("b"), backup, "--keep", "journal")
    second.start()
    wait(second, (second.data / "audit/copies/logs").exists)
    requests = call(second, key)
    second.stop()
    third = recovered(site, "c")
    wait(third, lambda: has_each_once(searched(third, key)[0], requests))
    assert history_start(third) >= lost


@pytest.mark.long
def test_a_recovery_knows_that_the_copy_was_behind(site: Site) -> None:
    main = site.begin(site.single("a"))
    key = new_key(main)
    wait_for_archive(site, main)
    with unwritable(archived(site)[0].parent), unwritable(*site.target.glob("audit-*/logs")):
        call(main, key)
        main.reports("audit_copy_lagging")
        # The lag is the first entry in the list of logs, which this file mirrors.
        wait(main, (main.data / "audit/copies/logs").exists)
        new_key(main)
        wait_for_copy(main)
        destroy(main)
    lost, node = int(time.time()), recovered(site, "b")
    wait(node, lambda: "was last copied at" in searched(node, key)[1])
    assert history_start(node) >= lost


@pytest.mark.long
def test_a_server_on_hold_follows_the_log_of_its_original(site: Site) -> None:
    main = site.begin(site.single("a"))
    requests = call(main, key := new_key(main))
    main.stop()
    node = site.single("b")
    clock = own_clock(node)
    accept(node, site.restore(node, "--until", "end"))
    wait(node, lambda: has_each_once(listed(node), requests))
    clock.set_ahead(200)
    main.start()
    requests |= call(main, key)
    main.stop()
    wait(node, lambda: has_each_once(listed(node), requests))


@pytest.mark.long
def test_a_moved_standby_continues_its_log_at_the_main_site(site: Site) -> None:
    main = site.single("a")
    clock = own_clock(main)
    site.begin(main)
    key, standby = new_key(main), serving(site)
    requests = call(standby, key)
    assert_history(main, key, requests)
    moved = move(site, standby)
    moved.settings["standby"] = standby.settings["standby"]
    moved.configure()
    moved.start()
    requests |= call(moved, key)
    wait(main, lambda: has_each_once(listed(main), requests))
    moved.stop()
    for report in site.target.glob("standby-*/*.journal"):
        report.unlink()
    clock.set_ahead(200)
    main.command(*remedy(main, "standby_silent"))
    assert_history(main, key, requests)


@pytest.mark.long
def test_a_search_of_a_past_period_knows_that_a_standby_was_cut_off(site: Site) -> None:
    main = site.single("a")
    clock = own_clock(main)
    site.begin(main)
    key, standby = new_key(main), serving(site)
    assert_history(main, key, call(standby, key))
    main.stop()
    received = states(site)
    call(standby, key)
    wait(standby, lambda: states(site) != received)
    with site.outage():
        period = {"StartTime": time.time(), "EndTime": time.time() + 20}
        call(standby, key)
        standby.kill()
    receipt = next(main.data.glob("audit/copies/*/received"))
    earlier = receipt.read_bytes()
    clock.set_ahead(90)
    main.start()
    wait(main, lambda: receipt.read_bytes() != earlier)
    clock.set_ahead(285)
    page = AccessApi(main.endpoint, site.root).search_events(**period)
    assert "A standby at another site" in str(page["IncompleteReasons"])


@pytest.mark.long
def test_a_promoted_standby_keeps_its_history_through_a_later_hold(site: Site) -> None:
    main = site.begin(site.single("a"))
    key, standby = new_key(main), serving(site)
    assert_history(main, key, requests := call(main, key) | call(standby, key))
    main.stop()
    promote(standby)
    assert_history(standby, key, requests)
    start = history_start(standby)
    standby.stop()
    (standby.data / "restore-hold").touch()
    standby.start()
    standby.command("resume", "--yes")
    # The start follows the clock, because it is 90 days ago.
    wait(standby, lambda: history_start(standby) < start + 60 * 60)


@pytest.mark.long
def test_the_target_mends_a_shortened_segment(site: Site) -> None:
    main = site.begin(site.single("a"))
    requests = call(main, key := new_key(main), count=200)
    segment = max(main.data.glob("audit/*.log"))
    length = segment.stat().st_size
    main.stop()
    main.start()
    wait(main, lambda: segment.stat().st_size < length and list(site.target.glob(f"audit-*/*/{segment.stem}*.segment")))
    os.truncate(segment, segment.stat().st_size // 2)
    main.command("audit", "accept-gaps")
    assert_history(main, key, requests)


@pytest.mark.long
def test_pruning_reaches_the_target(site: Site) -> None:
    main = site.begin(site.single("a"))
    pruned = call(main, key := new_key(main))
    wait_for_archive(site, main)
    first = archived(site)[0].name.split("-")[0]
    time.sleep(1)
    main.command("audit", "prune", "--before", time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime()))
    kept = call(main, key)
    wait(main, lambda: not [path for path in archived(site) if path.name.startswith(first)])
    main.stop()
    node = recovered(site, "b")
    wait(node, lambda: has_each_once(listed(node), kept))
    assert not pruned & set(listed(node))
    until(lambda: verify(node), lambda printed: printed.endswith("intact\n"))


@pytest.mark.long
def test_a_standby_s_calls_reach_every_reader_once_also_after_its_promotion(site: Site) -> None:
    (site.folder / "trails/audit").mkdir(parents=True)
    messages = site.enter_context(syslog(site.folder / "syslog"))
    webhook = site.enter_context(alarms.webhook())
    site.more_configuration = (
        '[delivery]\nfolder = "../trails"\ninterval_seconds = 1\n'
        f'[delivery.syslog]\nsocket = "{site.folder}/syslog"\n'
        + subscriptions.table(webhook, "operators", 'scope = "server"\nevents = ["value_read"]')
    )
    main = site.begin(site.single("a"))
    key, trails = new_key(main), main.connect("cloudtrail")
    trails.create_trail(Name="all", S3BucketName="audit")
    trails.start_logging(Name="all")
    main.connect("secretsmanager").create_secret(Name="db", SecretString="s")
    standby = serving(site)

    def assert_delivered(node: Node, requests: set[str]) -> None:
        assert_history(node, key, requests)
        found = until(lambda: delivered(site.folder / "trails"), lambda found: requests <= set(found))
        assert has_each_once(found, requests)
        wait(node, lambda: all(any(request in message for message in messages) for request in requests))
        assert {sum(request in message for message in messages) for request in requests} == {1}
        assert "LatestDeliveryError" not in node.connect("cloudtrail").get_trail_status(Name="all")

    requests = call(standby, key) | call(main, key)
    standby.connect("secretsmanager").get_secret_value(SecretId="db")
    assert_delivered(main, requests)
    subscriptions.wait_for(webhook, containing="value_read")

    # Neither of these has been delivered when the main site ends.
    requests |= call(standby, key) | call(main, key)
    main.stop()
    shutil.rmtree(main.data)
    promote(standby)
    assert_delivered(standby, requests | call(standby, key))
    # A message can repeat, but only with its ID.
    assert len({message["Id"] for message in subscriptions.accepted(webhook, containing="value_read")}) == 1
