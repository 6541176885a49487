//! The leader's scheduled work for CloudWatch: it evaluates alarms each minute, starts deliveries,
//! and deletes expired records. Its progress is stored, so a restart or a new leader resumes it.

use std::sync::{Arc, Weak};
use std::time::Duration;

use strongroom_store::{Cursor, StoreError, Table};

use super::alarms::evaluation::{self, Round};
use super::alarms::{delivery, history};
use super::records::{AlarmProgressRecord, AlarmRecord, NotificationRecord};
use super::{custom, tables};
use crate::failure::{Cause, Failure};
use crate::kms::Kms;
use crate::storage::records::{Record, Stored};
use crate::storage::repository::Changes;
use crate::storage::scan::RECORDS_AT_ONCE;
use crate::threads::aside::aside;
use crate::usage::series::{self, Minute};

const TICK: Duration = Duration::from_millis(250);
const PAUSE_AFTER_FAILURE: Duration = Duration::from_secs(2);
/// The most missed minutes that are evaluated after an outage. They follow the last evaluated
/// minute, because a server that is down collects no data.
const CATCH_UP_MINUTES_MAX: usize = 3;
/// The records of each table that are checked for expiry each minute. They fit one commit.
const SWEPT_PER_MINUTE: usize = 250;

/// Runs the schedule until the service is closed.
pub(crate) async fn run(service: Weak<Kms>) {
    let mut schedule = Schedule::default();
    while service.strong_count() > 0 {
        let pause = match schedule.tick(&service).await {
            Ok(()) | Err(Failure::Internal(Cause::Store(StoreError::Closed))) => TICK,
            Err(failure) if failure.is_not_leader() => TICK,
            Err(failure) => {
                tracing::warn!(%failure, "the evaluation of alarms is delayed");
                PAUSE_AFTER_FAILURE
            }
        };
        tokio::time::sleep(pause).await;
    }
}

/// Starts the delivery of waiting notifications. This is separate from [`run`], so that a long
/// round does not delay them.
pub(crate) fn dispatch(kms: &Arc<Kms>) -> Result<(), Failure> {
    match kms.lead() {
        Some(_lead) => delivery::dispatch(kms),
        None => Ok(()),
    }
}

/// Evaluates all alarms as if the present minute had ended, for the clock of a development server.
pub(crate) async fn evaluate_early(kms: &Kms) -> Result<(), Failure> {
    series::note_expiries(kms, &kms.measurements);
    let round = Round {
        end: Minute(Minute::of(kms.env.clock.now()).0.saturating_add(1)),
        includes_hourly: true,
    };
    let mut after = None;
    loop {
        evaluate_page(kms, round, &mut after).await?;
        if after.is_none() {
            return Ok(());
        }
    }
}

/// The progress of this server.
#[derive(Default)]
struct Schedule {
    evaluated: Option<Minute>,
    /// Where the search for expired records continues in each table.
    history: Option<Cursor>,
    metrics: Option<Cursor>,
    notifications: Option<Cursor>,
}

impl Schedule {
    async fn tick(&mut self, service: &Weak<Kms>) -> Result<(), Failure> {
        let due = evaluate_requested(&*delivery::leading(service)?).await?;
        if self.evaluated == Some(due) {
            return Ok(());
        }
        evaluate_until(service, due).await?;
        self.evaluated = Some(due);
        self.sweep(&*delivery::leading(service)?).await
    }

    async fn sweep(&mut self, kms: &Kms) -> Result<(), Failure> {
        for stored in next_page(kms, Table::AlarmNotifications, &mut self.notifications)? {
            let notification: NotificationRecord = stored.record;
            delivery::fail_if_unconfigured(kms, &notification).await?;
        }
        let _lead = kms.lead().ok_or(StoreError::NotLeader)?;
        let items = next_page(kms, Table::AlarmHistory, &mut self.history)?;
        history::expire(kms, items).await?;
        for stored in next_page(kms, Table::CustomMetrics, &mut self.metrics)? {
            custom::expire(kms, stored).await?;
        }
        Ok(())
    }
}

fn next_page<R: Record>(
    kms: &Kms,
    table: Table,
    after: &mut Option<Cursor>,
) -> Result<Vec<Stored<R>>, Failure> {
    let page = (kms.records).list_stored(table, &[], after.take().as_ref(), SWEPT_PER_MINUTE)?;
    *after = page.next;
    Ok(page.records)
}

/// Evaluates the alarms that were just created or updated, and returns the minute that is due.
async fn evaluate_requested(kms: &Kms) -> Result<Minute, Failure> {
    let requested = evaluation::take_requested(kms);
    let round = Round {
        end: evaluation::due_minute(kms),
        includes_hourly: true,
    };
    for key in requested {
        if let Some(stored) = kms.records.alarm(&key)? {
            evaluate(kms, &stored.record, round).await?;
        }
    }
    Ok(round.end)
}

/// Evaluates all alarms for the first missed minutes, if any, and then for `due`.
async fn evaluate_until(service: &Weak<Kms>, due: Minute) -> Result<(), Failure> {
    let mut done = progress(&*delivery::leading(service)?)?.map(|it| it.record.evaluated);
    if done == Some(due) {
        return Ok(());
    }
    let first = done.map_or(due.0, |done| done.0.saturating_add(1));
    let missed = (first..due.0).take(CATCH_UP_MINUTES_MAX).map(Minute);
    for end in missed.chain([due]) {
        let includes_hourly = done.is_none_or(|done| done.hour() != end.hour());
        let round = Round {
            end,
            includes_hourly,
        };
        let (mut after, mut count) = (None, 0);
        loop {
            count += evaluate_page(&*delivery::leading(service)?, round, &mut after).await?;
            if after.is_none() {
                break;
            }
        }
        // A server without alarms writes nothing.
        if count > 0 {
            store_progress(&*delivery::leading(service)?, end).await?;
        }
        done = Some(end);
    }
    Ok(())
}

/// Evaluates the alarms that follow `after`, advances it, and returns their number.
async fn evaluate_page(
    kms: &Kms,
    round: Round,
    after: &mut Option<Cursor>,
) -> Result<usize, Failure> {
    aside().await;
    let page = (kms.records).list(Table::Alarms, &[], after.as_ref(), RECORDS_AT_ONCE)?;
    for alarm in &page.records {
        evaluate(kms, alarm, round).await?;
    }
    *after = page.next;
    Ok(page.records.len())
}

/// Evaluates an alarm. A damaged definition or metric is reported, and does not stop the others.
async fn evaluate(kms: &Kms, alarm: &AlarmRecord, round: Round) -> Result<(), Failure> {
    match evaluation::evaluate(kms, alarm, round).await {
        Err(failure @ Failure::Internal(Cause::Unreadable | Cause::Store(StoreError::Damaged))) => {
            tracing::error!(%failure, alarm = alarm.key.arn(), "an alarm cannot be evaluated");
            Ok(())
        }
        result => result,
    }
}

fn progress(kms: &Kms) -> Result<Option<Stored<AlarmProgressRecord>>, Failure> {
    kms.records.read(&tables::progress())
}

async fn store_progress(kms: &Kms, evaluated: Minute) -> Result<(), Failure> {
    let _lead = kms.lead().ok_or(StoreError::NotLeader)?;
    let expect = tables::expect(progress(kms)?.as_ref());
    let record = AlarmProgressRecord { evaluated };
    let changes = Changes::default().put(tables::progress(), expect, &record);
    kms.records.commit(changes).await
}

#[cfg(test)]
mod tests;
