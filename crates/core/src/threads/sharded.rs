//! What many threads write to at once, in shards of which each has a lock of its own. Bounded by whoever adds.

use std::collections::HashMap;
use std::hash::{Hash, Hasher};
use std::sync::{Mutex, MutexGuard, PoisonError};

use strongroom_base::fold::fold;

/// The shards of everything that has some.
pub const SHARDS: usize = 16;

/// [`SHARDS`] of something.
pub(crate) struct Shards<S>(Box<[Mutex<S>; SHARDS]>);

impl<S: Default> Default for Shards<S> {
    fn default() -> Self {
        Self::new(S::default)
    }
}

impl<S> Shards<S> {
    /// Makes them all.
    pub(crate) fn new(mut shard: impl FnMut() -> S) -> Self {
        Self(Box::new(std::array::from_fn(|_| Mutex::new(shard()))))
    }

    /// The one that `key` belongs to.
    pub(crate) fn of(&self, key: &impl Hash) -> MutexGuard<'_, S> {
        let mut folded = Folded(0);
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

    /// Every one, one after another.
    pub(crate) fn all(&self) -> impl Iterator<Item = MutexGuard<'_, S>> {
        self.0.iter().map(locked)
    }
}

/// Tells shards apart, and no more: who could choose keys for one shard would make its lock busy. What finds a key within a
/// shard has a hash with a secret.
struct Folded(u64);

impl Hasher for Folded {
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
    /// The shard that `key` belongs to.
    pub fn shard(&self, key: &K) -> MutexGuard<'_, HashMap<K, V>> {
        self.0.of(key)
    }

    /// Every shard, one after another.
    pub fn shards(&self) -> impl Iterator<Item = MutexGuard<'_, HashMap<K, V>>> {
        self.0.all()
    }
}

impl<K: Clone + Ord, V: Clone> Sharded<K, V> {
    /// A copy of every entry, in the order of their keys: what is done with them must not be in one of chance.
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

/// What `mutex` guards, whether or not a thread that held it panicked.
pub fn locked<T: ?Sized>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}
