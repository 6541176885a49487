//! Tracks the commits in progress. Here a *change* is one commit: it begins before the store is
//! written, and ends once the cached records that it replaces are invalidated.

use std::sync::atomic::{AtomicU64, Ordering};

use tokio::sync::{RwLock, RwLockReadGuard};

/// The changes in progress, and the number of finished ones.
#[derive(Default)]
pub(super) struct Changing {
    under_way: RwLock<()>,
    ended: AtomicU64,
}

/// A guard for a change in progress. Dropping it ends the change.
pub(super) struct Change<'c> {
    changing: &'c Changing,
    _under_way: RwLockReadGuard<'c, ()>,
}

impl Changing {
    pub(super) async fn begin(&self) -> Change<'_> {
        Change {
            changing: self,
            _under_way: self.under_way.read().await,
        }
    }

    /// Returns the number of finished changes.
    pub(super) fn count(&self) -> u64 {
        self.ended.load(Ordering::Acquire)
    }

    /// Waits until the changes in progress have finished.
    pub(super) async fn settle(&self) {
        drop(self.under_way.write().await);
    }
}

impl Drop for Change<'_> {
    fn drop(&mut self) {
        self.changing.ended.fetch_add(1, Ordering::Release);
    }
}
