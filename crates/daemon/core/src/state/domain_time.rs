//! Domain time: the clock for deletion and every other irreversible timer.
//!
//! Domain time advances with the server's uptime, so a wall clock that jumps ahead cannot make
//! anything happen early.
//!
//! After a small jump, or a stop of up to a day, domain time follows the wall clock at once. The
//! skipped time is *unproven* until the server has run for a day. If the wall clock is set back,
//! only the unproven time is taken back.
//!
//! After a larger jump, domain time is *held*: it keeps advancing with uptime, and follows the wall
//! clock only once the server has observed the jump for a day.

use std::time::Duration;

use strongroom_base::{Instant, UnixMillis};

/// While the server runs, a wall clock that is up to this much ahead is followed at once, because
/// NTP corrects in steps.
pub(super) const STEP_FOLLOWED_MAX: Duration = Duration::from_secs(2 * 60);
/// At a start, a wall clock that is up to this much ahead is followed at once, because the server
/// may have been off for that long.
const GAP_FOLLOWED_MAX: Duration = Duration::from_secs(24 * 60 * 60);
/// A wall clock that is further ahead is followed only after the server has observed it for this
/// long.
const OBSERVATION_PERIOD: Duration = Duration::from_secs(24 * 60 * 60);
/// A difference up to this size arises because the two clocks are not read at the same instant. It
/// does not mean that the wall clock was set.
const JITTER_MAX: Duration = Duration::from_secs(1);

/// Domain time as it was last recorded.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Recorded {
    /// Domain time.
    pub time: UnixMillis,
    /// How long the server has observed a wall clock that is too far ahead.
    pub held: Duration,
    /// How far that wall clock was ahead, if it is known.
    pub lead: Option<Duration>,
    /// The unproven part of `time`. `watched` is how long the server has run with that part.
    pub unproven: Duration,
    pub watched: Duration,
}

impl Recorded {
    /// Returns the record of a domain time that agrees with the system clock.
    pub(crate) fn at(time: UnixMillis) -> Self {
        Self {
            time,
            held: Duration::ZERO,
            lead: Some(Duration::ZERO),
            unproven: Duration::ZERO,
            watched: Duration::ZERO,
        }
    }
}

/// Domain time of a running server.
#[derive(Clone)]
pub(crate) struct DomainTime {
    time: UnixMillis,
    held: Duration,
    /// How far the wall clock was ahead of domain time at the last reading.
    lead: Duration,
    /// The part of `time` that only the wall clock confirms.
    unproven: Duration,
    /// How long the server has run with an unproven part.
    watched: Duration,
    read_at: Instant,
    known: bool,
}

impl DomainTime {
    /// Continues from the record of an earlier run. Without a record, starts at the wall clock.
    pub(crate) fn start(recorded: Option<Recorded>, wall: UnixMillis, monotonic: Instant) -> Self {
        let recorded = recorded.unwrap_or(Recorded::at(wall));
        let Recorded {
            time,
            held,
            lead,
            unproven,
            watched,
        } = recorded;
        // A restart must not accept a jump that the previous run was holding back.
        let gap_max = if held.is_zero() {
            GAP_FOLLOWED_MAX
        } else {
            STEP_FOLLOWED_MAX
        };
        let followed = if wall.since(time) <= gap_max {
            wall.max(time)
        } else {
            time
        };
        let held = if followed == wall {
            Duration::ZERO
        } else {
            held
        };
        let gap = followed.since(time);
        Self {
            time: followed,
            held,
            lead: lead_at_start(lead, wall.since(followed)),
            unproven: unproven.saturating_add(gap).min(GAP_FOLLOWED_MAX),
            watched: if gap <= STEP_FOLLOWED_MAX {
                watched
            } else {
                Duration::ZERO
            },
            read_at: monotonic,
            known: true,
        }
    }

    /// Continues from a record that another node has just written. Unlike [`Self::start`], this
    /// does not follow a wall clock that is hours ahead.
    pub(crate) fn follow(recorded: Recorded, monotonic: Instant) -> Self {
        Self {
            time: recorded.time,
            held: recorded.held,
            lead: recorded.lead.unwrap_or_default(),
            unproven: recorded.unproven,
            watched: recorded.watched,
            read_at: monotonic,
            known: true,
        }
    }

