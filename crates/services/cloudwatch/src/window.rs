//! A time range cut into periods, and what a series measured in each.

use std::collections::BTreeMap;

use strongroom_aws::cloudwatch::{Period, Timestamp};
use strongroom_base::UnixMillis;
use strongroom_core::failure::Failure;
use strongroom_core::gathering;
use strongroom_core::storage::records::Sample;
use strongroom_core::storage::repository::Series;
use strongroom_core::unsealed::Core;
use strongroom_core::usage::series::{Detail, Minute, Minutes};

const SECOND_MILLIS: i64 = 1000;
const MINUTE_SECONDS: i64 = 60;
const HOUR_SECONDS: i64 = 3600;
const DAY_MILLIS: i64 = 24 * HOUR_SECONDS * SECOND_MILLIS;
/// CloudWatch API, GetMetricStatistics, Period: of high resolution, which no metric here has.
const PERIODS_BELOW_MINUTE: [i32; 5] = [1, 5, 10, 20, 30];

/// Whether there is such a period: CloudWatch API, GetMetricStatistics and MetricStat.
pub(super) fn is_period(Period(seconds): Period) -> bool {
    PERIODS_BELOW_MINUTE.contains(&seconds) || i64::from(seconds) % MINUTE_SECONDS == 0
}

/// A time range and how it is cut.
#[derive(Clone, Copy)]
pub(super) struct Window {
    /// The first moment.
    pub(super) start: UnixMillis,
    /// The first moment after.
    pub(super) end: UnixMillis,
    /// The length of each part, in seconds.
    pub(super) period: i64,
}

impl Window {
    pub(super) fn new(start: Timestamp, end: Timestamp, Period(period): Period) -> Self {
        Self {
            start: start.0,
            end: end.0,
            period: period.into(),
        }
    }

    /// How many parts there are.
    pub(super) fn parts(&self) -> i64 {
        let length = self.end.0.saturating_sub(self.start.0);
        let parts = length.div_euclid(self.period_millis());
        let rest = length.rem_euclid(self.period_millis());
        parts.saturating_add(i64::from(rest > 0))
    }

    /// Returns when the part `index` begins.
    pub(super) fn time_of(&self, index: usize) -> UnixMillis {
        let index = i64::try_from(index).unwrap_or(i64::MAX);
        let offset = index.saturating_mul(self.period_millis());
        UnixMillis(self.start.0.saturating_add(offset))
    }

    /// Returns the number of parts, as a length.
    pub(super) fn length(&self) -> usize {
        usize::try_from(self.parts()).unwrap_or(usize::MAX)
    }

    /// Expands the parts that have a value to one entry for each part.
    pub(super) fn dense(&self, values: &BTreeMap<UnixMillis, f64>) -> Vec<Option<f64>> {
        let times = (0..self.length()).map(|index| self.time_of(index));
        times.map(|time| values.get(&time).copied()).collect()
    }

    /// Splits the window into slices of `count` parts, and omits those that can have no samples.
    pub(super) fn slices(self, count: usize, now: UnixMillis) -> Vec<Self> {
        // These exceed the retention, which is applied with a delay.
        let days = if self.period % HOUR_SECONDS == 0 {
            460
        } else {
            20
        };
        let earliest = now.0.saturating_sub(days * DAY_MILLIS);
        let end = self.end.0.min(now.0.saturating_add(DAY_MILLIS));
        // Samples are by the minute, so shorter periods add none.
        let period = self.period.max(MINUTE_SECONDS);
        let length = Self { period, ..self }
            .time_of(count)
            .0
            .saturating_sub(self.start.0)
            .max(1);
        let skipped = earliest.saturating_sub(self.start.0).max(0) / length;
        let first = self.start.0.saturating_add(skipped * length);
        let starts = std::iter::successors(Some(first), |start| start.checked_add(length));
        let slice = |start: i64| Self {
            start: UnixMillis(start),
            end: self.end.min(UnixMillis(start.saturating_add(length))),
            ..self
        };
        starts.take_while(|start| *start < end).map(slice).collect()
    }

    fn period_millis(&self) -> i64 {
        self.period.saturating_mul(SECOND_MILLIS).max(1)
    }

    /// CloudWatch API, GetMetricStatistics, StartTime: rounded down to a minute; of more than 15 days ago, to five; of
    /// more than 63, to an hour.
    pub(super) fn rounded(self, now: UnixMillis) -> Self {
        let days = now.0.saturating_sub(self.start.0).div_euclid(DAY_MILLIS);
        let seconds = match days {
            63.. => HOUR_SECONDS,
            15.. => 5 * MINUTE_SECONDS,
            _ => MINUTE_SECONDS,
        };
        let unit = seconds.saturating_mul(SECOND_MILLIS);
        let start = UnixMillis(self.start.0.div_euclid(unit).saturating_mul(unit));
        Self { start, ..self }
    }

    /// What `series` measured in each part, by when the part begins, and how many records that took. Parts without
    /// samples are left out. The window must start at a full minute.
    pub(super) async fn samples(
        &self,
        core: &Core,
        series: &Series,
        detail: Detail,
    ) -> Result<(BTreeMap<UnixMillis, Sample>, usize), Failure> {
        let start = self.start.0;
        let last = Minute::of(UnixMillis(self.end.0.saturating_sub(1)));
        let minutes = Minutes {
            from: Minute::of(UnixMillis(start)),
            until: Minute(last.0.saturating_add(1)),
            by_hour: self.period % HOUR_SECONDS == 0,
            step: (self.period / MINUTE_SECONDS).max(1),
            detail,
        };
        let (samples, read) = gathering::samples(core, series, &minutes).await?;
        let mut parts: BTreeMap<UnixMillis, Sample> = BTreeMap::new();
        for (minute, sample) in samples {
            let before = minute.start().0.saturating_sub(start);
            let begin = before.div_euclid(self.period_millis());
            let begin = start.saturating_add(begin.saturating_mul(self.period_millis()));
            detail.add(&mut parts, UnixMillis(begin), sample);
        }
        Ok((parts, read))
    }
}
