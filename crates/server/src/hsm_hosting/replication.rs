//! The one order of a cluster's changes. Every HSM may make changes; whoever comes first is stored, then every other HSM has them,
//! and only then does the first one answer. Changes that follow others than the last are not stored: their HSM has what it
//! missed by then, and works out the rest again.

use std::collections::BTreeMap;
use std::sync::{Arc, Weak};
use std::time::Duration;

use strongroom_hsm_api::control::{
    Abandon, Apply, Changes as HsmChanges, Confirm, LoadRecords, RECORDS_LENGTH_MAX, Serve,
    StoredRecord,
};
use strongroom_hsm_api::wire::{LIST_MAX, List};
use tokio::sync::{Mutex, Notify};
use tokio::task::JoinSet;
use tokio::time::timeout;

use super::HsmError;
use super::commits::{RecordVersions, is_known_uncommitted};
use super::lifecycle::{cluster, commit, mark_zeroized, may_run};
use crate::failure::Failure;
use crate::key_process::Client;
use crate::kms::Kms;
use crate::services::cloudhsm::queries::ResourceName;
use crate::services::cloudhsm::records::{HsmClusterRecord, HsmRecord};
use crate::storage::records::Stored;

/// How long an HSM may take to have what another one changed. One that takes longer is ended, and starts again.
const APPLY_TIMEOUT: Duration = Duration::from_secs(10);
/// The pause before a zeroization that was not stored is tried again.
const ZEROIZE_RETRY_DELAY: Duration = Duration::from_millis(100);
/// Records that are read at a time.
const PAGE_SIZE: usize = 64;
/// What a record takes in a message besides its value.
const RECORD_HEADER_BYTES: usize = 16;

/// A cluster whose HSMs run.
pub(super) struct Replicator {
    pub(super) name: ResourceName,
    /// Held while changes are stored, and while an HSM is given all there is: nothing is between them.
    state: Mutex<State>,
}

#[derive(Default)]
struct State {
    /// As it was when an HSM joined last; what it is called does not change.
    cluster: Option<HsmClusterRecord>,
    versions: RecordVersions,
    members: BTreeMap<String, Member>,
}

/// An HSM that answers applications.
struct Member {
    control: Client,
    evicted: Arc<Notify>,
}

/// What became of an HSM's changes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum CommitOutcome {
    /// It goes on.
    Running,
    /// It wiped itself.
    Zeroized,
}

impl Replicator {
    pub(super) fn new(name: ResourceName) -> Self {
        Self {
            name,
            state: Mutex::default(),
        }
    }

    /// Keeps everybody from changing the cluster, and from beginning it, while `work` goes on.
    pub(super) async fn exclusively<T>(&self, work: impl Future<Output = T>) -> T {
        let _state = self.state.lock().await;
        work.await
    }

