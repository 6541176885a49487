//! One commit that changes an account's alarms, with the history items and notifications that it
//! causes. The caller holds the account's resource lock from the first read until the commit.

use std::collections::BTreeSet;

use serde_json::{Value, json};
use strongroom_base::id::{AccountId, uuid};
use strongroom_core::failure::Failure;
use strongroom_core::storage::records::Stored;
use strongroom_core::storage::repository::Changes;
use strongroom_core::unsealed::Core;
use strongroom_core::usage::series::Minute;
use strongroom_store::{Expect, Table};

use super::messages;
use crate::records::{
    AlarmHistoryRecord, AlarmJournalRecord, AlarmKey, AlarmRecord, HistoryKind, NotificationRecord,
    StateRecord,
};
use crate::tables;

// The limits of CloudWatch API, AlarmHistoryItem.
const SUMMARY_LENGTH_MAX: usize = 255;
const DATA_BYTES_MAX: usize = 4095;
/// The most notifications of one alarm that wait for one webhook. A new one displaces the oldest.
const BACKLOG_MAX: usize = 32;
/// The most notifications of one account that wait. Further ones are discarded.
const WAITING_MAX: usize = 10_000;

/// The kinds of `ConfigurationUpdate`.
#[derive(Clone, Copy)]
pub(super) enum ConfigurationChange {
    Create,
    Update,
    Delete,
}

/// A commit in preparation.
pub(super) struct Journal<'k> {
    core: &'k Core,
    account: AccountId,
    counters: AlarmJournalRecord,
    expect: Expect,
    changes: Changes,
}

impl<'k> Journal<'k> {
    pub(super) fn open(core: &'k Core, account: AccountId) -> Result<Self, Failure> {
        let stored = (core.records).read::<AlarmJournalRecord>(&tables::journal(account))?;
        Ok(Self {
            core,
            account,
            expect: tables::expect(stored.as_ref()),
            counters: stored.map(|stored| stored.record).unwrap_or_default(),
            changes: Changes::default(),
        })
    }

    /// Returns the changes to commit.
    pub(super) fn finish(self) -> Changes {
        let name = tables::journal(self.account);
        self.changes.put(name, self.expect, &self.counters)
    }

    /// Stores an alarm.
    pub(super) fn put(mut self, expect: Expect, alarm: &AlarmRecord) -> Self {
        self.changes = self.changes.put(tables::alarm(&alarm.key), expect, alarm);
        self
    }

    /// Deletes an alarm. Its history and queued notifications remain.
    pub(super) fn delete(mut self, stored: &Stored<AlarmRecord>) -> Result<Self, Failure> {
        let name = tables::alarm(&stored.record.key);
        self.changes = self.changes.delete(name, stored.version);
        self.log_configuration(&stored.record, ConfigurationChange::Delete)
    }

    /// Records that an alarm was created, updated or deleted.
    pub(super) fn log_configuration(
        self,
        alarm: &AlarmRecord,
        change: ConfigurationChange,
    ) -> Result<Self, Failure> {
        let (kind, verb, member) = match change {
            ConfigurationChange::Create => ("Create", "created", "createdAlarm"),
            ConfigurationChange::Update => ("Update", "updated", "updatedAlarm"),
            ConfigurationChange::Delete => ("Delete", "deleted", "deletedAlarm"),
        };
        let mut definition = messages::to_json(&alarm.input()?);
        if let Value::Object(members) = &mut definition {
            members.insert("ActionsEnabled".into(), alarm.actions_enabled.into());
        }
        let data = json!({"version": "1.0", "type": kind, member: definition});
        let summary = format!("Alarm \"{}\" {verb}", alarm.key.name);
        self.log(
            &alarm.key,
            HistoryKind::ConfigurationUpdate,
            &summary,
            &data,
        )
    }

