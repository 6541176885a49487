//! Serializes and replicates the changes of a cluster.
//!
//! Any HSM may propose changes. The first proposal is stored, then applied to every other HSM, and
//! only then confirmed to its origin. A proposal that is not based on the latest sequence number is
//! dropped: by then its HSM has applied the changes it missed, and it proposes again.

use std::collections::BTreeMap;
use std::pin::pin;
use std::sync::{Arc, Weak};
use std::time::Duration;

use strongroom_core::failure::Failure;
use strongroom_core::key_process::Client;
use strongroom_core::storage::records::Stored;
use strongroom_core::threads::{scope, uncopied};
use strongroom_core::unsealed::Core;
use strongroom_key_protocol::control::{
    Abandon, Apply, Changes as HsmChanges, Confirm, LoadRecords, NoteUncopied, RECORDS_LENGTH_MAX,
    Serve, StoredRecord,
};
use strongroom_key_protocol::wire::{LIST_MAX, List};
use tokio::sync::{Mutex, Notify};
use tokio::task::JoinSet;
use tokio::time::timeout;

use super::HsmError;
use super::commits::{RecordVersions, is_known_uncommitted, log_unstored, party};
use super::lifecycle::{cluster, commit, mark_zeroized, may_run};
use crate::queries::HsmQueries;
use crate::queries::ResourceName;
use crate::records::{HsmClusterRecord, HsmRecord};

/// How long an HSM may take to apply or confirm a change before it is restarted.
const APPLY_TIMEOUT: Duration = Duration::from_secs(10);
/// The delay before retrying a zeroization that could not be stored.
pub(super) const ZEROIZE_RETRY_DELAY: Duration = Duration::from_millis(100);
/// The number of records per read.
pub(super) const PAGE_SIZE: usize = 64;
/// The size of a record in a message, excluding its value.
const RECORD_HEADER_BYTES: usize = 16;

/// The replication state of one cluster.
pub(super) struct Replicator {
    pub(super) name: ResourceName,
    /// Held for a whole commit and for a whole join, so that a joining HSM misses no change.
    state: Mutex<State>,
}

#[derive(Default)]
struct State {
    /// The cluster's record as of the last join. Only its immutable fields are used.
    cluster: Option<HsmClusterRecord>,
    versions: RecordVersions,
    members: BTreeMap<String, Member>,
}

/// An HSM that serves applications and receives every change.
struct Member {
    control: Client,
    evicted: Arc<Notify>,
}

/// The state of an HSM after its changes were handled.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum CommitOutcome {
    /// The HSM keeps running, whether or not the changes were stored.
    Running,
    /// The HSM zeroized itself, and that is stored.
    Zeroized,
}

impl Replicator {
    pub(super) fn new(name: ResourceName) -> Self {
        Self {
            name,
            state: Mutex::default(),
        }
    }

    /// Runs `work` while no HSM can commit, join, or create the cluster.
    pub(super) async fn exclusively<T>(&self, work: impl Future<Output = T>) -> T {
        let _state = self.state.lock().await;
        work.await
    }

    /// Loads the cluster's records into an HSM, and tells it to serve applications.
    ///
    /// `evicted` is notified if the HSM must restart.
    pub(super) async fn join(
        &self,
        core_handle: &Weak<Core>,
        hsm: &str,
        control: &Client,
        evicted: &Arc<Notify>,
    ) -> Result<(), HsmError> {
        let mut state = self.state.lock().await;
        let core = core_handle.upgrade().ok_or(HsmError::Sealed)?;
        let found = cluster(&core, &self.name)?.ok_or(HsmError::Retired)?.record;
        if !may_run(&found, hsm) {
            return Err(HsmError::Retired);
        }
        let head = core.records.hsm_head(&found.storage_id)?;
        let mut versions = RecordVersions::with_head(head.as_ref());
        let mut after = None;
        loop {
            let page =
                (core.records).list_hsm_records(&found.storage_id, after.as_ref(), PAGE_SIZE)?;
            for batch in batches(&page.records) {
                let records = List(batch.iter().map(|stored| to_wire(&stored.record)).collect());
                control.call(&LoadRecords { records }).await?;
            }
            versions.insert_all(&page.records);
            after = page.next;
            if after.is_none() {
                break;
            }
        }
        let head = head.map(|head| head.record.head).unwrap_or_default();
        let identity = found.identity.as_ref().ok_or(HsmError::Retired)?;
        let serve = Serve {
            head: &head,
            certificate: &identity.certificate,
        };
        control.call(&serve).await?;
        state.cluster = Some(found);
        state.versions = versions;
        let member = Member {
            control: control.clone(),
            evicted: Arc::clone(evicted),
        };
        state.members.insert(hsm.to_owned(), member);
        Ok(())
    }

    /// Removes an HSM from the members, after any commit in progress.
    pub(super) async fn leave(&self, hsm: &str) {
        self.state.lock().await.members.remove(hsm);
    }

    /// Stores the `changes` that an HSM proposed on `change_feed`, and applies them to the others.
    ///
    /// This completes even if the caller is cancelled, as it is when its HSM is deleted. A commit
    /// that the other HSMs never received would leave them stale and unable to write.
    pub(super) async fn commit(
        self: &Arc<Self>,
        core_handle: &Weak<Core>,
        hsm: &str,
        change_feed: &Client,
        changes: HsmChanges,
    ) -> Result<CommitOutcome, HsmError> {
        let (replicator, core_handle) = (Arc::clone(self), core_handle.clone());
        let (hsm, change_feed) = (hsm.to_owned(), change_feed.clone());
        let task = async move {
            replicator
                .replicate(&core_handle, &hsm, &change_feed, changes)
                .await
        };
        strongroom_workers::spawn(task)
            .await
            .map_err(std::io::Error::from)?
    }

