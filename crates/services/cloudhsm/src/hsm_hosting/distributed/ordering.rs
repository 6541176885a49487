//! The leader's side of an HSM's transaction: stores it if it follows the stored head.
//!
//! The leader keeps nothing that its successor would need. A node may repeat a proposal, and learns
//! from its own copy whether it was stored. A proposal is valid for one term, and a refusal is final
//! within it, so a delayed duplicate cannot store what its HSM has abandoned.

use std::collections::{BTreeMap, VecDeque};
use std::pin::pin;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use minicbor::{Decode, Encode};
use strongroom_core::failure::Failure;
use strongroom_core::nodes::{LinkError, Message, NodeId, Nodes};
use strongroom_core::storage::repository::Changes;
use strongroom_core::threads::locks::{LockClass, WriteGuard};
use strongroom_core::threads::{scope, uncopied};
use strongroom_core::unsealed::Core;
use strongroom_key_protocol::control::Changes as HsmChanges;
use strongroom_key_protocol::wire::decode;
use tokio::sync::Notify;
use tokio::time::{Instant, sleep, timeout_at};

use super::journal;
use crate::hsm_hosting::commits::{RecordVersions, is_known_uncommitted, log_unstored, party};
use crate::hsm_hosting::lifecycle::{cluster, commit, mark_zeroized, may_run};
use crate::placement;
use crate::queries::HsmQueries;
use crate::queries::ResourceName;
use crate::records::HsmClusterRecord;

/// Locks the records of one cluster.
const RECORDS_LOCK: LockClass = LockClass("cloudhsm:records");
/// How long the next place is reserved for an HSM that was overtaken. Without this, an HSM that is
/// far from the leader would never catch a current head.
const RESERVATION: Duration = Duration::from_millis(100);
/// How often a node that waits for the leader checks whether there is a new one.
const TERM_POLL_INTERVAL: Duration = Duration::from_millis(100);
/// The number of refused transactions that are remembered.
const REFUSALS_MAX: usize = 4096;

/// Proposes a transaction.
#[derive(Encode, Decode)]
pub(super) struct Propose {
    #[n(0)]
    pub(super) cluster: ResourceName,
    #[n(1)]
    pub(super) hsm: String,
    /// The transaction in the wire format of the control protocol.
    #[cbor(n(2), with = "minicbor::bytes")]
    pub(super) changes: Vec<u8>,
    /// The only term in which it may be stored.
    #[n(3)]
    pub(super) term: u64,
    /// Whether the node understands [`Verdict::Uncopied`]. Version 0.7.0 does not.
    #[n(4)]
    pub(super) knows_uncopied: Option<bool>,
    /// The details of its events, in the same format. Version 0.7.0 neither sends nor records them.
    #[cbor(n(5), with = "minicbor::bytes")]
    pub(super) details: Option<Vec<u8>>,
}

impl Message for Propose {
    const KIND: &'static str = "hsm.propose";
    type Reply = Option<Verdict>;
}

/// The leader's reply to a proposal.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Encode, Decode)]
#[cbor(index_only)]
pub(super) enum Verdict {
    /// A transaction with this sequence number is stored: this one, or that of another HSM.
    #[n(0)]
    Decided,
    /// The transaction is not stored, and no proposal so far can store it.
    #[n(1)]
    Refused,
    /// This proposal may have been stored.
    #[n(2)]
    Unknown,
    /// The proposal's term is over, so it stored nothing.
    #[n(3)]
    Expired,
    /// This transaction is stored and may end access, but the backup journal lacks it.
    #[n(4)]
    Uncopied,
}

/// The digests of the latest transactions that this node refused.
#[derive(Default)]
struct Refusals(Mutex<VecDeque<[u8; 32]>>);

impl Refusals {
    fn add(&self, digest: [u8; 32]) {
        let mut digests = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        digests.push_front(digest);
        digests.truncate(REFUSALS_MAX);
    }