    /// Moves an alarm to another state, and queues that state's actions.
    pub(super) fn transition(
        mut self,
        stored: Stored<AlarmRecord>,
        state: StateRecord,
        as_of: Minute,
    ) -> Result<Self, Failure> {
        let (expect, mut alarm) = (Expect::At(stored.version), stored.record);
        let old = std::mem::replace(&mut alarm.state, state);
        alarm.as_of = as_of;
        let (from, to) = (old.value.name(), alarm.state.value.name());
        let data = json!({
            "version": "1.0",
            "oldState": {"stateValue": from, "stateReason": old.reason},
            "newState": messages::history_state(&alarm.state),
        });
        let summary = format!("Alarm updated from {from} to {to}");
        self = self.put(expect, &alarm);
        self = self.log(&alarm.key, HistoryKind::StateUpdate, &summary, &data)?;
        if !alarm.actions_enabled {
            return Ok(self);
        }
        let input = alarm.input()?;
        let message = messages::notification(&alarm, &input, old.value);
        let topics: BTreeSet<&str> = alarm.state.value.actions(&input).collect();
        for topic in topics {
            self = self
                .limit_backlog(&alarm, topic)?
                .enqueue(&alarm, topic, &message)?;
        }
        Ok(self)
    }

    /// Removes a notification from its queue. `error` is `None` if it was delivered.
    pub(super) fn dequeue(
        mut self,
        stored: &Stored<NotificationRecord>,
        error: Option<&str>,
    ) -> Result<Self, Failure> {
        let NotificationRecord {
            topic, alarm, id, ..
        } = &stored.record;
        let name = tables::notification(topic, &alarm.name, id);
        self.changes = self.changes.delete(name, stored.version);
        self.counters.waiting = self.counters.waiting.saturating_sub(1);
        self.log_action(&stored.record, error)
    }

    /// Records the first failure of a notification, which stays queued.
    pub(super) fn postpone(
        mut self,
        Stored {
            version,
            mut record,
        }: Stored<NotificationRecord>,
        error: &str,
    ) -> Result<Self, Failure> {
        record.has_failed = true;
        let name = tables::notification(&record.topic, &record.alarm.name, &record.id);
        self.changes = self.changes.put(name, Expect::At(version), &record);
        self.log_action(&record, Some(error))
    }

    fn enqueue(mut self, alarm: &AlarmRecord, topic: &str, message: &str) -> Result<Self, Failure> {
        let notification = NotificationRecord {
            id: uuid(&*self.core.env.random),
            topic: topic.to_owned(),
            alarm: alarm.key.clone(),
            created: alarm.state.since,
            sequence: self.counters.history_count,
            message: message.to_owned(),
            has_failed: false,
        };
        if self.counters.waiting >= WAITING_MAX {
            let error = format!("It was discarded, because the account has {WAITING_MAX} waiting.");
            return self.log_action(&notification, Some(&error));
        }
        let name = tables::notification(topic, &alarm.key.name, &notification.id);
        self.changes = self.changes.put(name, Expect::Absent, &notification);
        self.counters.waiting += 1;
        Ok(self)
    }

    fn limit_backlog(self, alarm: &AlarmRecord, topic: &str) -> Result<Self, Failure> {
        let (records, table) = (&self.core.records, Table::AlarmNotifications);
        let scope = [topic.as_bytes(), alarm.key.name.as_bytes()];
        let waiting =
            records.list_stored::<NotificationRecord>(table, &scope, None, BACKLOG_MAX)?;
        let oldest = waiting.records.iter().min_by_key(|it| it.record.sequence);
        match oldest.filter(|_| waiting.records.len() >= BACKLOG_MAX) {
            Some(oldest) => {
                let error =
                    format!("It was discarded, because {BACKLOG_MAX} newer ones are waiting.");
                self.dequeue(oldest, Some(&error))
            }
            None => Ok(self),
        }
    }

    fn log_action(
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
        self.log(&notification.alarm, HistoryKind::Action, &summary, &data)
    }

    fn log(
        mut self,
        alarm: &AlarmKey,
        kind: HistoryKind,
        summary: &str,
        data: &Value,
    ) -> Result<Self, Failure> {
        let data = Some(data.to_string()).filter(|data| data.len() <= DATA_BYTES_MAX);
        let item = AlarmHistoryRecord {
            alarm: alarm.clone(),
            sequence: self.counters.history_count,
            time: self.core.env.clock.now().into(),
            kind,
            summary: summary.chars().take(SUMMARY_LENGTH_MAX).collect(),
            data: data.unwrap_or_else(|| json!({"version": "1.0", "omitted": true}).to_string()),
        };
        let name = tables::history_item(&item);
        let replaced = self.core.records.read::<AlarmHistoryRecord>(&name)?;
        self.changes = self
            .changes
            .put(name, tables::expect(replaced.as_ref()), &item);
        self.counters.history_count += 1;
        Ok(self)
    }
}
