//! The leader's background work for CloudWatch: it evaluates alarms, starts deliveries, and deletes
//! expired records.

use std::sync::atomic::Ordering;
use std::sync::{Arc, Weak};
use std::time::Duration;

use strongroom_core::failure::{Failure, skip_damage};
use strongroom_core::runner::{Next, Routine, release};
use strongroom_core::storage::records::{Record, Stored};
use strongroom_core::threads::aside::aside;
use strongroom_core::unsealed::Core;
use strongroom_core::usage::series::{self, Minute};
use strongroom_store::{Cursor, StoreError, Table};

use super::alarms::evaluation::{self, Round};
use super::alarms::{delivery, history};
use super::custom;
use super::leadership::leading;
use super::records::{AlarmRecord, NotificationRecord};
use super::schedule::{Health, SINGLE_ALARMS, Schedule, is_interruption};

const TICK: Duration = Duration::from_millis(250);
const PAUSE_AFTER_FAILURE: Duration = Duration::from_secs(2);
/// The most steps of the schedule before its progress is stored.
const STEPS_PER_TICK_MAX: usize = 1000;
const SWEEP_INTERVAL: Duration = Duration::from_secs(5);
/// The records of each table that one sweep checks for expiry. They fit one commit.
const SWEPT_AT_ONCE: usize = 250;

/// Starts the delivery of waiting notifications. This is separate from the evaluation, so that a
/// long round does not delay them.
pub(crate) fn dispatch(core: &Arc<Core>) -> Result<(), Failure> {
    match core.lead() {
        Some(_lead) => delivery::dispatch(core),
        None => Ok(()),
    }
}

/// Returns how far the slowest account's alarms lag behind, and how many evaluations have failed.
pub fn health(core: &Core) -> (Duration, u64) {
    let health = core.extensions.get::<Health>();
    let lag = Duration::from_secs(60 * health.lag_minutes.load(Ordering::Relaxed));
    (lag, health.failures.load(Ordering::Relaxed))
}

/// Evaluates all alarms as if the present minute had ended, for the clock of a development server.
pub async fn evaluate_early(core: &Core) -> Result<(), Failure> {
    series::note_expiries(core, &core.measurements);
    let round = Round {
        end: Minute(Minute::of(core.env.clock.now()).0.saturating_add(1)),
        includes_hourly: true,
        incomplete_since: None,
        resumed: None,
    };
    let mut after = None;
    while let Some(alarm) =
        (core.records).read_next::<AlarmRecord>(Table::Alarms, &[], &mut after)?
    {
        if let Some(alarm) = skip_damage(alarm)? {
            skip_damage(evaluation::evaluate(core, &alarm, round).await)?;
        }
    }
    Ok(())
}

/// Evaluates alarms.
#[derive(Default)]
pub(crate) struct Evaluation(Schedule);

impl Routine for Evaluation {
    async fn round(&mut self, core: Arc<Core>) -> Next {
        let service = release(core);
        let result = tick(&service, &mut self.0).await;
        if let Some(core) = service.upgrade() {
            core.record_job("the states of alarms", result.as_ref().err());
        }
        let pause = match result {
            Ok(pause) => pause,
            Err(failure) if is_interruption(&failure) => {
                // The next leader resumes from the stored progress.
                self.0 = Schedule::default();
                if let Some(core) = service.upgrade() {
                    (core.extensions.get::<Health>().lag_minutes).store(0, Ordering::Relaxed);
                    core.record_job(SINGLE_ALARMS, None);
                }
                TICK
            }
            Err(failure) => {
                tracing::warn!(%failure, "the evaluation of alarms is delayed");
                PAUSE_AFTER_FAILURE
            }
        };
        Next::After(pause)
    }
}

/// Evaluates the alarms that are due, and returns the pause before the next tick.
async fn tick(service: &Weak<Core>, schedule: &mut Schedule) -> Result<Duration, Failure> {
    let mut steps = 0;
    while steps < STEPS_PER_TICK_MAX && schedule.step(&*leading(service)?).await? {
        steps += 1;
        aside().await;
    }
    if steps > 0 {
        schedule.store(&*leading(service)?).await?;
    }
    Ok(if steps < STEPS_PER_TICK_MAX {
        TICK
    } else {
        Duration::ZERO
    })
}

/// Where the search for expired records continues in each table.
#[derive(Default)]
pub(crate) struct Sweep {
    history: Option<Cursor>,
    metrics: Option<Cursor>,
    notifications: Option<Cursor>,
}

impl Routine for Sweep {
    const FIRST_PAUSE: Duration = SWEEP_INTERVAL;

    async fn round(&mut self, core: Arc<Core>) -> Next {
        let result = match leading(&Arc::downgrade(&core)) {
            Ok(core) => self.step(&core).await,
            Err(error) => Err(error.into()),
        };
        core.record_job("expired CloudWatch records", result.as_ref().err());
        if let Err(failure) = result
            && !is_interruption(&failure)
        {
            tracing::warn!(%failure, "the deletion of expired CloudWatch records is delayed");
        }
        Next::After(SWEEP_INTERVAL)
    }
}

impl Sweep {
    async fn step(&mut self, core: &Core) -> Result<(), Failure> {
        for stored in next_page(core, Table::AlarmNotifications, &mut self.notifications)? {
            let notification: NotificationRecord = stored.record;
            skip_damage(delivery::fail_if_unconfigured(core, &notification).await)?;
        }
        let _lead = core.lead().ok_or(StoreError::NotLeader)?;
        let items = next_page(core, Table::AlarmHistory, &mut self.history)?;
        history::expire(core, items).await?;
        for stored in next_page(core, Table::CustomMetrics, &mut self.metrics)? {
            skip_damage(custom::expire(core, stored).await)?;
        }
        Ok(())
    }
}

fn next_page<R: Record>(
    core: &Core,
    table: Table,
    after: &mut Option<Cursor>,
) -> Result<Vec<Stored<R>>, Failure> {
    let page = core
        .records
        .list_readable(table, &[], after.take().as_ref(), SWEPT_AT_ONCE)?;
    *after = page.next;
    Ok(page.records)
}

#[cfg(test)]
mod tests;
