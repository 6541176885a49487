//! A cache of wrapping keys, which saves a call to the service for most objects.

use std::collections::{BTreeMap, VecDeque};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use strongroom_aws::s3::KEY_CACHE_TIME as TTL;
use strongroom_base::memory;
use strongroom_base::{Clock, Instant};

use crate::locks::Locks;

/// Maximum number of entries. The oldest is evicted first.
const CAPACITY: usize = 10_000;

/// A bounded cache whose entries expire after [`TTL`].
pub(super) struct KeyCache<T> {
    clock: Arc<dyn Clock>,
    entries: Mutex<Entries<T>>,
    load_locks: Locks,
}

struct Entries<T> {
    by_key: BTreeMap<String, (Instant, T)>,
    /// Cache keys in order of insertion.
    in_order: VecDeque<(Instant, String)>,
}

impl<T: Clone> KeyCache<T> {
    pub(super) fn new(clock: Arc<dyn Clock>) -> Self {
        let entries = Mutex::new(Entries {
            by_key: BTreeMap::new(),
            in_order: VecDeque::new(),
        });
        Self {
            clock,
            entries,
            load_locks: Locks::default(),
        }
    }

    /// Returns the cached value, or calls `load`. Concurrent misses for one key share a single
    /// load.
    pub(super) async fn get_or_load<E>(
        &self,
        key: String,
        load: impl AsyncFnOnce() -> Result<T, E>,
    ) -> Result<T, E> {
        if let Some(cached) = self.get(&key) {
            return Ok(cached);
        }
        let _guard = self.load_locks.exclusive(&key).await;
        if let Some(cached) = self.get(&key) {
            return Ok(cached);
        }
        let loaded = load().await?;
        self.insert(key, loaded.clone());
        Ok(loaded)
    }

    pub(super) fn get(&self, key: &str) -> Option<T> {
        let now = self.clock.monotonic();
        let entries = self.entries();
        let (inserted, value) = entries.by_key.get(key)?;
        (now.since(*inserted) < TTL).then(|| value.clone())
    }

    pub(super) fn insert(&self, key: String, value: T) {
        let now = self.clock.monotonic();
        let mut entries = self.entries();
        entries.in_order.push_back((now, key.clone()));
        entries.by_key.insert(key, (now, value));
        if entries.in_order.len() > memory::scale(CAPACITY) {
            entries.evict_oldest();
        }
    }

    /// Removes the entries whose values are selected.
    pub(super) fn remove_if(&self, is_selected: impl Fn(&T) -> bool) {
        let mut entries = self.entries();
        entries.by_key.retain(|_, (_, value)| !is_selected(value));
    }

    pub(super) fn evict_expired(&self) {
        let now = self.clock.monotonic();
        let mut entries = self.entries();
        let is_expired = |entries: &Entries<T>| {
            let first = entries.in_order.front();
            first.is_some_and(|(inserted, _)| now.since(*inserted) >= TTL)
        };
        while is_expired(&entries) {
            entries.evict_oldest();
        }
    }

    fn entries(&self) -> MutexGuard<'_, Entries<T>> {
        self.entries.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl<T> Entries<T> {
    fn evict_oldest(&mut self) {
        let Some((inserted, key)) = self.in_order.pop_front() else {
            return;
        };
        // The entry may have been replaced by a newer one.
        let is_same = |cached: &(Instant, T)| cached.0 == inserted;
        if self.by_key.get(&key).is_some_and(is_same) {
            self.by_key.remove(&key);
        }
    }
}
