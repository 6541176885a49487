//! PutMetricData, and the registry that gives each custom metric one unit and limits their number.
//! The whole request is validated before anything is stored.

mod datum;

use std::collections::{BTreeMap, HashMap};
use std::sync::Mutex;

use strongroom_aws::cloudwatch::{PutMetricDataInput, StandardUnit, text};
use strongroom_aws::error::{QueryException, Refusal};
use strongroom_aws::shape::NoOutput;
use strongroom_base::id::AccountId;
use strongroom_core::access::authorize::{Authorized, Keys, Operation, Target};
use strongroom_core::call::Call;
use strongroom_core::failure::Failure;
use strongroom_core::request::lock_and_reauthorize;
use strongroom_core::storage::records::{Sample, Stored};
use strongroom_core::storage::repository::{Changes, ROW_BYTES, Series};
use strongroom_core::storage_priority::Overdraft;
use strongroom_core::threads::aside::aside;
use strongroom_core::threads::locks::LockClass;
use strongroom_core::threads::sharded::locked;
use strongroom_core::unsealed::Core;
use strongroom_core::usage::series::{self, Minute};
use strongroom_store::{Expect, Name};

use super::catalog::{self, NAMESPACE_KEY};
use super::records::CustomMetricRecord;
use super::tables::{self, Quota};
use crate::tables::CloudWatchQueries;

use datum::invalid_value;

/// CloudWatch API, PutMetricData.
pub(super) const ITEMS_MAX: usize = 1000;
pub(super) const METRICS_MAX: usize = 10_000;
/// A page of ListMetrics must fit a message between nodes.
pub(super) const NAME_BYTES_MAX: usize = 16 * 1024;
/// The samples that an account can add in a day. They share a disk with the keys.
pub(super) const BYTES_PER_DAY_MAX: usize = 128 * 1024 * 1024;
/// A metric stays registered for as long as its samples are kept.
const REGISTERED_DAYS: i64 = 456;
/// Both limits lie below those of a commit in a shared store.
const REGISTRATIONS_PER_COMMIT: usize = 200;
const REGISTRATION_BYTES_PER_COMMIT: usize = 512 * 1024;

const METRICS_LOCK: LockClass = LockClass("CloudWatch custom metrics");
const QUOTA: Quota = Quota {
    resources: "custom metrics",
    max: METRICS_MAX,
};

/// CloudWatch API, PutMetricData.
pub(super) struct PutMetricData;

impl Operation for PutMetricData {
    type Input = PutMetricDataInput;
    type Output = NoOutput;

    fn targets(_: &PutMetricDataInput) -> Vec<Target<'_>> {
        vec![Target::Account]
    }

    fn condition_keys<'i>(input: &'i PutMetricDataInput, _: usize, keys: &mut Keys<'i>) {
        keys.one(NAMESPACE_KEY, input.namespace.as_str());
    }

    fn check(input: &PutMetricDataInput) -> Result<(), Refusal> {
        if let Some(reserved) = catalog::reservation(input.namespace.as_str()) {
            return Err(invalid_value(format!(
                "{} It is reserved. Use another namespace.",
                text::invalid_value("Namespace", reserved)
            )));
        }
        datum::require_ascii("Namespace", input.namespace.as_str())?;
        if input.entity_metric_data.iter().any(|it| !it.0.is_empty()) {
            return Err(invalid_value(
                "EntityMetricData is not supported. Use MetricData.",
            ));
        }
        match input.metric_data.as_ref().map_or(0, |data| data.0.len()) {
            0 => Err(Refusal::new(
                QueryException::MissingParameter,
                text::required("MetricData"),
            )),
            1..=ITEMS_MAX => Ok(()),
            _ => Err(invalid_value(format!(
                "The collection MetricData must not have a size greater than {ITEMS_MAX}."
            ))),
        }
    }

    async fn run(request: Authorized<'_, Self>) -> Result<NoOutput, Failure> {
        aside().await;
        let batch = Batch::of(request.call(), request.input())?;
        let account = request.caller().account;
        let (_guard, request) = lock_and_reauthorize(request, METRICS_LOCK, &account).await?;
        let core = request.core();
        let registrations = registrations(core, batch.units)?;
        // A refused request must neither register a part of its metrics nor use up the volume.
        QUOTA.add(
            &core.records,
            Changes::default(),
            account,
            count_new(&registrations),
        )?;
        let samples = batch.samples.values().flat_map(BTreeMap::values);
        let bytes = samples.map(stored_bytes).sum();
        // Samples stay on this node, so only the registry takes etcd's space.
        let rows = registrations.iter().map(|write| write.bytes + ROW_BYTES);
        let space = core
            .records
            .reserve(account, rows.sum(), Overdraft::Refused)?;
        spend(core, account, bytes)?;
        register(core, account, registrations).await?;
        space.spend();
        series::store_directly(core, &core.measurements, &account, batch.samples).await?;
        Ok(NoOutput)
    }
}

