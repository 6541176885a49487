//! The metrics that CloudWatch shows. A *series* is one metric with its dimensions, in one account
//! and Region. A *sample* summarizes the values of a series in one minute or hour. Samples are
//! buffered in memory, and flushed to the store each minute. A request never waits for a flush, so
//! a crash loses the samples since the last flush.
//!
//! Sources: KMS Developer Guide, "Monitoring KMS keys with Amazon CloudWatch"; for retention,
//! CloudWatch API, GetMetricStatistics.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Mutex, MutexGuard};

use strongroom_aws::kms::KeyLastUsageTrackingOperation as Operation;
use strongroom_base::id::{AccountId, Region};
use strongroom_base::{Instant, UnixMillis, memory};
use strongroom_store::Cursor;
use tokio::sync::{RwLock, RwLockWriteGuard};

use crate::failure::Failure;
use crate::state::State;
use crate::storage::key::KeyName;
use crate::storage::records::{DimensionRecord, MetricDimension, MetricKind, Sample};
use crate::storage::repository::Series;
use crate::threads::locks::{LockClass, LockTable, WriteGuard};
use crate::threads::sharded::{SHARDS, Sharded, locked};
use crate::usage::turns::{SHARD_ENTRIES_DEFERRED_MAX, Turns, shard_entries_in_limit};

mod calls;
pub mod flushing;
pub mod noted;
pub mod retention;
mod sample;
pub mod sharing;
mod stored;
pub mod time;

pub(crate) use calls::{Origin, note_denial, note_latency, note_pending_deletion_use};
pub use flushing::{flush, store_directly};
pub use noted::Place;
use noted::SampleBuffer;
pub use sample::Detail;
pub use time::{Minute, Minutes};

/// The lock on an account's stored series. A call holds it while its commit waits in the store's
/// queue, so each account has its own lock, and cannot block other accounts.
const ACCOUNT_LOCK: LockClass = LockClass("stored series");
/// The maximum number of buffered series. Samples of further series are dropped.
pub const SERIES_MAX: usize = SHARDS * SHARD_ENTRIES_DEFERRED_MAX + 65_536;
/// The maximum number of request counters, and of latency samples, that collect the current minute
/// outside the buffer of series.
const REQUESTS_MAX: usize = SERIES_MAX;
/// The maximum number of buffered minutes of one series, which accumulate while the store cannot be
/// written.
pub const MINUTES_MAX: usize = 180;

/// Returns a dimension of a series.
pub fn dimension(name: MetricDimension, value: impl Into<String>) -> DimensionRecord {
    let value = value.into();
    DimensionRecord { name, value }
}

/// The operation and keys by which requests are counted.
#[derive(Clone, PartialEq, Eq, Hash)]
struct Request {
    operation: Operation,
    /// The key, or the destination of ReEncrypt.
    key: KeyName,
    /// The first key of the call, such as the source of ReEncrypt, if it differs from `key`. The box
    /// keeps all other entries small.
    other_source: Option<Box<KeyName>>,
}

/// The number of requests in one minute. That minute may have ended since.
struct Count {
    minute: Minute,
    requests: u32,
}

impl Request {
    fn source(&self) -> &KeyName {
        self.other_source.as_deref().unwrap_or(&self.key)
    }

    fn dimensions(&self) -> Vec<DimensionRecord> {
        let operation = dimension(MetricDimension::Operation, self.operation.as_str());
        match self.operation {
            Operation::ReEncrypt => vec![
                dimension(MetricDimension::DestinationKeyArn, self.key.arn()),
                operation,
                dimension(MetricDimension::SourceKeyArn, self.source().arn()),
            ],
            _ => vec![
                dimension(MetricDimension::KeyArn, self.source().arn()),
                operation,
            ],
        }
    }
}

/// The measurements of all series.
#[derive(Default)]
pub struct Measurements {
    /// The buffered samples that are not stored yet.
    pub noted: SampleBuffer,
    /// The request counts of the current minute. They are merged into `noted` later, so that a
    /// request costs only an increment.
    requests: Sharded<Request, Count>,
    /// The latencies of the current minute, which are also merged into `noted` later.
    calls: calls::Calls,
    dropped: AtomicU64,
    /// Held while samples move from the buffer to the store. A concurrent reader would find them in
    /// both places, and count them twice.
    moving: RwLock<()>,
    /// Provides the [`ACCOUNT_LOCK`], which must be taken before `moving`.
    locks: LockTable,
    schedule: Mutex<Schedule>,
}

