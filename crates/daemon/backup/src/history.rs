//! Finds the history that a store belongs to.

use strongroom_base::history::HistoryId;
use strongroom_core::failure::{Cause, Failure, skip_damage};
use strongroom_core::storage::records::Record;
use strongroom_core::storage::records::restores::{JournalRecord, RestoreRecord};
use strongroom_store::{Name, SealedStore};

/// Returns the history whose journal and backups `store` writes, or wrote before its hold.
pub(crate) fn own_history(store: &SealedStore) -> Result<Option<HistoryId>, Failure> {
    let lineage = skip_damage(read::<JournalRecord>(store, &JournalRecord::name()))?.flatten();
    let restore = read::<RestoreRecord>(store, &RestoreRecord::name())?;
    let branch = lineage.and_then(|lineage| Some(lineage.branch?.history));
    let resumed = restore.and_then(|restore| restore.history.or(restore.previous));
    Ok(branch.or(resumed).map(HistoryId))
}

/// Reads a record without the server's caches.
pub(crate) fn read<R: Record>(store: &SealedStore, name: &Name) -> Result<Option<R>, Failure> {
    let record = store.get(name)?.map(|record| R::from_bytes(&record.bytes));
    record.transpose().map_err(|_| Cause::Unreadable.into())
}
