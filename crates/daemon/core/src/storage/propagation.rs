//! Tracks whether a version of a cached record has reached every node.
//!
//! A node can read a commit before the others have it. A response that the client will rely on at
//! another node therefore waits with `Repository::propagate`.

use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use strongroom_store::Table;

/// How long a serving node may seem to lack a change: the longest lease, plus the greatest
/// difference between the clocks of two serving nodes.
pub(crate) const LAG_MAX: Duration = Duration::from_secs(15 * 60);

/// The propagation state of one version of a cached record. Only its first readers have to wait.
#[derive(Debug)]
pub struct Propagation {
    pub(super) table: Table,
    is_complete: AtomicBool,
}

impl Propagation {
    /// Returns the state of a record that was just read from `table`.
    pub fn new(table: Table) -> Self {
        Self {
            table,
            is_complete: AtomicBool::new(false),
        }
    }

    /// Returns whether every serving node is known to have this version or a later one.
    pub(crate) fn is_complete(&self) -> bool {
        self.is_complete.load(Ordering::Acquire)
    }

    pub(super) fn complete(&self) {
        self.is_complete.store(true, Ordering::Release);
    }
}
