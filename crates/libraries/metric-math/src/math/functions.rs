//! The functions of metric math.

use super::Grid;
use super::values::{Fill, Series, Value, finite};

#[derive(Clone, Copy, Debug)]
pub(super) enum Function {
    /// Transforms each value.
    Each(fn(f64) -> f64),
    /// Reduces a series to a scalar, or an array to a series.
    Reduce(fn(&[f64]) -> Option<f64>),
    /// Computes a value from the change since the previous one and the seconds between them.
    Change(fn(f64, f64) -> f64),
    Average,
    Fill,
    If,
    MetricCount,
    Period,
    RunningSum,
    TimeSeries,
}

impl Function {
    pub(super) fn named(name: &str) -> Option<Self> {
        Some(match name {
            "ABS" => Self::Each(f64::abs),
            "AVG" => Self::Average,
            "CEIL" => Self::Each(f64::ceil),
            "DATAPOINT_COUNT" => Self::Reduce(|values| Some(float(values.len()))),
            "DIFF" => Self::Change(|change, _| change),
            "DIFF_TIME" => Self::Change(|_, seconds| seconds),
            "FILL" => Self::Fill,
            "FLOOR" => Self::Each(f64::floor),
            "IF" => Self::If,
            "LOG" => Self::Each(f64::ln),
            "LOG10" => Self::Each(f64::log10),
            "MAX" => Self::Reduce(|values| values.iter().copied().reduce(f64::max)),
            "METRIC_COUNT" => Self::MetricCount,
            "MIN" => Self::Reduce(|values| values.iter().copied().reduce(f64::min)),
            "PERIOD" => Self::Period,
            "RATE" => Self::Change(|change, seconds| change / seconds),
            "RUNNING_SUM" => Self::RunningSum,
            "STDDEV" => Self::Reduce(standard_deviation),
            "SUM" => Self::Reduce(sum),
            "TIME_SERIES" => Self::TimeSeries,
            _ => return None,
        })
    }

    /// Calls the function. Returns `None` if the number or types of the arguments do not fit.
    pub(super) fn call(self, grid: Grid, arguments: &[Value]) -> Option<Value> {
        match (self, arguments) {
            (Self::Each(apply), [Value::Scalar(value)]) => {
                Some(Value::Scalar(finite(value.map(apply))))
            }
            (Self::Each(apply), [input]) => {
                input.map(|series| series.map(|_, value| value.map(apply)))
            }
            (Self::Reduce(apply), [input]) => reduce(grid, input, apply),
            (Self::Change(apply), [input]) => input.map(|series| changes(grid, series, apply)),
            // Across an array, missing values count as 0.
            (Self::Average, [input @ Value::Array(members)]) => reduce(grid, input, |values| {
                Some(sum(values)? / float(members.len()))
            }),
            (Self::Average, [input]) => reduce(grid, input, mean),
            (Self::Fill, [_, Value::Array(_)]) => None,
            (Self::Fill, [input, filler]) => input.map(|series| fill(series, filler)),
            (Self::If, [condition, yes]) => choose(grid, condition, yes, &Value::Scalar(None)),
            (Self::If, [condition, yes, no]) => choose(grid, condition, yes, no),
            (Self::MetricCount, [Value::Array(members)]) => {
                Some(Value::Scalar(Some(float(members.len()))))
            }
            (Self::Period, [Value::Series(_)]) => Some(Value::Scalar(Some(grid.period.into()))),
            (Self::RunningSum, [input]) => input.map(running_sum),
            (Self::TimeSeries, [Value::Scalar(value)]) => Some(generate(grid, |_| *value)),
            _ => None,
        }
    }
}

/// Converts a count, which [`VALUES_MAX`](super::VALUES_MAX) keeps exact.
fn float(count: usize) -> f64 {
    count as f64
}

fn sum(values: &[f64]) -> Option<f64> {
    values.iter().copied().reduce(|sum, value| sum + value)
}

fn mean(values: &[f64]) -> Option<f64> {
    Some(sum(values)? / float(values.len()))
}

fn standard_deviation(values: &[f64]) -> Option<f64> {
    let centre = mean(values)?;
    let squares = values.iter().map(|value| (value - centre).powi(2));
    Some((squares.sum::<f64>() / float(values.len())).sqrt())
}

fn generate(grid: Grid, value: impl FnMut(usize) -> Option<f64>) -> Value {
    Value::Series(Series::new(None, (0..grid.length).map(value)))
}

fn reduce(grid: Grid, input: &Value, apply: impl Fn(&[f64]) -> Option<f64>) -> Option<Value> {
    match input {
        Value::Series(series) => {
            let values: Vec<f64> = series.values.iter().flatten().copied().collect();
            Some(Value::Scalar(finite(apply(&values))))
        }
        Value::Array(members) => Some(generate(grid, |at| {
            let values: Vec<f64> = members.iter().filter_map(|series| series.at(at)).collect();
            apply(&values).filter(|_| !values.is_empty())
        })),
        Value::Scalar(_) | Value::Fill(_) => None,
    }
}

fn changes(grid: Grid, series: &Series, apply: fn(f64, f64) -> f64) -> Series {
    let mut previous: Option<(usize, f64)> = None;
    series.map(|at, value| {
        let value = value?;
        let (before, old) = previous.replace((at, value))?;
        let seconds = float(at - before) * f64::from(grid.period);
        Some(apply(value - old, seconds))
    })
}

fn running_sum(series: &Series) -> Series {
    let mut total = 0.0;
    series.map(|_, value| {
        total += value?;
        Some(total)
    })
}

fn fill(series: &Series, filler: &Value) -> Series {
    let values = series.values.iter().enumerate();
    let mut existing = values
        .filter_map(|(at, value)| Some((at, (*value)?)))
        .peekable();
    let mut previous: Option<(usize, f64)> = None;
    series.map(|at, value| match (value, filler) {
        (Some(_), _) => {
            previous = existing.next();
            value
        }
        (None, Value::Fill(Fill::Repeat)) => Some(previous?.1),
        (None, Value::Fill(Fill::Linear)) => {
            let ((start, from), (end, to)) = (previous?, *existing.peek()?);
            Some(from + (to - from) * float(at - start) / float(end - start))
        }
        (None, _) => filler.at(at),
    })
}

/// CloudWatch User Guide, "Using IF expressions".
fn choose(grid: Grid, condition: &Value, yes: &Value, no: &Value) -> Option<Value> {
    if ![condition, yes, no].into_iter().all(Value::is_single) {
        return None;
    }
    let is_between_series = matches!((condition, yes), (Value::Series(_), Value::Series(_)));
    Some(generate(grid, |at| match condition.at(at)? != 0.0 {
        true => yes.at(at).or(is_between_series.then_some(0.0)),
        false => no.at(at),
    }))
}
