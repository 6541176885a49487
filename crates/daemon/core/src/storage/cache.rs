//! A bounded cache of stored records that never serves a record that a commit has replaced.
//!
//! A commit invalidates its entries before it returns. A *fill* reads a missing record from the
//! store and caches it. A fill that began before the invalidation is discarded, because it may have
//! read the old record.

use std::borrow::Borrow;
use std::hash::Hash;
use std::sync::Arc;

use quick_cache::Weighter;
use quick_cache::unsync::Cache as Entries;
use strongroom_base::memory;

use crate::metrics::{CacheName, Metrics};
use crate::threads::sharded::{SHARDS, Shards};

/// A cache of records, keyed by name.
pub(crate) struct Cache<K, V: ?Sized> {
    name: CacheName,
    metrics: Arc<Metrics>,
    shards: Shards<Shard<K, V>>,
}

struct Shard<K, V: ?Sized> {
    entries: Entries<K, Entry<V>, ByEntry>,
    generation: u64,
}

struct Entry<V: ?Sized> {
    record: Arc<V>,
    weight: usize,
}

/// The memory overhead of an entry: its name and its slots in the hash tables.
const ENTRY_BYTES: usize = 192;
/// The minimum size of a cache. A record must fit into one shard, so a smaller cache could not hold
/// large policies.
const CAPACITY_BYTES_MIN: usize = 2 << 20;
/// Below this memory limit, caches get half their capacity, because the server's fixed memory needs
/// take a larger part of the limit.
const SMALL_LIMIT_BYTES: usize = 1 << 30;

#[derive(Clone)]
struct ByEntry;

impl<K, V: ?Sized> Weighter<K, Entry<V>> for ByEntry {
    fn weight(&self, _: &K, entry: &Entry<V>) -> u64 {
        entry.weight as u64
    }
}

/// A token for filling a missing entry. It records how many invalidations the shard had seen at the
/// cache miss.
#[derive(Debug)]
pub(crate) struct Fill {
    generation: u64,
}

impl<K: Hash + Eq, V: ?Sized> Cache<K, V> {
    /// Creates a cache of `mib` MiB, or less under a memory limit. `metrics` counts its look-ups.
    pub(crate) fn new(name: CacheName, mib: usize, metrics: &Arc<Metrics>) -> Self {
        let divisor = if memory::limit() < SMALL_LIMIT_BYTES {
            2
        } else {
            1
        };
        let bytes = memory::scale((mib << 20) / divisor).max(CAPACITY_BYTES_MIN) / SHARDS;
        let shard = || Shard {
            entries: Entries::with_weighter(bytes as u64, ByEntry),
            generation: 0,
        };
        Self {
            name,
            metrics: Arc::clone(metrics),
            shards: Shards::new(shard),
        }
    }

    /// Returns the cached record, or on a miss a token for [`Self::fill`].
    pub(crate) fn get<Q>(&self, name: &Q) -> Result<Arc<V>, Fill>
    where
        K: Borrow<Q>,
        Q: Hash + Eq + ?Sized,
    {
        let shard = self.shards.of(&name);
        let found = shard.entries.get(name).map(|it| Arc::clone(&it.record));
        let generation = shard.generation;
        drop(shard);
        match &found {
            Some(_) => self.metrics.note_hit(self.name),
            None => self.metrics.note_miss(self.name),
        }
        found.ok_or(Fill { generation })
    }

    /// Caches `record`, which must have been read after `fill` was issued. Does nothing if any
    /// entry of its shard was invalidated since. `bytes` is the heap memory that the record owns.
    pub(crate) fn fill(&self, fill: &Fill, name: K, record: &Arc<V>, bytes: usize) {
        let mut shard = self.shards.of(&name);
        if shard.generation == fill.generation {
            let weight = ENTRY_BYTES + size_of_val::<V>(record) + bytes;
            let record = Arc::clone(record);
            shard.entries.insert(name, Entry { record, weight });
        }
    }

    /// Adds `bytes` to the weight of a record that has grown in place.
    pub(crate) fn grow(&self, name: &K, bytes: usize) {
        let mut shard = self.shards.of(name);
        if let Some((name, mut entry)) = shard.entries.remove(name) {
            entry.weight += bytes;
            shard.entries.insert(name, entry);
        }
    }

    /// Removes the record, and cancels every fill in progress in its shard.
    pub(crate) fn invalidate(&self, name: &K) {
        let mut shard = self.shards.of(name);
        shard.generation = shard.generation.wrapping_add(1);
        shard.entries.remove(name);
    }

    /// Removes all records, and cancels every fill in progress.
    pub(crate) fn clear(&self) {
        for mut shard in self.shards.all() {
            shard.generation = shard.generation.wrapping_add(1);
            shard.entries.clear();
        }
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use super::{CAPACITY_BYTES_MIN, Cache, ENTRY_BYTES};
    use crate::metrics::CacheName;

    #[test]
    fn a_fill_loses_to_an_invalidation_that_came_after_it_began() {
        let cache: Cache<u32, &str> = Cache::new(CacheName::Keys, 100, &Arc::default());
        let Err(fill) = cache.get(&1) else {
            panic!("cached from nowhere")
        };
        cache.invalidate(&1);
        cache.fill(&fill, 1, &Arc::new("stale"), 0);
        assert!(cache.get(&1).is_err());
        let Err(fill) = cache.get(&1) else {
            panic!("stale")
        };
        cache.fill(&fill, 1, &Arc::new("fresh"), 0);
        assert_eq!(cache.get(&1).ok().as_deref(), Some(&"fresh"));
        cache.invalidate(&1);
        assert!(cache.get(&1).is_err());
    }

    #[test]
    fn records_count_by_their_size() {
        for (bytes, growth) in [(0, 0), (4096, 0), (0, 4096)] {
            let cache: Cache<u32, ()> = Cache::new(CacheName::Keys, 1, &Arc::default());
            let names = 0..20_000;
            for name in names.clone() {
                cache.fill(&cache.get(&name).unwrap_err(), name, &Arc::new(()), bytes);
                cache.grow(&name, growth);
            }
            let kept = names.filter(|name| cache.get(name).is_ok()).count();
            let fitting = CAPACITY_BYTES_MIN / (ENTRY_BYTES + bytes + growth);
            assert!(
                (fitting * 8 / 10..=fitting).contains(&kept),
                "{kept} of {fitting}"
            );
        }
    }
}
