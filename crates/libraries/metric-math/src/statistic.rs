//! The statistics that a query can request.

/// CloudWatch User Guide, "Percentiles": up to ten decimal places.
const DECIMALS_MAX: usize = 10;

/// A function of all values in a period.
#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Statistic {
    /// The number of values.
    SampleCount,
    /// The arithmetic mean.
    Average,
    /// The sum.
    Sum,
    /// The lowest value.
    Minimum,
    /// The highest value.
    Maximum,
    /// A percentile from 0 to 100.
    Percentile(f64),
}

impl Statistic {
    /// Parses a name such as `Sum` or `p99.9`.
    pub fn named(name: &str) -> Option<Self> {
        match name {
            "SampleCount" => Some(Self::SampleCount),
            "Average" => Some(Self::Average),
            "Sum" => Some(Self::Sum),
            "Minimum" => Some(Self::Minimum),
            "Maximum" => Some(Self::Maximum),
            _ => Self::percentile(name),
        }
    }

    /// Parses a percentile from `p0` to `p100`.
    pub fn percentile(name: &str) -> Option<Self> {
        let number = name.strip_prefix(['p', 'P'])?;
        let (whole, decimals) = number.split_once('.').unwrap_or((number, "0"));
        let is_digits = |text: &str, length_max| {
            (1..=length_max).contains(&text.len()) && text.bytes().all(|byte| byte.is_ascii_digit())
        };
        let percent: f64 = number.parse().ok()?;
        let is_valid = is_digits(whole, 3) && is_digits(decimals, DECIMALS_MAX) && percent <= 100.0;
        is_valid.then_some(Self::Percentile(percent))
    }

    /// Returns whether `count` values are too few for this statistic to be significant (CloudWatch
    /// User Guide, "Percentile-based alarms and low data samples").
    pub fn is_undersampled(self, count: f64) -> bool {
        let Self::Percentile(percent) = self else {
            return false;
        };
        // Ten values must lie beyond the percentile. The margin absorbs the rounding of 100 - 99.9.
        let tail = percent.min(100.0 - percent);
        tail > 0.0 && count * tail < 1000.0 - 1e-6
    }
}
