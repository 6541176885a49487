//! Stages the stored records of a cluster in one HSM, while other HSMs continue to change them. The
//! HSM verifies the result against the head.

use std::collections::{BTreeSet, HashSet};
use std::sync::{Arc, Weak};

use strongroom_core::key_process::Client;
use strongroom_core::storage::records::Stored;
use strongroom_core::unsealed::Core;
use strongroom_key_protocol::control::Stage;
use strongroom_key_protocol::wire::{LIST_MAX, List};

use super::journal;
use crate::hsm_hosting::HsmError;
use crate::hsm_hosting::replication::{PAGE_SIZE, batches, to_wire};
use crate::queries::HsmQueries;
use crate::records::{HsmHeadRecord, HsmRecord};

/// How often the head may move while records are staged. A round takes less time than a commit, so
/// a few are normal.
const ROUNDS_MAX: usize = 10_000;

/// The source of one HSM's records.
pub(super) struct Feed {
    core_handle: Weak<Core>,
    control: Client,
    storage_id: [u8; 16],
    /// The ids of the records that the HSM has, once it has applied those that are staged.
    known: HashSet<u64>,
}

/// The records that remain to be staged to reach the transaction `sequence`.
struct Backlog {
    sequence: u64,
    /// `None` stands for all records.
    ids: Option<BTreeSet<u64>>,
}

impl Backlog {
    fn extend_to(&mut self, head: &HsmHeadRecord) {
        match (&mut self.ids, journal::changed_since(head, self.sequence)) {
            (Some(ids), Some(changed)) => ids.extend(changed),
            _ => self.ids = None,
        }
        self.sequence = head.sequence;
    }
}

impl Feed {
    pub(super) fn new(core_handle: &Weak<Core>, control: &Client, storage_id: [u8; 16]) -> Self {
        Self {
            core_handle: core_handle.clone(),
            control: control.clone(),
            storage_id,
            known: HashSet::new(),
        }
    }

    /// Reads the head. Before the first transaction, it is empty and has the sequence number 0.
    pub(super) fn head(&self) -> Result<HsmHeadRecord, HsmError> {
        let head = self.core()?.records.hsm_head(&self.storage_id)?;
        Ok(head.map(|head| head.record).unwrap_or_default())
    }

    /// Notes the records that the HSM wrote and deleted in a transaction of its own.
    pub(super) fn note(&mut self, written: &[u64], deleted: &[u64]) {
        self.known.extend(written);
        for id in deleted {
            self.known.remove(id);
        }
    }

    /// Stages what changed after the transaction `applied`, or everything for an HSM that starts.
    /// Returns the head that matches the result.
    pub(super) async fn stage(&mut self, applied: Option<u64>) -> Result<HsmHeadRecord, HsmError> {
        let mut backlog = Backlog {
            sequence: applied.unwrap_or(0),
            ids: applied.map(|_| BTreeSet::new()),
        };
        for _ in 0..ROUNDS_MAX {
            let head = self.head()?;
            backlog.extend_to(&head);
            match backlog.ids.replace(BTreeSet::new()) {
                // INVARIANT: each record was staged after the last transaction that changed it.
                Some(ids) if ids.is_empty() => return Ok(head),
                Some(ids) => self.stage_some(ids, &mut backlog).await?,
                None => self.stage_all(&mut backlog).await?,
            }
        }
        Err(HsmError::Lagging)
    }

    async fn stage_some(
        &mut self,
        ids: BTreeSet<u64>,
        backlog: &mut Backlog,
    ) -> Result<(), HsmError> {
        for ids in Vec::from_iter(ids).chunks(PAGE_SIZE) {
            let (mut records, mut deleted) = (Vec::new(), Vec::new());
            for id in ids {
                match self.core()?.records.hsm_record(&self.storage_id, *id)? {
                    Some(record) => records.push(record),
                    None => deleted.push(*id),
                }
            }
            self.send(&records, &deleted).await?;
            backlog.extend_to(&self.head()?);
        }
        Ok(())
    }

    /// Reads the journal after each page, because it covers only a short time.
    async fn stage_all(&mut self, backlog: &mut Backlog) -> Result<(), HsmError> {
        let (mut missing, mut after) = (self.known.clone(), None);
        loop {
            let page = (self.core()?.records).list_hsm_records(
                &self.storage_id,
                after.as_ref(),
                PAGE_SIZE,
            )?;
            for stored in &page.records {
                missing.remove(&stored.record.number);
            }
            self.send(&page.records, &[]).await?;
            backlog.extend_to(&self.head()?);
            after = page.next;
            if after.is_none() {
                return self.send(&[], &Vec::from_iter(missing)).await;
            }
        }
    }

    async fn send(
        &mut self,
        records: &[Stored<HsmRecord>],
        deleted: &[u64],
    ) -> Result<(), HsmError> {
        for ids in deleted.chunks(LIST_MAX) {
            let (records, deleted) = (List(Vec::new()), List(ids.to_vec()));
            self.control.call(&Stage { records, deleted }).await?;
        }
        for batch in batches(records) {
            let records = List(batch.iter().map(|stored| to_wire(&stored.record)).collect());
            let deleted = List(Vec::new());
            self.control.call(&Stage { records, deleted }).await?;
        }
        let written: Vec<_> = records.iter().map(|stored| stored.record.number).collect();
        self.note(&written, deleted);
        Ok(())
    }

    fn core(&self) -> Result<Arc<Core>, HsmError> {
        self.core_handle.upgrade().ok_or(HsmError::Sealed)
    }
}
