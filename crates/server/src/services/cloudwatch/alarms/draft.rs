//! A change to one alarm, with the history items and notifications that it causes. The caller holds
//! the account's resource lock from reading the alarm until the commit.

use std::collections::BTreeSet;

use serde_json::{Value, json};
use strongroom_base::id::uuid;
use strongroom_store::{Expect, Table};

use super::messages;
use crate::failure::Failure;
use crate::kms::Kms;
use crate::services::cloudwatch::records::{
    AlarmHistoryRecord, AlarmRecord, HistoryKind, NotificationRecord, StateRecord,
};
use crate::services::cloudwatch::tables;
use crate::storage::records::Stored;
use crate::storage::repository::Changes;
use crate::usage::series::Minute;

// The limits of CloudWatch API, AlarmHistoryItem.
const SUMMARY_LENGTH_MAX: usize = 255;
const DATA_BYTES_MAX: usize = 4095;
/// The most notifications of one alarm that wait for one webhook. A new one displaces the oldest.
const BACKLOG_MAX: usize = 32;

/// An alarm that is being changed.
pub(super) struct Draft<'k> {
    kms: &'k Kms,
    pub record: AlarmRecord,
    expect: Expect,
    changes: Changes,
}

impl<'k> Draft<'k> {
    /// Starts a new alarm.
    pub(super) fn create(kms: &'k Kms, record: AlarmRecord) -> Self {
        Self {
            kms,
            record,
            expect: Expect::Absent,
            changes: Changes::default(),
        }
    }

    /// Starts to change an existing alarm, as part of `changes`.
    pub(super) fn update(kms: &'k Kms, changes: Changes, stored: Stored<AlarmRecord>) -> Self {
        Self {
            kms,
            record: stored.record,
            expect: Expect::At(stored.version),
            changes,
        }
    }

    /// Records that the alarm was created, updated or deleted.
    pub(super) fn log_configuration(self, change: ConfigurationChange) -> Result<Self, Failure> {
        let (kind, verb, member) = match change {
            ConfigurationChange::Create => ("Create", "created", "createdAlarm"),
            ConfigurationChange::Update => ("Update", "updated", "updatedAlarm"),
            ConfigurationChange::Delete => ("Delete", "deleted", "deletedAlarm"),
        };
        let mut alarm = messages::to_json(&self.record.input()?);
        if let Value::Object(members) = &mut alarm {
            members.insert("ActionsEnabled".into(), self.record.actions_enabled.into());
        }
        let data = json!({"version": "1.0", "type": kind, member: alarm});
        let summary = format!("Alarm \"{}\" {verb}", self.record.key.name);
        self.log(HistoryKind::ConfigurationUpdate, &summary, &data)
    }

    /// Records the outcome of an action. `error` is `None` on success.
    pub(super) fn log_action(
        self,
        notification: &NotificationRecord,
        error: Option<&str>,
    ) -> Result<Self, Failure> {
        let NotificationRecord { id, topic, .. } = notification;
        let (state, summary) = match error {
            None => ("Succeeded", format!("Successfully executed action {topic}")),
            Some(error) => (
                "Failed",
                format!("Failed to execute action {topic}. {error}"),
            ),
        };
        let data = json!({
            "actionState": state,
            "stateUpdateTimestamp": notification.created.0,
            "notificationResource": topic,
            "messageId": id,
            "error": error,
        });
        self.log(HistoryKind::Action, &summary, &data)
    }

    /// Moves the alarm to another state, and queues that state's actions.
    pub(super) fn transition(mut self, state: StateRecord, as_of: Minute) -> Result<Self, Failure> {
        let old = std::mem::replace(&mut self.record.state, state);
        self.record.as_of = as_of;
        let new = &self.record.state;
        let summary = format!(
            "Alarm updated from {} to {}",
            old.value.name(),
            new.value.name()
        );
        let data = json!({
            "version": "1.0",
            "oldState": {"stateValue": old.value.name(), "stateReason": old.reason},
            "newState": messages::history_state(new),
        });
        self = self.log(HistoryKind::StateUpdate, &summary, &data)?;
        if !self.record.actions_enabled {
            return Ok(self);
        }
        let input = self.record.input()?;
        let message = messages::notification(&self.record, &input, old.value);
        let topics: BTreeSet<&str> = self.record.state.value.actions(&input).collect();
        for topic in topics {
            self = self.limit_backlog(topic)?.enqueue(topic, &message);
        }
        Ok(self)
    }

    /// Returns the changes that store the alarm.
    pub(super) fn save(self) -> Changes {
        let name = tables::alarm(&self.record.key);
        self.changes.put(name, self.expect, &self.record)
    }

    /// Returns the changes that delete the alarm. Its history and queued notifications remain.
    pub(super) fn delete(self) -> Changes {
        match self.expect {
            Expect::At(version) => self
                .changes
                .delete(tables::alarm(&self.record.key), version),
            Expect::Absent => self.changes,
        }
    }

    fn log(mut self, kind: HistoryKind, summary: &str, data: &Value) -> Result<Self, Failure> {
        let data = Some(data.to_string()).filter(|data| data.len() <= DATA_BYTES_MAX);
        let item = AlarmHistoryRecord {
            alarm: self.record.key.clone(),
            alarm_id: self.record.id.clone(),
            sequence: self.record.history_count,
            time: self.kms.env.clock.now().into(),
            kind,
            summary: summary.chars().take(SUMMARY_LENGTH_MAX).collect(),
            data: data.unwrap_or_else(|| json!({"version": "1.0", "omitted": true}).to_string()),
        };
        let name = tables::history_item(&item);
        let replaced = self.kms.records.read::<AlarmHistoryRecord>(&name)?;
        self.changes = self
            .changes
            .put(name, tables::expect(replaced.as_ref()), &item);
        self.record.history_count += 1;
        Ok(self)
    }

    fn enqueue(mut self, topic: &str, message: &str) -> Self {
        let notification = NotificationRecord {
            id: uuid(&*self.kms.env.random),
            topic: topic.to_owned(),
            alarm: self.record.key.clone(),
            alarm_id: self.record.id.clone(),
            created: self.record.state.since,
            sequence: self.record.history_count,
            message: message.to_owned(),
            has_failed: false,
        };
        let name = tables::notification(topic, &self.record.key.name, &notification.id);
        self.changes = self.changes.put(name, Expect::Absent, &notification);
        self
    }

    fn limit_backlog(mut self, topic: &str) -> Result<Self, Failure> {
        let (records, table) = (&self.kms.records, Table::AlarmNotifications);
        let scope = [topic.as_bytes(), self.record.key.name.as_bytes()];
        let waiting =
            records.list_stored::<NotificationRecord>(table, &scope, None, BACKLOG_MAX)?;
        let is_full = waiting.records.len() >= BACKLOG_MAX;
        let waiting = waiting.records.into_iter();
        let oldest = waiting.min_by_key(|it| (it.record.created, it.record.sequence));
        let Some(Stored { version, record }) = oldest.filter(|_| is_full) else {
            return Ok(self);
        };
        let name = tables::notification(topic, &record.alarm.name, &record.id);
        self.changes = self.changes.delete(name, version);
        let error =
            format!("It was discarded, because {BACKLOG_MAX} newer notifications are waiting.");
        self.log_action(&record, Some(&error))
    }
}

/// The kinds of `ConfigurationUpdate`.
#[derive(Clone, Copy)]
pub(super) enum ConfigurationChange {
    Create,
    Update,
    Delete,
}
