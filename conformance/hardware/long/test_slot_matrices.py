"""Every change between two methods, every kill, every release, and many restarts."""

import itertools
import pathlib

import pytest
from deployment import eventually
from nodes import running
from slot_kills import OPERATIONS, interrupt_each_step, killed_after
from slot_migration import OPTIONS, Migration
from slot_releases import RELEASES, check_release
from slot_tokens import PIN, SoftToken
from slots import SHARES, Server, blank_server
from swtpm import Swtpm

pytestmark = pytest.mark.timeout(3600)

RESTARTS = 100
SLOTS_MAX = 16


def test_no_call_fails_during_any_change_between_two_methods(
    own_server: Server, tpm: Swtpm, soft_token: SoftToken
) -> None:
    # A de Bruijn sequence, in which each method follows each method once.
    kinds = [list(OPTIONS)[int(digit)] for digit in "00102031121322330"]
    assert set(itertools.pairwise(kinds)) == set(itertools.product(OPTIONS, repeat=2))
    soft_token.start(PIN)
    Migration(own_server, tpm, soft_token).run(*kinds)


@pytest.mark.parametrize("change", OPERATIONS)
def test_a_server_is_killed_at_each_step(own_server: Server, change: str) -> None:
    interrupt_each_step([own_server], "only", change)


@pytest.mark.parametrize("change", OPERATIONS)
@pytest.mark.parametrize("role", ["leader", "follower"])
def test_one_of_three_nodes_is_killed_at_each_step(folder: pathlib.Path, role: str, change: str) -> None:
    with running(folder) as nodes:
        interrupt_each_step([Server(node) for node in nodes], role, change)


def test_a_node_that_missed_the_removal_of_its_slot_waits_for_a_current_secret(folder: pathlib.Path) -> None:
    with running(folder) as nodes:
        leader, victim = Server(nodes.leader()), Server(nodes.followers()[0])
        leader.add("new", *SHARES)
        for node in nodes:
            Server(node).test("new")
        with killed_after(victim.node, 1, "hsm.seal.new") as reached:
            leader.remove("initial", by="new", allow_sealed_start=True)
        assert reached.is_set()
        victim.node.spawn()
        eventually(lambda: "unseal it with a current slot" in victim.node.log())
        assert not victim.node.is_ready()
        victim.configure(file="new")
        assert victim.restart() == "new"


@pytest.mark.parametrize("source", ["folder", "backup"])
@pytest.mark.parametrize("name", RELEASES)
def test_released_data_opens_unchanged_and_can_change_its_secret(folder: pathlib.Path, name: str, source: str) -> None:
    with blank_server(folder) as server:
        check_release(server, name, source)


def test_restarts_leak_no_handle_in_a_tpm_without_a_resource_manager(own_server: Server, tpm: Swtpm) -> None:
    own_server.configure(tpm=tpm)
    own_server.add("tpm", "--tpm", "--pcrs", "7")
    for _ in range(RESTARTS):
        assert own_server.restart() == "tpm"
        # After each start, because the server would flush a full simulator.
        assert tpm.handles() == []
    own_server.check_data()


def test_the_last_of_sixteen_slots_unseals_and_no_more_fit(own_server: Server) -> None:
    for number in range(2, SLOTS_MAX + 1):
        own_server.add(f"slot-{number}", "--shares", "16", "--threshold", "16")
    assert "already has 16 slots; remove one first" in own_server.add("more", *SHARES, status=1)
    own_server.configure(file=f"slot-{SLOTS_MAX}")
    assert own_server.restart() == f"slot-{SLOTS_MAX}"
