//! The metrics of API calls: their number, latency, denials, and uses of keys that are pending deletion.

use std::collections::{BTreeSet, HashMap};
use std::hash::{Hash, Hasher};
use std::sync::Mutex;
use std::time::Duration;

use strongroom_base::UnixMillis;
use strongroom_base::id::{AccountId, Region};

use super::{Measurements, Minute, REQUESTS_MAX, dimension, note_sample};
use crate::operation::Op;
use crate::storage::key::KeyName;
use crate::storage::records::{DimensionRecord, MetricDimension, MetricKind, Sample};
use crate::storage::repository::Series;
use crate::threads::sharded::{SHARDS, Sharded, locked};

/// Once an account has calls in this many Regions, calls in a further Region are measured only if
/// that Region is [in use](Origin::is_in_use). A caller needs no permission to invent a Region, and
/// must not be able to fill the store that way.
const REGIONS_PER_ACCOUNT_MAX: usize = 16;

/// The account and Region of a call.
#[derive(Clone, Copy)]
pub(crate) struct Origin<'o> {
    pub account: AccountId,
    pub region: &'o Region,
    /// Returns whether the Region is in use: AWS has it, or the account has a key or an alarm in
    /// it. It is then measured regardless of [`REGIONS_PER_ACCOUNT_MAX`]. This is called only once
    /// that limit is reached.
    pub is_in_use: &'o dyn Fn() -> bool,
}

/// The state of the call metrics.
#[derive(Default)]
pub(super) struct Calls {
    latencies: Sharded<Subject, (Minute, Sample)>,
    /// The Regions in which each account's calls were measured since unsealing.
    regions: Mutex<HashMap<AccountId, BTreeSet<Region>>>,
}

/// An operation in one account and Region.
struct Subject {
    account: AccountId,
    region: Region,
    op: &'static Op,
}

impl PartialEq for Subject {
    fn eq(&self, other: &Self) -> bool {
        (self.op.number, self.account, &self.region)
            == (other.op.number, other.account, &other.region)
    }
}

impl Eq for Subject {}

/// The hash omits the Region, to be cheaper: every call computes it. That causes few collisions,
/// because an account has few Regions.
impl Hash for Subject {
    fn hash<H: Hasher>(&self, state: &mut H) {
        (self.account, self.op.number).hash(state);
    }
}

impl Subject {
    fn latency(&self) -> Series {
        let dimensions = dimensions(self.op);
        Series::in_region(self.account, &self.region, MetricKind::Latency, dimensions)
    }
}

impl Measurements {
    /// Moves the latencies of the present minute to the buffered series.
    pub(super) fn settle_latencies(&self) {
        for mut shard in self.calls.latencies.shards() {
            for (subject, (minute, sample)) in shard.drain() {
                self.settle_calls(&subject, minute, sample);
            }
        }
    }

    /// Buffers `latencies`, and derives the number of calls from them, so that a call need not
    /// update a separate counter.
    fn settle_calls(&self, subject: &Subject, minute: Minute, latencies: Sample) {
        self.count_calls(
            subject.account,
            &subject.region,
            subject.op,
            minute,
            latencies.count,
        );
        self.note(subject.latency(), minute, latencies);
    }

    fn count_calls(
        &self,
        account: AccountId,
        region: &Region,
        op: &Op,
        minute: Minute,
        count: u64,
    ) {
        let of_service = vec![dimension(MetricDimension::Service, op.service.name)];
        for dimensions in [Vec::new(), of_service] {
            let series = Series::in_region(account, region, MetricKind::Calls, dimensions);
            self.note(series, minute, Sample::equal(count, 1.0));
        }
    }

    /// Returns whether the calls of `origin` are measured, and counts a dropped sample if not.
    fn admit(&self, origin: Origin<'_>) -> bool {
        let regions = || locked(&self.calls.regions);
        let has_room = regions().get(&origin.account).is_none_or(|known| {
            known.contains(origin.region) || known.len() < REGIONS_PER_ACCOUNT_MAX
        });
        let is_admitted = has_room || (origin.is_in_use)();
        if is_admitted {
            regions()
                .entry(origin.account)
                .or_default()
                .insert(origin.region.clone());
        } else {
            self.count_dropped(1);
        }
        is_admitted
    }
}

/// Records the duration of a call that ended at `time`.
pub(crate) fn note_latency(
    measurements: &Measurements,
    origin: Origin<'_>,
    op: &'static Op,
    time: UnixMillis,
    duration: Duration,
) {
    let (minute, millis) = (Minute::of(time), duration.as_secs_f64() * 1000.0);
    let subject = Subject {
        account: origin.account,
        region: origin.region.clone(),
        op,
    };
    let mut shard = measurements.calls.latencies.shard(&subject);
    let is_full = shard.len() >= REQUESTS_MAX / SHARDS;
    match shard.get_mut(&subject) {
        Some((current, sample)) if *current == minute => sample.record(millis),
        Some(entry) => {
            let (ended, sample) = std::mem::replace(entry, (minute, Sample::one(millis)));
            measurements.settle_calls(&subject, ended, sample);
        }
        None if !measurements.admit(origin) => {}
        None if is_full => measurements.settle_calls(&subject, minute, Sample::one(millis)),
        None => {
            shard.insert(subject, (minute, Sample::one(millis)));
        }
    }
}

/// Counts a denied call.
pub(crate) fn note_denial(
    measurements: &Measurements,
    origin: Origin<'_>,
    op: &Op,
    time: UnixMillis,
) {
    if !measurements.admit(origin) {
        return;
    }
    let Origin {
        account, region, ..
    } = origin;
    measurements.count_calls(account, region, op, Minute::of(time), 1);
    for dimensions in [Vec::new(), dimensions(op)] {
        let series = Series::in_region(account, region, MetricKind::DeniedCalls, dimensions);
        note_sample(measurements, series, time, 1.0);
    }
}

/// Counts an attempt to use a key that is pending deletion, for the key's owner.
pub(crate) fn note_pending_deletion_use(
    measurements: &Measurements,
    key: &KeyName,
    time: UnixMillis,
) {
    let of_key = vec![dimension(MetricDimension::KeyArn, key.arn())];
    for dimensions in [Vec::new(), of_key] {
        let series = Series::new(key, MetricKind::PendingDeletionKeyUse, dimensions);
        note_sample(measurements, series, time, 1.0);
    }
}

fn dimensions(op: &Op) -> Vec<DimensionRecord> {
    vec![
        dimension(MetricDimension::Operation, op.name),
        dimension(MetricDimension::Service, op.service.name),
    ]
}
