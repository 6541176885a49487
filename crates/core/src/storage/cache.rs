//! A bounded cache of stored records that can never serve what a commit replaced: an invalidation
//! comes before the commit answers, and a fill that began before it is dropped.

use std::borrow::Borrow;
use std::hash::Hash;
use std::sync::Arc;

use quick_cache::Weighter;
use quick_cache::unsync::Cache as Entries;

use crate::metrics::{CacheName, Metrics};
use crate::threads::sharded::{SHARDS, Shards};

/// Records by name.
pub(crate) struct Cache<K, V> {
    name: CacheName,
    metrics: Arc<Metrics>,
    shards: Shards<Shard<K, V>>,
}

struct Shard<K, V> {
    entries: Entries<K, Entry<V>, ByEntry>,
    generation: u64,
}

struct Entry<V> {
    record: Arc<V>,
    weight: usize,
}

/// The size of the content that makes an entry count as one more.
const ENTRY_BYTES: usize = 512;

#[derive(Clone)]
struct ByEntry;

impl<K, V> Weighter<K, Entry<V>> for ByEntry {
    fn weight(&self, _: &K, entry: &Entry<V>) -> u64 {
        entry.weight as u64
    }
}

/// That a reader began to fill a missing entry, and when.
#[derive(Debug)]
pub(crate) struct Fill {
    generation: u64,
}

impl<K: Hash + Eq, V> Cache<K, V> {
    /// A cache of at most about `entries_max` records, whose look-ups `metrics` counts under `name`.
    pub(crate) fn new(name: CacheName, entries_max: usize, metrics: &Arc<Metrics>) -> Self {
        let capacity = entries_max.div_ceil(SHARDS);
        let shard = || Shard {
            entries: Entries::with_weighter(capacity, capacity as u64, ByEntry),
            generation: 0,
        };
        Self {
            name,
            metrics: Arc::clone(metrics),
            shards: Shards::new(shard),
        }
    }

    /// The cached record, or the permission to fill it in.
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

    /// Keeps `record`, which was read after `fill` was given; does nothing if anything in its shard
    /// was invalidated since.
    pub(crate) fn fill(&self, fill: &Fill, name: K, record: &Arc<V>) {
        self.fill_sized(fill, name, record, 0);
    }

    /// As [`Cache::fill`], for a record whose `bytes` of content make it count as several entries.
    pub(crate) fn fill_sized(&self, fill: &Fill, name: K, record: &Arc<V>, bytes: usize) {
        let mut shard = self.shards.of(&name);
        if shard.generation == fill.generation {
            let (record, weight) = (Arc::clone(record), 1 + bytes / ENTRY_BYTES);
            shard.entries.insert(name, Entry { record, weight });
        }
    }

    /// Forgets the record, and every fill under way in its shard.
    pub(crate) fn invalidate(&self, name: &K) {
        let mut shard = self.shards.of(name);
        shard.generation = shard.generation.wrapping_add(1);
        shard.entries.remove(name);
    }

    /// Forgets all records, and every fill under way.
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

    use super::{Cache, ENTRY_BYTES};
    use crate::metrics::CacheName;

    #[test]
    fn a_fill_loses_to_an_invalidation_that_came_after_it_began() {
        let cache: Cache<u32, &str> = Cache::new(CacheName::Keys, 100, &Arc::default());
        let Err(fill) = cache.get(&1) else {
            panic!("cached from nowhere")
        };
        cache.invalidate(&1);
        cache.fill(&fill, 1, &Arc::new("stale"));
        assert!(cache.get(&1).is_err());
        let Err(fill) = cache.get(&1) else {
            panic!("stale")
        };
        cache.fill(&fill, 1, &Arc::new("fresh"));
        assert_eq!(cache.get(&1).ok().as_deref(), Some(&"fresh"));
        cache.invalidate(&1);
        assert!(cache.get(&1).is_err());
    }

    #[test]
    fn it_holds_fewer_large_records_than_small_ones() {
        let kept = |bytes: usize| {
            let cache: Cache<u32, u32> = Cache::new(CacheName::Keys, 16_000, &Arc::default());
            for name in 0..10_000 {
                let fill = cache.get(&name).unwrap_err();
                cache.fill_sized(&fill, name, &Arc::new(name), bytes);
            }
            (0..10_000).filter(|name| cache.get(name).is_ok()).count()
        };
        assert_eq!(kept(ENTRY_BYTES - 1), 10_000);
        assert!((1_400..=1_600).contains(&kept(9 * ENTRY_BYTES)));
    }

    #[test]
    fn it_is_bounded() {
        let cache: Cache<u32, u32> = Cache::new(CacheName::Keys, 160, &Arc::default());
        for name in 0..10_000 {
            let Err(fill) = cache.get(&name) else {
                continue;
            };
            cache.fill(&fill, name, &Arc::new(name));
        }
        assert!((0..10_000).filter(|name| cache.get(name).is_ok()).count() <= 320);
    }
}
