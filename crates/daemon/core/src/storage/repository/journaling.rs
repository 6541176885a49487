//! Copies key material to the backup journal before it is committed, and revocations before they are
//! acknowledged (docs/design/journal.md).

use std::sync::Arc;

use strongroom_base::Clock;
use strongroom_store::{Commit, Cursor, Expect, SCAN_ENTRIES_MAX, SealedStore, StoreError, Table};

use super::{Changes, Repository};
use crate::failure::Failure;
use crate::restriction::{Activity, Restriction};
use crate::storage::following::Following;
use crate::storage::journal::{Journal, holds_access};
use crate::storage::records::restores::HoldCause;
use crate::threads::queue::may_refuse;
use crate::threads::{scope, uncopied};

/// The most commits that [`Repository::uncopied`] returns.
const UNCOPIED_MAX: usize = 10 * SCAN_ENTRIES_MAX;
/// How many of their rows one commit removes. It fits a transaction of etcd.
const REMOVED_ROWS_MAX: usize = 100;

impl Changes {
    /// Marks changes that add key material or a secret value. Only [`Repository::commit`] accepts
    /// them.
    pub fn with_key_material(mut self) -> Self {
        self.needs_copy = true;
        self
    }

    /// Returns whether the changes may revoke access and were not copied to the journal. Creating a
    /// record counts as a revocation only in an operation that may use the reserve.
    pub(super) fn is_uncopied_revocation(&self) -> bool {
        self.intent.is_none()
            && match self.uses_reserve {
                true => self.transaction.tables().any(holds_access),
                false => self.transaction.replaced_tables().any(holds_access),
            }
    }
}

impl Repository {
    /// Copies key material to `journal` from now on.
    pub(crate) fn use_journal(&self, journal: &Arc<Journal>, clock: &Arc<dyn Clock>) {
        journal.set_confirmation(None);
        self.gate.clock.get_or_init(|| Arc::clone(clock));
        self.journal.get_or_init(|| Arc::clone(journal));
    }

    /// Makes these the records of a serving standby. Call it before anything else uses them.
    pub fn follow(&self, following: &Arc<Following>) {
        self.following.get_or_init(|| Arc::clone(following));
    }

    /// Returns the state of a serving standby, if these are its records.
    #[inline]
    pub fn following(&self) -> Option<&Following> {
        self.following.get().map(Arc::as_ref)
    }

    /// Returns whether a journal is configured.
    pub(crate) fn has_journal(&self) -> bool {
        self.journal.get().is_some()
    }

    /// Returns the keys that authenticate journal files. Do not commit through the result.
    pub fn journal_keys(&self) -> &SealedStore {
        &self.store
    }

    /// Waits until the journal has `changes`, if they have key material. [`Self::commit`] does that
    /// too; call it first to wait outside a lock. Afterwards, add only audit records.
    pub async fn copy_key_material(&self, mut changes: Changes) -> Result<Changes, Failure> {
        if !std::mem::take(&mut changes.needs_copy) {
            return Ok(changes);
        }
        match self.journal.get() {
            // Boxed, so that it does not enlarge the future of every change.
            Some(journal) => Box::pin(self.copy_to(journal, changes)).await,
            None => Ok(self.check(Activity::AddMaterial).map(|()| changes)?),
        }
    }

    async fn copy_to(
        &self,
        journal: &Arc<Journal>,
        mut changes: Changes,
    ) -> Result<Changes, Failure> {
        if self.copies_changes() {
            let commit = self.store.seal_transaction(changes.transaction.clone())?;
            commit.check_limits()?;
            let payer = Some(scope::party()).filter(|party| may_refuse(*party));
            changes.intent = journal.copy(payer, commit).await?;
        }
        if self.leading_term().is_none() {
            return Err(StoreError::NotLeader.into());
        }
        self.check_change(&changes)?;
        if changes.intent.is_some() {
            return Ok(changes);
        }
        self.check(Activity::AddMaterial)?;
        Err(Restriction::JournalRequired.into())
    }

    /// Returns whether this server is the one to write the journal, if it has one. A server that is
    /// being sealed still copies its last changes.
    pub fn writes_journal(&self) -> bool {
        let mut restrictions = Activity::Lead.forbidden_by().iter();
        !restrictions.any(|restriction| match restriction {
            Restriction::Sealed => false,
            // The writer must still store the promotion that the server has seen.
            Restriction::Superseded => self.has_stored_promotion(),
            other => self.is(*other),
        })
    }