/// Removes a metric from the registry if all its samples have expired.
pub(super) async fn expire(core: &Core, stored: Stored<CustomMetricRecord>) -> Result<(), Failure> {
    let Stored { version, record } = stored;
    if Minute::of(core.deletion_time()).day() <= record.last_day.saturating_add(REGISTERED_DAYS) {
        return Ok(());
    }
    let _guard = core.locks.write(METRICS_LOCK, &record.account).await;
    let series = catalog::custom((record.account, &record.region), record.name);
    let changes = Changes::default().delete(tables::custom_metric(&series), version);
    let changes = QUOTA.add(&core.records, changes, record.account, -1)?;
    core.records.commit(changes).await
}

/// The content of a request.
#[derive(Default)]
struct Batch {
    units: BTreeMap<Series, StandardUnit>,
    samples: BTreeMap<Series, BTreeMap<Minute, Sample>>,
}

impl Batch {
    fn of(call: &Call<'_>, input: &PutMetricDataInput) -> Result<Self, Refusal> {
        let (mut batch, now) = (Self::default(), call.core.env.clock.now());
        let data = input.metric_data.iter().flat_map(|data| &data.0);
        for (number, item) in (1_usize..).zip(data) {
            let (minute, sample) = datum::read(&format!("MetricData.member.{number}"), item, now)?;
            let (namespace, name) = (input.namespace.as_str(), item.metric_name.as_str());
            let name = catalog::custom_name(namespace, name, item.dimensions.as_ref());
            let series = catalog::custom((call.caller.account, &call.region), name);
            if series.id().len() > NAME_BYTES_MAX {
                return Err(invalid_value(format!(
                    "The name and dimensions of MetricData.member.{number} must not exceed {NAME_BYTES_MAX} bytes."
                )));
            }
            let unit = item.unit.unwrap_or(StandardUnit::None);
            let first = batch.units.entry(series.clone()).or_insert(unit);
            require_unit(&series, first.as_str(), unit)?;
            series::add(batch.samples.entry(series).or_default(), minute, sample);
        }
        Ok(batch)
    }
}

/// The day, and the bytes that each account has added on it through this server.
#[derive(Default)]
struct Volumes(Mutex<(i64, HashMap<AccountId, usize>)>);

fn stored_bytes(sample: &Sample) -> usize {
    minicbor::to_vec(sample).map_or(0, |bytes| bytes.len())
}

/// Counts `bytes` against the account's daily volume. Errors: LimitExceeded.
fn spend(core: &Core, account: AccountId, bytes: usize) -> Result<(), Refusal> {
    let (volumes, today) = (
        core.extensions.get::<Volumes>(),
        Minute::of(core.later_time()).day(),
    );
    let mut volumes = locked(&volumes.0);
    if volumes.0 != today {
        *volumes = (today, HashMap::new());
    }
    let used = volumes.1.entry(account).or_default();
    if *used + bytes > BYTES_PER_DAY_MAX {
        let text = format!(
            "An account can publish {} MiB of samples a day. Try again after midnight UTC.",
            BYTES_PER_DAY_MAX >> 20
        );
        return Err(Refusal::new(QueryException::LimitExceededFault, text));
    }
    *used += bytes;
    Ok(())
}

/// A write to the registry.
struct Registration {
    name: Name,
    expect: Expect,
    record: CustomMetricRecord,
    bytes: usize,
}

/// Returns the writes for the metrics that are new, or were last published before today.
fn registrations(
    core: &Core,
    units: BTreeMap<Series, StandardUnit>,
) -> Result<Vec<Registration>, Failure> {
    let today = Minute::of(core.later_time()).day();
    let mut registrations = Vec::new();
    for (series, unit) in units {
        let old = core.records.custom_metric(&series)?;
        if let Some(old) = &old {
            require_unit(&series, &old.record.unit, unit)?;
        }
        if let Some(name) = &series.custom
            && old.as_ref().is_none_or(|old| old.record.last_day < today)
        {
            registrations.push(Registration {
                name: tables::custom_metric(&series),
                expect: tables::expect(old.as_ref()),
                bytes: series.id().len(),
                record: CustomMetricRecord {
                    account: series.account,
                    region: series.region.clone(),
                    name: name.clone(),
                    unit: unit.as_str().to_owned(),
                    last_day: today,
                },
            });
        }
    }
    Ok(registrations)
}

fn count_new(registrations: &[Registration]) -> isize {
    let is_new = |it: &Registration| isize::from(it.expect == Expect::Absent);
    registrations.iter().map(is_new).sum()
}

async fn register(core: &Core, account: AccountId, all: Vec<Registration>) -> Result<(), Failure> {
    let largest = all.iter().map(|it| it.bytes).max().unwrap_or(0).max(1);
    let part_size = (REGISTRATION_BYTES_PER_COMMIT / largest).clamp(1, REGISTRATIONS_PER_COMMIT);
    for part in all.chunks(part_size) {
        let mut changes = QUOTA.add(&core.records, Changes::default(), account, count_new(part))?;
        for write in part {
            changes = changes.put(write.name.clone(), write.expect, &write.record);
        }
        core.records.commit(changes).await?;
    }
    Ok(())
}

fn require_unit(series: &Series, known: &str, unit: StandardUnit) -> Result<(), Refusal> {
    if known == unit.as_str() {
        return Ok(());
    }
    Err(invalid_value(format!(
        "The metric {} has the unit {known}, not {}. Use that unit or another metric name.",
        series.name(),
        unit.as_str()
    )))
}

#[cfg(test)]
mod tests;
