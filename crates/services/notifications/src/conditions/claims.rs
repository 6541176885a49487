//! Decides which node reports an occurrence that several of them see: the one that has claimed it,
//! or else the lowest. A node that reaches no other reports all that it sees, and each node reports
//! the conditions that are about itself.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use minicbor::{Decode, Encode};
use strongroom_base::Instant;
use strongroom_core::nodes::{Message, NodeId, Nodes};
use strongroom_core::threads::sharded::locked;
use strongroom_health::{Condition, Finding};

use super::origin::is_of_site;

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
    type Reply = Report;
}

#[derive(Default)]
pub(super) struct Claims {
    held: BTreeMap<Occurrence, Held>,
    /// The reply to other nodes.
    report: Arc<Mutex<Report>>,
    replies: BTreeMap<NodeId, (Instant, Report)>,
}

struct Held {
    since: Instant,
    is_claimed: bool,
    was_delivered_elsewhere: bool,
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
        if let Some(nodes) = &nodes {
            let report = Arc::clone(&self.report);
            nodes.handle(move |_, ListClaims| std::future::ready(locked(&report).clone()));
            for (id, reply) in nodes.ask_others(&ListClaims, REPLY_TIME_MAX).await {
                self.replies
                    .extend(reply.ok().map(|report| (id, (now, report))));
            }
        }
        self.decide(now, findings, waiting, nodes.map(|nodes| nodes.id()))
    }

    fn decide(
        &mut self,
        now: Instant,
        findings: &[Finding],
        waiting: &[Condition],
        own_id: Option<NodeId>,
    ) -> Vec<(Occurrence, Role)> {
        // For each occurrence of other nodes: their highest stage, and whether one precedes this node.
        let mut elsewhere: BTreeMap<&Occurrence, (Stage, bool)> = BTreeMap::new();
        for (id, (_, report)) in &self.replies {
            for (occurrence, stage) in report.iter().filter(|(it, _)| is_of_site(&it.name)) {
                let (highest, precedes) = elsewhere.entry(occurrence).or_insert((*stage, false));
                *highest = (*stage).max(*highest);
                *precedes |= Some(*id) < own_id;
            }
        }
        let (mut before, mut roles, mut report) =
            (std::mem::take(&mut self.held), Vec::new(), Report::new());
        for occurrence in occurrences(findings) {
            let mut held = before.remove(&occurrence).unwrap_or(Held {
                since: now,
                is_claimed: false,
                was_delivered_elsewhere: false,
            });
            let other = elsewhere.remove(&occurrence);
            let is_taken = other.is_some_and(|(stage, precedes)| stage > Stage::Seen || precedes);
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
            held.was_delivered_elsewhere |= matches!(other, Some((Stage::Delivered, _)));
            roles.push((occurrence.clone(), held.role(other.map(|(stage, _)| stage))));
            if is_of_site(&occurrence.name) {
                report.push((occurrence.clone(), stage));
            }
            self.held.insert(occurrence, held);
        }
        for (occurrence, (stage, _)) in elsewhere {
            roles.push((occurrence.clone(), role_beside(Some(stage))));
        }
        report.truncate(SHARED_MAX);
        *locked(&self.report) = report;
        roles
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