/// The progress of the periodic work.
#[derive(Default)]
struct Schedule {
    sampled: Option<Minute>,
    flushed: Option<Instant>,
    turns: Turns,
    /// The number of dropped samples that has already been logged.
    dropped_logged: u64,
    /// The cursors of the retention sweep, in this server's local store and in the main store.
    swept: [Option<Cursor>; 2],
    /// A failure of that sweep since the last flush, which the next flush reports.
    sweep_failure: Option<Failure>,
}

impl Measurements {
    /// Returns the number of samples that were dropped for lack of room since the start.
    pub fn dropped(&self) -> u64 {
        self.dropped.load(Ordering::Relaxed)
    }

    /// Returns the buffered samples of `series`.
    pub fn noted(&self, series: &Series) -> BTreeMap<Minute, Sample> {
        self.merge_counters();
        self.noted
            .shard(series)
            .get(series)
            .map(|minutes| minutes.iter().cloned().collect())
            .unwrap_or_default()
    }

    /// Returns up to `limit` buffered series of an account in a Region, starting at `from`, and the
    /// position of the next page if there is one.
    pub fn noted_in(
        &self,
        account: &AccountId,
        region: &Region,
        from: &Place,
        limit: usize,
    ) -> (Vec<Series>, Option<Place>) {
        self.merge_counters();
        let home = Some((account, region));
        self.noted.page(from, limit, home, |one, _| one.clone())
    }

    /// Returns a guard that keeps the stored series of `account` from changing while they are read.
    pub async fn reading(&self, account: &AccountId) -> impl Sized + use<'_> {
        let own = self.locks.read(ACCOUNT_LOCK, account).await;
        (own, self.moving.read().await)
    }

    /// Returns the guard to hold while the stored series of `account` are changed directly, rather
    /// than by a flush of the buffer.
    async fn changing(&self, account: &AccountId) -> WriteGuard {
        self.locks.write(ACCOUNT_LOCK, account).await
    }

    async fn moving(&self) -> RwLockWriteGuard<'_, ()> {
        self.moving.write().await
    }

    fn note_request(&self, request: Request, minute: Minute) {
        let mut shard = self.requests.shard(&request);
        let is_full = shard.len() >= memory::scale(REQUESTS_MAX / SHARDS);
        let begun = Count {
            minute,
            requests: 1,
        };
        match shard.get_mut(&request) {
            Some(count) if count.minute == minute => {
                count.requests = count.requests.saturating_add(1);
            }
            Some(count) => {
                let ended = std::mem::replace(count, begun);
                self.settle(&request, &ended);
            }
            None if is_full => self.settle(&request, &begun),
            None => {
                shard.insert(request, begun);
            }
        }
    }

    /// Merges the request counters and the latencies into the buffered series.
    ///
    /// Each shard of counters stays locked until its counts are merged, because a concurrent reader
    /// would otherwise find them in neither place.
    pub fn merge_counters(&self) {
        for mut shard in self.requests.shards() {
            for (request, count) in shard.drain() {
                self.settle(&request, &count);
            }
        }
        self.settle_latencies();
    }

    fn settle(&self, request: &Request, count: &Count) {
        let (first, last) = (request.source(), &request.key);
        let sample = Sample::equal(count.requests.into(), 1.0);
        let metric = MetricKind::SuccessfulRequest;
        if first.account != last.account {
            let series = Series::new(first, metric, request.dimensions());
            self.note(series, count.minute, sample.clone());
        }
        let series = Series::new(last, metric, request.dimensions());
        self.note(series, count.minute, sample);
    }

    fn note(&self, series: Series, minute: Minute, sample: Sample) {
        let mut shard = self.noted.shard(&series);
        // A series without dimensions is a total of an account, and is exempt from the limit. There
        // are few totals and alarms watch them, so a flood of other series must not displace them.
        let is_total = series.dimensions.is_empty();
        let capacity = shard_entries_in_limit().min(SERIES_MAX / SHARDS);
        if !is_total && shard.len() >= capacity && !shard.contains_key(&series) {
            return self.count_dropped(sample.count);
        }
        let minutes = shard.entry(series).or_default();
        let at = minutes.partition_point(|(known, _)| *known < minute);
        if let Some((_, sum)) = minutes.get_mut(at).filter(|(known, _)| *known == minute) {
            sum.merge(&sample);
        } else if minutes.len() < MINUTES_MAX {
            minutes.reserve_exact(1);
            minutes.insert(at, (minute, sample));
        } else {
            self.count_dropped(sample.count);
        }
    }

    fn count_dropped(&self, count: u64) {
        self.dropped.fetch_add(count, Ordering::Relaxed);
    }

    /// Subtracts the `stored` samples of `series` from the buffer.
    fn forget(&self, series: &Series, stored: &BTreeMap<Minute, Sample>) {
        let mut shard = self.noted.shard(series);
        let Some(minutes) = shard.get_mut(series) else {
            return;
        };
        let unstored = |(minute, all): (Minute, Sample)| match stored.get(&minute) {
            Some(stored) => Some((minute, all.without(stored)?)),
            None => Some((minute, all)),
        };
        *minutes = std::mem::take(minutes)
            .into_iter()
            .filter_map(unstored)
            .collect();
        minutes.shrink_to_fit();
        if minutes.is_empty() {
            shard.remove(series);
        }
    }

    fn schedule(&self) -> MutexGuard<'_, Schedule> {
        locked(&self.schedule)
    }
}

