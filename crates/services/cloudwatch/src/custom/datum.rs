//! Validates one item of PutMetricData, and converts it to a sample.

use std::time::Duration;

use strongroom_aws::cloudwatch::{
    DatapointValue, Dimension, MetricDatum, StatisticSet, StorageResolution, text,
};
use strongroom_aws::error::{QueryException, Refusal};
use strongroom_base::UnixMillis;
use strongroom_core::storage::records::Sample;
use strongroom_core::usage::series::Minute;

use crate::catalog::require_unique;

// The limits of CloudWatch API, PutMetricData.
const VALUES_MAX: usize = 150;
const MAGNITUDE_EXPONENT_MAX: i32 = 360;
const PAST_MAX: Duration = Duration::from_secs(14 * 24 * 3600);
const FUTURE_MAX: Duration = Duration::from_secs(2 * 3600);
/// Counts up to this are exact as doubles.
const COUNT_MAX: f64 = 1e15;

/// Returns the minute and the sample of the item at `path`.
pub(super) fn read(
    path: &str,
    item: &MetricDatum,
    now: UnixMillis,
) -> Result<(Minute, Sample), Refusal> {
    require_printable(&format!("{path}.MetricName"), item.metric_name.as_str())?;
    require_unique(item.dimensions.as_ref())?;
    let dimensions = item.dimensions.iter().flat_map(|all| &all.0);
    for (number, dimension) in (1_usize..).zip(dimensions) {
        check_dimension(&format!("{path}.Dimensions.member.{number}"), dimension)?;
    }
    if !matches!(item.storage_resolution, None | Some(StorageResolution(60))) {
        return Err(invalid_value(format!(
            "The parameter {path}.StorageResolution must be 60. High-resolution metrics are not supported."
        )));
    }
    let time = item.timestamp.map_or(now, |time| time.0);
    if time.plus(PAST_MAX) < now {
        return Err(invalid_value(format!(
            "The parameter {path}.Timestamp must specify a time within the past two weeks."
        )));
    }
    if time > now.plus(FUTURE_MAX) {
        return Err(invalid_value(format!(
            "The parameter {path}.Timestamp must specify a time no more than two hours in the future."
        )));
    }
    Ok((Minute::of(time), sample(path, item)?))
}

/// Refuses text that is blank, or has other than printable ASCII characters.
pub(super) fn require_ascii(parameter: &str, text: &str) -> Result<(), Refusal> {
    match text.is_ascii() {
        true => require_printable(parameter, text),
        false => Err(invalid_value(format!(
            "The parameter {parameter} must contain only ASCII characters."
        ))),
    }
}

/// Refuses text that is blank or has control characters.
fn require_printable(parameter: &str, text: &str) -> Result<(), Refusal> {
    match text.trim().is_empty() || text.contains(char::is_control) {
        true => Err(invalid_value(format!(
            "The parameter {parameter} must not be blank or contain control characters."
        ))),
        false => Ok(()),
    }
}

/// Returns an InvalidParameterValue error.
pub(super) fn invalid_value(text: impl Into<String>) -> Refusal {
    Refusal::new(QueryException::InvalidParameterValue, text)
}

/// CloudWatch API, Dimension.
fn check_dimension(path: &str, dimension: &Dimension) -> Result<(), Refusal> {
    let (parameter, name) = (format!("{path}.Name"), dimension.name.as_str());
    require_ascii(&parameter, name)?;
    if name.starts_with(':') {
        let summary = text::invalid_value(&parameter, name);
        return Err(invalid_value(format!(
            "{summary} It must not begin with a colon."
        )));
    }
    require_ascii(&format!("{path}.Value"), dimension.value.as_str())
}

fn sample(path: &str, item: &MetricDatum) -> Result<Sample, Refusal> {
    match (
        item.value,
        &item.statistic_values,
        &item.values,
        &item.counts,
    ) {
        (Some(single), None, None, None) => Ok(Sample::one(value(path, single)?)),
        (None, Some(set), None, None) => of_set(path, set),
        (None, None, Some(values), counts) => {
            let ones = vec![DatapointValue(1.0); values.0.len()];
            of_values(path, &values.0, counts.as_ref().map_or(&ones, |it| &it.0))
        }
        _ => Err(invalid_combination(path, item)),
    }
}

fn invalid_combination(path: &str, item: &MetricDatum) -> Refusal {
    let forms = [
        item.value.is_some().then_some("Value"),
        item.values.is_some().then_some("Values"),
        item.statistic_values.is_some().then_some("StatisticValues"),
    ];
    let mut forms = forms.into_iter().flatten();
    let advice = "An item must have exactly one of Value, StatisticValues and Values.";
    let message = match (forms.next(), forms.next()) {
        (None, _) => {
            format!("At least one of the parameters must be specified in {path}. {advice}")
        }
        (Some(_), None) => format!("The parameter {path}.Counts requires Values."),
        (Some(one), Some(other)) => {
            format!("{} {advice}", text::mutually_exclusive(path, one, other))
        }
    };
    Refusal::new(QueryException::InvalidParameterCombination, message)
}

fn of_set(path: &str, set: &StatisticSet) -> Result<Sample, Refusal> {
    let sample = Sample {
        count: count(path, set.sample_count)?,
        sum: value(path, set.sum)?,
        min: value(path, set.minimum)?,
        max: value(path, set.maximum)?,
        histogram: None,
    };
    match sample.count > 0 && sample.min <= sample.max {
        true => Ok(sample),
        false => Err(invalid_value(format!(
            "The parameter {path}.StatisticValues must have a positive SampleCount, and a Minimum that does not exceed its Maximum."
        ))),
    }
}

fn of_values(
    path: &str,
    values: &[DatapointValue],
    counts: &[DatapointValue],
) -> Result<Sample, Refusal> {
    if values.len() > VALUES_MAX || values.len() != counts.len() {
        return Err(invalid_value(format!(
            "The parameter {path} must have at most {VALUES_MAX} Values, and as many Counts."
        )));
    }
    let mut total: Option<Sample> = None;
    for (each, times) in values.iter().zip(counts) {
        let sample = Sample::equal(count(path, *times)?, value(path, *each)?);
        match &mut total {
            _ if sample.count == 0 => {}
            Some(total) => total.merge(&sample),
            None => total = Some(sample),
        }
    }
    total.ok_or_else(|| {
        invalid_value(format!(
            "The parameter {path} must count at least one value."
        ))
    })
}

fn value(path: &str, DatapointValue(value): DatapointValue) -> Result<f64, Refusal> {
    match value.abs() <= 2_f64.powi(MAGNITUDE_EXPONENT_MAX) {
        true => Ok(value),
        false => Err(invalid_value(format!(
            "The values of {path} must be between -2^{MAGNITUDE_EXPONENT_MAX} and 2^{MAGNITUDE_EXPONENT_MAX}."
        ))),
    }
}

#[expect(
    clippy::cast_possible_truncation,
    clippy::cast_sign_loss,
    reason = "the count is a whole number in range"
)]
fn count(path: &str, DatapointValue(count): DatapointValue) -> Result<u64, Refusal> {
    match (0.0..=COUNT_MAX).contains(&count) && count.fract() == 0.0 {
        true => Ok(count as u64),
        false => Err(invalid_value(format!(
            "The counts of {path} must be whole numbers from 0 to {COUNT_MAX:e}."
        ))),
    }
}
