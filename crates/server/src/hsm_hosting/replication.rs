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
use super::commits::{Kept, is_unstored};
use super::lifecycle::{cluster, commit, may_run, wiped};
use crate::failure::Failure;
use crate::key_process::Client;
use crate::kms::Kms;
use crate::services::cloudhsm::queries::HsmName;
use crate::services::cloudhsm::records::{HsmClusterRecord, HsmRecord};
use crate::storage::records::Stored;

/// How long an HSM may take to have what another one changed. One that takes longer is ended, and starts again.
const APPLY_TIME_MAX: Duration = Duration::from_secs(10);
/// The pause before a zeroization that was not stored is tried again.
const ZEROIZE_RETRY_PAUSE: Duration = Duration::from_millis(100);
/// Records that are read at a time.
const PAGE: usize = 64;
/// What a record takes in a message besides its value.
const RECORD_HEAD_BYTES: usize = 16;

/// A cluster whose HSMs run.
pub(super) struct Ordering {
    pub(super) name: HsmName,
    /// Held while changes are stored, and while an HSM is given all there is: nothing is between them.
    state: Mutex<State>,
}

#[derive(Default)]
struct State {
    /// As it was when an HSM joined last; what it is called does not change.
    cluster: Option<HsmClusterRecord>,
    kept: Kept,
    members: BTreeMap<String, Member>,
}

/// An HSM that answers applications.
struct Member {
    asking: Client,
    ended: Arc<Notify>,
}

/// What became of an HSM's changes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Settled {
    /// It goes on.
    GoesOn,
    /// It wiped itself.
    Wiped,
}

impl Ordering {
    pub(super) fn new(name: HsmName) -> Self {
        Self {
            name,
            state: Mutex::default(),
        }
    }

    /// Keeps everybody from changing the cluster, and from beginning it, while `work` goes on.
    pub(super) async fn alone<T>(&self, work: impl Future<Output = T>) -> T {
        let _state = self.state.lock().await;
        work.await
    }

