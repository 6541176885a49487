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
    in_vain: u8,
    /// The number of calls that have skipped polling since the last attempt.
    passed: u8,
}

impl Watch {
    /// Creates a busy-wait that polls for at most `longest`.
    pub fn of(longest: Duration) -> Self {
        Self {
            longest,
            in_vain: 0,
            passed: 0,
        }
    }

    /// Polls `look` until it returns a value. Returns `None` if the caller should block instead.
    pub fn keep<T>(&mut self, mut look: impl FnMut() -> Option<T>) -> Option<T> {
        if self.in_vain >= FAILURES_MAX {
            self.passed += 1;
            if self.passed < RETRY_PERIOD {
                return None;
            }
            self.passed = 0;
        }
        let began = SystemClock.monotonic();
        loop {
            if let Some(found) = look() {
                self.in_vain = 0;
                return Some(found);
            }
            if SystemClock.monotonic().since(began) >= self.longest {
                self.in_vain = self.in_vain.saturating_add(1);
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
    fn what_is_in_vain_is_seldom_tried() {
        let mut watch = Watch::of(Duration::from_micros(1));
        let mut tries = |times: u8, found: Option<u8>| {
            let mut looked = 0;
            for _ in 0..times {
                let mut has_looked = false;
                watch.keep(|| {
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
