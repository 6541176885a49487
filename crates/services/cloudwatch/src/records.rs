//! The stored form of alarms, dashboards and the registry of custom metrics.

use minicbor::{Decode, Encode};
use strongroom_base::id::{AccountId, Region};
use strongroom_core::storage::records::{CustomName, Millis, TagRecord, records, text};
use strongroom_core::usage::series::Minute;

/// The full name of an alarm.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Encode, Decode)]
pub struct AlarmKey {
    #[cbor(n(0), with = "text")]
    pub account: AccountId,
    #[cbor(n(1), with = "text")]
    pub region: Region,
    #[n(2)]
    pub name: String,
}

/// A metric alarm.
#[derive(Clone, Debug, PartialEq, Encode, Decode)]
pub(super) struct AlarmRecord {
    #[n(0)]
    pub key: AlarmKey,
    /// The PutMetricAlarm request in AWS JSON, without `Tags` and `ActionsEnabled`.
    #[cbor(n(1), with = "minicbor::bytes")]
    pub definition: Vec<u8>,
    #[n(2)]
    pub actions_enabled: bool,
    #[n(3)]
    pub tags: Vec<TagRecord>,
    /// When the configuration last changed.
    #[n(4)]
    pub configured: Millis,
    #[n(5)]
    pub state: StateRecord,
    /// The minute of the last change. An evaluation for an earlier minute must not undo it.
    #[n(6)]
    pub as_of: Minute,
}

/// The state of an alarm, and its cause.
#[derive(Clone, Debug, PartialEq, Encode, Decode)]
pub struct StateRecord {
    #[n(0)]
    pub value: AlarmState,
    #[n(1)]
    pub reason: String,
    /// The reason as JSON.
    #[n(2)]
    pub reason_data: Option<String>,
    #[n(3)]
    pub since: Millis,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Encode, Decode)]
#[cbor(index_only)]
pub enum AlarmState {
    #[n(0)]
    InsufficientData,
    #[n(1)]
    Ok,
    #[n(2)]
    Alarm,
}

/// An item of an alarm's history.
#[derive(Clone, Debug, PartialEq, Encode, Decode)]
pub(super) struct AlarmHistoryRecord {
    #[n(0)]
    pub alarm: AlarmKey,
    /// The number of the account's items before this one.
    #[n(1)]
    pub sequence: u64,
    #[n(2)]
    pub time: Millis,
    #[n(3)]
    pub kind: HistoryKind,
    #[n(4)]
    pub summary: String,
    /// The details as JSON.
    #[n(5)]
    pub data: String,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Encode, Decode)]
#[cbor(index_only)]
pub enum HistoryKind {
    #[n(0)]
    ConfigurationUpdate,
    #[n(1)]
    StateUpdate,
    #[n(2)]
    Action,
}

/// A state change that a webhook has not accepted yet.
#[derive(Clone, Debug, PartialEq, Encode, Decode)]
pub(super) struct NotificationRecord {
    /// The message ID, which is the same in every attempt.
    #[n(0)]
    pub id: String,
    #[n(1)]
    pub topic: String,
    #[n(2)]
    pub alarm: AlarmKey,
    #[n(3)]
    pub created: Millis,
    /// Orders the account's notifications.
    #[n(4)]
    pub sequence: u64,
    /// CloudWatch's message, from which each format is rendered.
    #[n(5)]
    pub message: String,
    /// Whether the history already reports a failed attempt.
    #[n(6)]
    pub has_failed: bool,
}

/// The counters of an account's alarm history and notifications.
#[derive(Clone, Debug, Default, PartialEq, Encode, Decode)]
pub(super) struct AlarmJournalRecord {
    /// The number of history items written so far.
    #[n(0)]
    pub history_count: u64,
    /// The number of notifications that await delivery.
    #[n(1)]
    pub waiting: usize,
}

/// The last minute for which all alarms were evaluated.
#[derive(Clone, Debug, PartialEq, Encode, Decode)]
pub(super) struct AlarmProgressRecord {
    #[n(0)]
    pub evaluated: Minute,
}

/// A dashboard without its body, so that lists are cheap.
#[derive(Clone, Debug, PartialEq, Encode, Decode)]
pub(super) struct DashboardRecord {
    #[n(0)]
    pub name: String,
    #[n(1)]
    pub modified: Millis,
    #[n(2)]
    pub body_bytes: usize,
    #[n(3)]
    pub tags: Vec<TagRecord>,
}

/// The body of a dashboard, exactly as it was sent.
#[derive(Clone, Debug, PartialEq, Encode, Decode)]
pub(super) struct DashboardBodyRecord {
    #[n(0)]
    pub body: String,
}

/// A custom metric. Its samples are stored like those of the server's own metrics.
#[derive(Clone, Debug, PartialEq, Encode, Decode)]
pub(super) struct CustomMetricRecord {
    #[cbor(n(0), with = "text")]
    pub account: AccountId,
    #[cbor(n(1), with = "text")]
    pub region: Region,
    #[n(2)]
    pub name: CustomName,
    /// A value of `StandardUnit`.
    #[n(3)]
    pub unit: String,
    /// The day of the last PutMetricData, since the epoch.
    #[n(4)]
    pub last_day: i64,
}

/// The number of an account's resources of one kind.
#[derive(Clone, Debug, PartialEq, Encode, Decode)]
pub(super) struct CloudWatchCountRecord {
    #[n(0)]
    pub count: usize,
}

records!(
    AlarmHistoryRecord,
    AlarmJournalRecord,
    AlarmProgressRecord,
    AlarmRecord,
    CloudWatchCountRecord,
    CustomMetricRecord,
    DashboardBodyRecord,
    DashboardRecord,
    NotificationRecord
);

#[cfg(test)]
mod tests;
