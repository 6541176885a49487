"""The audit log has every use of an HSM key exactly once, or else a gap."""

import datetime
import os
import pwd
import signal
import subprocess
from collections.abc import Iterator

import pytest
from cluster import PASSWORD, ZONES, Cluster, Owner, until
from hsm_uses import LABEL, create_key, gaps, sign, signatures, totals


@pytest.fixture
def cluster(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Cluster]:
    """A cluster of two HSMs, with a key."""
    # `tmp_path` is too long for the paths of sockets.
    owner = Owner(tmp_path_factory.mktemp("u"))
    owner.start()
    cluster = Cluster(owner)
    cluster.begin(ZONES)
    create_key(cluster)
    yield cluster
    owner.stop()


def restart(cluster: Cluster) -> None:
    cluster.owner.start()
    cluster.wait("ACTIVE", len(ZONES))


@pytest.mark.long
def test_totals_equal_the_calls_across_a_failover_and_a_restart(cluster: Cluster, java: list[str]) -> None:
    owner, pipe = cluster.owner, subprocess.PIPE
    variables = {"STRONGROOM_PKCS11": cluster.configuration, "STRONGROOM_PKCS11_MODULE": owner.module}
    command = [*java, "Uses", f"alice:{PASSWORD}", LABEL]
    tool_calls = 0
    with subprocess.Popen(command, env=os.environ | variables, stdin=pipe, stdout=pipe, text=True) as program:
        assert program.stdin and program.stdout
        assert program.stdout.readline() == "working\n"
        # The program uses one of the two HSMs, so each is replaced in turn. Then the server restarts.
        for hsm in [*cluster.shown()["Hsms"], None]:
            if hsm:
                owner.client.delete_hsm(ClusterId=cluster.id, HsmId=hsm["HsmId"])
                cluster.wait("ACTIVE", 1)
                cluster.add_hsm(hsm["AvailabilityZone"])
                cluster.wait("ACTIVE", 2)
            else:
                owner.stop()
                restart(cluster)
            sign(cluster)
            tool_calls += 1
            print(file=program.stdin, flush=True)
            assert program.stdout.readline() == "working\n"
        java_calls = int(program.communicate()[0])
    owner.stop()
    restart(cluster)

    assert signatures(owner) == java_calls + tool_calls
    assert len({total["hsmId"] for total in totals(owner)}) >= 2
    assert {total["source"] for total in totals(owner)} == {f"unix:{pwd.getpwuid(os.geteuid()).pw_name}"}
    assert gaps(owner) == []


@pytest.mark.parametrize("victim", ["hsm", "service"])
@pytest.mark.long
def test_a_kill_leaves_a_gap_around_the_lost_use(cluster: Cluster, victim: str) -> None:
    owner = cluster.owner
    sign(cluster)
    until(lambda: signatures(owner), lambda count: count == 1)
    before = datetime.datetime.now(datetime.UTC)
    sign(cluster)
    after = datetime.datetime.now(datetime.UTC)
    if victim == "hsm":
        for process in owner.hsm_processes():
            os.kill(process, signal.SIGKILL)
    else:
        owner.process.kill()
        owner.process.wait()
        restart(cluster)

    found = until(lambda: gaps(owner), lambda found: len(found) == len(ZONES))
    assert {gap["cause"] for gap in found} == {"hsm-killed" if victim == "hsm" else "unclean-stop"}
    periods = [[datetime.datetime.fromisoformat(gap[end]) for end in ("from", "until")] for gap in found]
    is_covered = any(start <= after and before <= end for start, end in periods)
    assert is_covered or signatures(owner) == 2
