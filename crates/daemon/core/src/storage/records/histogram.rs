//! A sparse histogram of non-negative values with logarithmic buckets, for percentiles.
//!
//! A value's bucket is the top 16 bits of its IEEE 754 form: the exponent and four bits of the
//! fraction. Each power of two thus has 16 buckets, and a bucket's midpoint is within 1/32 of
//! every value in it.

use std::collections::BTreeMap;

use minicbor::{Decode, Encode};

/// The maximum number of occupied buckets. Beyond it, neighbouring buckets merge, which halves the
/// precision. With this limit, the 60 histograms of an hour fit into one record.
const BUCKETS_MAX: usize = 256;
/// The bits of a value that do not select its bucket.
const DROPPED_BITS: u32 = 48;

/// The number of values in each bucket.
#[derive(Clone, Debug, Default, PartialEq, Eq, Encode, Decode)]
pub struct Histogram {
    /// How many times neighbouring buckets were merged.
    #[n(0)]
    merges: u8,
    #[n(1)]
    counts: BTreeMap<u16, u64>,
}

impl Histogram {
    /// Counts `value` `count` times. The sign is ignored.
    pub(crate) fn add(&mut self, value: f64, count: u64) {
        let [high, low, ..] = value.abs().to_be_bytes();
        self.add_to(u16::from_be_bytes([high, low]), 0, count);
        self.shrink();
    }

    /// Adds the values of `other`.
    pub(crate) fn merge(&mut self, other: &Self) {
        self.coarsen(other.merges);
        for (bucket, count) in &other.counts {
            self.add_to(*bucket, other.merges, *count);
        }
        self.shrink();
    }

    /// Removes the values of `part`, which were merged into this histogram.
    pub(crate) fn subtract(&mut self, part: &Self) {
        for (bucket, removed) in &part.counts {
            let bucket = self.rescale(*bucket, part.merges);
            if let Some(count) = self.counts.get_mut(&bucket) {
                *count = count.saturating_sub(*removed);
            }
        }
        self.counts.retain(|_, count| *count > 0);
    }

    /// Estimates the `rank`-th lowest value, counted from 1.
    pub(crate) fn value_at(&self, rank: f64) -> Option<f64> {
        let mut seen = 0_u64;
        let (bucket, _) = self.counts.iter().find(|(_, count)| {
            seen = seen.saturating_add(**count);
            seen as f64 >= rank
        })?;
        let width = 1_u64.checked_shl(DROPPED_BITS + u32::from(self.merges))?;
        Some(match u64::from(*bucket) {
            0 => 0.0,
            bucket => f64::from_bits(bucket.checked_mul(width)? | (width / 2)),
        })
    }

    fn add_to(&mut self, bucket: u16, merges: u8, count: u64) {
        let total = self.counts.entry(self.rescale(bucket, merges)).or_default();
        *total = total.saturating_add(count);
    }

    /// Returns the bucket of this histogram that corresponds to `bucket` of a histogram whose
    /// buckets were merged `merges` times.
    fn rescale(&self, bucket: u16, merges: u8) -> u16 {
        let shift = self.merges.saturating_sub(merges);
        bucket.checked_shr(shift.into()).unwrap_or(0)
    }

    fn shrink(&mut self) {
        while self.counts.len() > BUCKETS_MAX && self.merges < u8::MAX {
            self.coarsen(self.merges + 1);
        }
    }

    fn coarsen(&mut self, merges: u8) {
        if merges <= self.merges {
            return;
        }
        let before = std::mem::replace(&mut self.merges, merges);
        for (bucket, count) in std::mem::take(&mut self.counts) {
            self.add_to(bucket, before, count);
        }
    }
}
