//! Which changes are under way: from before the store has them until no cache holds what they replaced.

use std::sync::atomic::{AtomicU64, Ordering};

use tokio::sync::{RwLock, RwLockReadGuard};

/// The changes under way, and how many there were.
#[derive(Default)]
pub(super) struct Changing {
    under_way: RwLock<()>,
    ended: AtomicU64,
}

/// A change under way. It has ended when this is dropped.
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

    /// How many have ended.
    pub(super) fn count(&self) -> u64 {
        self.ended.load(Ordering::Acquire)
    }

    /// Waits until those under way have ended.
    pub(super) async fn settle(&self) {
        drop(self.under_way.write().await);
    }
}

impl Drop for Change<'_> {
    fn drop(&mut self) {
        self.changing.ended.fetch_add(1, Ordering::Release);
    }
}
