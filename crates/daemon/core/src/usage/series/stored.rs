//! Reads and merges the stored records of a series.

use std::collections::BTreeMap;

use super::add;
use super::time::{Minute, Minutes, hours_of_day};
use crate::failure::Failure;
use crate::storage::records::{Sample, SampleRecord, SamplesRecord};
use crate::storage::repository::{Repository, Series, Span};

/// Returns the stored samples of `series` for each step of `minutes`, and the number of records
/// that were looked up.
pub(super) fn read(
    records: &Repository,
    series: &Series,
    minutes: &Minutes,
) -> Result<(BTreeMap<Minute, Sample>, usize), Failure> {
    let mut found = BTreeMap::new();
    let Some(stored) = records.series(series)? else {
        return Ok((found, 1));
    };
    let spans = spans(
        minutes,
        &stored.record.days_by_minute,
        &stored.record.days_by_hour,
    );
    for span in &spans {
        if let Some(stored) = records.samples(series, *span)? {
            for one in stored.record.samples {
                collect(&mut found, minutes, minute(*span, one.at), one.sample);
            }
        }
    }
    Ok((found, spans.len().saturating_add(1)))
}

/// Merges the sample of `minute` into the step of the query that contains it, unless it lies
/// outside `minutes`. A step is a group of [`Minutes::step`] consecutive minutes.
pub(super) fn collect(
    found: &mut BTreeMap<Minute, Sample>,
    minutes: &Minutes,
    minute: Minute,
    sample: Sample,
) {
    if let Some(step) = minutes.step_of(minute) {
        minutes.detail.add(found, step, sample);
    }
}

/// Returns the spans whose records can have samples in `minutes`. `by_minute` and `by_hour` list
/// the days on which the series has samples of each resolution.
fn spans(minutes: &Minutes, by_minute: &[i64], by_hour: &[i64]) -> Vec<Span> {
    let last = Minute(minutes.until.0.saturating_sub(1));
    let asked = |day: &&i64| minutes.from.day() <= **day && **day <= last.day();
    let hours = by_minute
        .iter()
        .filter(asked)
        .copied()
        .flat_map(hours_of_day);
    let hours = hours.filter(|hour| minutes.from.hour() <= *hour && *hour <= last.hour());
    let days = by_hour.iter().filter(|_| minutes.by_hour).filter(asked);
    hours
        .map(Span::Hour)
        .chain(days.copied().map(Span::Day))
        .collect()
}

fn minute(span: Span, at: u8) -> Minute {
    match span {
        Span::Hour(hour) => Minute(Minute::of_hour(hour).0.saturating_add(at.into())),
        Span::Day(day) => Minute::of_hour(hours_of_day(day).start.saturating_add(at.into())),
    }
}

/// Returns `record` with the samples of `more` merged into it.
pub(super) fn with(
    record: Option<&SamplesRecord>,
    more: impl IntoIterator<Item = (u8, Sample)>,
) -> SamplesRecord {
    let known = record.map_or(&[][..], |record| &record.samples);
    let mut samples: BTreeMap<u8, Sample> = BTreeMap::new();
    let known = known.iter().map(|one| (one.at, one.sample.clone()));
    for (at, sample) in known.chain(more) {
        add(&mut samples, at, sample);
    }
    let samples = samples.into_iter();
    SamplesRecord {
        samples: samples
            .map(|(at, sample)| SampleRecord { at, sample })
            .collect(),
    }
}
