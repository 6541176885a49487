//! Where the records of CloudWatch are stored. Nothing is cached.

use strongroom_aws::error::QueryException;
use strongroom_base::id::AccountId;
use strongroom_core::failure::{Failure, refuse_with};
use strongroom_core::storage::records::Stored;
use strongroom_core::storage::repository::{Changes, Repository, Series};
use strongroom_store::{Expect, Name, Table};

use super::records::{
    AlarmHistoryRecord, AlarmKey, AlarmRecord, CloudWatchCountRecord, CustomMetricRecord,
};

/// The history of an account's alarms is a ring of this many items.
const HISTORY_ITEMS_MAX: u64 = 50_000;

/// A kind of resource that is counted for each account, across all Regions.
pub(super) struct Quota {
    /// The name in the store and in errors.
    pub resources: &'static str,
    pub max: usize,
}

impl Quota {
    /// Adds the change of the count to `changes`. The caller holds the lock of these resources.
    /// Errors: LimitExceeded.
    pub(super) fn add(
        &self,
        records: &Repository,
        changes: Changes,
        account: AccountId,
        difference: isize,
    ) -> Result<Changes, Failure> {
        let Self { resources, max } = self;
        let components = [account.as_str().as_bytes(), resources.as_bytes()];
        let name = Name::new(Table::CloudWatchCounts, &components);
        let old = records.read::<CloudWatchCountRecord>(&name)?;
        let count = old.as_ref().map_or(0, |old| old.record.count);
        let count = count.saturating_add_signed(difference);
        if difference > 0 && count > *max {
            let text = format!("An account can have at most {max} {resources} across all Regions.");
            return Err(refuse_with(QueryException::LimitExceededFault, text));
        }
        Ok(changes.put(name, expect(old.as_ref()), &CloudWatchCountRecord { count }))
    }
}

/// Reads CloudWatch's records.
pub(crate) trait CloudWatchQueries {
    fn alarm(&self, key: &AlarmKey) -> Result<Option<Stored<AlarmRecord>>, Failure>;
    fn custom_metric(&self, series: &Series)
    -> Result<Option<Stored<CustomMetricRecord>>, Failure>;
}

impl CloudWatchQueries for Repository {
    fn alarm(&self, key: &AlarmKey) -> Result<Option<Stored<AlarmRecord>>, Failure> {
        self.read(&alarm(key))
    }

    fn custom_metric(
        &self,
        series: &Series,
    ) -> Result<Option<Stored<CustomMetricRecord>>, Failure> {
        self.read(&custom_metric(series))
    }
}

/// Returns the condition that a record is still as it was read.
pub(super) fn expect<R>(old: Option<&Stored<R>>) -> Expect {
    old.map_or(Expect::Absent, |old| Expect::At(old.version))
}

pub(super) fn alarm(key: &AlarmKey) -> Name {
    let components = [key.account.as_str(), key.region.as_str(), &key.name];
    Name::new(Table::Alarms, &components.map(str::as_bytes))
}

pub(super) fn history_item(item: &AlarmHistoryRecord) -> Name {
    let slot = (item.sequence % HISTORY_ITEMS_MAX).to_be_bytes();
    Name::new(
        Table::AlarmHistory,
        &[item.alarm.account.as_str().as_bytes(), &slot],
    )
}

pub(super) fn journal(account: AccountId) -> Name {
    Name::new(
        Table::CloudWatchCounts,
        &[account.as_str().as_bytes(), b"alarm journal"],
    )
}

/// A topic belongs to one account and Region, so the alarm's name suffices.
pub(super) fn notification(topic: &str, alarm_name: &str, id: &str) -> Name {
    let components = [topic, alarm_name, id].map(str::as_bytes);
    Name::new(Table::AlarmNotifications, &components)
}

pub(super) fn progress() -> Name {
    Name::new(Table::AlarmProgress, &[])
}

pub(super) fn custom_metric(series: &Series) -> Name {
    let (account, region) = (series.account.as_str(), series.region.as_str());
    let components = [account.as_bytes(), region.as_bytes(), &series.id()];
    Name::new(Table::CustomMetrics, &components)
}
