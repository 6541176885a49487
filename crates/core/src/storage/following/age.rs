//! The age of a standby's last journal file. A wrong clock makes it greater while it is wrong, where
//! that can be noticed.

use std::time::Duration;

use strongroom_base::{Clock, Instant, UnixMillis};

/// How long ago the main site made a file.
#[derive(Clone, Copy, Debug)]
pub struct Age {
    /// By the main site's clock.
    made: UnixMillis,
    /// How far that clock is known to be ahead of this one.
    lead: Duration,
    /// How long processes had run with the file at `noted`.
    reached: Duration,
    noted: Instant,
}

impl Age {
    /// Returns the age of a file that an earlier process may have had for the time `reached`.
    pub fn new(made: UnixMillis, lead: Duration, reached: Duration, clock: &dyn Clock) -> Self {
        Self {
            made,
            lead,
            reached,
            noted: clock.monotonic(),
        }
    }

    /// Returns the part of the age that no system clock can change.
    pub fn reached(self, clock: &dyn Clock) -> Duration {
        self.reached
            .saturating_add(clock.monotonic().since(self.noted))
    }

    /// Returns the present age. Only the system clock shows the time in which no process ran, so if that
    /// is behind, its error is added until it is corrected.
    pub fn read(self, clock: &dyn Clock) -> Duration {
        let (reached, now) = (self.reached(clock), clock.now().plus(self.lead));
        let error = self.made.plus(reached).since(now);
        reached.max(now.since(self.made)).saturating_add(error)
    }
}
