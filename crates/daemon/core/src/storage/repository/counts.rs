//! Counts the users, groups, roles, managed policies, MFA devices and buckets of each account.
//!
//! A count is computed on first use, and every later commit updates it. Counts are never stored, so
//! neither a crash nor older data can make them wrong.

use std::collections::HashMap;
use std::ops::ControlFlow;
use std::sync::{Mutex, MutexGuard, PoisonError};

use strongroom_base::id::AccountId;
use strongroom_store::{Cursor, Table};

use super::{EntityRecord, Repository, table};
use crate::failure::Failure;
use crate::storage::scan::{self, Listed};

/// The most counts kept in memory.
const COUNTS_MAX: usize = 16_384;

/// The account and table of a count.
pub(super) type Counted = (AccountId, Table);

/// The effect of a commit on a count.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Change {
    Created,
    Deleted,
}

/// The cached counts.
// INVARIANT: a cached count lacks only changes that began while it was cached and have not ended.
// Each cache entry has a unique ID, `Count::number`. When a change begins, it remembers the ID of
// the entry, if the entry's scan has finished. When the change ends, it updates the entry if that
// still has the remembered ID, and otherwise invalidates the entry. That also invalidates a count
// whose scan is still running, because the scan may or may not have seen the change.
#[derive(Default)]
pub(super) struct Counts {
    known: Mutex<Known>,
}

#[derive(Default)]
struct Known {
    counts: HashMap<Counted, Count>,
    /// The unique number that identifies the newest [`Count`].
    newest: u64,
}

struct Count {
    number: u64,
    /// `None` while the scan is running.
    entities: Option<usize>,
}

/// The effects of one commit on the counts. Dropping this without calling `committed` or
/// `conflicted` invalidates the affected counts, because the commit's outcome is unknown.
pub(super) struct Recount<'c> {
    counts: &'c Counts,
    changes: Vec<(Counted, Change, Option<u64>)>,
}

impl Counts {
    fn lock(&self) -> MutexGuard<'_, Known> {
        self.known.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Returns the cached count. On a miss, returns the number that identifies the new count, which
    /// the caller passes to `keep` after scanning the records.
    fn get(&self, counted: &Counted) -> Result<usize, u64> {
        let mut known = self.lock();
        let count = known.counts.get(counted);
        if let Some(entities) = count.and_then(|count| count.entities) {
            return Ok(entities);
        }
        if known.counts.len() >= COUNTS_MAX {
            known.counts.clear();
        }
        known.newest += 1;
        let number = known.newest;
        let entities = None;
        known.counts.insert(*counted, Count { number, entities });
        Err(number)
    }

    /// Caches the result of the scan `number`, unless a change has ended since it began.
    fn keep(&self, counted: &Counted, number: u64, entities: usize) {
        let mut known = self.lock();
        let count = known.counts.get_mut(counted);
        if let Some(count) = count.filter(|count| count.number == number) {
            count.entities = Some(entities);
        }
    }

    /// Invalidates every count, including those whose scan is running.
    pub(super) fn clear(&self) {
        self.lock().counts.clear();
    }

    /// Notes that a commit with these changes begins.
    pub(super) fn begin(&self, changes: &[(Counted, Change)]) -> Recount<'_> {
        let known = self.lock();
        let number = |counted| {
            let count = known.counts.get(counted);
            count
                .filter(|count| count.entities.is_some())
                .map(|count| count.number)
        };
        let changes = changes.iter();
        let numbered = changes.map(|(counted, change)| (*counted, *change, number(counted)));
        Recount {
            counts: self,
            changes: numbered.collect(),
        }
    }
}

impl Recount<'_> {
    /// Applies the changes after a successful commit.
    pub(super) fn committed(mut self) {
        let mut known = self.counts.lock();
        for (counted, change, number) in self.changes.drain(..) {
            let count = known.counts.get_mut(&counted);
            let count = count.filter(|count| Some(count.number) == number);
            let changed = count.and_then(|count| {
                let entities = change.apply(count.entities?)?;
                count.entities = Some(entities);
                Some(())
            });
            if changed.is_none() {
                known.counts.remove(&counted);
            }
        }
    }

    /// Discards the changes after a conflict.
    pub(super) fn conflicted(mut self) {
        self.changes.clear();
    }
}

impl Drop for Recount<'_> {
    fn drop(&mut self) {
        if self.changes.is_empty() {
            return;
        }
        let mut known = self.counts.lock();
        for (counted, ..) in &self.changes {
            known.counts.remove(counted);
        }
    }
}

impl Change {
    fn apply(self, entities: usize) -> Option<usize> {
        match self {
            Self::Created => entities.checked_add(1),
            Self::Deleted => entities.checked_sub(1),
        }
    }
}

impl Repository {
    /// Returns the number of entities of this kind in an account.
    pub async fn count_entities<R: EntityRecord>(
        &self,
        account: &AccountId,
    ) -> Result<usize, Failure> {
        let read = |after: Option<&Cursor>, limit| self.list_entities::<R>(account, after, limit);
        self.count((*account, table(R::KIND)), read).await
    }

    /// Returns the number of MFA devices in an account.
    pub async fn count_mfa_devices(&self, account: &AccountId) -> Result<usize, Failure> {
        let read = |after: Option<&Cursor>, limit| self.list_mfa_devices(account, after, limit);
        self.count((*account, Table::MfaDevices), read).await
    }

    /// Returns the number of buckets in an account.
    pub async fn count_buckets(&self, account: &AccountId) -> Result<usize, Failure> {
        let read = |after: Option<&Cursor>, limit| self.list_owned_buckets(account, after, limit);
        self.count((*account, Table::OwnedBuckets), read).await
    }

    async fn count<R>(
        &self,
        counted: Counted,
        read: impl Fn(Option<&Cursor>, usize) -> Result<Listed<R>, Failure>,
    ) -> Result<usize, Failure> {
        let number = match self.counts.get(&counted) {
            Ok(entities) => return Ok(entities),
            Err(number) => number,
        };
        let mut entities = 0;
        let count = |_| {
            entities += 1;
            ControlFlow::Continue(())
        };
        scan::each(None, read, count).await?;
        self.counts.keep(&counted, number, entities);
        Ok(entities)
    }
}
