//! When a single server has become a node, moves its samples from its local store into the
//! cluster's store, so that they outlast that node.

use strongroom_store::Cursor;

use super::flushing::expected;
use super::time::hours_of_day;
use super::{Measurements, stored};
use crate::failure::{Failure, skip_damage};
use crate::state::State;
use crate::storage::records::{MetricKind, SeriesRecord};
use crate::storage::repository::{Changes, Series, Span};

/// The maximum number of days of hourly samples in one commit, at one record for each day.
/// Per-minute samples move one day at a time, because one such day also has 24 records.
const DAYS_PER_COMMIT: usize = 24;

/// Moves the series that follows `after`. Returns the cursor for the next call, or `None` after the
/// last series.
pub async fn share_next(
    state: &State,
    measurements: &Measurements,
    after: Option<&Cursor>,
) -> Result<Option<Cursor>, Failure> {
    let page = state.local_records().list_all_series(after, 1)?;
    // Custom metrics are not moved. A single server keeps them in its main store, so any custom
    // metric in the local store was recorded after the server became a node.
    for found in page
        .records
        .iter()
        .filter(|found| found.record.metric != MetricKind::Custom)
    {
        let series = Series::of(&found.record);
        while skip_damage(share_days(state, measurements, &series).await)? == Some(true) {}
    }
    Ok(page.next)
}

/// Moves the oldest days of `series`, and returns whether it has more. The two stores share no
/// transaction, so a crash between their commits counts these days twice.
async fn share_days(
    state: &State,
    measurements: &Measurements,
    series: &Series,
) -> Result<bool, Failure> {
    let _changing = measurements.changing(&series.account).await;
    let _moving = measurements.moving().await;
    let (local, shared) = (state.local_records(), &state.records);
    let Some(mut source) = local.series(series)? else {
        return Ok(false);
    };
    let known = shared.series(series)?;
    let mut merged = match &known {
        Some(known) => known.record.clone(),
        None => SeriesRecord {
            days_by_minute: Vec::new(),
            days_by_hour: Vec::new(),
            ..source.record.clone()
        },
    };
    let (mut additions, mut removals) = (Changes::default(), Changes::default());
    for span in move_days(&mut source.record, &mut merged) {
        let Some(samples) = local.samples(series, span)? else {
            continue;
        };
        let old = shared.samples(series, span)?;
        let more = samples
            .record
            .samples
            .into_iter()
            .map(|one| (one.at, one.sample));
        let record = stored::with(old.as_ref().map(|old| &old.record), more);
        additions = additions.put_samples(series, span, expected(old.as_ref()), &record);
        removals = removals.delete_samples(series, span, samples.version);
    }
    let rest = &source.record;
    let has_more = !rest.days_by_hour.is_empty() || !rest.days_by_minute.is_empty();
    removals = match has_more {
        true => removals.put_series(series, expected(Some(&source)), rest),
        false => removals.delete_series(series, source.version),
    };
    additions = additions.put_series(series, expected(known.as_ref()), &merged);
    shared.commit_from_any_node(additions).await?;
    local.commit(removals.using_reserve()).await?;
    Ok(has_more)
}

/// Moves as many days as fit into one commit from the lists of `from` to those of `to`. Returns the
/// spans, the hours or days, whose sample records must move with them.
fn move_days(from: &mut SeriesRecord, to: &mut SeriesRecord) -> Vec<Span> {
    let take = |from: &mut Vec<i64>, to: &mut Vec<i64>, count: usize| {
        let days = Vec::from_iter(from.drain(..count.min(from.len())));
        to.extend(&days);
        to.sort_unstable();
        to.dedup();
        days.into_iter()
    };
    to.last = to.last.max(from.last);
    if from.days_by_hour.is_empty() {
        let days = take(&mut from.days_by_minute, &mut to.days_by_minute, 1);
        return days.flat_map(hours_of_day).map(Span::Hour).collect();
    }
    take(
        &mut from.days_by_hour,
        &mut to.days_by_hour,
        DAYS_PER_COMMIT,
    )
    .map(Span::Day)
    .collect()
}
