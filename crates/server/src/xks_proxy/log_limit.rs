//! A rate limit for log messages that clients can trigger.

use std::sync::Mutex;
use std::time::Duration;

use strongroom_core::threads::sharded::locked;
use tokio::time::Instant;

const INTERVAL: Duration = Duration::from_secs(60);

/// Allows one message a minute.
#[derive(Default)]
pub(crate) struct LogLimit(Mutex<Option<Instant>>);

impl LogLimit {
    /// Whether a message may be logged now. If so, the next minute starts.
    pub(crate) fn allows(&self) -> bool {
        let (mut last, now) = (locked(&self.0), Instant::now());
        let is_due = last.is_none_or(|last| now.saturating_duration_since(last) >= INTERVAL);
        if is_due {
            *last = Some(now);
        }
        is_due
    }
}
