//! Flushes the buffered samples to the store each minute, into one record per series and hour.

use std::collections::BTreeMap;
use std::time::Duration;

use strongroom_base::Instant;
use strongroom_base::id::AccountId;
use strongroom_store::{COMMIT_WRITES_MAX, Expect};

use super::noted::{Buffered, Samples};
use super::time::{Minute, day_of_hour};
use super::{Measurements, retention, stored};
use crate::failure::Failure;
use crate::state::State;
use crate::storage::records::{MetricKind, SeriesRecord, Stored};
use crate::storage::repository::{Changes, Repository, Series, Span};
use crate::threads::aside::aside;
use crate::threads::sharded::SHARDS;
use crate::usage::turns::{Deadline, FLUSH_ENTRIES_MIN};

/// The time between two flushes.
pub const FLUSH_INTERVAL: Duration = Duration::from_secs(60);
/// The most hours of a series that one flush stores; further hours wait for the next flush.
const HOURS_PER_FLUSH: usize = 4;
/// The number of series in one commit. Each needs a write for each of its hours and one for its own
/// record, and a commit has room for 256 writes.
pub const SERIES_PER_COMMIT: usize = 50;

impl Measurements {
    /// Returns whether a flush is due and, if so, restarts the interval at `now`.
    fn is_due(&self, now: Instant) -> bool {
        let mut schedule = self.schedule();
        let last = *schedule.flushed.get_or_insert(now);
        let is_due = now.since(last) >= FLUSH_INTERVAL;
        if is_due {
            schedule.flushed = Some(now);
        }
        is_due
    }
}

/// If a flush is due, stores the buffered samples and removes expired ones from the store.
pub(super) async fn flush_if_due(
    state: &State,
    measurements: &Measurements,
) -> Result<bool, Failure> {
    if !measurements.is_due(state.env.clock.monotonic()) {
        // A retention sweep that has begun continues at every tick, not only at each flush, so that
        // it keeps pace with a large number of series.
        let is_sweeping = measurements.schedule().swept.iter().any(Option::is_some);
        if is_sweeping && let Err(failure) = retention::sweep(state, measurements).await {
            measurements.schedule().sweep_failure = Some(failure);
        }
        return Ok(false);
    }
    measurements.merge_counters();
    let sizes = measurements.noted.shard_sizes();
    let shards = measurements.schedule().turns.advance(sizes);
    let flushed = flush_shards(state, measurements, shards, Deadline::default()).await;
    log_dropped(measurements);
    let swept = retention::sweep(state, measurements).await;
    let earlier = measurements.schedule().sweep_failure.take();
    flushed.and(swept).and(earlier.map_or(Ok(true), Err))
}

fn log_dropped(measurements: &Measurements) {
    let dropped = measurements.dropped();
    let dropped_logged = std::mem::replace(&mut measurements.schedule().dropped_logged, dropped);
    if dropped > dropped_logged {
        let count = dropped.saturating_sub(dropped_logged);
        tracing::warn!(
            count,
            "CloudWatch samples were dropped: too many series, or too many unknown Regions"
        );
    }
}

/// Stores the buffered samples. Samples that cannot be stored stay buffered for the next flush.
pub async fn flush(state: &State, measurements: &Measurements) -> Result<(), Failure> {
    flush_until(state, measurements, Deadline::default()).await
}

/// As [`flush`], but the series that it has not reached by `deadline` stay buffered.
pub(crate) async fn flush_until(
    state: &State,
    measurements: &Measurements,
    deadline: Deadline,
) -> Result<(), Failure> {
    measurements.merge_counters();
    flush_shards(state, measurements, [true; SHARDS], deadline).await
}

/// Stores the buffered series. Per-key series are stored only for the selected `shards`.
async fn flush_shards(
    state: &State,
    measurements: &Measurements,
    shards: [bool; SHARDS],
    deadline: Deadline,
) -> Result<(), Failure> {
    let (mut result, mut due) = (Ok(()), Vec::new());
    for of_keys in [false, true] {
        for (index, has_turn) in shards.into_iter().enumerate() {
            if of_keys && !has_turn {
                continue;
            }
            aside().await;
            let is_due = |series: &Series| is_per_key(series.metric) == of_keys;
            due.extend(measurements.noted.in_shard(index, is_due));
            // Store the series in portions, because a list of the names of all due series would
            // take nearly as much memory as the buffer.
            if due.len() > FLUSH_ENTRIES_MIN {
                result = result.and(store_all(state, measurements, &due, deadline).await);
                due.clear();
            }
        }
    }
    result.and(store_all(state, measurements, &due, deadline).await)
}

async fn store_all(
    state: &State,
    measurements: &Measurements,
    due: &[Series],
    deadline: Deadline,
) -> Result<(), Failure> {
    let mut result = Ok(());
    let pages = due.chunks(SERIES_PER_COMMIT);
    for page in pages.take_while(|_| !deadline.has_passed()) {
        aside().await;
        if store(state, measurements, page).await.is_ok() {
            continue;
        }
        // Retry one by one, so that a damaged series does not block the others.
        for one in page {
            result = result.and(store(state, measurements, std::slice::from_ref(one)).await);
        }
    }
    result
}

