"""Kills a site under load, deletes its disks and restores it from the journal, again and again."""

import collections
import contextlib
import random
import time
from collections.abc import Iterator
from unittest import mock

from botocore.exceptions import ClientError
from journal_site import Site, accept, destroy, journal, wait
from key_workload import KINDS, KeyWorkload
from nodes import Node

# Every so many rounds, the server or its leader first stops or crashes with its disk intact.
STOP_PERIOD = 4
CRASH_PERIOD = 10


def run(site: Site, names: str, kills: int, seed: int) -> None:
    """One letter in `names` is a single server; several are nodes. Each restored site serves the next round."""
    print(f"\nSEED={seed}")
    start, choices = time.monotonic(), random.Random(seed)
    _create(site, names)
    workload = KeyWorkload(site, seed)
    first, verified = site.all[0], 0
    for number in range(kills):
        try:
            workload.create_key()
        except ClientError as error:
            writer = _writer(site)
            raise AssertionError(f"round {number}: {writer.status()}\n{writer.log()[-3000:]}") from error
        name = journal(_writer(site))["name"]
        with workload.running():
            if number == 0:
                for kind in sorted(KINDS):
                    workload.wait_for(kind, 1)
            workload.wait_for(choices.choice(sorted(KINDS)), choices.randint(1, 3))
            if number % CRASH_PERIOD == 2 or number % STOP_PERIOD == 1:
                _restart_writer(site, is_crash=number % CRASH_PERIOD == 2)
                workload.wait_for("rotation", choices.randint(0, 3))
            # An outage just before the kill exposes a response that is even slightly ahead of its copy.
            is_cut_off = number % 3 == 0
            with site.outage() if is_cut_off else contextlib.nullcontext():
                time.sleep(choices.uniform(0, 0.15 if is_cut_off else 0.01))
                destroy(*site)
                site.etcd.kill()
                workload.stop()
                with _as_single_server(first):
                    printed = site.restore(first, "--until", "end", "--journal", name)
            # A PKCS#11 call that was under way waits for the server to return.
            with _as_single_server(first):
                accept(first, printed)
                first.command("resume", "--yes")
            if len(names) > 1:
                _rebuild_cluster(site)
        workload.log_in()
        # The last round also shows that no restore has lost what an earlier one had.
        workload.verify(0 if number == kills - 1 else verified)
        verified = len(workload.receipts)
    counts = dict(collections.Counter(receipt.kind for receipt in workload.receipts))
    print(f"{kills} disk losses of {len(names)} server(s) in {time.monotonic() - start:.0f} s; verified {counts}")


def _create(site: Site, names: str) -> None:
    if len(names) == 1:
        site.admit(site.single(names))
        return
    site.etcd.start()
    for name in names:
        site.admit(site.node(name))


def _writer(site: Site) -> Node:
    return site.leader() if len(site.all) > 1 else site.all[0]


def _restart_writer(site: Site, *, is_crash: bool) -> None:
    writer = _writer(site)
    if is_crash:
        writer.kill()
    else:
        writer.stop()
    if len(site.all) > 1:
        # Another node must take over before this one returns.
        site.leader()
    writer.spawn()


@contextlib.contextmanager
def _as_single_server(node: Node) -> Iterator[None]:
    with mock.patch.dict(node.settings, cluster={}):
        node.configure()
        yield
    node.configure()


def _rebuild_cluster(site: Site) -> None:
    first, *others = site
    first.stop()
    site.etcd.replace(snapshot=None)
    first.command("move", "--to", site.location())
    first.spawn()
    wait(first, first.is_ready)
    for node in others:
        site.join(node)
        node.spawn()
    for node in others:
        wait(node, node.is_ready)
