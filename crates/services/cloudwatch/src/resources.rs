//! The ARNs of alarms and dashboards, their look-up for authorization, and their lock.

use strongroom_core::access::authorize::{Authorized, Entity, NamedResource, Operation, Target};
use strongroom_core::call::Call;
use strongroom_core::failure::Failure;
use strongroom_core::request::lock_and_reauthorize;
use strongroom_core::storage::records::TagRecord;
use strongroom_core::threads::locks::{LockClass, WriteGuard};
use strongroom_store::{Name, Table};

use super::records::{AlarmKey, DashboardRecord};
use crate::tables::CloudWatchQueries;

/// Serializes the changes of an account's alarms and dashboards.
pub(super) const RESOURCES_LOCK: LockClass = LockClass("CloudWatch resources");

/// An alarm or dashboard of the caller, by name.
pub(super) enum Resource<'n> {
    Alarm(&'n str),
    Dashboard(&'n str),
}

impl<'n> Resource<'n> {
    /// Parses an ARN, unless it is of another type, account or Region.
    pub(super) fn of_arn(call: &Call<'_>, arn: &'n str) -> Option<Self> {
        let alarm = arn.strip_prefix(&alarm_key(call, "").arn());
        let dashboard = arn.strip_prefix(&dashboard_arn(call, ""));
        alarm.map(Self::Alarm).or(dashboard.map(Self::Dashboard))
    }

    /// Returns its tags, or `None` if it does not exist.
    pub(super) fn tags(&self, call: &Call<'_>) -> Result<Option<Vec<TagRecord>>, Failure> {
        let records = &call.core.records;
        Ok(match self {
            Self::Alarm(name) => (records.alarm(&alarm_key(call, name))?).map(|it| it.record.tags),
            Self::Dashboard(name) => {
                let name = dashboard_name(call, Table::Dashboards, name);
                (records.read::<DashboardRecord>(&name)?).map(|it| it.record.tags)
            }
        })
    }
}

impl AlarmKey {
    pub(super) fn arn(&self) -> String {
        let (partition, region) = (self.region.partition(), self.region.as_str());
        let Self { account, name, .. } = self;
        format!("arn:{partition}:cloudwatch:{region}:{account}:alarm:{name}")
    }
}

pub(super) fn alarm_key(call: &Call<'_>, name: &str) -> AlarmKey {
    AlarmKey {
        account: call.caller.account,
        region: call.region.clone(),
        name: name.to_owned(),
    }
}

pub(super) fn dashboard_arn(call: &Call<'_>, name: &str) -> String {
    let (partition, account) = (call.region.partition(), call.caller.account);
    format!("arn:{partition}:cloudwatch::{account}:dashboard/{name}")
}

/// Dashboards are global, but separate for each partition. Otherwise one would have several ARNs,
/// and a Deny on one of them could be bypassed.
pub(super) fn dashboard_scope<'c>(call: &'c Call<'_>) -> [&'c [u8]; 2] {
    [call.caller.account.as_str(), call.region.partition()].map(str::as_bytes)
}

/// Returns the name of a dashboard's record in `table`.
pub(super) fn dashboard_name(call: &Call<'_>, table: Table, name: &str) -> Name {
    let [account, partition] = dashboard_scope(call);
    Name::new(table, &[account, partition, name.as_bytes()])
}

pub(super) fn alarm_target(name: &str) -> Target<'_> {
    Target::Entity(Entity::Named(name, |call, name| {
        look_up(call, &alarm_key(call, name).arn())
    }))
}

/// Returns the target `alarm:*`, which has no tags even if an alarm is named `*`.
pub(super) fn all_alarms_target() -> Target<'static> {
    Target::Entity(Entity::Named("*", |call, name| {
        Ok(NamedResource {
            arn: alarm_key(call, name).arn(),
            tags: Vec::new(),
            shared: None,
        })
    }))
}

pub(super) fn dashboard_target(name: &str) -> Target<'_> {
    Target::Entity(Entity::Named(name, |call, name| {
        look_up(call, &dashboard_arn(call, name))
    }))
}

pub(super) fn arn_target(arn: &str) -> Target<'_> {
    Target::Entity(Entity::Named(arn, look_up))
}

/// Locks the caller's alarms and dashboards, and authorizes the request again.
pub(super) async fn lock<O: Operation>(
    request: Authorized<'_, O>,
) -> Result<(WriteGuard, Authorized<'_, O>), Failure> {
    let account = request.caller().account;
    lock_and_reauthorize(request, RESOURCES_LOCK, &account).await
}

fn look_up(call: &Call<'_>, arn: &str) -> Result<NamedResource, Failure> {
    let tags = match Resource::of_arn(call, arn) {
        Some(resource) => resource.tags(call)?,
        None => None,
    };
    Ok(NamedResource {
        arn: arn.to_owned(),
        tags: tags.unwrap_or_default(),
        shared: None,
    })
}
