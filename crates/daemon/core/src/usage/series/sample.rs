//! Arithmetic on samples: merging them, and computing their statistics.

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::collections::btree_map::Entry;

use minicbor::{Decode, Encode};
use strongroom_metric_math::Statistic;

use crate::storage::records::{Histogram, Sample};

/// The parts of samples that a query needs.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Encode, Decode)]
#[cbor(index_only)]
pub enum Detail {
    /// The count, sum, minimum and maximum.
    #[n(0)]
    Totals,
    /// Also the histogram, which can be 70 times as large.
    #[n(1)]
    Histograms,
}

impl Detail {
    /// Merges these parts of `sample` into the entry `at`.
    pub fn add<K: Ord>(self, samples: &mut BTreeMap<K, Sample>, at: K, mut sample: Sample) {
        sample.histogram.take_if(|_| self == Self::Totals);
        match (samples.entry(at), self) {
            (Entry::Occupied(known), Self::Totals) => known.into_mut().add_totals(&sample),
            (Entry::Occupied(known), Self::Histograms) => known.into_mut().merge(&sample),
            (Entry::Vacant(empty), _) => {
                empty.insert(sample);
            }
        }
    }
}

impl Sample {
    /// Returns the sample of one value.
    pub fn one(value: f64) -> Self {
        Self::equal(1, value)
    }

    /// Returns the sample of `count` equal values.
    pub fn equal(count: u64, value: f64) -> Self {
        Self {
            count,
            sum: count as f64 * value,
            min: value,
            max: value,
            histogram: None,
        }
    }

    /// Adds a non-negative value. Once there is a histogram, this increments one bucket.
    pub(super) fn record(&mut self, value: f64) {
        let Some(histogram) = &mut self.histogram else {
            return self.merge(&Self::one(value));
        };
        histogram.add(value, 1);
        self.add_totals(&Self::one(value));
    }

    /// Adds the values of `other`.
    pub fn merge(&mut self, other: &Self) {
        if self.min.min(other.min) != self.max.max(other.max) {
            let own = self.histogram.take();
            let own = own.or_else(|| self.distribution().map(Cow::into_owned));
            self.histogram = own.zip(other.distribution()).map(|(mut own, other)| {
                own.merge(&other);
                own
            });
        }
        self.add_totals(other);
    }

    /// Returns the values that were added since this sample equalled `stored`. The minimum and
    /// maximum stay, because merging them again changes nothing.
    pub(super) fn without(mut self, stored: &Self) -> Option<Self> {
        if let (Some(own), Some(stored)) = (&mut self.histogram, stored.distribution()) {
            own.subtract(&stored);
        }
        self.count = self.count.saturating_sub(stored.count);
        self.sum -= stored.sum;
        (self.count > 0).then_some(self)
    }

    /// Computes a statistic. As in AWS, there are no percentiles if a value is negative, or is
    /// known only as part of a statistic set (a count, sum, minimum and maximum).
    pub fn statistic(&self, statistic: Statistic) -> Option<f64> {
        let count = self.count as f64;
        match statistic {
            Statistic::SampleCount => Some(count),
            Statistic::Average => Some(self.sum / count),
            Statistic::Sum => Some(self.sum),
            Statistic::Minimum => Some(self.min),
            Statistic::Maximum => Some(self.max),
            Statistic::Percentile(percent) => {
                let distribution = self.distribution()?;
                // The nearest-rank method. The margin absorbs rounding, as in 99.9 * 1000 / 100.
                match (percent * count / 100.0 - 1e-9).ceil() {
                    rank if rank <= 1.0 => Some(self.min),
                    rank if rank >= count => Some(self.max),
                    rank => Some(distribution.value_at(rank)?.max(self.min).min(self.max)),
                }
            }
        }
    }

    fn add_totals(&mut self, other: &Self) {
        self.count = self.count.saturating_add(other.count);
        self.sum += other.sum;
        self.min = self.min.min(other.min);
        self.max = self.max.max(other.max);
    }

    fn distribution(&self) -> Option<Cow<'_, Histogram>> {
        if let Some(histogram) = &self.histogram {
            return Some(Cow::Borrowed(histogram));
        }
        (self.min == self.max && self.min >= 0.0).then(|| {
            let mut histogram = Histogram::default();
            histogram.add(self.min, self.count);
            Cow::Owned(histogram)
        })
    }
}

#[cfg(test)]
mod tests;
