//! The lease of an HSM whose cluster spans several nodes. Local applications reach the HSM even
//! while its service hangs, so the HSM itself must stop once it may have missed a change.

use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use strongroom_base::Instant;

/// The deadline in milliseconds of the monotonic clock.
pub(crate) struct Lease(AtomicU64);

impl Lease {
    /// Creates the lease of an HSM on a single machine, which never expires.
    pub(crate) fn unlimited() -> Self {
        Self(AtomicU64::new(u64::MAX))
    }

    /// Replaces the deadline. The HSM must already have the changes that the lease covers.
    pub(crate) fn set(&self, until_millis: u64) {
        self.0.store(until_millis, Ordering::Release);
    }

    /// Whether a request that was received before `now` may be executed.
    pub(crate) fn is_valid(&self, now: Instant) -> bool {
        now.0 < Duration::from_millis(self.0.load(Ordering::Acquire))
    }
}
