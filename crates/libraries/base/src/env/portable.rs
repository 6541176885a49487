//! The clocks and the random number generator of Windows and macOS, for clients.

use std::sync::LazyLock;
use std::time::{self, UNIX_EPOCH};

use super::{Clock, Instant, Random, UnixMillis};

/// The system's clocks. The monotonic one starts at its first use in this process.
pub struct SystemClock;

impl Clock for SystemClock {
    fn now(&self) -> UnixMillis {
        UnixMillis(0).plus(UNIX_EPOCH.elapsed().unwrap_or_default())
    }

    fn monotonic(&self) -> Instant {
        #[allow(clippy::disallowed_methods, reason = "time enters here")]
        static START: LazyLock<time::Instant> = LazyLock::new(time::Instant::now);
        Instant(START.elapsed())
    }
}

/// The system's random number generator.
pub struct SystemRandom;

impl Random for SystemRandom {
    fn fill(&self, out: &mut [u8]) {
        if getrandom::fill(out).is_err() {
            // No nonce may be made from predictable bytes.
            std::process::abort();
        }
    }
}