    fn contains(&self, digest: &[u8; 32]) -> bool {
        (self.0.lock().unwrap_or_else(PoisonError::into_inner)).contains(digest)
    }
}

/// Asks the leader, and gives up when `term` is over. A former leader whose disk hangs keeps its
/// link open, and never replies.
pub(super) async fn ask_in_term<M, R>(nodes: &Nodes, term: u64, message: &M) -> Result<R, LinkError>
where
    M: Message<Reply = Option<R>>,
    R: for<'b> Decode<'b, ()>,
{
    let ending = async {
        while nodes.term() == term {
            sleep(TERM_POLL_INTERVAL).await;
        }
    };
    tokio::select! {
        reply = nodes.ask_leader(message) => reply,
        () = ending => Err(LinkError::Lost),
    }
}

/// Handles proposals while this node leads.
pub(super) fn serve(core: &Arc<Core>, nodes: &Nodes) {
    let core_handle = Arc::downgrade(core);
    nodes.handle(move |from, proposal: Propose| {
        let core = core_handle.upgrade();
        async move { decide(&*core?, from, &proposal).await }
    });
}

/// Keeps a cluster's records from changing until the guard is dropped. Only for the leader.
pub(super) async fn lock_records(core: &Core, cluster: &ResourceName) -> WriteGuard {
    core.locks.write(RECORDS_LOCK, cluster).await
}

/// Returns `None` if this node does not lead.
async fn decide(core: &Core, from: NodeId, proposal: &Propose) -> Option<Verdict> {
    let details = proposal.details.as_deref().unwrap_or_default();
    let Ok(changes) = decode::<HsmChanges>(&[&proposal.changes, details].concat()) else {
        return Some(Verdict::Refused);
    };
    let (name, hsm) = (&proposal.cluster, proposal.hsm.as_str());
    let queues = core.extensions.get::<Queues>();
    queues.wait_for_turn(name, hsm).await;
    let records = lock_records(core, name).await;
    let lead = core.lead()?;
    if core.nodes()?.term() != proposal.term {
        return Some(Verdict::Expired);
    }
    let (refusals, digest) = (core.extensions.get::<Refusals>(), journal::digest(&changes));
    if refusals.contains(&digest) {
        return Some(Verdict::Refused);
    }
    let storing = pin!(async {
        let result = store(core, (name, hsm, from), &changes).await;
        (result, scope::take_revocation())
    });
    let (result, has_revoked) = scope::run(party(name, &changes), storing).await;
    queues.end_turn(name, hsm);
    match result {
        Ok(order @ (Order::Stored | Order::StoredEarlier)) => {
            drop((lead, records));
            // A former leader may have stored a revocation, and failed before it copied it.
            if !has_revoked && matches!(order, Order::Stored) {
                return Some(Verdict::Decided);
            }
            let copied = uncopied::watch(pin!(core.records.copy_revocation())).await;
            Some(match copied {
                (Err(_), _) => Verdict::Unknown,
                (Ok(()), true) if proposal.knows_uncopied == Some(true) => Verdict::Uncopied,
                (Ok(()), _) => Verdict::Decided,
            })
        }
        Ok(Order::Overtaken) => {
            queues.reserve(name, hsm);
            Some(Verdict::Decided)
        }
        Err(failure) if failure.is_not_leader() => None,
        Err(failure) => {
            log_unstored(&failure, hsm);
            if !is_known_uncommitted(&failure) {
                return Some(Verdict::Unknown);
            }
            refusals.add(digest);
            Some(Verdict::Refused)
        }
    }
}

/// Whose transaction got the proposed sequence number.
enum Order {
    Stored,
    StoredEarlier,
    Overtaken,
}

