//! Serializes writes whose keys share a file name in a path-like store, where `a`, `a/` and the
//! directory of `a/b` are one entry.

use std::collections::BTreeSet;
use std::hash::{BuildHasher, RandomState};

use tokio::sync::{OwnedRwLockReadGuard, OwnedRwLockWriteGuard};

use super::deletion::namesake;
use crate::locks::Locks;

/// Locks on the files and directories of a path-like store.
#[derive(Default)]
pub(in crate::store::remote) struct PathLocks {
    /// Locks are named by a keyed hash, so that deep keys take little memory.
    hasher: RandomState,
    locks: Locks,
}

/// Excludes writes to an entry, to its ancestors and to everything below it.
#[derive(Default)]
pub(in crate::store::remote) struct PathGuard {
    shared: Vec<OwnedRwLockReadGuard<()>>,
    exclusive: Option<OwnedRwLockWriteGuard<()>>,
}

impl PathLocks {
    /// Locks the entry of `key`, and the [`namesake`] of a folder object. Siblings do not exclude
    /// each other.
    pub(in crate::store::remote) async fn lock(&self, bucket: &str, key: &str) -> PathGuard {
        let entry = key.strip_suffix('/').unwrap_or(key);
        let ancestors = entry.match_indices('/');
        let mut paths: BTreeSet<_> = ancestors.filter_map(|(end, _)| entry.get(..end)).collect();
        paths.insert(entry);
        paths.extend(namesake(key));
        let mut guard = PathGuard::default();
        // Every caller locks in sorted order, which rules out deadlocks.
        for path in paths {
            let name = self.hasher.hash_one((bucket, path)).to_string();
            if path == entry {
                guard.exclusive = Some(self.locks.exclusive(&name).await);
            } else {
                guard.shared.push(self.locks.shared(&name).await);
            }
        }
        guard
    }
}
