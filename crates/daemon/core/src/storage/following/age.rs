//! The age of a standby's last journal file. While a clock is detectably wrong, the age is
//! overestimated.

use std::time::Duration;

use strongroom_base::{Clock, Instant, UnixMillis};

/// How long ago the main site made a file.
#[derive(Clone, Copy, Debug)]
pub struct Age {
    /// The creation time of the file, by the main site's clock.
    made: UnixMillis,
    /// How far the main site's clock is known to be ahead of the standby's clock.
    lead: Duration,
    /// How long the standby's processes had run with this file as their last one, as of the instant
    /// `noted`.
    reached: Duration,
    noted: Instant,
}

impl Age {
    /// Creates the age of a file. `reached` is how long earlier processes of the standby have run
    /// with this file as their last one.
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

    /// Returns the current age. Monotonic clocks miss the time during which no process ran, so the
    /// age is also computed from the system clock, and the greater of the two is used.
    ///
    /// If the system clock gives the smaller age, that clock is behind. The difference between the
    /// two ages is then added to the result, until the clock is corrected.
    pub fn read(self, clock: &dyn Clock) -> Duration {
        let (reached, now) = (self.reached(clock), clock.now().plus(self.lead));
        let error = self.made.plus(reached).since(now);
        reached.max(now.since(self.made)).saturating_add(error)
    }
}
