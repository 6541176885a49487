//! Decides which node reports an occurrence that several of them see: the one that has claimed it,
//! or else the lowest. A node that reaches no other reports all that it sees.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use minicbor::{Decode, Encode};
use strongroom_base::Instant;
use strongroom_core::nodes::{Message, NodeId, Nodes};
use strongroom_core::threads::sharded::locked;
use strongroom_health::{Condition, Finding};

/// An occurrence counts once it has lasted this long. That skips the moments of a normal start, and
/// lets other nodes learn of it before this one claims it.
const CONFIRMATION: Duration = Duration::from_millis(2500);
const REPLY_TIME_MAX: Duration = Duration::from_millis(750);
/// How long the last reply of a silent node still counts.
const REPLY_AGE_MAX: Duration = Duration::from_secs(3);
/// The most occurrences of one condition that are followed for one account.
const CAUSES_MAX: usize = 20;
/// The most occurrences in one reply.
const SHARED_MAX: usize = 1000;

/// One cause of a condition, which is known by its name because nodes can differ in their version.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Encode, Decode)]
pub(super) struct Occurrence {
    #[n(0)]
    pub(super) name: String,
    #[n(1)]
    pub(super) account: Option<String>,
    #[n(2)]
    pub(super) cause: String,
}

/// This node's part in reporting an occurrence.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Role {
    /// No node has claimed it yet.
    Unclaimed,
    /// This node reports it.
    Own,
    /// This node reports its end, but another has delivered its beginning.
    Inherited,
    /// Another node reports it.
    Foreign,
    /// Another node has claimed it since it last heard from this one. It may be over by now.
    TakenOver,
}

/// How far a node has come with an occurrence that it sees.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Encode, Decode)]
#[cbor(index_only)]
enum Stage {
    #[n(0)]
    Seen,
    #[n(1)]
    Claimed,
    #[n(2)]
    Delivered,
}

type Report = Vec<(Occurrence, Stage)>;

#[derive(Encode, Decode)]
struct ListClaims;

impl Message for ListClaims {
    const KIND: &'static str = "list-condition-claims";
    /// The node's report, and what it has taken over from the asking node.
    type Reply = (Report, BTreeSet<Occurrence>);
}

/// What a node tells the others.
#[derive(Default)]
struct Shared {
    report: Report,
    /// For each node, the occurrences that it saw and this one then claimed. Each is told once, so
    /// that it cannot be mistaken for a later beginning.
    taken_over: BTreeMap<NodeId, BTreeSet<Occurrence>>,
}

#[derive(Default)]
pub(super) struct Claims {
    held: BTreeMap<Occurrence, Held>,
    shared: Arc<Mutex<Shared>>,
    replies: BTreeMap<NodeId, (Instant, Report)>,
}

struct Held {
    since: Instant,
    is_claimed: bool,
    was_delivered_elsewhere: bool,
    /// The other nodes that saw it before this one claimed it.
    witnesses: BTreeSet<NodeId>,
}

impl Claims {
    /// Returns the occurrences of all nodes that answer. Messages about the conditions in `waiting`
    /// have not reached every webhook.
    pub(super) async fn settle(
        &mut self,
        now: Instant,
        findings: &[Finding],
        waiting: &[Condition],
        nodes: Option<Arc<Nodes>>,
    ) -> Vec<(Occurrence, Role)> {
        self.replies
            .retain(|_, (time, _)| now.since(*time) < REPLY_AGE_MAX);
        let mut roles = Vec::new();
        if let Some(nodes) = &nodes {
            let shared = Arc::clone(&self.shared);
            nodes.handle(move |id, ListClaims| std::future::ready(locked(&shared).reply_to(id)));
            for (id, reply) in nodes.ask_others(&ListClaims, REPLY_TIME_MAX).await {
                if let Ok((report, taken_over)) = reply {
                    self.replies.insert(id, (now, report));
                    roles.extend(taken_over.into_iter().map(|one| (one, Role::TakenOver)));
                }
            }
        }
        roles.extend(self.decide(now, findings, waiting, nodes.map(|nodes| nodes.id())));
        roles
    }

