//! A rate limit for log messages that clients can trigger.

use std::sync::Mutex;
use std::time::Duration;

use tokio::time::Instant;

use super::sharded::locked;

/// Allows one message every `SECONDS` seconds.
#[derive(Default)]
pub struct LogLimit<const SECONDS: u64 = 60>(Mutex<Option<Instant>>);

impl<const SECONDS: u64> LogLimit<SECONDS> {
    /// Whether a message may be logged now. If so, the next interval starts.
    pub fn allows(&self) -> bool {
        let mut last = locked(&self.0);
        let is_due = last.is_none_or(|last| last.elapsed() >= Duration::from_secs(SECONDS));
        if is_due {
            *last = Some(Instant::now());
        }
        is_due
    }
}