    /// Advances to the present and returns domain time.
    pub(crate) fn advance(&mut self, wall: UnixMillis, monotonic: Instant) -> UnixMillis {
        let ran = monotonic.since(self.read_at);
        self.read_at = monotonic;
        self.time = self.time.plus(ran);
        self.update_unproven(wall, ran);
        let ahead = wall.since(self.time);
        // Another jump restarts the observation period, however long the smaller lead had lasted.
        let has_jumped = ahead > self.lead.saturating_add(STEP_FOLLOWED_MAX);
        let is_believed = self.held >= OBSERVATION_PERIOD && !has_jumped;
        self.lead = ahead;
        if ahead.is_zero() {
            self.held = Duration::ZERO;
        } else if ahead <= STEP_FOLLOWED_MAX || is_believed {
            self.time = wall;
            self.held = Duration::ZERO;
            self.known = true;
        } else if has_jumped {
            self.held = ran;
        } else {
            self.held += ran;
        }
        self.time
    }

    /// Takes back unproven time if the wall clock has fallen behind domain time, and treats it as
    /// proven after a day of running. A small forward step, which `advance` is about to follow, is
    /// added to the unproven time.
    fn update_unproven(&mut self, wall: UnixMillis, ran: Duration) {
        let (ahead, behind) = (wall.since(self.time), self.time.since(wall));
        if behind > JITTER_MAX {
            let excess = behind.min(self.unproven);
            self.time = minus(self.time, excess);
            self.unproven = self.unproven.saturating_sub(excess);
        }
        self.watched += ran;
        if self.unproven.is_zero() || self.watched >= OBSERVATION_PERIOD {
            (self.unproven, self.watched) = (Duration::ZERO, Duration::ZERO);
        }
        if ahead > JITTER_MAX && ahead <= STEP_FOLLOWED_MAX {
            self.unproven = (self.unproven + ahead).min(GAP_FOLLOWED_MAX);
        }
    }

    /// Returns how much later than domain time deletions happen. A short restart delays none.
    pub(crate) fn deletion_delay(&self) -> Duration {
        match self.unproven > STEP_FOLLOWED_MAX {
            true => self.unproven,
            false => Duration::ZERO,
        }
    }

    /// Advances to `time`, which makes earlier timers due. Only a development server may call this.
    pub(crate) fn move_to(&mut self, time: UnixMillis) {
        self.time = self.time.max(time);
        self.unproven = Duration::ZERO;
    }

    /// Returns the domain time to use if its record is unreadable. Nothing is due until the wall
    /// clock has been observed for [`OBSERVATION_PERIOD`].
    pub(crate) fn unknown(monotonic: Instant) -> Self {
        Self {
            known: false,
            ..Self::follow(Recorded::at(UnixMillis(0)), monotonic)
        }
    }

    /// Whether domain time is held back because the wall clock is too far ahead.
    pub(crate) fn is_held(&self) -> bool {
        !self.held.is_zero()
    }

    /// Returns the record to store for the next start. Returns `None` while the stored record is
    /// unreadable, so that it is not overwritten: the next start may be able to read it.
    pub(crate) fn record(&self) -> Option<Recorded> {
        self.known.then_some(Recorded {
            time: self.time,
            held: self.held,
            lead: Some(self.lead),
            unproven: self.unproven,
            watched: self.watched,
        })
    }
}

/// Returns the baseline against which `advance` detects jumps after a start.
///
/// That is normally `ahead`, the present lead of the wall clock over domain time. If the lead has
/// grown by more than downtime can explain, it is the `recorded` lead instead, so that `advance`
/// sees the growth as a new jump.
fn lead_at_start(recorded: Option<Duration>, ahead: Duration) -> Duration {
    match recorded {
        Some(lead) if ahead > lead.saturating_add(GAP_FOLLOWED_MAX) => lead,
        Some(_) | None => ahead,
    }
}

pub(super) fn minus(time: UnixMillis, duration: Duration) -> UnixMillis {
    let millis = i64::try_from(duration.as_millis()).unwrap_or(i64::MAX);
    UnixMillis(time.0.saturating_sub(millis))
}

#[cfg(test)]
mod tests;