    /// Gives an HSM all that its cluster keeps, and has it answer applications. `ended` is notified when it is to end.
    pub(super) async fn join(
        &self,
        open: &Weak<Kms>,
        hsm: &str,
        asking: &Client,
        ended: &Arc<Notify>,
    ) -> Result<(), HsmError> {
        let mut state = self.state.lock().await;
        let kms = open.upgrade().ok_or(HsmError::Sealed)?;
        let found = cluster(&kms, &self.name)?.ok_or(HsmError::Gone)?.record;
        if !may_run(&found, hsm) {
            return Err(HsmError::Gone);
        }
        let head = kms.records.hsm_head(&found.kept)?;
        let mut kept = Kept::after(head.as_ref());
        let mut after = None;
        loop {
            let page = (kms.records).list_hsm_records(&found.kept, after.as_ref(), PAGE)?;
            for some in batches(&page.records) {
                let records = List(some.iter().map(|one| stored(&one.record)).collect());
                asking.call(&LoadRecords { records }).await?;
            }
            kept.note_all(&page.records);
            after = page.next;
            if after.is_none() {
                break;
            }
        }
        let head = head.map(|head| head.record.head).unwrap_or_default();
        let identity = found.identity.as_ref().ok_or(HsmError::Gone)?;
        let serve = Serve {
            head: &head,
            certificate: &identity.certificate,
        };
        asking.call(&serve).await?;
        state.cluster = Some(found);
        state.kept = kept;
        let member = Member {
            asking: asking.clone(),
            ended: Arc::clone(ended),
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
    pub(super) async fn settle(
        self: &Arc<Self>,
        open: &Weak<Kms>,
        hsm: &str,
        giving: &Client,
        changes: HsmChanges,
    ) -> Result<Settled, HsmError> {
        let (ordering, open) = (Arc::clone(self), open.clone());
        let (hsm, giving) = (hsm.to_owned(), giving.clone());
        let task = async move { ordering.replicate(&open, &hsm, &giving, changes).await };
        tokio::spawn(task).await.map_err(std::io::Error::from)?
    }

    async fn replicate(
        &self,
        open: &Weak<Kms>,
        hsm: &str,
        giving: &Client,
        changes: HsmChanges,
    ) -> Result<Settled, HsmError> {
        let mut state = self.state.lock().await;
        let kms = open.upgrade().ok_or(HsmError::Sealed)?;
        if !state.members.contains_key(hsm) {
            return Err(HsmError::Late);
        }
        if changes.previous != state.kept.sequence {
            // It was overtaken, and gives what is left of them with the next.
            return Ok(Settled::GoesOn);
        }
        let sequence = changes.sequence;
        match self.store(&kms, &state, hsm, &changes).await {
            Ok(()) => {}
            Err(failure) if is_unstored(&failure) => {
                tracing::warn!(%failure, hsm, "a change of an HSM was not stored");
                giving.call(&Abandon { sequence }).await?;
                drop((state, kms));
                if changes.is_zeroized {
                    tokio::time::sleep(ZEROIZE_RETRY_PAUSE).await;
                }
                return Ok(Settled::GoesOn);
            }
            Err(failure) => {
                // Perhaps it is stored. HSMs that start anew read what is.
                for member in std::mem::take(&mut state.members).into_values() {
                    member.ended.notify_one();
                }
                return Err(failure.into());
            }
        }
        state.kept.note(&changes);
        drop(kms);
        let settled = match changes.is_zeroized {
            true => Settled::Wiped,
            false => Settled::GoesOn,
        };
        state.tell_others(hsm, changes).await;
        if settled == Settled::Wiped {
            state.members.remove(hsm);
        }
        match timeout(APPLY_TIME_MAX, giving.call(&Confirm { sequence })).await {
            // Zeroization is already durable. The HSM exits after it, which is not a failure.
            _ if settled == Settled::Wiped => Ok(settled),
            Ok(confirmed) => confirmed.map(|()| settled).map_err(HsmError::from),
            Err(_) => Err(HsmError::Late),
        }
    }

    async fn store(
        &self,
        kms: &Kms,
        state: &State,
        hsm: &str,
        changes: &HsmChanges,
    ) -> Result<(), Failure> {
        let known = state.cluster.as_ref().ok_or(Failure::Conflict)?;
        if !changes.is_zeroized {
            kms.check_room()?;
            let commit = state.kept.commit(kms, (known, hsm), changes)?;
            return kms.records.commit(commit).await;
        }
        // The owner may be changing the cluster, too.
        commit(kms, || {
            let found = cluster(kms, &self.name)?.ok_or(Failure::Conflict)?;
            let commit = state.kept.commit(kms, (&found.record, hsm), changes)?;
            Ok(Some(wiped(found, hsm, commit)))
        })
        .await
    }
}

impl State {
    /// Has every HSM but the one that made them take in `changes`, and ends those that do not.
    async fn tell_others(&mut self, maker: &str, changes: HsmChanges) {
        let changes = Arc::new(changes);
        let mut telling = JoinSet::new();
        for (hsm, member) in self.members.iter().filter(|(hsm, _)| *hsm != maker) {
            let (hsm, asking, changes) = (hsm.clone(), member.asking.clone(), Arc::clone(&changes));
            telling.spawn(async move {
                let applied = timeout(APPLY_TIME_MAX, asking.call(&applying(&changes))).await;
                (hsm, matches!(applied, Ok(Ok(()))))
            });
        }
        while let Some(told) = telling.join_next().await {
            let Ok((hsm, false)) = told else {
                continue;
            };
            tracing::warn!(
                hsm,
                "an HSM did not take in what another one changed: it starts again"
            );
            if let Some(member) = self.members.remove(&hsm) {
                member.ended.notify_one();
            }
        }
    }
}

fn applying(changes: &HsmChanges) -> Apply<'_> {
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

fn stored(record: &HsmRecord) -> StoredRecord<'_> {
    StoredRecord {
        id: record.number,
        value: &record.value,
    }
}

/// `records` in parts that fit into a message each.
fn batches(records: &[Stored<HsmRecord>]) -> Vec<&[Stored<HsmRecord>]> {
    let (mut all, mut rest) = (Vec::new(), records);
    while !rest.is_empty() {
        let mut bytes = 0;
        let fit = rest.iter().take(LIST_MAX).take_while(|one| {
            bytes += one.record.value.len() + RECORD_HEAD_BYTES;
            bytes <= RECORDS_LENGTH_MAX
        });
        // One alone always fits.
        let (some, others) = rest.split_at(fit.count().max(1));
        all.push(some);
        rest = others;
    }
    all
}

#[cfg(test)]
mod tests;
