//! Recently fetched attributes, which save a round trip in `C_*Init` for a frequently used key. A
//! cache hit only lets a call proceed to the HSM, which authorizes it. Attribute values and errors
//! never come from the cache.

use std::collections::HashMap;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use strongroom_base::env::SystemClock;
use strongroom_base::{Clock as _, Instant};
use strongroom_key_protocol::application::Object;

use crate::sync::lock;

const ENTRIES_MAX: usize = 10_000;
const AGE_MAX: Duration = Duration::from_millis(25);

/// Encoded attributes by handle.
#[derive(Default)]
pub(crate) struct ObjectCache(Mutex<HashMap<u64, Entry>>);

struct Entry {
    attributes: Arc<[u8]>,
    fetched: Instant,
}

impl ObjectCache {
    pub(crate) fn get(&self, handle: u64) -> Option<Arc<[u8]>> {
        let entries = lock(&self.0);
        let entry = entries.get(&handle)?;
        (SystemClock.monotonic().since(entry.fetched) < AGE_MAX)
            .then(|| Arc::clone(&entry.attributes))
    }

    pub(crate) fn insert(&self, object: &Object) {
        let entry = Entry {
            attributes: object.attributes.as_slice().into(),
            fetched: SystemClock.monotonic(),
        };
        let mut entries = lock(&self.0);
        if entries.len() >= ENTRIES_MAX {
            entries.clear();
        }
        entries.insert(object.handle, entry);
    }

    pub(crate) fn remove(&self, handle: u64) {
        lock(&self.0).remove(&handle);
    }

    pub(crate) fn clear(&self) {
        lock(&self.0).clear();
    }
}
