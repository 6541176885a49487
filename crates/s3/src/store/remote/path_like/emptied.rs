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
/// Further directories are not tracked until others expire.
const DIRECTORIES_MAX: usize = 1_000_000;

/// The directories above this gateway's recent deletions.
#[derive(Default)]
pub(in crate::store::remote) struct EmptiedDirectories {
    hasher: RandomState,
    state: Mutex<State>,
}

#[derive(Default)]
struct State {
    /// Deadlines by the hash of bucket and path, so that long keys take no more memory.
    deadlines: HashMap<u64, Duration>,
    next_sweep: Duration,
}

impl EmptiedDirectories {
    /// Records that the file or directory at `path` was deleted.
    pub(in crate::store::remote) fn record(&self, bucket: &str, mut path: &str, now: Instant) {
        let mut state = self.state();
        if now.0 >= state.next_sweep {
            state.deadlines.retain(|_, deadline| *deadline > now.0);
            state.next_sweep = now.0.saturating_add(REMOVAL_DELAY);
        }
        let mut deadline = now.0;
        while let Some((parent, _)) = path.rsplit_once('/')
            && state.deadlines.len() < DIRECTORIES_MAX
        {
            path = parent;
            deadline = deadline.saturating_add(REMOVAL_DELAY);
            let hash = self.hasher.hash_one((bucket, parent));
            let recorded = state.deadlines.entry(hash).or_default();
            *recorded = deadline.max(*recorded);
        }
    }

    /// Returns whether the store may still remove whatever is named `path`.
    pub(in crate::store::remote) fn contains(
        &self,
        bucket: &str,
        path: &str,
        now: Instant,
    ) -> bool {
        let hash = self.hasher.hash_one((bucket, path));
        let deadline = self.state().deadlines.get(&hash).copied();
        deadline.is_some_and(|deadline| deadline > now.0)
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_level_expires_one_delay_after_the_level_below() {
        let at = |seconds| Instant(Duration::from_secs(seconds));
        let emptied = EmptiedDirectories::default();
        emptied.record("orders", "a/b/c", at(100));
        for (bucket, path, seconds, expected) in [
            ("orders", "a/b/c", 100, false),
            ("orders", "a/b", 119, true),
            ("orders", "a/b", 120, false),
            ("orders", "a", 139, true),
            ("orders", "a", 140, false),
            ("other", "a", 100, false),
        ] {
            let found = emptied.contains(bucket, path, at(seconds));
            assert_eq!(found, expected, "{bucket}/{path} at {seconds}");
        }
    }
}