async fn store(
    core: &Core,
    (name, hsm, from): (&ResourceName, &str, NodeId),
    changes: &HsmChanges,
) -> Result<Order, Failure> {
    let record = cluster(core, name)?.ok_or(Failure::Conflict)?.record;
    let head = core.records.hsm_head(&record.storage_id)?;
    if let Some(head) = head.filter(|head| head.record.sequence > changes.previous) {
        return match journal::is_stored(&head.record, hsm, &journal::digest(changes)) {
            true => Ok(Order::StoredEarlier),
            false => Ok(Order::Overtaken),
        };
    }
    if !changes.is_zeroized {
        core.check_room()?;
    }
    // A zeroization also writes the cluster's record, which an API call may change meanwhile.
    commit(core, || {
        let found = cluster(core, name)?.ok_or(Failure::Conflict)?;
        if !may_run(&found.record, hsm) || node_of(core, &found.record, hsm) != Some(from) {
            return Err(Failure::Conflict);
        }
        let commit = to_commit(core, (&found.record, hsm), changes)?;
        Ok(Some(match changes.is_zeroized {
            true => mark_zeroized(found, hsm, commit),
            false => commit,
        }))
    })
    .await?;
    Ok(Order::Stored)
}

fn node_of(core: &Core, cluster: &HsmClusterRecord, hsm: &str) -> Option<NodeId> {
    let entry = cluster.hsms.iter().find(|entry| entry.id == hsm)?;
    Some(placement::node_of(core.nodes()?, entry)?.id)
}

fn to_commit(
    core: &Core,
    (cluster, hsm): (&HsmClusterRecord, &str),
    changes: &HsmChanges,
) -> Result<Changes, Failure> {
    let head = core.records.hsm_head(&cluster.storage_id)?;
    let mut versions = RecordVersions::with_head(head.as_ref());
    if versions.sequence != changes.previous {
        return Err(Failure::Conflict);
    }
    for id in journal::ids(changes) {
        versions.insert_all(core.records.hsm_record(&cluster.storage_id, id)?.as_slice());
    }
    let head = head.as_ref().map(|head| &head.record);
    let journal = journal::append(head, (&cluster.hsms, hsm), changes);
    versions.to_commit_with_journal(core, (cluster, hsm), changes, Some(journal))
}

/// The overtaken HSMs of each cluster that has any.
#[derive(Default)]
struct Queues {
    clusters: Mutex<BTreeMap<ResourceName, Queue>>,
    moved: Notify,
}

struct Queue {
    hsms: VecDeque<String>,
    /// The end of the first HSM's reservation.
    until: Instant,
}

impl Queues {
    /// Waits until the next place is not reserved for another HSM.
    async fn wait_for_turn(&self, cluster: &ResourceName, hsm: &str) {
        loop {
            let moved = self.moved.notified();
            let first = self.lock().get(cluster).and_then(|queue| {
                let first = queue.hsms.front().filter(|first| *first != hsm)?;
                Some((first.clone(), queue.until))
            });
            let Some((first, until)) = first else {
                return;
            };
            if timeout_at(until, moved).await.is_err() {
                self.end_turn(cluster, &first);
            }
        }
    }

    fn reserve(&self, cluster: &ResourceName, hsm: &str) {
        let mut clusters = self.lock();
        let queue = clusters.entry(cluster.clone()).or_insert_with(|| Queue {
            hsms: VecDeque::new(),
            until: Instant::now() + RESERVATION,
        });
        if !queue.hsms.iter().any(|queued| queued == hsm) {
            queue.hsms.push_back(hsm.to_owned());
        }
    }

    /// Ends the reservation of `hsm`, if it is the first.
    fn end_turn(&self, cluster: &ResourceName, hsm: &str) {
        let mut clusters = self.lock();
        let Some(queue) = clusters.get_mut(cluster) else {
            return;
        };
        if queue.hsms.pop_front_if(|first| first == hsm).is_some() {
            queue.until = Instant::now() + RESERVATION;
            self.moved.notify_waiters();
        }
        if queue.hsms.is_empty() {
            clusters.remove(cluster);
        }
    }

    fn lock(&self) -> MutexGuard<'_, BTreeMap<ResourceName, Queue>> {
        self.clusters.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[cfg(test)]
mod tests;
