//! Detects links that work in one direction only, as after a change to a firewall. A node needs
//! both directions: the leader asks it to acknowledge changes, and it forwards calls to the leader.
//! The evidence is the *comparisons* that all nodes send each other regularly; see
//! [`super::peers`].

use std::time::Duration;

use strongroom_base::Instant;

use super::{Member, Nodes};
use crate::threads::sharded::locked;

/// A node that has received no message for this long may be the one that is cut off.
const UNREACHED_MAX: Duration = Duration::from_secs(2);
/// How long a link may work in one direction only. It exceeds [`UNREACHED_MAX`] by more than the
/// time between two comparisons. A node that nobody reaches thus notices and reports that it is cut
/// off, before any other node is blamed for the failing links.
const ONE_WAY_MAX: Duration = Duration::from_millis(3500);

/// Both directions of the link to one other node.
#[derive(Clone, Copy, Default)]
pub(super) struct Directions {
    /// When the other node's last comparison arrived.
    received: Option<Instant>,
    /// Whether the other node reported in that comparison that it receives messages from any node.
    is_reached: bool,
    /// Since when this node's messages to the other node have failed, although that node reports
    /// receiving messages from others.
    failing_since: Option<Instant>,
}

impl Directions {
    pub(super) fn note_received(&mut self, is_reached: bool, now: Instant) {
        (self.received, self.is_reached) = (Some(now), is_reached);
    }

    pub(super) fn note_sent(&mut self, is_answered: bool, now: Instant) {
        let is_failing = !is_answered && self.is_reached_by_others(now);
        self.failing_since = is_failing.then(|| self.failing_since.unwrap_or(now));
    }

    /// Returns whether the other node's comparisons are arriving.
    pub(super) fn is_in_contact(&self, now: Instant) -> bool {
        (self.received).is_some_and(|it| now.since(it) < UNREACHED_MAX)
    }

    fn is_reached_by_others(&self, now: Instant) -> bool {
        self.is_reached && self.is_in_contact(now)
    }

    fn is_incoming_only(&self, now: Instant) -> bool {
        self.is_reached_by_others(now)
            && (self.failing_since).is_some_and(|it| now.since(it) >= ONE_WAY_MAX)
    }
}

impl Nodes {
    /// Returns whether another node has recently sent this one a message.
    pub(super) fn is_reached(&self) -> bool {
        self.now().since(*locked(&self.last_reached)) < UNREACHED_MAX
    }

    /// Returns whether `member` cannot reach this node, although other nodes can reach this node.
    pub(super) fn is_unreached_by(&self, member: &Member) -> bool {
        let peer = self.peers.borrow().get(&member.id).copied();
        let since = self.view.borrow().since.get(&member.id).copied();
        let last = peer.and_then(|it| it.directions.received).max(since);
        last.is_some_and(|last| self.now().since(last) >= ONE_WAY_MAX) && self.is_reached()
    }

    /// Returns whether a majority of the nodes are unreachable for this node, although other nodes
    /// reach them.
    pub(super) fn cannot_reach_majority(&self) -> bool {
        let (roster, now) = (self.roster(), self.now());
        let peers = self.peers.borrow();
        let known = roster.joined().filter_map(|member| peers.get(&member.id));
        let failing = known.filter(|peer| peer.directions.is_incoming_only(now));
        failing.count() * 2 > roster.joined().count()
    }
}