    fn decide(
        &mut self,
        now: Instant,
        findings: &[Finding],
        waiting: &[Condition],
        own_id: Option<NodeId>,
    ) -> Vec<(Occurrence, Role)> {
        let mut elsewhere: BTreeMap<&Occurrence, BTreeMap<NodeId, Stage>> = BTreeMap::new();
        for (id, (_, report)) in &self.replies {
            for (occurrence, stage) in report {
                elsewhere.entry(occurrence).or_default().insert(*id, *stage);
            }
        }
        let mut shared = locked(&self.shared);
        let (mut before, mut roles, mut report) =
            (std::mem::take(&mut self.held), Vec::new(), Report::new());
        for occurrence in occurrences(findings) {
            let mut held = before.remove(&occurrence).unwrap_or(Held {
                since: now,
                is_claimed: false,
                was_delivered_elsewhere: false,
                witnesses: BTreeSet::new(),
            });
            let others = elsewhere.remove(&occurrence).unwrap_or_default();
            let highest = others.values().copied().max();
            let is_taken =
                highest > Some(Stage::Seen) || others.keys().any(|id| Some(*id) < own_id);
            let is_waiting = waiting
                .iter()
                .any(|condition| condition.name() == occurrence.name);
            let stage = match held.is_claimed {
                true if !is_waiting => Stage::Delivered,
                _ if held.is_claimed || !is_taken && now.since(held.since) >= CONFIRMATION => {
                    Stage::Claimed
                }
                _ => Stage::Seen,
            };
            held.is_claimed = stage > Stage::Seen;
            held.was_delivered_elsewhere |= highest == Some(Stage::Delivered);
            if held.is_claimed {
                for id in std::mem::take(&mut held.witnesses) {
                    let taken_over = shared.taken_over.entry(id).or_default();
                    taken_over.insert(occurrence.clone());
                }
            } else {
                held.witnesses.extend(others.keys());
            }
            roles.push((occurrence.clone(), held.role(highest)));
            report.push((occurrence.clone(), stage));
            self.held.insert(occurrence, held);
        }
        for (occurrence, others) in elsewhere {
            roles.push((occurrence.clone(), role_beside(others.into_values().max())));
        }
        report.truncate(SHARED_MAX);
        shared.report = report;
        roles
    }
}

impl Shared {
    fn reply_to(&mut self, id: NodeId) -> (Report, BTreeSet<Occurrence>) {
        let taken_over = self.taken_over.remove(&id).unwrap_or_default();
        (self.report.clone(), taken_over)
    }
}

impl Held {
    fn role(&self, elsewhere: Option<Stage>) -> Role {
        match (self.is_claimed, self.was_delivered_elsewhere) {
            (true, false) => Role::Own,
            (true, true) => Role::Inherited,
            (false, _) => role_beside(elsewhere),
        }
    }
}

/// A node that only sees an occurrence may lose it before it claims it, and then reports no end.
fn role_beside(elsewhere: Option<Stage>) -> Role {
    match elsewhere {
        Some(Stage::Claimed | Stage::Delivered) => Role::Foreign,
        Some(Stage::Seen) | None => Role::Unclaimed,
    }
}

/// Sorts before it omits any, so that every round and every node keeps the same ones.
fn occurrences(findings: &[Finding]) -> Vec<Occurrence> {
    let mut all = Vec::from_iter(findings.iter().map(|finding| Occurrence {
        name: finding.condition.name().to_owned(),
        account: finding.account.clone(),
        cause: finding.cause.clone(),
    }));
    all.sort();
    all.dedup();
    let groups =
        all.chunk_by(|this, other| (&this.name, &this.account) == (&other.name, &other.account));
    groups
        .flat_map(|group| group.iter().take(CAUSES_MAX))
        .cloned()
        .collect()
}

#[cfg(test)]
mod tests;
