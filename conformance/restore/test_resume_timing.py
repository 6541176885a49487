"""`resume` and the periodic check of a held store wait for each other, and neither is lost."""

import threading
import time
from concurrent.futures import ThreadPoolExecutor

import pytest
from deployment import STORE_KEYS, client
from faulty_proxy import FaultyProxy
from journal_site import BUCKET, Site, journal, live_journals, new_key, recovery, wait
from moved_clock import MovedClock
from snapshots import add_unjournaled_key, revert, take_snapshot

CHECK_INTERVAL_SECONDS = 5 * 60


@pytest.mark.long
def test_a_check_that_falls_due_during_resume_contests_only_the_held_store(site: Site, proxy: FaultyProxy) -> None:
    main, clock = site.single("a"), MovedClock(site.folder)
    main.program = clock.program
    take_snapshot(site.begin(main))
    new_key(main)
    revert(main)
    add_unjournaled_key(main)
    recovery(staging := site.single("staging"))
    staging.start()
    new_key(staging)
    main.start()
    main.reports("store_forked")
    wait(main, lambda: not live_journals(main))

    def run_while_a_check_is_due(checks: int, *options: str) -> str:
        is_due = threading.Event()

        def choose(line: str) -> None:
            # Only a comparison downloads a backup.
            if line.startswith("GET") and ".backup " in line and not is_due.is_set():
                is_due.set()
                clock.set_ahead(checks * CHECK_INTERVAL_SECONDS)
                # A slow store, so that the writer has a round meanwhile.
                time.sleep(1.5)

        proxy.choose = choose
        printed = main.command("resume", "--keep", "store", *options)
        assert is_due.is_set()
        return printed

    s3 = client(f"http://127.0.0.1:{proxy.target}", STORE_KEYS)
    records = s3.list_objects_v2(Bucket=BUCKET, Prefix=f"{site.folder.name}/live-")["Contents"]
    s3.delete_object(Bucket=BUCKET, Key=max(record["Key"] for record in records if record["Key"].endswith(".journal")))
    assert live_journals(main) == [journal(staging)["name"]]
    run_while_a_check_is_due(1, "--dry-run")
    wait(main, lambda: not live_journals(main))

    assert "this server is a copy" in run_while_a_check_is_due(2, "--yes")
    main.reports("history_forked", "is a copy")


@pytest.mark.long
def test_resume_waits_for_slow_comparisons(site: Site, proxy: FaultyProxy) -> None:
    site.begin(site.single("a")).stop()
    held, ends = site.restored("b"), time.monotonic() + 15
    proxy.choose = lambda _: time.sleep(1 if time.monotonic() < ends else 0)
    with ThreadPoolExecutor(8) as pool:
        for running in [pool.submit(held.command, "resume", "--dry-run") for _ in range(8)]:
            running.result()
