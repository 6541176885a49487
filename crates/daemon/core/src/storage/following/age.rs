//! The age of a standby's last journal file. While a clock is detectably wrong, the age is
//! overestimated.

use std::time::Duration;

use strongroom_base::{Clock, Instant, UnixMillis};

/// How long ago the main site made a file.
#[derive(Clone, Copy, Debug)]
pub struct Age {
    /// The creation time of the file, by the main site's clock.
    made: UnixMillis,
    /// How far that clock is known to be ahead of this one.
    lead: Duration,
    /// How long this and earlier processes had run with the file at the instant `noted`.
    reached: Duration,
    noted: Instant,
}

impl Age {
    /// Creates the age of a file. `reached` is how long earlier processes have run with the file.
    pub fn new(made: UnixMillis, lead: Duration, reached: Duration, clock: &dyn Clock) -> Self {
        Self {
            made,
            lead,
            reached,
            noted: clock.monotonic(),
        }
    }

    /// Returns the part of the age that was measured by monotonic clocks.
    pub fn reached(self, clock: &dyn Clock) -> Duration {
        self.reached
            .saturating_add(clock.monotonic().since(self.noted))
    }

    /// Returns the current age. Only the system clock covers the time during which no process ran.
    /// If that clock is behind, its error is added until it is corrected.
    pub fn read(self, clock: &dyn Clock) -> Duration {
        let (reached, now) = (self.reached(clock), clock.now().plus(self.lead));
        let error = self.made.plus(reached).since(now);
        reached.max(now.since(self.made)).saturating_add(error)
    }
}
