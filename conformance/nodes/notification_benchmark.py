"""Measures how soon a webhook hears of a trouble in a cluster, and prints one finding on each line.

The argument is an empty folder. Each situation has a new cluster, because a condition that returns is reported later.
"""

import json
import sys
import time
from pathlib import Path

import troubles
from troubles import Site, Trouble

SECONDS_MAX = 10
# Long enough for the pause between two attempts to reach its full length.
OUTAGE_SECONDS = 13


def report(site: Site, trouble: Trouble, situation: str, basis: str = "from when it was known") -> None:
    site.wait_for(trouble)
    what, seconds = f"seconds until {trouble.name} arrives, {situation}", time.monotonic() - trouble.known
    sys.stdout.write(json.dumps({"what": what, "figure": seconds, "at_most": SECONDS_MAX, "basis": basis}) + "\n")


def measure_undisturbed(site: Site) -> None:
    leader, follower = site.cluster.leader(), site.cluster.followers()[0]
    report(site, site.schedule_deletion(follower), "undisturbed")
    report(site, site.break_backup_folder(leader), "undisturbed")
    report(site, site.restart_sealed(follower), "undisturbed")


def measure_outages(site: Site) -> None:
    leader, follower = site.cluster.leader(), site.cluster.followers()[0]
    causes = [(site.schedule_deletion, follower), (site.break_backup_folder, leader), (site.restart_sealed, follower)]
    for cause, node in causes:
        site.webhook.status = 503
        name = cause(node).name
        time.sleep(OUTAGE_SECONDS)
        site.webhook.status = 200
        report(site, Trouble(name), "after an outage", "from the receiver's return")


def measure_elections(site: Site) -> None:
    situation = "across a change of leader"
    for cause in (site.schedule_deletion, site.break_backup_folder):
        trouble, former = site.across_election(cause)
        report(site, trouble, situation, "from when the killed leader knew it")
        former.start()
    report(site, site.restart_sealed(site.cluster.leader()), situation)


if __name__ == "__main__":
    for number, measure in enumerate([measure_undisturbed, measure_outages, measure_elections]):
        (folder := Path(sys.argv[1]) / str(number)).mkdir()
        with troubles.running(folder) as site:
            measure(site)
