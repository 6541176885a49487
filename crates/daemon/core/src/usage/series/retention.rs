//! The retention of samples: 15 days at a resolution of one minute, and 455 days at one hour
//! (CloudWatch API, GetMetricStatistics). Each step of the sweep examines only a few series, so
//! that it does not delay other work.

use std::collections::BTreeMap;

use super::flushing::expected;
use super::stored;
use super::time::{Minute, hours_of_day};
use super::{Measurements, add};
use crate::failure::Failure;
use crate::restriction::Activity;
use crate::state::State;
use crate::storage::records::{Sample, SeriesRecord, Stored};
use crate::storage::repository::{Changes, Repository, Series, Span};

/// How long samples are kept by the minute.
pub(super) const MINUTES_KEPT_DAYS: i64 = 15;
/// How long samples are kept by the hour.
pub(super) const HOURS_KEPT_DAYS: i64 = 455;
/// The maximum number of series that one step examines in a store. The step rolls up or deletes at
/// most one day of each series.
pub const SERIES_PER_STEP: usize = 64;

/// Runs one step of the sweep: for each of the next few series, it rolls up or deletes the oldest
/// expired day.
pub async fn sweep(state: &State, measurements: &Measurements) -> Result<(), Failure> {
    if !state.may(Activity::RunSchedules) {
        return Ok(());
    }
    let today = Minute::of(state.deletion_time()).day();
    // A single server sweeps its main store as well as its local store. A node of a cluster does
    // not, because only the leader could change the main store.
    let main = state.earlier_records().filter(|_| state.nodes().is_none());
    let mut cursors = std::mem::take(&mut measurements.schedule().swept);
    let is_new_pass = cursors.iter().all(Option::is_none);
    let mut result = Ok(());
    for (records, cursor) in std::iter::once(state.local_records())
        .chain(main)
        .zip(&mut cursors)
    {
        if !is_new_pass && cursor.is_none() {
            continue;
        }
        let page = records.list_all_series(cursor.as_ref(), SERIES_PER_STEP)?;
        *cursor = page.next;
        for stored in &page.records {
            result = result.and(age(records, measurements, stored, today).await);
        }
    }
    measurements.schedule().swept = cursors;
    result
}

async fn age(
    records: &Repository,
    measurements: &Measurements,
    stored: &Stored<SeriesRecord>,
    today: i64,
) -> Result<(), Failure> {
    let oldest = |days: &[i64], kept: i64| {
        let oldest = days.first().copied();
        oldest.filter(|day| *day < today.saturating_sub(kept))
    };
    let record = &stored.record;
    if let Some(day) = oldest(&record.days_by_hour, HOURS_KEPT_DAYS) {
        return forget(records, measurements, stored, day).await;
    }
    match oldest(&record.days_by_minute, MINUTES_KEPT_DAYS) {
        Some(day) => roll(records, measurements, stored, day).await,
        None => Ok(()),
    }
}

/// Deletes a day of hourly samples, and the series itself if that was its last day.
async fn forget(
    records: &Repository,
    measurements: &Measurements,
    old: &Stored<SeriesRecord>,
    day: i64,
) -> Result<(), Failure> {
    let series = Series::of(&old.record);
    let _changing = measurements.changing(&series.account).await;
    let _moving = measurements.moving().await;
    let span = Span::Day(day);
    let mut changes = Changes::default();
    if let Some(samples) = records.samples(&series, span)? {
        changes = changes.delete_samples(&series, span, samples.version);
    }
    let mut record = old.record.clone();
    record.days_by_hour.retain(|one| *one != day);
    let is_empty = record.days_by_hour.is_empty() && record.days_by_minute.is_empty();
    let changes = match is_empty {
        true => changes.delete_series(&series, old.version),
        false => changes.put_series(&series, expected(Some(old)), &record),
    };
    records.commit(changes).await
}

/// Rolls up a day of per-minute samples into one record of hourly samples.
async fn roll(
    records: &Repository,
    measurements: &Measurements,
    old: &Stored<SeriesRecord>,
    day: i64,
) -> Result<(), Failure> {
    let series = Series::of(&old.record);
    let _changing = measurements.changing(&series.account).await;
    let _moving = measurements.moving().await;
    let mut changes = Changes::default();
    let mut by_hour = BTreeMap::<u8, Sample>::new();
    for (at, hour) in (0_u8..).zip(hours_of_day(day)) {
        let span = Span::Hour(hour);
        let Some(stored) = records.samples(&series, span)? else {
            continue;
        };
        for one in stored.record.samples {
            add(&mut by_hour, at, one.sample);
        }
        changes = changes.delete_samples(&series, span, stored.version);
    }
    let span = Span::Day(day);
    let known = records.samples(&series, span)?;
    let samples = stored::with(known.as_ref().map(|known| &known.record), by_hour);
    let changes = changes
        .put_samples(&series, span, expected(known.as_ref()), &samples)
        .put_series(&series, expected(Some(old)), &rolled(&old.record, day));
    records.commit(changes).await
}

fn rolled(record: &SeriesRecord, day: i64) -> SeriesRecord {
    let mut record = record.clone();
    record.days_by_minute.retain(|one| *one != day);
    if let Err(place) = record.days_by_hour.binary_search(&day) {
        record.days_by_hour.insert(place, day);
    }
    record
}
