//! The lock table, which serializes changes to one resource.
//!
//! A lock is identified by a [`LockClass`] and a resource, and exists only while it is held or
//! awaited. Different classes never share a lock, so a task may hold one lock of each class.
//!
//! To avoid deadlock, acquire locks in this order:
//!
//! 1. the retry lock of a key, which the request pipeline takes after a conflict;
//! 2. one lock of the operation's own service;
//! 3. the lock of an account's approval requests, which a commit holds only while it files one;
//! 4. the permissions lock of an account, which `Authorized::commit` takes shared.

use std::collections::HashMap;
use std::hash::{BuildHasher, Hash, RandomState};
use std::sync::{Arc, Mutex, Weak};

use tokio::sync::{OwnedRwLockReadGuard, OwnedRwLockWriteGuard, RwLock};

use super::sharded::locked;

/// A family of locks, declared by the module that owns the resources. Names must be unique.
#[derive(Clone, Copy, PartialEq, Eq, Hash)]
pub struct LockClass(pub &'static str);

/// Exclusive access to a resource, until dropped.
pub type WriteGuard = OwnedRwLockWriteGuard<()>;
/// Shared access to a resource, until dropped.
pub(crate) type ReadGuard = OwnedRwLockReadGuard<()>;

/// A class and the keyed hash of a resource.
type LockId = (LockClass, u64);

/// Fair read-write locks, one for each resource. Unused locks are removed, so the table's size is
/// bounded by the calls in flight.
#[derive(Default)]
pub struct LockTable {
    hasher: RandomState,
    locks: Mutex<HashMap<LockId, Weak<RwLock<()>>>>,
}

impl LockTable {
    /// Waits for exclusive access to `resource`.
    pub async fn write(&self, class: LockClass, resource: &impl Hash) -> WriteGuard {
        let id = (class, self.hasher.hash_one(resource));
        self.get_or_create(id).write_owned().await
    }

    /// Waits for shared access to `resource`.
    pub async fn read(&self, class: LockClass, resource: &impl Hash) -> ReadGuard {
        let id = (class, self.hasher.hash_one(resource));
        self.get_or_create(id).read_owned().await
    }

    fn get_or_create(&self, id: LockId) -> Arc<RwLock<()>> {
        let mut locks = locked(&self.locks);
        if let Some(lock) = locks.get(&id).and_then(Weak::upgrade) {
            return lock;
        }
        locks.retain(|_, lock| lock.strong_count() > 0);
        let lock = Arc::default();
        locks.insert(id, Arc::downgrade(&lock));
        lock
    }
}

#[cfg(test)]
mod tests;
