//! Limits the warnings that clients can cause, so that they cannot fill the log's disk.

use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

const LINES_MAX: u64 = 100;
const PERIOD: Duration = Duration::from_secs(10);

/// Counts the warnings of the current period.
#[derive(Default)]
pub(crate) struct LogBudget(AtomicU64);

impl LogBudget {
    /// Returns whether another warning may be written.
    pub(crate) fn take(&self) -> bool {
        self.0.fetch_add(1, Ordering::Relaxed) < LINES_MAX
    }

    /// Renews the budget after each period, until the future is dropped.
    pub(crate) async fn replenish(&self) {
        loop {
            tokio::time::sleep(PERIOD).await;
            let count = self.0.swap(0, Ordering::Relaxed).saturating_sub(LINES_MAX);
            if count > 0 {
                tracing::warn!(count, "omitted further warnings about KMIP clients");
            }
        }
    }
}
