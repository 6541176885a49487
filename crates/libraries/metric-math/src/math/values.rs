//! The types of metric math, and the binary operators on them.

use std::sync::Arc;

/// A time series.
#[derive(Clone, Debug)]
pub struct Series {
    /// The query that it derives from, which labels it in an array.
    pub source: Option<usize>,
    /// One finite or missing value for each period, oldest first.
    pub values: Arc<[Option<f64>]>,
}

/// A keyword of `FILL`.
#[derive(Clone, Copy, Debug)]
pub(super) enum Fill {
    Repeat,
    Linear,
}

#[derive(Clone, Debug)]
pub(super) enum Value {
    /// `None` if it has no value, like the maximum of an empty series.
    Scalar(Option<f64>),
    Series(Series),
    Array(Vec<Series>),
    Fill(Fill),
}

impl Series {
    /// Creates a series. Infinite and undefined values, as from a division by zero, are dropped.
    pub(super) fn new(source: Option<usize>, values: impl Iterator<Item = Option<f64>>) -> Self {
        let values = values.map(finite).collect();
        Self { source, values }
    }

    /// Returns the value in a period.
    pub(super) fn at(&self, period: usize) -> Option<f64> {
        self.values.get(period).copied().flatten()
    }

    /// Returns a series from the same source, with `value` applied to each period and its value.
    pub(super) fn map(&self, mut value: impl FnMut(usize, Option<f64>) -> Option<f64>) -> Self {
        let values = self.values.iter().enumerate();
        Self::new(self.source, values.map(|(at, old)| value(at, *old)))
    }
}

impl Value {
    /// Returns the time series in this value.
    pub(super) fn members(&self) -> &[Series] {
        match self {
            Self::Series(series) => std::slice::from_ref(series),
            Self::Array(members) => members,
            Self::Scalar(_) | Self::Fill(_) => &[],
        }
    }

    /// Applies `map` to a series or to each member of an array. Returns `None` for other types.
    pub(super) fn map(&self, map: impl Fn(&Series) -> Series) -> Option<Self> {
        match self {
            Self::Series(series) => Some(Self::Series(map(series))),
            Self::Array(members) => Some(Self::Array(members.iter().map(map).collect())),
            Self::Scalar(_) | Self::Fill(_) => None,
        }
    }

    /// Returns whether this is a scalar or a single series.
    pub(super) fn is_single(&self) -> bool {
        matches!(self, Self::Scalar(_) | Self::Series(_))
    }

    /// Returns the value of a scalar, or of a single series in a period.
    pub(super) fn at(&self, period: usize) -> Option<f64> {
        match self {
            Self::Scalar(value) => *value,
            Self::Series(series) => series.at(period),
            Self::Array(_) | Self::Fill(_) => None,
        }
    }
}

pub(super) fn finite(value: Option<f64>) -> Option<f64> {
    value.filter(|value| value.is_finite())
}

/// Applies a binary operator. Returns `None` if the operand types do not fit.
pub(super) fn operate(apply: fn(f64, f64) -> f64, left: &Value, right: &Value) -> Option<Value> {
    match (left, right) {
        (Value::Scalar(left), Value::Scalar(right)) => {
            let result = left.zip(*right).map(|(left, right)| apply(left, right));
            Some(Value::Scalar(finite(result)))
        }
        (Value::Series(_) | Value::Array(_), _) if right.is_single() => {
            left.map(|series| combine(series, right, apply))
        }
        _ if left.is_single() => right.map(|series| combine(series, left, |a, b| apply(b, a))),
        _ => None,
    }
}

/// Between two series, a value that only one of them lacks counts as 0.
fn combine(series: &Series, other: &Value, apply: impl Fn(f64, f64) -> f64) -> Series {
    series.map(|at, own| match (other, other.at(at)) {
        (Value::Scalar(_), scalar) => Some(apply(own?, scalar?)),
        (_, None) => Some(apply(own?, 0.0)),
        (_, Some(value)) => Some(apply(own.unwrap_or(0.0), value)),
    })
}
