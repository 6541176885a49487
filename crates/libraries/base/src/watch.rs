//! Adaptive busy-waiting. A thread that polls for a few microseconds gets a fast reply sooner than
//! one that sleeps and must be woken. After repeated failures polling is mostly skipped, so it
//! costs little.

use std::time::Duration;

use crate::Clock as _;
use crate::env::SystemClock;

/// After this many consecutive failures, polling is tried only occasionally.
const FAILURES_MAX: u8 = 4;
/// After [`FAILURES_MAX`] failures, polling is tried once in this many calls.
const RETRY_PERIOD: u8 = 16;

/// A busy-wait that adapts to its recent results.
#[derive(Debug)]
pub struct Watch {
    longest: Duration,
    failures: u8,
    /// The number of calls that have skipped polling since the last attempt.
    skipped: u8,
}

impl Watch {
    /// Creates a busy-wait that polls for at most `longest`.
    pub fn of(longest: Duration) -> Self {
        Self {
            longest,
            failures: 0,
            skipped: 0,
        }
    }

    /// Polls `attempt` until it returns a value. Returns `None` if the caller should block instead.
    pub fn poll<T>(&mut self, mut attempt: impl FnMut() -> Option<T>) -> Option<T> {
        if self.failures >= FAILURES_MAX {
            self.skipped += 1;
            if self.skipped < RETRY_PERIOD {
                return None;
            }
            self.skipped = 0;
        }
        let began = SystemClock.monotonic();
        loop {
            if let Some(found) = attempt() {
                self.failures = 0;
                return Some(found);
            }
            if SystemClock.monotonic().since(began) >= self.longest {
                self.failures = self.failures.saturating_add(1);
                return None;
            }
            // The thread that replies may be waiting for this processor.
            std::thread::yield_now();
        }
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::{FAILURES_MAX, RETRY_PERIOD, Watch};

    #[test]
    fn polling_becomes_rare_after_repeated_failures() {
        let mut watch = Watch::of(Duration::from_micros(1));
        let mut tries = |times: u8, found: Option<u8>| {
            let mut looked = 0;
            for _ in 0..times {
                let mut has_looked = false;
                watch.poll(|| {
                    has_looked = true;
                    found
                });
                looked += u8::from(has_looked);
            }
            looked
        };
        assert_eq!(tries(FAILURES_MAX, None), FAILURES_MAX);
        assert_eq!(tries(2 * RETRY_PERIOD, None), 2);
        // After one success, every call polls again.
        assert_eq!(tries(RETRY_PERIOD, Some(1)), 1);
        assert_eq!(tries(10, Some(1)), 10);
    }
}
