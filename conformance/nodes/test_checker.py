"""The history checker accepts what concurrency allows, and nothing else."""

import math

import node_history as rules
import pytest
from node_history import History, Probe, Right


@pytest.mark.parametrize(
    ("sent", "returned", "may_allow", "may_deny"),
    [(9, 11, True, True), (11, 19, True, False), (19, 21, True, True), (29, 31, True, True), (31, 32, False, True)],
)
def test_a_right_holds_from_its_grant_to_its_revocation(
    sent: float, returned: float, may_allow: bool, may_deny: bool
) -> None:
    right = Right("key", granted=10, revoking=20, revoked=30)
    allowed, denied = (Probe(right, "a", sent, returned, is_allowed) for is_allowed in (True, False))
    history = History(probes=[allowed, denied])
    assert rules.allowed_after_revocation(history) == ([] if may_allow else [allowed])
    assert rules.denied_while_granted(history) == ([] if may_deny else [denied])


def test_an_alias_is_created_once_and_every_request_is_audited() -> None:
    history = History(aliases=[("a", "1"), ("b", "1"), ("a", "2")], requests=["x", "y"])
    assert rules.created_twice(history) == ["a"]
    assert rules.unaudited(history, ["x", "z"]) == ["y"]


def test_an_outage_ends_with_the_first_change_that_was_sent_after_the_death() -> None:
    history = History(changes=[(9, 10.5), (11, 19), (12, 17)], leader_deaths=[10, 20])
    assert rules.outages(history) == [7, math.inf]
