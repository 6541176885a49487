//! The keys that recent transactions wrote. They tell the backup journal which rows to copy.

use std::collections::{BTreeSet, VecDeque};
use std::sync::{Mutex, MutexGuard, PoisonError};

/// The most writes that a log remembers.
pub(crate) const WRITES_MAX: usize = 100_000;

/// The bytes of a [`Root`](crate::Root).
type RootBytes = [u8; 32];

/// The recent transactions of a store. It may also list some that failed.
#[derive(Default)]
pub struct ChangeLog {
    recent: Mutex<Recent>,
}

#[derive(Default)]
struct Recent {
    transactions: VecDeque<Logged>,
    writes: usize,
    /// Set when a transaction is dropped to stay within [`WRITES_MAX`]. Cleared when
    /// [`ChangeLog::forget_until`] finds the root that it was given.
    has_overflowed: bool,
}

/// The keys that a transaction wrote, with the store's root before and after it.
pub(crate) struct Logged {
    pub(crate) before: RootBytes,
    pub(crate) after: RootBytes,
    pub(crate) keys: Vec<Vec<u8>>,
}

impl ChangeLog {
    /// Returns at least the keys that were written since the store had `root`, or `None` if the log
    /// has no transaction that began at `root`.
    pub fn keys_since(&self, root: &RootBytes) -> Option<BTreeSet<Vec<u8>>> {
        let recent = self.recent();
        let first = recent
            .transactions
            .iter()
            .position(|it| it.before == *root)?;
        let since = recent.transactions.range(first..);
        Some(since.flat_map(|it| it.keys.iter().cloned()).collect())
    }

    /// Returns whether any remembered key satisfies `predicate`.
    pub fn has_key(&self, predicate: impl Fn(&[u8]) -> bool) -> bool {
        let recent = self.recent();
        let mut keys = recent.transactions.iter().flat_map(|it| &it.keys);
        keys.any(|key| predicate(key))
    }

    /// As [`Self::has_key`], but also true if the log has overflowed, because a dropped transaction
    /// may have written a matching key.
    pub fn may_have_key(&self, predicate: impl Fn(&[u8]) -> bool) -> bool {
        self.has_key(predicate) || self.recent().has_overflowed
    }

    /// Forgets the transactions that led to `root`.
    pub fn forget_until(&self, root: &RootBytes) {
        let mut recent = self.recent();
        if let Some(last) = recent.transactions.iter().rposition(|it| it.after == *root) {
            recent.has_overflowed = false;
            (0..=last).for_each(|_| recent.forget_oldest());
        }
    }

    /// Adds a transaction. Call it before any reader can see its rows.
    pub(crate) fn add(&self, transaction: Logged) {
        if transaction.keys.is_empty() {
            return;
        }
        let mut recent = self.recent();
        recent.writes += transaction.keys.len();
        recent.transactions.push_back(transaction);
        while recent.writes > WRITES_MAX {
            recent.has_overflowed = true;
            recent.forget_oldest();
        }
    }

    fn recent(&self) -> MutexGuard<'_, Recent> {
        self.recent.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Recent {
    fn forget_oldest(&mut self) {
        self.writes -= self.transactions.pop_front().map_or(0, |it| it.keys.len());
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn add(log: &ChangeLog, before: u8, after: u8, keys: &[u8]) {
        let transaction = Logged {
            before: [before; 32],
            after: [after; 32],
            keys: keys.iter().map(|key| vec![*key]).collect(),
        };
        log.add(transaction);
    }

    fn since(log: &ChangeLog, root: u8) -> Option<Vec<u8>> {
        Some(log.keys_since(&[root; 32])?.into_iter().flatten().collect())
    }

    #[test]
    fn a_failed_transaction_hides_no_key() {
        let log = ChangeLog::default();
        add(&log, 1, 2, b"a");
        add(&log, 2, 9, b"x");
        add(&log, 2, 3, b"b");
        add(&log, 3, 4, b"c");
        assert_eq!(since(&log, 2).unwrap(), b"bcx");
        log.forget_until(&[3; 32]);
        assert_eq!(since(&log, 2), None);
        assert_eq!(since(&log, 3).unwrap(), b"c");
    }

    #[test]
    fn an_overflow_makes_earlier_roots_unknown() {
        let log = ChangeLog::default();
        add(&log, 1, 2, b"a");
        add(&log, 2, 3, &vec![0; WRITES_MAX + 1]);
        add(&log, 3, 4, b"c");
        assert_eq!((since(&log, 1), since(&log, 2)), (None, None));
        assert_eq!(since(&log, 3).unwrap(), b"c");
    }
}
