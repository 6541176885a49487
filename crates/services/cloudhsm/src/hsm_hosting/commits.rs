//! Turns the changes of an HSM into one atomic commit of records, audit events and the new head.

use std::collections::HashMap;

use strongroom_core::audit::server_events::encoded;
use strongroom_core::failure::{Cause, Failure};
use strongroom_core::storage::records::Stored;
use strongroom_core::storage::repository::Changes;
use strongroom_core::storage_priority::Overdraft;
use strongroom_core::threads::queue::Party;
use strongroom_core::unsealed::Core;
use strongroom_key_protocol::control::{Changes as HsmChanges, creates_object};
use strongroom_store::{Expect, StoreError};

use super::events;
use crate::queries::{HsmWrites, ResourceName};
use crate::records::{HsmClusterRecord, HsmHeadRecord, HsmJournalRecord, HsmRecord};

/// Returns the party in whose turn `changes` are committed.
pub(super) fn party(cluster: &ResourceName, changes: &HsmChanges) -> Party {
    match changes.is_zeroized {
        true => Party::Revocations(cluster.account),
        false => Party::Account(cluster.account),
    }
}

/// The stored versions of a cluster's head and records, which each commit must match.
#[derive(Default)]
pub(super) struct RecordVersions {
    head: Option<u64>,
    records: HashMap<u64, u64>,
    /// The sequence number of the last commit.
    pub(super) sequence: u64,
}

impl RecordVersions {
    /// Starts with the version of `head`, and no records.
    pub(super) fn with_head(head: Option<&Stored<HsmHeadRecord>>) -> Self {
        Self {
            head: head.map(|head| head.version),
            records: HashMap::new(),
            sequence: head.map_or(0, |head| head.record.sequence),
        }
    }

    /// Adds the versions of stored records.
    pub(super) fn insert_all(&mut self, records: &[Stored<HsmRecord>]) {
        let versions = records
            .iter()
            .map(|stored| (stored.record.number, stored.version));
        self.records.extend(versions);
    }

    /// Builds the commit for `changes`, which an HSM of `cluster` proposed.
    pub(super) fn to_commit(
        &self,
        core: &Core,
        origin: (&HsmClusterRecord, &str),
        changes: &HsmChanges,
    ) -> Result<Changes, Failure> {
        self.to_commit_with_journal(core, origin, changes, None)
    }

    /// Like [`Self::to_commit`], with the journal that HSMs on other nodes follow.
    pub(super) fn to_commit_with_journal(
        &self,
        core: &Core,
        (cluster, hsm): (&HsmClusterRecord, &str),
        changes: &HsmChanges,
        journal: Option<HsmJournalRecord>,
    ) -> Result<Changes, Failure> {
        let id = &cluster.storage_id;
        let head = HsmHeadRecord {
            sequence: changes.sequence,
            head: changes.head.clone(),
            journal,
        };
        let mut commit = Changes::default().put_hsm_head(id, expected(self.head), &head);
        for record in &changes.records.0 {
            let expect = expected(self.records.get(&record.id).copied());
            let record = HsmRecord {
                number: record.id,
                value: record.value.clone(),
            };
            commit = commit.put_hsm_record(id, expect, &record);
        }
        for number in &changes.deleted.0 {
            let version = self.records.get(number).copied().unwrap_or_default();
            commit = commit.delete_hsm_record(id, *number, version);
        }
        // Other changes may end access, as a new password does, but can also enlarge a record.
        let mut overdraft = match (changes.is_zeroized, changes.deleted.0.is_empty()) {
            (false, true) => Overdraft::Policy,
            _ => Overdraft::Allowed,
        };
        for (index, event) in changes.events.0.iter().enumerate() {
            if creates_object(&event.operation, event.object) {
                commit = commit.with_key_material();
                if !changes.is_zeroized {
                    overdraft = Overdraft::Refused;
                }
            }
            let details = changes.details.0.0.get(index);
            let record = events::of_hsm(&core.env, (cluster, hsm), event, details)?;
            commit = commit.put_outbox(&record.event_id, &encoded(&record)?);
        }
        core.records.charge(cluster.account, commit, overdraft)
    }

    /// Advances the versions after `changes` were committed.
    pub(super) fn apply(&mut self, changes: &HsmChanges) {
        self.sequence = changes.sequence;
        self.head = expected(self.head).next_version();
        for record in &changes.records.0 {
            let expect = expected(self.records.get(&record.id).copied());
            self.records
                .insert(record.id, expect.next_version().unwrap_or_default());
        }
        for number in &changes.deleted.0 {
            self.records.remove(number);
        }
    }
}

fn expected(version: Option<u64>) -> Expect {
    version.map_or(Expect::Absent, Expect::At)
}

/// Returns whether `failure` guarantees that nothing was stored.
pub(super) fn is_known_uncommitted(failure: &Failure) -> bool {
    match failure {
        Failure::Refused(_) | Failure::Conflict | Failure::Long | Failure::Stale(_) => true,
        Failure::Internal(cause) => matches!(
            cause,
            Cause::Restricted(_)
                | Cause::Backlog
                | Cause::SpaceShare
                | Cause::Store(
                    StoreError::Full
                        | StoreError::SharedFull
                        | StoreError::SharedUnmeasured
                        | StoreError::Busy
                        | StoreError::TooLarge
                )
        ),
    }
}

/// Logs a change that was not stored, unless the server's status reports the cause.
pub(super) fn log_unstored(failure: &Failure, hsm: &str) {
    if !failure.is_restricted() {
        tracing::warn!(%failure, hsm, "cannot store an HSM's change");
    }
}
