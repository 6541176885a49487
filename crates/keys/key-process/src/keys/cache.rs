//! A cache of unwrapped keys with a memory limit. A lookup must present the exact token (the key's
//! encrypted form) from which the key was unwrapped.

use std::marker::PhantomData;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use quick_cache::sync::{Cache, DefaultLifecycle};
use quick_cache::{DefaultHashBuilder, OptionsBuilder, Weighter};
use strongroom_key_protocol::key::SALT_LENGTH;

/// A key that can report its size to the cache.
pub trait Weigh {
    /// Returns the arena memory that the key uses without its token: its cache entry, the parsed
    /// key, and the state that the crypto library adds on first use.
    fn bytes(&self) -> usize;
}

/// There are more shards than lanes (threads that serve sockets), so that lanes rarely contend.
const SHARDS: usize = 32;

/// Once the cache is full, it admits only one in this many small keys. Replacing an entry costs
/// about as much as unwrapping a small key again, so admitting them all would not pay. A key that
/// is used often is offered often, and so still gets in soon.
const SMALL_KEYS_PER_ADMISSION: usize = 32;

/// Unwrapped keys, indexed by the random salt in their token (the key's encrypted form).
pub struct KeyCache<K> {
    entries: Cache<[u8; SALT_LENGTH], Arc<Entry<K>>, Bytes<K>>,
    /// The number of small keys (at most [`PLACE_BYTES`]) that were offered since the cache was
    /// last empty.
    small_offered: AtomicUsize,
    /// The number of small keys that fill the cache.
    small_capacity: usize,
}

struct Entry<K> {
    token: Vec<u8>,
    key: Arc<K>,
}

/// Weighs an entry by the memory it takes in the arena, token included.
struct Bytes<K>(PhantomData<fn() -> K>);

impl<K> Clone for Bytes<K> {
    fn clone(&self) -> Self {
        Self(PhantomData)
    }
}

/// The minimum size of a key without its token: its cache entry and its heap allocation.
pub const PLACE_BYTES: usize = 832;

impl<K: Weigh> Weighter<[u8; SALT_LENGTH], Arc<Entry<K>>> for Bytes<K> {
    fn weight(&self, _: &[u8; SALT_LENGTH], entry: &Arc<Entry<K>>) -> u64 {
        let bytes = entry.key.bytes().saturating_add(entry.token.len());
        u64::try_from(bytes).unwrap_or(u64::MAX)
    }
}

impl<K: Weigh> KeyCache<K> {
    /// Creates a cache whose keys take at most about `bytes_max`.
    pub fn new(bytes_max: usize) -> Self {
        // The number of shards is explicit, because the sandbox forbids querying the number of
        // processors.
        let options = OptionsBuilder::new()
            .shards(SHARDS)
            .estimated_items_capacity(bytes_max / PLACE_BYTES)
            .weight_capacity(u64::try_from(bytes_max).unwrap_or(u64::MAX))
            .build();
        let entries = match options {
            Ok(options) => Cache::with_options(
                options,
                Bytes(PhantomData),
                DefaultHashBuilder::default(),
                DefaultLifecycle::default(),
            ),
            // This cannot happen, because every required option is set above.
            Err(_) => std::process::abort(),
        };
        Self {
            entries,
            small_offered: AtomicUsize::new(0),
            small_capacity: bytes_max / PLACE_BYTES,
        }
    }

    /// Returns the cached key, if its token equals `token` in every byte.
    pub fn get(&self, salt: &[u8; SALT_LENGTH], token: &[u8]) -> Option<Arc<K>> {
        self.entries
            .get(salt)
            .filter(|entry| entry.token == token)
            .map(|entry| Arc::clone(&entry.key))
    }

    /// Removes all keys.
    pub fn clear(&self) {
        self.entries.clear();
        self.small_offered.store(0, Ordering::Relaxed);
    }

    /// Offers `key`, unwrapped from `token`, to the cache. Admitting it may evict other keys.
    pub fn insert(&self, salt: [u8; SALT_LENGTH], token: &[u8], key: &Arc<K>) {
        if key.bytes() <= PLACE_BYTES {
            let offered = self.small_offered.fetch_add(1, Ordering::Relaxed);
            if offered > self.small_capacity && !offered.is_multiple_of(SMALL_KEYS_PER_ADMISSION) {
                return;
            }
        }
        self.entries.insert(
            salt,
            Arc::new(Entry {
                token: token.to_vec(),
                key: Arc::clone(key),
            }),
        );
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use super::{KeyCache, PLACE_BYTES, SALT_LENGTH, SMALL_KEYS_PER_ADMISSION, Weigh};

    const CAPACITY: usize = 1_024;

    impl Weigh for usize {
        fn bytes(&self) -> usize {
            *self
        }
    }

    /// Offers a key of this size, and returns whether it was kept.
    fn offer(cache: &KeyCache<usize>, number: usize, bytes: usize) -> bool {
        let mut salt = [0; SALT_LENGTH];
        salt[..size_of::<usize>()].copy_from_slice(&number.to_be_bytes());
        cache.insert(salt, b"", &Arc::new(bytes));
        cache.get(&salt, b"").is_some()
    }

    #[test]
    fn a_full_cache_admits_every_large_key_and_some_small_ones() {
        let cache = KeyCache::new(CAPACITY * PLACE_BYTES);
        let kept = |first: usize, bytes| {
            let numbers = first..first + CAPACITY;
            numbers.filter(|it| offer(&cache, *it, bytes)).count()
        };
        assert_eq!(kept(0, PLACE_BYTES), CAPACITY);
        let admitted = CAPACITY / SMALL_KEYS_PER_ADMISSION;
        assert_eq!(kept(CAPACITY, PLACE_BYTES), admitted);
        assert_eq!(kept(2 * CAPACITY, PLACE_BYTES + 1), CAPACITY);
        cache.clear();
        assert_eq!(kept(0, PLACE_BYTES), CAPACITY);
    }
}
