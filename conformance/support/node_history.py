"""What clients saw of several nodes, and the rules that it must satisfy. Times are those of `time.monotonic`."""

import bisect
import collections
import math
from collections.abc import Iterable
from dataclasses import dataclass, field


@dataclass
class Right:
    """Permission to encrypt that is granted once and revoked once: an enabled key, or a grant."""

    key: str
    # When the call that granted it returned.
    granted: float
    grant_id: str | None = None
    context: dict[str, str] = field(default_factory=dict)
    # When the first call to revoke it was sent, and when one returned.
    revoking: float = math.inf
    revoked: float = math.inf


@dataclass
class Probe:
    """One node's decision about a right."""

    right: Right
    node: str
    sent: float
    returned: float
    is_allowed: bool


@dataclass
class History:
    """Threads only append to its lists."""

    rights: list[Right] = field(default_factory=list)
    probes: list[Probe] = field(default_factory=list)
    # Each alias that a CreateAlias call was acknowledged for, with its target.
    aliases: list[tuple[str, str]] = field(default_factory=list)
    # When each acknowledged change was sent and returned.
    changes: list[tuple[float, float]] = field(default_factory=list)
    # The error of each cryptographic call through the load balancer, or None.
    calls: list[str | None] = field(default_factory=list)
    wrong: list[str] = field(default_factory=list)
    # The request ID of every successful call.
    requests: list[str] = field(default_factory=list)
    leader_deaths: list[float] = field(default_factory=list)


def allowed_after_revocation(history: History) -> list[Probe]:
    return [probe for probe in history.probes if probe.is_allowed and probe.sent > probe.right.revoked]


def denied_while_granted(history: History) -> list[Probe]:
    denied = (probe for probe in history.probes if not probe.is_allowed)
    return [probe for probe in denied if probe.right.granted < probe.sent and probe.returned < probe.right.revoking]


def created_twice(history: History) -> list[str]:
    return repeated(name for name, _ in history.aliases)


def unaudited(history: History, audited: Iterable[str]) -> list[str]:
    return sorted(set(history.requests) - set(audited))


def repeated(values: Iterable[str]) -> list[str]:
    return [value for value, count in collections.Counter(values).items() if count > 1]


def outages(history: History) -> list[float]:
    """For each death of a leader, the seconds until a change that was sent after it returned."""
    changes = sorted(history.changes)
    later = (changes[bisect.bisect(changes, (death, math.inf)) :] for death in history.leader_deaths)
    firsts = (min((returned for _, returned in some), default=math.inf) for some in later)
    return [first - death for first, death in zip(firsts, history.leader_deaths, strict=True)]