    async fn replicate(
        &self,
        core_handle: &Weak<Core>,
        hsm: &str,
        change_feed: &Client,
        changes: HsmChanges,
    ) -> Result<CommitOutcome, HsmError> {
        let mut state = self.state.lock().await;
        let core = core_handle.upgrade().ok_or(HsmError::Sealed)?;
        if !state.members.contains_key(hsm) {
            return Err(HsmError::Lagging);
        }
        if changes.previous != state.versions.sequence {
            // Another HSM committed first. This one proposes the remaining changes again.
            return Ok(CommitOutcome::Running);
        }
        let sequence = changes.sequence;
        let party = party(&self.name, &changes);
        let storing = async {
            self.store(&core, &state, hsm, &changes).await?;
            Ok(scope::take_revocation())
        };
        let stored: Result<bool, Failure> = scope::run(party, pin!(storing)).await;
        let has_revoked = match stored {
            Ok(has_revoked) => has_revoked,
            Err(failure) if is_known_uncommitted(&failure) => {
                log_unstored(&failure, hsm);
                change_feed.call(&Abandon { sequence }).await?;
                drop((state, core));
                if changes.is_zeroized {
                    tokio::time::sleep(ZEROIZE_RETRY_DELAY).await;
                }
                return Ok(CommitOutcome::Running);
            }
            Err(failure) => {
                // The outcome is unknown, so every HSM restarts and reloads the stored records.
                for member in std::mem::take(&mut state.members).into_values() {
                    member.evicted.notify_one();
                }
                return Err(failure.into());
            }
        };
        state.versions.apply(&changes);
        drop(core);
        let outcome = match changes.is_zeroized {
            true => CommitOutcome::Zeroized,
            false => CommitOutcome::Running,
        };
        state.broadcast(hsm, changes).await;
        if outcome == CommitOutcome::Zeroized {
            state.members.remove(hsm);
        }
        let (copied, is_uncopied) = match core_handle.upgrade().filter(|_| has_revoked) {
            Some(core) => uncopied::watch(pin!(core.records.copy_revocation())).await,
            None => (Ok(()), false),
        };
        copied?;
        let confirming = async {
            if is_uncopied {
                change_feed.call(&NoteUncopied {}).await?;
            }
            change_feed.call(&Confirm { sequence }).await
        };
        match timeout(APPLY_TIMEOUT, confirming).await {
            // Zeroization is already durable. The HSM exits after it, which is not a failure.
            _ if outcome == CommitOutcome::Zeroized => Ok(outcome),
            Ok(confirmed) => confirmed.map(|()| outcome).map_err(HsmError::from),
            Err(_) => Err(HsmError::Lagging),
        }
    }

    async fn store(
        &self,
        core: &Core,
        state: &State,
        hsm: &str,
        changes: &HsmChanges,
    ) -> Result<(), Failure> {
        let record = state.cluster.as_ref().ok_or(Failure::Conflict)?;
        if !changes.is_zeroized {
            core.check_room()?;
            let commit = state.versions.to_commit(core, (record, hsm), changes)?;
            return core.records.commit(commit).await;
        }
        // Retry on conflict, because an API call may be changing the cluster too.
        commit(core, || {
            let found = cluster(core, &self.name)?.ok_or(Failure::Conflict)?;
            let commit = state
                .versions
                .to_commit(core, (&found.record, hsm), changes)?;
            Ok(Some(mark_zeroized(found, hsm, commit)))
        })
        .await
    }
}

impl State {
    /// Applies `changes` to every member except `origin`, and evicts the members that fail.
    async fn broadcast(&mut self, origin: &str, changes: HsmChanges) {
        let changes = Arc::new(changes);
        let mut pending = JoinSet::new();
        for (hsm, member) in self.members.iter().filter(|(hsm, _)| *hsm != origin) {
            let (hsm, control, changes) =
                (hsm.clone(), member.control.clone(), Arc::clone(&changes));
            pending.spawn(async move {
                let applied = timeout(APPLY_TIMEOUT, control.call(&apply_command(&changes))).await;
                (hsm, matches!(applied, Ok(Ok(()))))
            });
        }
        while let Some(result) = pending.join_next().await {
            let Ok((hsm, false)) = result else {
                continue;
            };
            tracing::warn!(
                hsm,
                "an HSM did not apply a replicated change; restarting it"
            );
            if let Some(member) = self.members.remove(&hsm) {
                member.evicted.notify_one();
            }
        }
    }
}

fn apply_command(changes: &HsmChanges) -> Apply<'_> {
    let records = changes.records.0.iter().map(|record| StoredRecord {
        id: record.id,
        value: &record.value,
    });
    Apply {
        sequence: changes.sequence,
        records: List(records.collect()),
        deleted: List(changes.deleted.0.clone()),
        head: &changes.head,
    }
}

pub(super) fn to_wire(record: &HsmRecord) -> StoredRecord<'_> {
    StoredRecord {
        id: record.number,
        value: &record.value,
    }
}

/// Splits `records` into batches that each fit in one message.
pub(super) fn batches(records: &[Stored<HsmRecord>]) -> Vec<&[Stored<HsmRecord>]> {
    let (mut batches, mut rest) = (Vec::new(), records);
    while !rest.is_empty() {
        let mut bytes = 0;
        let fit = rest.iter().take(LIST_MAX).take_while(|stored| {
            bytes += stored.record.value.len() + RECORD_HEADER_BYTES;
            bytes <= RECORDS_LENGTH_MAX
        });
        // A single record always fits.
        let (batch, remainder) = rest.split_at(fit.count().max(1));
        batches.push(batch);
        rest = remainder;
    }
    batches
}

#[cfg(test)]
mod tests;