fn is_per_key(metric: MetricKind) -> bool {
    matches!(
        metric,
        MetricKind::SuccessfulRequest | MetricKind::SecondsUntilKeyMaterialExpiration
    )
}

/// Writes `samples` of the custom metrics of `account` straight to the store, because custom
/// metrics are never buffered. Many series take several commits, and a failure does not undo the
/// earlier ones.
pub async fn store_directly(
    state: &State,
    measurements: &Measurements,
    account: &AccountId,
    samples: BTreeMap<Series, Samples>,
) -> Result<(), Failure> {
    let mut parts = Vec::new();
    for (series, samples) in samples {
        let mut hours: BTreeMap<i64, Samples> = BTreeMap::new();
        for (minute, sample) in samples {
            hours
                .entry(minute.hour())
                .or_default()
                .insert(minute, sample);
        }
        // Split a series with too many hours into parts. A full part and the record of its series
        // fill a whole commit, so no commit has two parts of the same series.
        while let Some(end) = hours.keys().nth(COMMIT_WRITES_MAX - 1).copied() {
            let rest = hours.split_off(&end);
            parts.push((series.clone(), std::mem::replace(&mut hours, rest)));
        }
        parts.push((series, hours));
    }
    let records = state.custom_metric_records();
    let mut parts = parts.iter().peekable();
    while parts.peek().is_some() {
        aside().await;
        let _changing = measurements.changing(account).await;
        let (mut changes, mut writes) = (Changes::default(), 0);
        while let Some((series, hours)) =
            parts.next_if(|(_, hours)| writes + hours.len() < COMMIT_WRITES_MAX)
        {
            changes = put(records, changes, series, hours)?;
            writes += hours.len() + 1;
        }
        records.commit(changes).await?;
    }
    Ok(())
}

async fn store(state: &State, measurements: &Measurements, page: &[Series]) -> Result<(), Failure> {
    // The samples are read under this lock, because two concurrent flushes would otherwise both add
    // them to the store.
    let _moving = measurements.moving().await;
    let mut changes = Changes::default();
    let mut taken = Vec::new();
    for series in page {
        let hours = measurements
            .noted
            .shard(series)
            .get(series)
            .map(first_hours);
        let Some(hours) = hours else { continue };
        changes = put(state.local_records(), changes, series, &hours)?;
        taken.push((series, hours.into_values().flatten().collect()));
    }
    if taken.is_empty() {
        return Ok(());
    }
    state.local_records().commit(changes).await?;
    for (series, samples) in &taken {
        measurements.forget(series, samples);
    }
    Ok(())
}

fn first_hours(noted: &Buffered) -> BTreeMap<i64, Samples> {
    let mut hours: BTreeMap<i64, Samples> = BTreeMap::new();
    for (minute, sample) in noted {
        if hours.len() >= HOURS_PER_FLUSH && !hours.contains_key(&minute.hour()) {
            break;
        }
        hours
            .entry(minute.hour())
            .or_default()
            .insert(*minute, sample.clone());
    }
    hours
}

fn put(
    records: &Repository,
    mut changes: Changes,
    series: &Series,
    hours: &BTreeMap<i64, Samples>,
) -> Result<Changes, Failure> {
    for (hour, samples) in hours {
        let span = Span::Hour(*hour);
        let old = records.samples(series, span)?;
        let more = samples
            .iter()
            .map(|(minute, one)| (minute.in_hour(), one.clone()));
        let record = stored::with(old.as_ref().map(|old| &old.record), more);
        changes = changes.put_samples(series, span, expected(old.as_ref()), &record);
    }
    let old = records.series(series)?;
    let record = extended(series, old.as_ref(), hours.keys());
    let is_known = old.as_ref().is_some_and(|old| old.record == record);
    Ok(match is_known {
        true => changes,
        false => changes.put_series(series, expected(old.as_ref()), &record),
    })
}

pub(super) fn expected<R>(old: Option<&Stored<R>>) -> Expect {
    old.map_or(Expect::Absent, |old| Expect::At(old.version))
}

/// Returns the record of `series`, extended to show that it has samples in `hours`.
fn extended<'h>(
    series: &Series,
    old: Option<&Stored<SeriesRecord>>,
    hours: impl Iterator<Item = &'h i64>,
) -> SeriesRecord {
    let mut record = old.map_or_else(|| series.unmeasured(), |old| old.record.clone());
    for hour in hours {
        let day = day_of_hour(*hour);
        if let Err(place) = record.days_by_minute.binary_search(&day) {
            record.days_by_minute.insert(place, day);
        }
        record.last = record.last.max(Minute::of_hour(*hour).start().into());
    }
    record
}