/// Counts a successful `operation` at `time`. `keys` holds one key or, for ReEncrypt, the source
/// and the destination, which may be the same. Each account that owns one of the keys sees the
/// request.
pub fn note_request(
    measurements: &Measurements,
    operation: Operation,
    keys: &[KeyName],
    time: UnixMillis,
) {
    let (Some(first), Some(last)) = (keys.first(), keys.last()) else {
        return;
    };
    let request = Request {
        operation,
        key: last.clone(),
        other_source: (first != last).then(|| Box::new(first.clone())),
    };
    measurements.note_request(request, Minute::of(time));
}

/// Records one sample of `series` at `time`.
pub fn note_sample(measurements: &Measurements, series: Series, time: UnixMillis, value: f64) {
    measurements.note(series, Minute::of(time), Sample::one(value));
}

/// Samples the per-minute metrics, and flushes the buffer if a flush is due. Returns whether a
/// flush was due.
pub async fn tick(state: &State, measurements: &Measurements) -> Result<bool, Failure> {
    sample_expiries(state, measurements);
    flushing::flush_if_due(state, measurements).await
}

/// Records, once a minute, the time until each key's imported material expires.
fn sample_expiries(state: &State, measurements: &Measurements) {
    let minute = Minute::of(state.env.clock.now());
    let sampled = measurements.schedule().sampled.replace(minute);
    // After a start, wait for the next minute, because the previous run may have sampled the
    // current minute. In a cluster, only the leader samples.
    if sampled.is_none_or(|sampled| sampled == minute) || state.lead().is_none() {
        return;
    }
    note_expiries(state, measurements);
}

/// Records the time until the imported material of each key expires.
pub fn note_expiries(state: &State, measurements: &Measurements) {
    let (minute, now) = (Minute::of(state.env.clock.now()), state.later_time());
    for (key, due) in state.records.timers.expiring() {
        let left = due.0.saturating_sub(now.0) / 1000;
        // A `u32` converts to an `f64` exactly. The key is skipped if its material has already
        // expired, or expires in more than 136 years.
        let Ok(left) = u32::try_from(left) else {
            continue;
        };
        let metric = MetricKind::SecondsUntilKeyMaterialExpiration;
        let dimensions = vec![dimension(MetricDimension::KeyId, key.id.as_str())];
        let series = Series::new(&key, metric, dimensions);
        measurements.note(series, minute, Sample::one(left.into()));
        let metric = MetricKind::SecondsUntilAnyKeyMaterialExpiration;
        let series = Series::new(&key, metric, Vec::new());
        measurements.note(series, minute, Sample::one(left.into()));
    }
}

/// Returns the samples of `series` in `minutes`, and the number of records read. The caller must
/// hold [`Measurements::reading`].
pub fn measured(
    state: &State,
    measurements: &Measurements,
    series: &Series,
    minutes: &Minutes,
) -> Result<(BTreeMap<Minute, Sample>, usize), Failure> {
    let (mut found, read) = stored::read(state.local_records(), series, minutes)?;
    for (minute, sample) in measurements.noted(series) {
        stored::collect(&mut found, minutes, minute, sample);
    }
    Ok((found, read))
}

/// Returns the samples of `series` in `minutes` that are in the main store, and the number of
/// records read. It returns none if the server has no separate local store, because [`measured`]
/// then reads the main store. See [`State::earlier_records`].
pub(crate) fn measured_earlier(
    state: &State,
    series: &Series,
    minutes: &Minutes,
) -> Result<(BTreeMap<Minute, Sample>, usize), Failure> {
    let Some(records) = state.earlier_records() else {
        return Ok(Default::default());
    };
    stored::read(records, series, minutes)
}

/// Merges `sample` into the entry `at`.
pub fn add<K: Ord>(samples: &mut BTreeMap<K, Sample>, at: K, sample: Sample) {
    Detail::Histograms.add(samples, at, sample);
}
