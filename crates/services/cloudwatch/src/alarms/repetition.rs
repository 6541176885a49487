//! Repeats the states of alarms to a webhook that forgets its alerts when it restarts. The webhook's
//! one task does that, so a repetition never overtakes the notification of a later state.

use std::collections::BTreeMap;
use std::ops::ControlFlow;
use std::sync::{Arc, Mutex, Weak};

use strongroom_base::id::uuid;
use strongroom_base::{Instant, UnixMillis};
use strongroom_core::failure::{Failure, skip_damage};
use strongroom_core::storage::scan;
use strongroom_core::threads::sharded::locked;
use strongroom_core::unsealed::{Core, END_REPETITION_TIME, Notification, REPETITION_INTERVAL};
use strongroom_store::{Cursor, Table};

use super::{formats, messages};
use crate::leadership::leading;
use crate::records::{AlarmKey, AlarmRecord, AlarmState, NotificationRecord};
use crate::tables::CloudWatchQueries;

/// When the last round for each topic began.
#[derive(Default)]
struct Rounds(Mutex<BTreeMap<String, Instant>>);

pub(super) fn is_due(core: &Core, topic: &str) -> bool {
    if core.settings.webhooks.repeating(topic).is_none() {
        return false;
    }
    let (now, rounds) = (core.env.clock.monotonic(), core.extensions.get::<Rounds>());
    let last = *locked(&rounds.0).entry(topic.to_owned()).or_insert(now);
    now.since(last) >= REPETITION_INTERVAL
}

/// A failed round is not retried, because the next one follows.
pub(super) async fn repeat_if_due(service: &Weak<Core>, topic: &str) -> Result<(), Failure> {
    let alarms = begin_round(&*leading(service)?, topic).await?;
    for key in alarms {
        let core = leading(service)?;
        let alarm = skip_damage(core.records.alarm(&key))?.flatten();
        let Some(notification) = alarm.and_then(|it| repetition(&core, &it.record, topic)) else {
            continue;
        };
        let webhooks = Arc::clone(&core.settings.webhooks);
        drop(core);
        let result = webhooks.post(&notification).await;
        if result.is_err_and(|error| !error.is_final()) {
            break;
        }
    }
    Ok(())
}

/// Returns the alarms to repeat, or none if no round is due.
async fn begin_round(core: &Core, topic: &str) -> Result<Vec<AlarmKey>, Failure> {
    let (webhooks, mut keys) = (&core.settings.webhooks, Vec::new());
    let Some((account, region)) = webhooks.repeating(topic).filter(|_| is_due(core, topic)) else {
        return Ok(keys);
    };
    let rounds = core.extensions.get::<Rounds>();
    locked(&rounds.0).insert(topic.to_owned(), core.env.clock.monotonic());
    let scope = [account.as_str().as_bytes(), region.as_str().as_bytes()];
    let read = |after: Option<&Cursor>, limit| {
        let page = core
            .records
            .list_readable(Table::Alarms, &scope, after, limit)?;
        Ok(page.without_versions())
    };
    let add = |alarm: AlarmRecord| {
        if repetition(core, &alarm, topic).is_some() {
            keys.push(alarm.key);
        }
        ControlFlow::Continue(())
    };
    scan::each(None, read, add).await?;
    Ok(keys)
}

/// Returns the notification of the alarm's state, if it goes to `topic` and is open or recent.
fn repetition(core: &Core, alarm: &AlarmRecord, topic: &str) -> Option<Notification> {
    let (state, since) = (alarm.state.value, alarm.state.since);
    let age = core.env.clock.now().since(UnixMillis::from(since));
    if !alarm.actions_enabled || state == AlarmState::Ok && age >= END_REPETITION_TIME {
        return None;
    }
    // The evaluation reports a definition that cannot be read.
    let input = alarm.input().ok()?;
    state.actions(&input).find(|action| *action == topic)?;
    Some(formats::render(&NotificationRecord {
        id: uuid(&*core.env.random),
        topic: topic.to_owned(),
        alarm: alarm.key.clone(),
        created: since,
        sequence: 0,
        message: messages::notification(alarm, &input, state),
        has_failed: false,
    }))
}
