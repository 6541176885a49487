//! Sharded containers for data that many threads write concurrently. Each shard has its own lock.
//! Callers must bound the number of entries.

use std::collections::HashMap;
use std::hash::{Hash, Hasher};
use std::sync::{Mutex, MutexGuard, PoisonError};

use strongroom_base::fold::fold;

/// The number of shards in every sharded container.
pub const SHARDS: usize = 16;

/// [`SHARDS`] values, each behind its own lock.
pub(crate) struct Shards<S>(Box<[Mutex<S>; SHARDS]>);

impl<S: Default> Default for Shards<S> {
    fn default() -> Self {
        Self::new(S::default)
    }
}

impl<S> Shards<S> {
    /// Creates each shard with `shard`.
    pub(crate) fn new(mut shard: impl FnMut() -> S) -> Self {
        Self(Box::new(std::array::from_fn(|_| Mutex::new(shard()))))
    }

    /// Locks the shard that `key` belongs to.
    pub(crate) fn of(&self, key: &impl Hash) -> MutexGuard<'_, S> {
        let mut folded = ShardHasher(0);
        key.hash(&mut folded);
        let index = usize::try_from(folded.finish() % SHARDS as u64).unwrap_or(0);
        match self.0.get(index) {
            Some(shard) => locked(shard),
            None => std::process::abort(),
        }
    }

    /// Locks the shard with this index, if there is one.
    pub(crate) fn at(&self, index: usize) -> Option<MutexGuard<'_, S>> {
        self.0.get(index).map(locked)
    }

    /// Locks each shard in turn.
    pub(crate) fn all(&self) -> impl Iterator<Item = MutexGuard<'_, S>> {
        self.0.iter().map(locked)
    }
}

/// An unkeyed hasher that only selects a shard. An attacker who could choose keys for one shard
/// would only cause contention on its lock, because look-ups within a shard use a keyed hash.
struct ShardHasher(u64);

impl Hasher for ShardHasher {
    fn write(&mut self, bytes: &[u8]) {
        self.0 = fold(self.0, bytes);
    }

    fn finish(&self) -> u64 {
        self.0
    }
}

/// A map in [`SHARDS`] shards.
pub struct Sharded<K, V>(Shards<HashMap<K, V>>);

impl<K, V> Default for Sharded<K, V> {
    fn default() -> Self {
        Self(Shards::default())
    }
}

impl<K: Hash + Eq, V> Sharded<K, V> {
    /// Locks the shard that `key` belongs to.
    pub fn shard(&self, key: &K) -> MutexGuard<'_, HashMap<K, V>> {
        self.0.of(key)
    }

    /// Locks each shard in turn.
    pub fn shards(&self) -> impl Iterator<Item = MutexGuard<'_, HashMap<K, V>>> {
        self.0.all()
    }
}

impl<K: Clone + Ord, V: Clone> Sharded<K, V> {
    /// Returns a copy of every entry, sorted by key, so that callers process them in a
    /// deterministic order.
    pub(crate) fn all(&self) -> Vec<(K, V)> {
        self.selected([true; SHARDS])
    }

    /// As [`Sharded::all`], for the shards that `shards` selects.
    pub(crate) fn selected(&self, shards: [bool; SHARDS]) -> Vec<(K, V)> {
        let selected = self.0.all().zip(shards).filter(|(_, is_in)| *is_in);
        let mut all: Vec<_> = selected.flat_map(|(shard, _)| shard.clone()).collect();
        all.sort_by(|(one, _), (other, _)| one.cmp(other));
        all
    }
}

/// Locks `mutex`, ignoring poisoning.
pub fn locked<T: ?Sized>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}
