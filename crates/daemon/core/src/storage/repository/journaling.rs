//! Copies key material to the backup journal before it is committed, and revocations before they are
//! acknowledged (docs/design/journal.md).
//!
//! Key material is copied as an *intent*: a copy of a commit that has not been made yet. Every
//! journal file includes the intent until that commit is made.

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
/// The number of rows that one commit removes. That many fit into a transaction of etcd.
const REMOVED_ROWS_MAX: usize = 100;

impl Changes {
    /// Marks changes that add key material or a secret value, so that they are copied to the
    /// journal before they are committed. Only [`Repository::commit`] accepts such changes.
    pub fn with_key_material(mut self) -> Self {
        self.needs_copy = true;
        self
    }

    /// Returns whether the changes may revoke access and were not copied to the journal. Normally
    /// only replacing or deleting a record counts. If the changes may use the disk space that is
    /// reserved for revoking access, creating a record counts too.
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

    /// Marks this repository as that of a serving standby, which answers calls but changes nothing.
    /// Call it before anything else uses the repository.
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

    /// Returns the store, whose keys authenticate journal files. Do not commit through the result.
    pub fn journal_keys(&self) -> &SealedStore {
        &self.store
    }

    /// Waits until the journal has `changes`, if they contain key material. [`Self::commit`] does
    /// this too, so call it beforehand only to avoid waiting while holding a lock. Afterwards, add
    /// nothing but audit records to the changes, because the journal's copy lacks later additions.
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
            // A server that has just seen a standby's promotion remains the journal's writer until
            // its own store records the promotion, because the task that writes the journal makes
            // that commit.
            Restriction::Superseded => self.has_stored_promotion(),
            other => self.is(*other),
        })
    }

    /// Returns whether this server journals its changes although it is on hold. That applies to a
    /// single server whose store was behind its journal, and that has applied the missing changes
    /// without an operator. Such a server continues the journal in a separate folder of the backup
    /// target. It stops if it turns out to be a copy, or if another server continues the journal.
    pub fn journals_hold(&self) -> bool {
        self.hold_cause() == Some(HoldCause::CaughtUp)
            && self.has_journal()
            && self.nodes().is_none()
            && !self.is(Restriction::ReadOnly)
            && !self.is(Restriction::Superseded)
    }

    /// Returns whether this server's commits are copied to the journal.
    pub(super) fn copies_changes(&self) -> bool {
        // Call `journals_hold` first. In the other order, a hold that ends between the two calls
        // would make both return false.
        self.journals_hold() || self.writes_journal()
    }

    /// Waits briefly until the journal has all earlier commits and the present `hsm.seal`, the file
    /// with the encrypted root key and domain keys.
    pub async fn flush_journal(&self) {
        if let Some(journal) = self.journal.get()
            && (self.writes_journal() || (self.journals_hold() && self.owns_span()))
            && !flush(journal).await
        {
            tracing::warn!("the backup journal lacks the latest changes");
        }
    }

    /// Waits briefly for a journal file with all earlier commits, and returns whether this server
    /// has stored one. Unlike [`Self::flush_journal`], it does nothing on hold.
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
    /// Fails if a standby has taken over without the revocation. It is not an error if the backup
    /// target fails, or if a recovery from it would choose another history than this server's. Both
    /// cases are reported to [`uncopied::watch`] instead.
    pub async fn copy_revocation(&self) -> Result<(), Failure> {
        let Some(journal) = self.journal.get() else {
            return Ok(());
        };
        // Boxed, so that it does not enlarge the future of every call.
        if self.copies_changes() && Box::pin(flush(journal)).await {
            // If a recovery would choose another history in the backup target, it would ignore the
            // file that was just stored, so report the revocation as uncopied. Do not add it to the
            // journal's count of uncopied revocations: storing the next journal file would clear
            // that count, although a recovery would ignore that file too. `strongroom resume` lists
            // such revocations instead.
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

    /// Returns the rows of `Table::Uncopied`. Version 0.7.0 and earlier ones wrote such a row when
    /// they committed key material without copying it to the journal. The journal may still lack
    /// those commits.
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

    /// Removes `rows` of [`Self::uncopied`].
    ///
    /// First list the rows, then take the snapshot for a journal file, and call this once that file
    /// is stored. The file then contains the commits that the rows stand for.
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

/// Waits briefly for a journal file that has all earlier commits, and returns whether that file was
/// stored.
async fn flush(journal: &Arc<Journal>) -> bool {
    matches!(journal.copy(None, Commit::default()).await, Ok(Some(_)))
}
