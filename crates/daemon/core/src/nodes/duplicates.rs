//! Detects two processes that run as the same node, without relying on etcd. Each node accepts one
//! process of every other node, and accepts a different process only after the first has been
//! silent for the length of a lease. A process that learns of an earlier process becomes a
//! *duplicate*, which does not serve. It stays a duplicate until it restarts, so that it never
//! displaces the original.
//!
//! The *owner* is the process that etcd lets act as the node; see [`super::ownership`].

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use minicbor::{Decode, Encode};
use strongroom_base::Instant;
use strongroom_health::{Condition, Finding};
use strongroom_store::replica::owners::Instance;
use tokio::time::sleep;

use super::health::explained;
use super::peers::{COMPARE_TIMEOUT, is_peer, lease_with_margin};
use super::{Message, NodeId, Nodes};
use crate::threads::sharded::locked;

const PROBE_INTERVAL: Duration = Duration::from_millis(500);
/// A process that was heard within this time is running.
const SILENCE_MAX: Duration = Duration::from_secs(1);
/// How long a new process waits before it probes other nodes. By then, the previous process of this
/// node has been silent long enough not to count as running.
const PROBE_DELAY: Duration = Duration::from_millis(2500);
/// How long a duplicate is reported after it was last seen.
const NOTICE: Duration = Duration::from_secs(15);

pub(super) const DUPLICATE: &str = "another process already runs as this node, as after cloning a \
    machine or its data folder; stop this one, and join it with its own name and an empty data \
    folder, or if the other one is the copy, stop that and restart this one";
const STOP_COPY: &str = "stop the cloned machine, or the server of the copied data folder; to add a \
    node, join it with its own name and an empty data folder";

/// The processes that this node has seen for each node.
#[derive(Default)]
pub(super) struct Instances {
    /// The process that counts as each node, and when it was last heard.
    accepted: BTreeMap<NodeId, (Instance, Instant)>,
    /// When a second process of a node was last noticed.
    duplicated: BTreeMap<NodeId, Instant>,
    /// Whether this process has made its first attempt to find another process of this node, at the
    /// address that the roster has for the node.
    has_sought_original: bool,
}

/// Asks whether another process runs as the sender's node. A duplicate sends nothing else.
#[derive(Encode, Decode)]
pub(super) struct Probe {
    #[cbor(n(0), with = "minicbor::bytes")]
    instance: Instance,
    /// Whether etcd lets the sender act as its node.
    #[n(1)]
    is_owner: bool,
}

impl Message for Probe {
    const KIND: &'static str = "probe-instance";
    type Reply = bool;
}

pub(super) fn register(nodes: &Arc<Nodes>) {
    let weak = Arc::downgrade(nodes);
    nodes.handle(move |sender, probe: Probe| {
        std::future::ready(
            weak.upgrade()
                .is_some_and(|nodes| nodes.answer_probe(sender, &probe)),
        )
    });
}

/// Looks for another process of this node.
pub(super) async fn run(nodes: Arc<Nodes>) {
    let (started, instance) = (nodes.now(), nodes.link.instance);
    let recorded = nodes.roster().member(nodes.id()).cloned();
    loop {
        // A claim of ownership in etcd can still succeed after this process has become a duplicate.
        // It must not then probe as the owner, because that would make the other process a
        // duplicate too.
        let is_owner = nodes.is_owner() && !nodes.is_duplicate();
        let probe = Probe { instance, is_owner };
        let roster = nodes.roster();
        let own = roster.member(nodes.id()).filter(|own| own.has_joined());
        // In a cluster of one node, a replaced process that still runs without etcd has no other
        // node from which to learn that it was replaced. So if the node's address has changed, the
        // owner probes the former address.
        let former = recorded
            .as_ref()
            .filter(|own| own.address != nodes.options.address && roster.joined().count() == 1);
        if let Some(own) = if is_owner { former } else { own }
            && nodes.ask_member(own, &probe, COMPARE_TIMEOUT).await == Ok(true)
        {
            // This process may have become the owner while it waited for the reply. It then does
            // not become a duplicate itself, and its next probe makes the other process a
            // duplicate.
            match is_owner || (former.is_some() && nodes.is_owner()) {
                true => nodes.note_duplicate(nodes.id()),
                false => nodes.become_duplicate(),
            }
        }
        locked(&nodes.instances).has_sought_original = true;
        if own.is_some() && !nodes.check_lease() && nodes.now().since(started) >= PROBE_DELAY {
            let others = roster
                .joined()
                .map(|member| member.id)
                .filter(|id| *id != nodes.id());
            let replies = nodes
                .ask_each(others.collect(), &probe, COMPARE_TIMEOUT)
                .await;
            if !nodes.is_owner() && replies.iter().any(|(_, reply)| *reply == Ok(true)) {
                nodes.become_duplicate();
            }
        }
        sleep(PROBE_INTERVAL).await;
    }
}

impl Nodes {
    /// Returns whether another process was found to run as this node.
    pub fn is_duplicate(&self) -> bool {
        self.is_duplicate.load(Ordering::SeqCst)
    }

    pub(super) fn become_duplicate(&self) {
        self.is_duplicate.store(true, Ordering::SeqCst);
        self.end_lease();
        self.replica.resign();
    }

    pub(super) fn note_duplicate(&self, id: NodeId) {
        locked(&self.instances).duplicated.insert(id, self.now());
    }

    pub(super) fn has_sought_original(&self) -> bool {
        locked(&self.instances).has_sought_original
    }

    /// Notes that the process `instance` was heard from, and returns whether that process counts as
    /// the node `id`.
    pub(super) fn accept_instance(&self, id: NodeId, instance: Instance) -> bool {
        let (roster, now) = (self.roster(), self.now());
        let Some(member) = roster.member(id).filter(|member| is_peer(member)) else {
            return true;
        };
        let wait = match member.may_hold_lease() {
            true => lease_with_margin(member),
            false => SILENCE_MAX,
        };
        let mut instances = locked(&self.instances);
        let (accepted, heard) = instances.accepted.entry(id).or_insert((instance, now));
        if *accepted != instance && now.since(*heard) < wait {
            return false;
        }
        (*accepted, *heard) = (instance, now);
        true
    }

    pub(super) fn duplicate_findings(&self) -> Vec<Finding> {
        if self.is_duplicate() {
            return vec![explained(Condition::NodeDuplicated, DUPLICATE)];
        }
        let (roster, now) = (self.roster(), self.now());
        let instances = locked(&self.instances);
        let recent = instances
            .duplicated
            .iter()
            .filter(|(_, noticed)| now.since(**noticed) < NOTICE);
        let members = recent.filter_map(|(id, _)| roster.member(*id));
        let causes = members.map(|member| format!("a second process runs as node {}", member.name));
        causes
            .map(|cause| Condition::NodeDuplicated.found(cause, STOP_COPY))
            .collect()
    }

    fn answer_probe(&self, sender: NodeId, probe: &Probe) -> bool {
        if !self.knows_other(sender, probe.instance) {
            return false;
        }
        match sender == self.id() && probe.is_owner && !self.is_owner() {
            true => self.become_duplicate(),
            false => self.note_duplicate(sender),
        }
        true
    }

    /// Returns whether a process other than `instance` is running as the node `id`.
    fn knows_other(&self, id: NodeId, instance: Instance) -> bool {
        if id == self.id() {
            return instance != self.link.instance && self.check_lease();
        }
        let accepted = locked(&self.instances).accepted.get(&id).copied();
        accepted.is_some_and(|(other, heard)| {
            other != instance && self.now().since(heard) < SILENCE_MAX
        })
    }
}
