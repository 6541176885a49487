//! Change counters for named groups of records, so that a value derived from a whole group can be
//! cached. They are kept in memory, and each node counts for itself.

use std::hash::{BuildHasher, RandomState};
use std::sync::atomic::{AtomicU64, Ordering};

/// Groups share this many counters. A collision only makes a cached value look stale.
const COUNTERS: usize = 4_096;

/// The counters.
pub(super) struct Revisions {
    hasher: RandomState,
    counters: Vec<AtomicU64>,
}

impl Default for Revisions {
    fn default() -> Self {
        Self {
            hasher: RandomState::new(),
            counters: (0..COUNTERS).map(|_| AtomicU64::new(0)).collect(),
        }
    }
}

impl Revisions {
    pub(super) fn get(&self, group: &str) -> u64 {
        self.counter(group)
            .map_or(0, |it| it.load(Ordering::Acquire))
    }

    pub(super) fn increment(&self, group: &str) {
        if let Some(counter) = self.counter(group) {
            counter.fetch_add(1, Ordering::Release);
        }
    }

    pub(super) fn increment_all(&self) {
        for counter in &self.counters {
            counter.fetch_add(1, Ordering::Release);
        }
    }

    fn counter(&self, group: &str) -> Option<&AtomicU64> {
        let hash = usize::try_from(self.hasher.hash_one(group) % COUNTERS as u64);
        self.counters.get(hash.ok()?)
    }
}
