//! Delivers queued notifications, with one task for each webhook. A notification is deleted only
//! after the webhook has accepted it, so delivery is at least once, and in order. No lock is held
//! and the service is not kept open during a request.

use std::collections::BTreeSet;
use std::ops::ControlFlow;
use std::sync::{Arc, Mutex, Weak};
use std::time::Duration;

use strongroom_base::UnixMillis;
use strongroom_core::failure::{Failure, skip_damage};
use strongroom_core::runner::Backoff;
use strongroom_core::storage::records::Stored;
use strongroom_core::storage::scan;
use strongroom_core::threads::sharded::locked;
use strongroom_core::unsealed::{Core, DeliveryError};
use strongroom_store::{Cursor, Name, StoreError, Table};

use super::journal::Journal;
use super::{failed_topics, formats, repetition};
use crate::leadership::leading;
use crate::records::NotificationRecord;
use crate::resources::RESOURCES_LOCK;
use crate::tables;

/// The pause after the first failure. It doubles with each further one.
const PAUSE_MIN: Duration = Duration::from_secs(1);
const PAUSE_MAX: Duration = Duration::from_secs(60);
/// A notification of this age is given up.
const AGE_MAX: Duration = Duration::from_secs(24 * 3600);

/// The topics that have a task.
#[derive(Default)]
struct Tasks(Mutex<BTreeSet<String>>);

/// An entry of [`Tasks`], until it is dropped.
struct Task {
    tasks: Arc<Tasks>,
    topic: String,
}

impl Drop for Task {
    fn drop(&mut self) {
        locked(&self.tasks.0).remove(&self.topic);
    }
}

/// Starts a task for each webhook that has no task yet, and notifications to send or to repeat.
pub(crate) fn dispatch(core: &Arc<Core>) -> Result<(), Failure> {
    let has_any = |scope: &[&[u8]]| core.records.has_any(Table::AlarmNotifications, scope);
    let tasks = core.extensions.get::<Tasks>();
    let mut topics = core.settings.webhooks.topics().peekable();
    if topics.peek().is_none() {
        return Ok(());
    }
    let is_any_waiting = has_any(&[])?;
    for topic in topics {
        let is_waiting = is_any_waiting && has_any(&[topic.as_bytes()])?;
        if (is_waiting || repetition::is_due(core, topic))
            && locked(&tasks.0).insert(topic.to_owned())
        {
            let task = Task {
                tasks: Arc::clone(&tasks),
                topic: topic.to_owned(),
            };
            tokio::spawn(run(Arc::downgrade(core), task));
        }
    }
    Ok(())
}

/// Counts an attempt as failed if this server has no webhook for the topic. The notification stays
/// queued until it is too old, in case the configuration is repaired.
pub(crate) async fn fail_if_unconfigured(
    core: &Core,
    notification: &NotificationRecord,
) -> Result<(), Failure> {
    let NotificationRecord {
        topic, alarm, id, ..
    } = notification;
    if !core
        .settings
        .webhooks
        .serves(topic, alarm.account, &alarm.region)
    {
        let name = tables::notification(topic, &alarm.name, id);
        record_attempt(core, &name, notification, Err(DeliveryError::NotConfigured)).await?;
    }
    Ok(())
}

async fn run(service: Weak<Core>, task: Task) {
    match deliver_all(&service, &task.topic).await {
        Ok(()) => {}
        // The next leader continues.
        Err(failure) if failure.is_not_leader() || service.strong_count() == 0 => {}
        Err(failure) => {
            tracing::warn!(%failure, topic = task.topic, "alarm notifications are delayed");
            // The last notification may have been sent without being deleted, and will be repeated.
            tokio::time::sleep(PAUSE_MAX).await;
        }
    }
}

async fn deliver_all(service: &Weak<Core>, topic: &str) -> Result<(), Failure> {
    let queue = queue(&*leading(service)?, topic).await?;
    for name in queue {
        let mut backoff = Backoff::default();
        while attempt(service, &name).await? == Next::Retry {
            tokio::time::sleep(backoff.after_failure(PAUSE_MIN, PAUSE_MAX)).await;
        }
    }
    repetition::repeat_if_due(service, topic).await
}

/// Returns the names of a topic's notifications, oldest first.
async fn queue(core: &Core, topic: &str) -> Result<Vec<Name>, Failure> {
    let (scope, mut queue) = ([topic.as_bytes()], Vec::new());
    let read = |after: Option<&Cursor>, limit| {
        let page = core
            .records
            .list_readable(Table::AlarmNotifications, &scope, after, limit)?;
        Ok(page.without_versions())
    };
    let add = |it: NotificationRecord| {
        let name = tables::notification(topic, &it.alarm.name, &it.id);
        queue.push((it.sequence, name));
        ControlFlow::Continue(())
    };
    scan::each(None, read, add).await?;
    queue.sort_unstable();
    Ok(queue.into_iter().map(|(_, name)| name).collect())
}

/// What follows an attempt.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Next {
    Retry,
    Proceed,
}

async fn attempt(service: &Weak<Core>, name: &Name) -> Result<Next, Failure> {
    let core = leading(service)?;
    let stored = skip_damage(core.records.read::<NotificationRecord>(name))?;
    let Some(Stored { record, .. }) = stored.flatten() else {
        return Ok(Next::Proceed);
    };
    if is_old(&core, &record) {
        return record_attempt(&core, name, &record, Err(DeliveryError::Expired)).await;
    }
    let webhooks = Arc::clone(&core.settings.webhooks);
    if webhooks.is_pausing(&record.topic) {
        return Ok(Next::Retry);
    }
    drop(core);
    let result = webhooks.post(&formats::render(&record)).await;
    record_attempt(&*leading(service)?, name, &record, result).await
}

fn is_old(core: &Core, notification: &NotificationRecord) -> bool {
    UnixMillis::from(notification.created).plus(AGE_MAX) < core.env.clock.now()
}

/// Commits the result of an attempt. Only the first failure of a notification enters the history.
async fn record_attempt(
    core: &Core,
    name: &Name,
    sent: &NotificationRecord,
    result: Result<(), DeliveryError>,
) -> Result<Next, Failure> {
    failed_topics::record_delivery(core, sent, result);
    let (next, error) = match result {
        Ok(()) => (Next::Proceed, None),
        Err(error) if is_old(core, sent) || error.is_final() => {
            let (topic, alarm) = (&sent.topic, &sent.alarm.name);
            tracing::error!(topic, alarm, %error, "abandoned the delivery of an alarm notification");
            (
                Next::Proceed,
                Some(format!("{error} Delivery was abandoned.")),
            )
        }
        Err(_) if sent.has_failed => return Ok(Next::Retry),
        Err(error) => (
            Next::Retry,
            Some(format!("{error} Delivery will be retried.")),
        ),
    };
    let _lead = core.lead().ok_or(StoreError::NotLeader)?;
    let _guard = core.locks.write(RESOURCES_LOCK, &sent.alarm.account).await;
    let Some(stored) = core.records.read::<NotificationRecord>(name)? else {
        return Ok(Next::Proceed);
    };
    let journal = Journal::open(core, sent.alarm.account)?;
    let journal = match (next, error.as_deref()) {
        (Next::Retry, Some(error)) => journal.postpone(stored, error)?,
        (_, error) => journal.dequeue(&stored, error)?,
    };
    core.records
        .commit_scheduled(sent.alarm.account, journal.finish())
        .await?;
    Ok(next)
}
