//! Provider and key handles. They are numbers that are never reused, so a stale one is an error
//! instead of a dangling pointer.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Mutex};

use strongroom_hsm_client::Cluster;
use windows_sys::Win32::Foundation::{NTE_INVALID_HANDLE, NTE_NO_MEMORY};

use crate::error::{Error, Result};
use crate::key::Key;
use crate::sync::lock;

const ENTRIES_MAX: usize = 1 << 20;

pub(crate) static PROVIDERS: Table<usize, Provider> = Table::new();
/// By provider and key handle. A key stays usable after its provider is freed.
pub(crate) static KEYS: Table<(usize, usize), Key> = Table::new();

pub(crate) struct Provider {
    pub(crate) cluster: Cluster,
    pub(crate) use_context: Mutex<Option<Vec<u8>>>,
}

/// Objects that the application holds. A call in progress keeps its object alive.
pub(crate) struct Table<H, T: ?Sized>(Mutex<BTreeMap<H, Arc<T>>>);

impl<H: Ord, T: ?Sized> Table<H, T> {
    pub(crate) const fn new() -> Self {
        Self(Mutex::new(BTreeMap::new()))
    }

    pub(crate) fn insert(&self, handle: H, object: Arc<T>) -> Result<()> {
        let mut entries = lock(&self.0);
        if entries.len() >= ENTRIES_MAX {
            return Err(Error::new(
                NTE_NO_MEMORY,
                "the application holds too many objects",
            ));
        }
        entries.insert(handle, object);
        Ok(())
    }

    pub(crate) fn get(&self, handle: H) -> Result<Arc<T>> {
        lock(&self.0).get(&handle).cloned().ok_or_else(unknown)
    }

    pub(crate) fn remove(&self, handle: H) -> Result<()> {
        let removed = lock(&self.0).remove(&handle);
        removed.map(drop).ok_or_else(unknown)
    }
}

pub(crate) fn next() -> usize {
    static NEXT: AtomicUsize = AtomicUsize::new(1);
    NEXT.fetch_add(1, Ordering::Relaxed)
}

fn unknown() -> Error {
    Error::new(NTE_INVALID_HANDLE, "the handle is unknown or freed")
}