    /// Returns whether this is a single server that has caught up with its journal without an
    /// operator. It continues the journal in a folder of its own, unless it is a copy or another
    /// server continues it.
    pub fn journals_hold(&self) -> bool {
        self.hold_cause() == Some(HoldCause::CaughtUp)
            && self.has_journal()
            && self.nodes().is_none()
            && !self.is(Restriction::ReadOnly)
            && !self.is(Restriction::Superseded)
    }

    /// Returns whether this server's commits are copied to the journal.
    pub(super) fn copies_changes(&self) -> bool {
        // In this order, so that the end of a hold between the two is not missed.
        self.journals_hold() || self.writes_journal()
    }

    /// Waits briefly until the journal has all earlier commits and the present `hsm.seal`.
    pub async fn flush_journal(&self) {
        if let Some(journal) = self.journal.get()
            && (self.writes_journal() || (self.journals_hold() && self.owns_span()))
            && !flush(journal).await
        {
            tracing::warn!("the backup journal lacks the latest changes");
        }
    }

    /// As [`Self::flush_journal`], but returns whether this server has stored such a file.
    pub(crate) async fn copy_to_journal(&self) -> bool {
        match self.journal.get() {
            Some(journal) => self.writes_journal() && flush(journal).await,
            None => false,
        }
    }

    /// Waits briefly until the journal has a revocation that is already in effect. Call it before
    /// the response and without holding locks, if [`scope::take_revocation`] returns true.
    ///
    /// # Errors
    /// Fails if a standby has taken over without the revocation. A target that fails, or in which
    /// another history is live, is not an error, but is reported to [`uncopied::watch`].
    pub async fn copy_revocation(&self) -> Result<(), Failure> {
        let Some(journal) = self.journal.get() else {
            return Ok(());
        };
        // Boxed, so that it does not enlarge the future of every call.
        if self.copies_changes() && Box::pin(flush(journal)).await {
            // These are not counted, because no later file would clear the count. `resume` lists
            // them instead.
            if journal.is_passed_over() {
                uncopied::note();
            }
            return Ok(());
        }
        if self.is(Restriction::Superseded) {
            return Err(Restriction::Superseded.into());
        }
        journal.count_uncopied_revocation();
        Box::pin(journal.save_revocation_count()).await;
        uncopied::note();
        Ok(())
    }

    /// Delays a newly started leader until it could have learned of a promoted standby.
    pub(crate) async fn wait_for_journal_check(&self) {
        if let Some(journal) = self.journal.get()
            && self.writes_journal()
        {
            journal.wait_until_checked().await;
        }
    }

    /// Returns one row for each commit of key material that version 0.7.0 or an earlier one has
    /// accepted without a copy, and that the journal may still lack.
    pub fn uncopied(&self) -> Result<Vec<Cursor>, Failure> {
        let mut rows = Vec::new();
        loop {
            let page = self
                .store
                .scan_each(Table::Uncopied, &[], rows.last(), SCAN_ENTRIES_MAX)?;
            rows.extend(page.records.into_iter().map(|(place, _)| place));
            if page.next.is_none() || rows.len() >= UNCOPIED_MAX {
                return Ok(rows);
            }
        }
    }

    /// Removes all rows of a bookkeeping table.
    pub(crate) async fn delete_table(&self, table: Table) -> Result<(), Failure> {
        loop {
            let page = self.store.scan_each(table, &[], None, REMOVED_ROWS_MAX)?;
            if page.records.is_empty() {
                return Ok(());
            }
            let mut changes = Changes::default().using_reserve();
            for (row, found) in page.records {
                let version = found?.version;
                changes.transaction = changes.transaction.delete_scanned(row, Expect::At(version));
            }
            self.commit_from_any_node(changes).await?;
        }
    }

    /// Removes `rows`, which were listed before the snapshot of a stored file.
    pub async fn forget_uncopied(&self, rows: &[Cursor]) -> Result<(), Failure> {
        for rows in rows.chunks(REMOVED_ROWS_MAX) {
            let mut changes = Changes::default().using_reserve();
            for row in rows {
                changes.transaction = changes
                    .transaction
                    .delete_scanned(row.clone(), Expect::At(1));
            }
            self.commit_here(changes).await?;
        }
        Ok(())
    }
}

/// Returns whether a file was stored that has all earlier commits.
async fn flush(journal: &Arc<Journal>) -> bool {
    matches!(journal.copy(None, Commit::default()).await, Ok(Some(_)))
}
