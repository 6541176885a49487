"""Measures `strongroom allow` and its message among 10,000 principals, and prints one finding on each line.

The arguments are an empty folder, the number of principals, and optionally an earlier `strongroom` to compare with.
"""

import contextlib
import json
import os
import statistics
import sys
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from unittest import mock

import harms
from console_server import policy
from harms import Site
from nodes import ACCOUNT, REGION
from subscriptions import wait_for

OTHER = "444455556666"
CLUSTER = "cluster.example.com"
# A server summarizes more than ten similar messages in a minute.
ROUNDS = 9
SECONDS_MAX = 10
# The users who are also allowed the secret of each round, which sends no message.
USERS = ["user-1", "user-3", "user-5", "user-7"]
# It allows for the noise of the measurement.
RATIO_MAX = 1.03


def report(what: str, figure: float, at_most: float, basis: str) -> None:
    sys.stdout.write(json.dumps({"what": what, "figure": figure, "at_most": at_most, "basis": basis}) + "\n")


def trust(account: str) -> str:
    return policy({"Effect": "Allow", "Action": "sts:AssumeRole", "Principal": {"AWS": account}})


def fill(site: Site, principals: int) -> None:
    """Half of the principals are users, and half of the roles are for pods. Another account can assume one more."""
    site.server.settings["quotas.iam"] = {"users": principals, "roles": principals}
    site.variables = {"AWS_REGION": REGION}
    site.server.configure()
    site.server.start()
    site.server.command("account", "create", "--id", OTHER)
    iam = site.server.connect("iam")

    def add(number: int) -> None:
        by_pod = {
            "Effect": "Allow",
            "Action": "sts:AssumeRoleWithWebIdentity",
            "Principal": {"Federated": f"arn:aws:iam::{ACCOUNT}:oidc-provider/{CLUSTER}"},
            "Condition": {"StringEquals": {f"{CLUSTER}:sub": f"pod-{number}"}},
        }
        if number % 2:
            iam.create_user(UserName=f"user-{number}")
        else:
            document = policy(by_pod) if number % 4 else trust(ACCOUNT)
            iam.create_role(RoleName=f"role-{number}", AssumeRolePolicyDocument=document)

    with ThreadPoolExecutor(4) as pool:
        list(pool.map(add, range(principals)))
    iam.create_role(RoleName="shared", AssumeRolePolicyDocument=trust(OTHER))
    wait_for(site.webhook, containing="shared", Name="resource_opened")


def time_allow(site: Site, principal: str, secret: str) -> float:
    start = time.monotonic()
    site.shell(f"strongroom allow {principal} --secret {secret}")
    return time.monotonic() - start


def measure(sites: list[Site], principals: int) -> None:
    """The first site runs this build."""
    with ThreadPoolExecutor() as pool:
        list(pool.map(lambda site: fill(site, principals), sites))
    seconds: list[list[float]] = [[] for _ in sites]
    delays = []
    for number in range(ROUNDS):
        name = f"shop/db-{number:02}"
        for site in sites:
            site.server.connect("secretsmanager").create_secret(Name=name, SecretString=harms.VALUE)
        for turn, principal in enumerate([*USERS, "shared"]):
            # The builds take turns in going first. This one shares last, because its message is timed next.
            for times, site in list(zip(seconds, sites, strict=True))[:: 1 if turn % 2 else -1]:
                times.append(time_allow(site, principal, name))
        start = time.monotonic()
        wait_for(sites[0].webhook, containing=f"opens the secret {name} to account {OTHER}")
        delays.append(seconds[0][-1] + time.monotonic() - start)
    after, *earlier = map(statistics.median, seconds)
    basis = f"the slowest of {ROUNDS}; the median is {statistics.median(delays):.2f} s, and allow takes {after:.3f} s"
    report(f"allow: seconds until its message among {principals:,} principals", max(delays), SECONDS_MAX, basis)
    for before in earlier:
        what = f"allow: time among {principals:,} principals / before"
        report(what, after / before, RATIO_MAX, f"{after:.3f} of {before:.3f} s")


if __name__ == "__main__":
    if sys.argv[3:]:
        # A node then omits the settings that the previous release refuses.
        os.environ["STRONGROOM_OLD"] = sys.argv[3]
    with contextlib.ExitStack() as stack:
        started = []
        for index, program in enumerate([os.environ["STRONGROOM"], *sys.argv[3:]]):
            (folder := Path(sys.argv[1]) / str(index)).mkdir()
            with mock.patch.dict(os.environ, STRONGROOM=program):
                started.append(stack.enter_context(harms.stopped(folder)))
        measure(started, int(sys.argv[2]))
