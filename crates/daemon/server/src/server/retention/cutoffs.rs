//! Turns a maximum age into a cutoff, the time before which audit records may be pruned. Pruning
//! cannot be undone, so if the system clock and domain time disagree, it follows the earlier one.

use std::collections::VecDeque;
use std::time::Duration;

use strongroom_audit::retention::Cutoff;
use strongroom_base::UnixMillis;
use strongroom_core::unsealed::Core;

/// How far a time may be ahead of the server's clocks before it counts as being in the future.
const TOLERANCE: Duration = Duration::from_secs(5 * 60);
/// A smaller change of the lead (see [`LeadHistory`]) is ignored as the jitter of reading two
/// clocks.
const LEAD_STEP_MIN: Duration = Duration::from_millis(500);
const LEADS_MAX: usize = 4096;

/// The server's clocks at one moment.
#[derive(Clone, Copy)]
pub(super) struct Now {
    /// The time by which records expire. A development server advances it on purpose.
    pub(super) trusted: UnixMillis,
    /// The time that dates new records.
    pub(super) system: UnixMillis,
    later: UnixMillis,
    /// The part of `trusted` that a wrong clock at startup may have added.
    delay: Duration,
}

impl Now {
    pub(super) fn of(core: &Core) -> Self {
        let clocks = core.clocks();
        let earlier = clocks.domain.min(clocks.system);
        Self {
            trusted: core.differing_clocks().map_or(clocks.domain, |_| earlier),
            delay: core.deletion_delay(),
            system: clocks.system,
            later: clocks.domain.max(clocks.system),
        }
    }

    /// Returns the cutoff for records before `time`, unless that is in the future.
    pub(super) fn cutoff_at(self, time: UnixMillis) -> Option<Cutoff> {
        (time <= self.trusted.plus(TOLERANCE)).then(|| self.cutoff(time))
    }

    /// Returns whether `time` has passed by the system clock, trusted or not.
    pub(super) fn has_system_passed(self, time: UnixMillis) -> bool {
        time <= self.system.plus(TOLERANCE)
    }

    /// Returns the cutoff for records of this age.
    pub(super) fn cutoff_for(self, age: Duration, leads: &LeadHistory) -> Cutoff {
        self.cutoff(leads.record_time(minus(self.trusted, age.saturating_add(self.delay))))
    }

    /// Returns the cutoff that the system clock alone would give, if that clock is not trusted.
    pub(super) fn untrusted_cutoff_for(self, age: Duration) -> Option<Cutoff> {
        let is_ahead = self.system > self.trusted.plus(TOLERANCE);
        is_ahead.then(|| self.cutoff(minus(self.system, age)))
    }

    fn cutoff(self, before: UnixMillis) -> Cutoff {
        let latest = self.later.plus(TOLERANCE);
        Cutoff { before, latest }
    }
}

/// The history of the lead, which is how far the trusted time is ahead of the system clock that
/// dates records. Each entry has a lead, and the record date from which it applies. Without this
/// history, a new record would expire at once after the development clock has advanced.
#[derive(Default)]
pub(super) struct LeadHistory(VecDeque<(UnixMillis, Duration)>);

impl LeadHistory {
    /// Returns the lead at `now`, if it has grown.
    pub(super) fn growth(&self, now: Now) -> Option<Duration> {
        let known = self.0.back().map_or(Duration::ZERO, |(_, lead)| *lead);
        let lead = now.trusted.since(now.system);
        (lead.saturating_sub(known) >= LEAD_STEP_MIN).then_some(lead)
    }

    /// Applies `lead` to the records after `time`.
    pub(super) fn push(&mut self, time: UnixMillis, lead: Duration) {
        if self.0.len() == LEADS_MAX {
            self.0.pop_front();
        }
        self.0
            .push_back((time.plus(Duration::from_millis(1)), lead));
    }

    /// Returns the date of a record that was written at the trusted `time`.
    fn record_time(&self, time: UnixMillis) -> UnixMillis {
        self.0.iter().fold(time, |date, (since, lead)| {
            date.min(minus(time, *lead).max(*since))
        })
    }
}

fn minus(time: UnixMillis, duration: Duration) -> UnixMillis {
    let millis = i64::try_from(duration.as_millis()).unwrap_or(i64::MAX);
    UnixMillis(time.0.saturating_sub(millis))
}
