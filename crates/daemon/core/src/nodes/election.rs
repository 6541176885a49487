//! Decides when this node tries to become the leader. Clocks decide only when it tries: the order
//! of the commits in etcd decides who leads.
//!
//! The leader shows that it is alive by regularly changing a value in etcd, its *pulse*.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use strongroom_base::Instant;
use strongroom_store::replica::Confirmation;
use tokio::time::timeout;

use super::Nodes;
use super::messages::LEADER_WAIT_MAX;
use super::status::Problem;

/// A leader whose pulse has not changed for this long, while etcd answered, is replaced.
const PULSE_SILENCE_MAX: Duration = Duration::from_secs(2);
const PULSE_TIMEOUT: Duration = Duration::from_secs(1);
/// How long a leader that stepped down leaves the election to the others.
const ABSTENTION: Duration = Duration::from_secs(3);
/// The least time between two attempts of a leader to step down because of an impairment, such as a
/// full disk. If no other node takes over after an attempt, this node becomes the leader again, and
/// stays it for the rest of this time. See [`Nodes::impairment`].
const IMPAIRED_TERM: Duration = Duration::from_secs(30);
/// How long most other nodes may disagree with this node's clock before it ends its lease and stops
/// leading. They can disagree briefly while an operator corrects one node after another.
const WRONG_CLOCK_GRACE: Duration = Duration::from_secs(2);

const NO_LEADER: &str = "no node has taken the lead; see `strongroom status --all`";
const NO_TARGET: &str = "it cannot write to the backup target";
const UNREACHED: &str = "no other node can reach it; check its link";

pub(super) async fn run(nodes: Arc<Nodes>) {
    let mut confirmations = nodes.confirmation.subscribe();
    let (mut last_pulse, mut stepped_down, mut last_offer) = (None, None, None);
    let (mut wrong_clock, mut vacancy) = (None, None);
    let pulse_timeout = nodes.scaled(PULSE_TIMEOUT);
    while confirmations.changed().await.is_ok() {
        let Some(Confirmation { pulse, .. }) = *confirmations.borrow_and_update() else {
            (last_pulse, vacancy) = (None, None);
            continue;
        };
        let now = nodes.now();
        let unchanged = last_pulse.filter(|(last, _)| *last == pulse);
        let (_, since) = *last_pulse.insert(unchanged.unwrap_or((pulse, now)));
        let is_vacant = pulse == 0
            || nodes.leader() == Some(nodes.id())
            || now.since(since) >= nodes.scaled(PULSE_SILENCE_MAX);
        let mut fault = None;
        let is_recent = |time: Option<Instant>, age| time.is_some_and(|it| now.since(it) < age);
        let is_leading = nodes.replica.progress().is_leading;
        let impairment = nodes.impairment();
        wrong_clock = nodes.is_clock_wrong().then(|| wrong_clock.unwrap_or(now));
        if wrong_clock.is_some() && !is_recent(wrong_clock, WRONG_CLOCK_GRACE) {
            nodes.end_lease();
            let _told = timeout(pulse_timeout, nodes.replica.hand_over()).await;
        } else if let Some(reason) =
            impairment.filter(|_| is_leading && !is_recent(last_offer, nodes.scaled(IMPAIRED_TERM)))
        {
            tracing::warn!(reason, "this node is stepping down as leader");
            (stepped_down, last_offer) = (Some(now), Some(now));
            // If the handover fails, the other nodes notice the missing pulse instead.
            let _told = timeout(pulse_timeout, nodes.replica.hand_over()).await;
        } else if is_leading {
            // A failure is ignored, because a missed pulse only risks that another node takes over.
            let _sent = timeout(pulse_timeout, nodes.replica.pulse()).await;
            if nodes.replica.is_altered() {
                let repaired = timeout(pulse_timeout, nodes.replica.repair()).await;
                let is_done = matches!(repaired, Ok(Ok(())));
                tracing::warn!(
                    is_done,
                    "restoring records that were changed in etcd by something other than a node"
                );
            }
        } else if is_vacant
            && nodes.may_lead()
            && !is_recent(stepped_down, nodes.scaled(ABSTENTION))
            && (impairment != Some(NO_TARGET)
                || !is_recent(vacancy.or(Some(now)), nodes.scaled(ABSTENTION)))
        {
            // No other node reaches this one, but perhaps only because they are down. Start
            // `IMPAIRED_TERM` now, so that this node does not step down as soon as it leads.
            if impairment == Some(UNREACHED) {
                last_offer = Some(now);
            }
            match nodes.replica.take_over().await {
                Ok(true) => tracing::info!(index = nodes.index(), "this node is the leader"),
                result => fault = result.err(),
            }
        }
        vacancy = (is_vacant && !is_leading).then(|| vacancy.unwrap_or(now));
        let is_overdue = vacancy.is_some() && !is_recent(vacancy, nodes.scaled(LEADER_WAIT_MAX));
        let problem = fault.map(Problem::from);
        let problem = problem.or_else(|| is_overdue.then(|| Problem::transient(NO_LEADER)));
        nodes.set_problem(|problems| &mut problems.election, problem);
    }
}

impl Nodes {
    /// Notes whether this node's disk has room for the audit records of changes.
    pub fn set_has_room(&self, has_room: bool) {
        self.has_room.store(has_room, Ordering::Relaxed);
    }

    /// Notes whether this node has lost a backup target that another node can use.
    pub fn set_lacks_target(&self, lacks_target: bool) {
        self.lacks_target.store(lacks_target, Ordering::Relaxed);
    }

    /// Returns the reason, if any, why another node might be a better leader.
    fn impairment(&self) -> Option<&'static str> {
        if self.cannot_reach_majority() {
            return Some("it cannot reach most other nodes; check its firewall and DNS");
        }
        let mut others = self.lease_holders();
        others.retain(|id| *id != self.id());
        if others.is_empty() {
            return None;
        }
        if !self.is_reached() {
            return Some(UNREACHED);
        }
        if self.is_clock_doubtful() {
            return Some("its clock disagrees with domain time and with the other nodes' clocks");
        }
        if self.lacks_target.load(Ordering::Relaxed) {
            return Some(NO_TARGET);
        }
        // Step down for a full disk only if another node has room. The commit that begins each new
        // term uses some of the space that full disks keep for revocations.
        let is_room_elsewhere = others.iter().any(|id| !self.peer(*id).is_full);
        (is_room_elsewhere && !self.has_room.load(Ordering::Relaxed)).then_some("its disk is full")
    }

    fn may_lead(&self) -> bool {
        let roster = self.roster();
        let own = roster.member(self.id());
        own.is_some_and(|own| own.has_joined() && own.key == self.keys.own.public)
            && self.is_established.load(Ordering::SeqCst)
            && self.is_owner() && self.may_act()
            // No `Lead` may be left from an earlier term of this node.
            && Arc::strong_count(&self.leads) == 1
    }
}
