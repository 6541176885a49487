//! Tracks the directories that SeaweedFS may be about to remove.
//!
//! After a deletion, SeaweedFS 4.18 queues the parent directory, and removes it up to 15 seconds
//! later if it has no entries. It does not check that the name still belongs to a directory, so it
//! also removes an object that has taken the name meanwhile.

use std::collections::HashMap;
use std::hash::{BuildHasher, RandomState};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use strongroom_base::Instant;

/// How long a directory can stay queued. Its removal queues its own parent.
const REMOVAL_DELAY: Duration = Duration::from_secs(20);
/// The number of tracked directories of one bucket from which deletions must wait.
const DIRECTORIES_MAX: usize = 100_000;

/// The directories above this gateway's recent deletions.
#[derive(Default)]
pub(in crate::store::remote) struct EmptiedDirectories {
    hasher: RandomState,
    state: Mutex<State>,
}

#[derive(Default)]
struct State {
    /// Each bucket's deadlines by the hash of the path, so that long keys take no more memory.
    buckets: HashMap<String, HashMap<u64, Duration>>,
    next_sweep: Duration,
}

impl EmptiedDirectories {
    /// Returns whether another deletion in `bucket` may begin.
    pub(super) fn has_room(&self, bucket: &str, now: Instant) -> bool {
        let state = self.state(now);
        let deadlines = state.buckets.get(bucket);
        deadlines.is_none_or(|deadlines| deadlines.len() < DIRECTORIES_MAX)
    }

    /// Records that the file or directory at `path` was deleted.
    pub(super) fn record(&self, bucket: &str, mut path: &str, now: Instant) {
        let mut state = self.state(now);
        let deadlines = state.buckets.entry(bucket.to_owned()).or_default();
        let mut deadline = now.0;
        while let Some((parent, _)) = path.rsplit_once('/') {
            path = parent;
            deadline = deadline.saturating_add(REMOVAL_DELAY);
            let recorded = deadlines.entry(self.hasher.hash_one(parent)).or_default();
            *recorded = deadline.max(*recorded);
        }
    }

    /// Records the deletion of a whole bucket, which queues directories of unknown names.
    pub(in crate::store::remote) fn record_bucket(&self, bucket: &str, now: Instant) {
        self.record(bucket, "/", now);
    }

    /// Returns how long the store may still remove names in a bucket that replaces `bucket`.
    pub(in crate::store::remote) fn bucket_delay(&self, bucket: &str, now: Instant) -> Duration {
        self.remaining(bucket, "", now)
    }

    /// Returns whether the store may still remove whatever is named `path`.
    pub(super) fn contains(&self, bucket: &str, path: &str, now: Instant) -> bool {
        !self.remaining(bucket, path, now).is_zero()
    }

    fn remaining(&self, bucket: &str, path: &str, now: Instant) -> Duration {
        let state = self.state(now);
        let deadlines = state.buckets.get(bucket);
        let deadline = deadlines.and_then(|deadlines| deadlines.get(&self.hasher.hash_one(path)));
        deadline.map_or(Duration::ZERO, |deadline| deadline.saturating_sub(now.0))
    }

    /// Locks the state, and periodically removes expired entries.
    fn state(&self, now: Instant) -> MutexGuard<'_, State> {
        let mut state = self.state.lock().unwrap_or_else(PoisonError::into_inner);
        if now.0 >= state.next_sweep {
            state.buckets.retain(|_, deadlines| {
                deadlines.retain(|_, deadline| *deadline > now.0);
                !deadlines.is_empty()
            });
            state.next_sweep = now.0.saturating_add(REMOVAL_DELAY);
        }
        state
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(seconds: u64) -> Instant {
        Instant(Duration::from_secs(seconds))
    }

    #[test]
    fn each_level_expires_one_delay_after_the_level_below() {
        let emptied = EmptiedDirectories::default();
        emptied.record("orders", "a/b/c", at(100));
        for (bucket, path, seconds, expected) in [
            ("other", "a", 100, false),
            ("orders", "a/b/c", 100, false),
            ("orders", "a/b", 119, true),
            ("orders", "a/b", 120, false),
            ("orders", "a", 139, true),
            ("orders", "a", 140, false),
        ] {
            let found = emptied.contains(bucket, path, at(seconds));
            assert_eq!(found, expected, "{bucket}/{path} at {seconds}");
        }
    }

    #[test]
    fn a_deleted_bucket_delays_only_its_successor() {
        let emptied = EmptiedDirectories::default();
        emptied.record("other", "a/b", at(100));
        emptied.record_bucket("orders", at(100));
        for (bucket, seconds, delay) in [("other", 105, 0), ("orders", 105, 15), ("orders", 121, 0)]
        {
            assert_eq!(emptied.bucket_delay(bucket, at(seconds)).as_secs(), delay);
        }
    }

    #[test]
    fn a_full_bucket_forgets_nothing_and_affects_no_other() {
        let emptied = EmptiedDirectories::default();
        for number in 0..=DIRECTORIES_MAX {
            emptied.record("orders", &format!("{number}/a"), at(0));
        }
        assert!(emptied.contains("orders", &DIRECTORIES_MAX.to_string(), at(0)));
        assert!(!emptied.has_room("orders", at(0)));
        assert!(emptied.has_room("other", at(0)));
        assert!(emptied.has_room("orders", at(20)));
    }
}
