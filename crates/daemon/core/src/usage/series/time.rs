//! Minutes, hours and days since the epoch, in which samples are counted.

use minicbor::{Decode, Encode};
use strongroom_base::UnixMillis;

use super::sample::Detail;

const MINUTE_MILLIS: i64 = 60_000;
pub const HOUR_MINUTES: i64 = 60;
pub(super) const DAY_HOURS: i64 = 24;

/// A minute since the epoch.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Encode, Decode)]
#[cbor(transparent)]
pub struct Minute(#[n(0)] pub i64);

impl Minute {
    /// Returns the minute that contains `time`.
    pub fn of(time: UnixMillis) -> Self {
        Self(time.0.div_euclid(MINUTE_MILLIS))
    }

    /// Returns the time at which the minute starts.
    pub fn start(self) -> UnixMillis {
        UnixMillis(self.0.saturating_mul(MINUTE_MILLIS))
    }

    pub(super) fn of_hour(hour: i64) -> Self {
        Self(hour.saturating_mul(HOUR_MINUTES))
    }

    pub fn hour(self) -> i64 {
        self.0.div_euclid(HOUR_MINUTES)
    }

    /// The minute of its hour.
    pub(super) fn in_hour(self) -> u8 {
        u8::try_from(self.0.rem_euclid(HOUR_MINUTES)).unwrap_or_default()
    }

    pub fn day(self) -> i64 {
        day_of_hour(self.hour())
    }
}

/// The day that an hour lies in.
pub(super) fn day_of_hour(hour: i64) -> i64 {
    hour.div_euclid(DAY_HOURS)
}

/// The hours of a day.
pub(super) fn hours_of_day(day: i64) -> std::ops::Range<i64> {
    let first = day.saturating_mul(DAY_HOURS);
    first..first.saturating_add(DAY_HOURS)
}

/// The time range, resolution and detail of a query for samples.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Encode, Decode)]
pub struct Minutes {
    /// The first minute.
    #[n(0)]
    pub from: Minute,
    /// The exclusive end of the range.
    #[n(1)]
    pub until: Minute,
    /// Whether hourly samples are included too.
    #[n(2)]
    pub by_hour: bool,
    /// The number of consecutive minutes that are merged into one sample; at least 1.
    #[n(3)]
    pub step: i64,
    /// The parts of the samples that are needed.
    #[n(4)]
    pub detail: Detail,
}

impl Minutes {
    /// Returns the first minute of the step that contains `minute`, or `None` if `minute` is
    /// outside the range.
    pub(super) fn step_of(&self, minute: Minute) -> Option<Minute> {
        let offset = minute
            .0
            .saturating_sub(self.from.0)
            .checked_rem(self.step)?;
        (self.from <= minute && minute < self.until).then(|| Minute(minute.0 - offset))
    }
}
