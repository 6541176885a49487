//! Serializes writes whose keys share a file name in a path-like store, where `a`, `a/` and the
//! directory of `a/b` are one entry.

use tokio::sync::{OwnedRwLockReadGuard, OwnedRwLockWriteGuard};

use crate::locks::Locks;

/// Locks on the files and directories of a path-like store.
#[derive(Default)]
pub(in crate::store::remote) struct PathLocks(Locks);

/// Excludes writes to an entry, to its ancestors and to everything below it.
pub(in crate::store::remote) struct PathGuard {
    _ancestors: Vec<OwnedRwLockReadGuard<()>>,
    _entry: OwnedRwLockWriteGuard<()>,
}

impl PathLocks {
    /// Locks the entry of `key`. Siblings do not exclude each other.
    pub(in crate::store::remote) async fn lock(&self, bucket: &str, key: &str) -> PathGuard {
        let key = key.strip_suffix('/').unwrap_or(key);
        let mut ancestors = Vec::new();
        // Every caller locks from the root downwards, which rules out deadlocks.
        for (end, _) in key.match_indices('/') {
            let ancestor = key.get(..end).unwrap_or_default();
            ancestors.push(self.0.shared(&format!("{bucket}/{ancestor}")).await);
        }
        PathGuard {
            _ancestors: ancestors,
            _entry: self.0.exclusive(&format!("{bucket}/{key}")).await,
        }
    }
}
