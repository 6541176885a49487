//! How many users, groups, roles, managed policies, devices and buckets each account has. Counted when it is first asked for, and kept by
//! every commit from then on. Nothing of it is stored, so no crash and no older data can make it wrong.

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

/// What is counted.
pub(super) type Counted = (AccountId, Table);

/// What a commit does to a count.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Change {
    Created,
    Deleted,
}

/// The counts that are known.
// INVARIANT: a known count lacks only changes that began while it was known. Each of them carries its number, and is
// added when it has ended. Any other change makes the count unknown when it ends, also one that is being counted: it
// may have been seen or not.
#[derive(Default)]
pub(super) struct Counts {
    known: Mutex<Known>,
}

#[derive(Default)]
struct Known {
    counts: HashMap<Counted, Count>,
    /// The number of the newest count; no two have the same.
    newest: u64,
}

struct Count {
    number: u64,
    /// `None` while it is being counted.
    entities: Option<usize>,
}

/// Changes of counts by a commit. Unless it is known to have gone through or not, the counts are unknown when this is
/// dropped.
pub(super) struct Recount<'c> {
    counts: &'c Counts,
    changes: Vec<(Counted, Change, Option<u64>)>,
}

impl Counts {
    fn lock(&self) -> MutexGuard<'_, Known> {
        self.known.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// The count, or the number under which it is to be counted.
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

    /// Keeps what was counted under `number`, unless a change has ended since.
    fn keep(&self, counted: &Counted, number: u64, entities: usize) {
        let mut known = self.lock();
        let count = known.counts.get_mut(counted);
        if let Some(count) = count.filter(|count| count.number == number) {
            count.entities = Some(entities);
        }
    }

    /// Makes every count unknown, also one that is being counted.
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
    /// The commit went through.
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

    /// The commit changed nothing.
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
    /// How many entities of this kind an account has.
    pub async fn count_entities<R: EntityRecord>(
        &self,
        account: &AccountId,
    ) -> Result<usize, Failure> {
        let read = |after: Option<&Cursor>, limit| self.list_entities::<R>(account, after, limit);
        self.count((*account, table(R::KIND)), read).await
    }

    /// How many devices for a second factor an account has.
    pub async fn count_mfa_devices(&self, account: &AccountId) -> Result<usize, Failure> {
        let read = |after: Option<&Cursor>, limit| self.list_mfa_devices(account, after, limit);
        self.count((*account, Table::MfaDevices), read).await
    }

    /// How many buckets an account has.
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
