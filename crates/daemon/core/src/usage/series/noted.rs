//! The buffer of samples that are not stored yet. Each shard is sorted by series, so that a
//! paginated listing visits each series once.

use std::collections::BTreeMap;
use std::ops::Bound;
use std::sync::MutexGuard;

use strongroom_base::id::{AccountId, Region};

use super::time::Minute;
use crate::storage::records::{MetricKind, Record, Sample, SeriesRecord};
use crate::storage::repository::Series;
use crate::threads::sharded::{SHARDS, Shards};

pub type Samples = BTreeMap<Minute, Sample>;
/// Samples in order of time. Most series have only one or two buffered samples, for which a map
/// would take a kilobyte.
pub type Buffered = Vec<(Minute, Sample)>;

#[derive(Default)]
pub struct SampleBuffer(Shards<BTreeMap<Series, Buffered>>);

/// A position in the list of buffered series. The default is its start.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Place {
    shard: usize,
    /// The last series of this shard before the position.
    after: Option<Series>,
}

impl Place {
    /// Serializes the position. The result is not secret.
    pub fn to_bytes(&self) -> Vec<u8> {
        let shard = u8::try_from(self.shard).unwrap_or(u8::MAX);
        let after = self.after.as_ref();
        let after = after.map_or_else(Vec::new, |after| after.unmeasured().to_bytes());
        [&[shard], after.as_slice()].concat()
    }

    /// Parses the result of [`Place::to_bytes`]. Other bytes yield another position, or `None`.
    pub fn from_bytes(bytes: &[u8]) -> Option<Self> {
        let (shard, after) = bytes.split_first()?;
        let after = match after {
            [] => None,
            after => Some(Series::of(&SeriesRecord::from_bytes(after).ok()?)),
        };
        let shard = usize::from(*shard);
        (shard < SHARDS).then_some(Self { shard, after })
    }
}

impl SampleBuffer {
    /// Locks the shard of `series`.
    pub(super) fn shard(&self, series: &Series) -> MutexGuard<'_, BTreeMap<Series, Buffered>> {
        self.0.of(series)
    }

    /// Returns the number of series in each shard.
    pub(super) fn shard_sizes(&self) -> impl Iterator<Item = usize> {
        self.0.all().map(|shard| shard.len())
    }

    /// Returns the series of a shard that `is_wanted` selects.
    pub(super) fn in_shard(
        &self,
        index: usize,
        is_wanted: impl Fn(&Series) -> bool,
    ) -> Vec<Series> {
        let shard = self.0.at(index);
        let all = shard.iter().flat_map(|shard| shard.keys());
        all.filter(|series| is_wanted(series)).cloned().collect()
    }

    /// Returns up to `limit` series from `from` on, mapped by `show`, and the position of the next
    /// page if there is one. `home` restricts them to one account and Region.
    pub fn page<T>(
        &self,
        from: &Place,
        limit: usize,
        home: Option<(&AccountId, &Region)>,
        show: impl Fn(&Series, &Buffered) -> T,
    ) -> (Vec<T>, Option<Place>) {
        let least = home.map(|(account, region)| least(account, region));
        let is_theirs = |one: &Series| home.is_none_or(|home| home == (&one.account, &one.region));
        let (mut found, mut end) = (Vec::new(), None);
        for (shard, noted) in self.0.all().enumerate().skip(from.shard) {
            let after = from.after.as_ref().filter(|_| shard == from.shard);
            let start = match (after, &least) {
                (Some(after), _) => Bound::Excluded(after),
                (None, Some(least)) => Bound::Included(least),
                (None, None) => Bound::Unbounded,
            };
            let rest = noted.range::<Series, _>((start, Bound::Unbounded));
            for (series, samples) in rest.take_while(|(series, _)| is_theirs(series)) {
                if end.is_some() {
                    return (found, end);
                }
                found.push(show(series, samples));
                if found.len() >= limit {
                    let after = Some(series.clone());
                    end = Some(Place { shard, after });
                }
            }
        }
        (found, None)
    }
}

/// Returns a series that sorts before all others of an account in a Region.
fn least(account: &AccountId, region: &Region) -> Series {
    Series::in_region(*account, region, MetricKind::SuccessfulRequest, Vec::new())
}
