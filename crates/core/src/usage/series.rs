//! The metrics that CloudWatch shows: noted in memory by every use, and brought to the store each minute.
//! A use must never wait for this; so a crash loses what was noted since.
//!
//! Source: KMS Developer Guide, "Monitoring KMS keys with Amazon CloudWatch"; CloudWatch API, GetMetricStatistics, of
//! how long samples are kept.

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
use noted::Noted;
pub use noted::Place;
pub use sample::Detail;
pub use time::{Minute, Minutes};

/// Each account has its own, because a call holds it while its commit waits for a turn.
const ACCOUNT_LOCK: LockClass = LockClass("stored series");
/// The most series that are in memory only; what more measure is dropped.
pub const SERIES_MAX: usize = SHARDS * SHARD_ENTRIES_DEFERRED_MAX + 65_536;
/// The most kinds of requests whose present minute is counted apart.
const REQUESTS_MAX: usize = SERIES_MAX;
/// The most minutes of one series that are in memory only, as when the store cannot be written.
pub const MINUTES_MAX: usize = 180;

/// Returns a dimension of a series.
pub fn dimension(name: MetricDimension, value: impl Into<String>) -> DimensionRecord {
    let value = value.into();
    DimensionRecord { name, value }
}

/// What requests have in common that are counted together.
#[derive(Clone, PartialEq, Eq, Hash)]
struct Request {
    operation: Operation,
    /// The key, or the destination of ReEncrypt.
    key: KeyName,
    /// The first key of the call, such as the source of ReEncrypt, if it differs from `key`. The box
    /// keeps all other entries small.
    other_source: Option<Box<KeyName>>,
}

/// How many requests there were in a minute, which may still go on.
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
    /// What the store does not have yet.
    pub noted: Noted,
    /// What belongs to `noted`, too, but of the present minute: a request then costs an addition.
    requests: Sharded<Request, Count>,
    /// The latencies of the present minute, which also belong to `noted`.
    calls: calls::Calls,
    dropped: AtomicU64,
    /// Held while measurements move to the store: who reads meanwhile would find them in both places.
    moving: RwLock<()>,
    /// Has the [`ACCOUNT_LOCK`], which comes before `moving`.
    locks: LockTable,
    schedule: Mutex<Schedule>,
}

/// When what was done last.
#[derive(Default)]
struct Schedule {
    sampled: Option<Minute>,
    flushed: Option<Instant>,
    turns: Turns,
    /// How many dropped measurements the log was told of.
    told: u64,
    /// Where the search for what is too old goes on, in the local and the main records.
    swept: [Option<Cursor>; 2],
    /// A failure of that search since the last flush, which the next flush reports.
    sweep_failure: Option<Failure>,
}

impl Measurements {
    /// How many measurements were dropped for want of room since the start.
    pub fn dropped(&self) -> u64 {
        self.dropped.load(Ordering::Relaxed)
    }

    /// What the store does not have yet of `series`.
    pub fn noted(&self, series: &Series) -> BTreeMap<Minute, Sample> {
        self.settle_all();
        self.noted
            .shard(series)
            .get(series)
            .map(|minutes| minutes.iter().cloned().collect())
            .unwrap_or_default()
    }

    /// The series of an account in a Region that the store does not have all of yet, from a place on: `limit` at most, and where
    /// they go on, if they do.
    pub fn noted_in(
        &self,
        account: &AccountId,
        region: &Region,
        from: &Place,
        limit: usize,
    ) -> (Vec<Series>, Option<Place>) {
        self.settle_all();
        let home = Some((account, region));
        self.noted.page(from, limit, home, |one, _| one.clone())
    }

    /// Held while the series of `account` are read: none of them changes in the store meanwhile.
    pub async fn reading(&self, account: &AccountId) -> impl Sized + use<'_> {
        let own = self.locks.read(ACCOUNT_LOCK, account).await;
        (own, self.moving.read().await)
    }

    /// Held while stored series of `account` are changed without the buffer.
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

    /// Notes what was counted apart. A shard of requests is held until its counts are noted, or who reads meanwhile would find
    /// them nowhere.
    pub fn settle_all(&self) {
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
        // Alarms watch the totals of an account, of which there are few. A flood must not drop them.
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

    /// Forgets what the store has of `series` now.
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

/// Notes that `operation` succeeded at `time` with `keys`: one, or of ReEncrypt source and destination, which
/// may be the same. Each account that owns one of them sees it.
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

/// Measures what is measured each minute, and brings to the store what was noted, when it is time.
/// Returns whether it was.
pub async fn tick(state: &State, measurements: &Measurements) -> Result<bool, Failure> {
    sample_expiries(state, measurements);
    flushing::flush_if_due(state, measurements).await
}

/// Once in a minute, notes of each key how long its first material still lasts.
fn sample_expiries(state: &State, measurements: &Measurements) {
    let minute = Minute::of(state.env.clock.now());
    let sampled = measurements.schedule().sampled.replace(minute);
    // A new service waits for the next minute: the one before may have sampled in this one.
    // In a cluster the leader samples for all.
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
        // Exact: an f64 holds more seconds than there are between any two times here.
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

/// What `series` measured in `minutes`, and how many records that took. Called while [`Measurements::reading`] is held.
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

/// What `series` measured in `minutes`, according to [`State::earlier_records`].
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