    /// Gives an HSM all that its cluster keeps, and has it answer applications. `ended` is notified when it is to end.
    pub(super) async fn join(
        &self,
        kms_handle: &Weak<Kms>,
        hsm: &str,
        control: &Client,
        evicted: &Arc<Notify>,
    ) -> Result<(), HsmError> {
        let mut state = self.state.lock().await;
        let kms = kms_handle.upgrade().ok_or(HsmError::Sealed)?;
        let found = cluster(&kms, &self.name)?.ok_or(HsmError::Retired)?.record;
        if !may_run(&found, hsm) {
            return Err(HsmError::Retired);
        }
        let head = kms.records.hsm_head(&found.storage_id)?;
        let mut versions = RecordVersions::with_head(head.as_ref());
        let mut after = None;
        loop {
            let page =
                (kms.records).list_hsm_records(&found.storage_id, after.as_ref(), PAGE_SIZE)?;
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

    /// An HSM does not run any more.
    pub(super) async fn leave(&self, hsm: &str) {
        self.state.lock().await.members.remove(hsm);
    }

    /// Stores `changes` of an HSM, which gave them through `giving`, and has every other HSM of the cluster take them in.
    ///
    /// This completes even if the caller is cancelled, as it is when its HSM is deleted: a commit
    /// that the other HSMs never received would leave them stale and unable to write.
    pub(super) async fn commit(
        self: &Arc<Self>,
        kms_handle: &Weak<Kms>,
        hsm: &str,
        change_feed: &Client,
        changes: HsmChanges,
    ) -> Result<CommitOutcome, HsmError> {
        let (replicator, kms_handle) = (Arc::clone(self), kms_handle.clone());
        let (hsm, change_feed) = (hsm.to_owned(), change_feed.clone());
        let task = async move {
            replicator
                .replicate(&kms_handle, &hsm, &change_feed, changes)
                .await
        };
        tokio::spawn(task).await.map_err(std::io::Error::from)?
    }

    async fn replicate(
        &self,
        kms_handle: &Weak<Kms>,
        hsm: &str,
        change_feed: &Client,
        changes: HsmChanges,
    ) -> Result<CommitOutcome, HsmError> {
        let mut state = self.state.lock().await;
        let kms = kms_handle.upgrade().ok_or(HsmError::Sealed)?;
        if !state.members.contains_key(hsm) {
            return Err(HsmError::Lagging);
        }
        if changes.previous != state.versions.sequence {
            // It was overtaken, and gives what is left of them with the next.
            return Ok(CommitOutcome::Running);
        }
        let sequence = changes.sequence;
        match self.store(&kms, &state, hsm, &changes).await {
            Ok(()) => {}
            Err(failure) if is_known_uncommitted(&failure) => {
                tracing::warn!(%failure, hsm, "a change of an HSM was not stored");
                change_feed.call(&Abandon { sequence }).await?;
                drop((state, kms));
                if changes.is_zeroized {
                    tokio::time::sleep(ZEROIZE_RETRY_DELAY).await;
                }
                return Ok(CommitOutcome::Running);
            }
            Err(failure) => {
                // Perhaps it is stored. HSMs that start anew read what is.
                for member in std::mem::take(&mut state.members).into_values() {
                    member.evicted.notify_one();
                }
                return Err(failure.into());
            }
        }
        state.versions.apply(&changes);
        drop(kms);
        let outcome = match changes.is_zeroized {
            true => CommitOutcome::Zeroized,
            false => CommitOutcome::Running,
        };
        state.broadcast(hsm, changes).await;
        if outcome == CommitOutcome::Zeroized {
            state.members.remove(hsm);
        }
        match timeout(APPLY_TIMEOUT, change_feed.call(&Confirm { sequence })).await {
            // Zeroization is already durable. The HSM exits after it, which is not a failure.
            _ if outcome == CommitOutcome::Zeroized => Ok(outcome),
            Ok(confirmed) => confirmed.map(|()| outcome).map_err(HsmError::from),
            Err(_) => Err(HsmError::Lagging),
        }
    }

    async fn store(
        &self,
        kms: &Kms,
        state: &State,
        hsm: &str,
        changes: &HsmChanges,
    ) -> Result<(), Failure> {
        let record = state.cluster.as_ref().ok_or(Failure::Conflict)?;
        if !changes.is_zeroized {
            kms.check_room()?;
            let commit = state.versions.to_commit(kms, (record, hsm), changes)?;
            return kms.records.commit(commit).await;
        }
        // The owner may be changing the cluster, too.
        commit(kms, || {
            let found = cluster(kms, &self.name)?.ok_or(Failure::Conflict)?;
            let commit = state
                .versions
                .to_commit(kms, (&found.record, hsm), changes)?;
            Ok(Some(mark_zeroized(found, hsm, commit)))
        })
        .await
    }
}

impl State {
    /// Has every HSM but the one that made them take in `changes`, and ends those that do not.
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
                "an HSM did not take in what another one changed: it starts again"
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

fn to_wire(record: &HsmRecord) -> StoredRecord<'_> {
    StoredRecord {
        id: record.number,
        value: &record.value,
    }
}

/// `records` in parts that fit into a message each.
fn batches(records: &[Stored<HsmRecord>]) -> Vec<&[Stored<HsmRecord>]> {
    let (mut batches, mut rest) = (Vec::new(), records);
    while !rest.is_empty() {
        let mut bytes = 0;
        let fit = rest.iter().take(LIST_MAX).take_while(|stored| {
            bytes += stored.record.value.len() + RECORD_HEADER_BYTES;
            bytes <= RECORDS_LENGTH_MAX
        });
        // One alone always fits.
        let (batch, remainder) = rest.split_at(fit.count().max(1));
        batches.push(batch);
        rest = remainder;
    }
    batches
}

#[cfg(test)]
mod tests;
