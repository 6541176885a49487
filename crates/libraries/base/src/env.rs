//! The only source of time and randomness. Code that depends on either takes an [`Env`], so tests
//! and the simulator can pass their own.

use std::sync::Arc;
use std::time::Duration;

#[cfg(all(target_os = "linux", debug_assertions))]
pub mod moved_clock;
#[cfg(not(target_os = "linux"))]
mod portable;
#[cfg(target_os = "linux")]
mod system;

#[cfg(not(target_os = "linux"))]
pub use portable::{SystemClock, SystemRandom};
#[cfg(target_os = "linux")]
pub use system::{RandomBuffer, SystemClock, SystemRandom};

/// Wall-clock time as milliseconds since 1970-01-01T00:00:00Z, without leap seconds.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct UnixMillis(pub i64);

impl UnixMillis {
    /// Returns the whole seconds since the epoch, rounded down.
    pub fn seconds(self) -> i64 {
        self.0.div_euclid(1000)
    }

    /// Returns this time plus `duration`, saturating on overflow.
    pub fn plus(self, duration: Duration) -> Self {
        let millis = i64::try_from(duration.as_millis()).unwrap_or(i64::MAX);
        Self(self.0.saturating_add(millis))
    }

    /// Returns the time from `earlier` to `self`, or zero if `self` is not later.
    pub fn since(self, earlier: Self) -> Duration {
        let millis = self.0.saturating_sub(earlier.0);
        Duration::from_millis(u64::try_from(millis).unwrap_or(0))
    }
}

/// A reading of a monotonic clock that counts suspended time too, as the time since an arbitrary
/// fixed point (on Linux, boot).
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Instant(pub Duration);

impl Instant {
    /// Returns the time from `earlier` to `self`, or zero if `self` is not later.
    pub fn since(self, earlier: Self) -> Duration {
        self.0.saturating_sub(earlier.0)
    }
}

/// A source of time.
pub trait Clock: Send + Sync {
    /// Returns the wall-clock time, which may jump in either direction.
    fn now(&self) -> UnixMillis;
    /// Returns the monotonic time, which never decreases and is meaningless after a reboot.
    fn monotonic(&self) -> Instant;
}

/// A source of unpredictable bytes.
pub trait Random: Send + Sync {
    /// Fills `out` from a cryptographically secure source; a source that fails ends the process.
    fn fill(&self, out: &mut [u8]);

    /// Fills `out` for a public identifier. The bytes are as unpredictable as those of
    /// [`Random::fill`], but may come from a buffer. Never use them for secrets, salts or nonces.
    fn fill_id(&self, out: &mut [u8]) {
        self.fill(out);
    }
}

/// The environment: handed down from `main`, never global.
#[derive(Clone)]
pub struct Env {
    /// The clock.
    pub clock: Arc<dyn Clock>,
    /// The source of randomness.
    pub random: Arc<dyn Random>,
}

impl Env {
    /// Returns the system's clock and random number generator.
    pub fn system() -> Self {
        Self {
            clock: Arc::new(SystemClock),
            random: Arc::new(SystemRandom),
        }
    }

    /// Returns `N` random bytes for a public identifier; see [`Random::fill_id`].
    pub fn id<const N: usize>(&self) -> [u8; N] {
        let mut id = [0; N];
        self.random.fill_id(&mut id);
        id
    }

    /// Returns `N` random bytes.
    pub fn random_bytes<const N: usize>(&self) -> [u8; N] {
        let mut bytes = [0; N];
        self.random.fill(&mut bytes);
        bytes
    }
}
