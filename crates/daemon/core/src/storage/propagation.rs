//! Tracks whether a version of a cached record has reached every node.
//!
//! A node can read a commit before the other nodes have it. A client that learns of the commit from
//! a response may send its next call to one of those nodes. Where that matters, the response first
//! waits for them with `Repository::propagate`.

use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use strongroom_store::Table;

/// How long after the timestamp of a change a serving node may still lack the change: the longest
/// lease, plus the greatest difference between the clocks of two serving nodes.
pub(crate) const LAG_MAX: Duration = Duration::from_secs(15 * 60);

/// Whether one version of a cached record is known to have reached every node. Once a reader has
/// waited for that, later readers need not wait.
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
