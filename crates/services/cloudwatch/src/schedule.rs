//! Decides which alarm the leader evaluates next. Each account advances through the minutes by
//! itself, and the account that has used the least time goes first. An expensive or failing alarm
//! therefore delays only the alarms of its own account.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use strongroom_base::UnixMillis;
use strongroom_base::id::AccountId;
use strongroom_core::failure::{Cause, Failure, skip_damage};
use strongroom_core::nodes::NodeId;
use strongroom_core::storage::repository::Changes;
use strongroom_core::threads::aside::aside;
use strongroom_core::unsealed::Core;
use strongroom_core::usage::series::Minute;
use strongroom_store::{Cursor, StoreError, Table};

use super::alarms::evaluation::{self, Round};
use super::records::{AlarmKey, AlarmProgressRecord, AlarmRecord};
use super::tables;
use crate::tables::CloudWatchQueries;

/// The time that one account's alarms can take in a minute.
const TIME_PER_ACCOUNT_MAX: Duration = Duration::from_secs(20);
/// An account that falls further behind skips to the present.
const LAG_MINUTES_MAX: i64 = 15;
/// The most missed minutes that are evaluated after an outage. They follow the last evaluated
/// minute, because a server that is down collects no data.
const CATCH_UP_MINUTES: i64 = 5;
/// The most that a slow account holds the stored progress back, so that catching up covers the others.
const PROGRESS_LAG_MINUTES_MAX: i64 = 2;

/// How long the evaluation of an alarm for one minute is retried after its first attempt.
const RETRY_MINUTES_MAX: i64 = 5;

/// The name under which failed evaluations are reported.
pub(super) const SINGLE_ALARMS: &str = "single alarms";

/// The state of evaluation, for `/metrics`.
#[derive(Default)]
pub(super) struct Health {
    pub lag_minutes: AtomicU64,
    pub failures: AtomicU64,
}

/// The leader's progress through the alarms.
#[derive(Default)]
pub(super) struct Schedule {
    /// The latest minute that is due.
    due: Option<Minute>,
    /// The minutes of the last outage that are not evaluated.
    outage: Range<i64>,
    accounts: BTreeMap<AccountId, Progress>,
    /// The accounts that may have work, by the time they have used in this minute.
    ready: BTreeSet<(Duration, AccountId)>,
    missing_nodes: Vec<NodeId>,
    incomplete_since: Option<UnixMillis>,
    /// When evaluation resumed after the last outage.
    resumed: Option<UnixMillis>,
}

/// The progress of one account.
struct Progress {
    /// The last minute for which all its alarms were evaluated.
    done: Minute,
    /// The minute in progress, and the last alarm that was evaluated for it.
    current: Option<(Minute, Option<Cursor>)>,
    /// Alarms that are evaluated first, each for a minute, and the minute of the first attempt.
    urgent: BTreeMap<(Minute, AlarmKey), Minute>,
    /// The failed evaluations of each alarm. They become urgent in the next minute.
    failed: BTreeMap<AlarmKey, Vec<Retry>>,
    /// The first failure of this minute, and its alarm.
    first_failure: Option<String>,
    used: Duration,
}

/// A failed evaluation.
struct Retry {
    /// The minute to evaluate. After an outage, it lies long before the first attempt.
    end: Minute,
    first_attempt: Minute,
}

impl Schedule {
    /// Evaluates at most one alarm. Returns `false` if there is nothing to do now.
    pub(super) async fn step(&mut self, core: &Core) -> Result<bool, Failure> {
        let due = evaluation::due_minute(core);
        if self.due != Some(due) {
            self.begin_minute(core, due).await?;
        }
        self.observe_nodes(core);
        for key in evaluation::take_requested(core) {
            let progress = self.accounts.entry(key.account);
            let progress = progress.or_insert_with(|| Progress::after(due));
            self.ready.insert((progress.used, key.account));
            progress.urgent.insert((due, key), due);
        }
        let next = self.ready.pop_first();
        let Some((_, account)) = next.filter(|(used, _)| *used < TIME_PER_ACCOUNT_MAX) else {
            return Ok(false);
        };
        let Some(progress) = self.accounts.get_mut(&account) else {
            return Ok(true);
        };
        let latest = Round {
            end: due,
            includes_hourly: true,
            incomplete_since: self.incomplete_since,
            resumed: self.resumed,
        };
        let start = core.env.clock.monotonic();
        let has_more = progress.step(core, account, latest, &self.outage).await;
        progress.used += core.env.clock.monotonic().since(start);
        if !matches!(has_more, Ok(false)) {
            self.ready.insert((progress.used, account));
        }
        has_more.map(|_| true)
    }

    /// Stores the progress if it has changed. A server without alarms writes nothing.
    pub(super) async fn store(&self, core: &Core) -> Result<(), Failure> {
        let (Some(due), Some(slowest)) = (self.due, self.slowest()) else {
            return Ok(());
        };
        let evaluated = match slowest.0 < self.outage.end {
            true => slowest,
            false => slowest.max(Minute(due.0 - PROGRESS_LAG_MINUTES_MAX)),
        };
        let _lead = core.lead().ok_or(StoreError::NotLeader)?;
        let (name, record) = (tables::progress(), AlarmProgressRecord { evaluated });
        let stored = core.records.read_replaceable::<AlarmProgressRecord>(&name);
        let Some((expect, _)) =
            skip_damage(stored)?.filter(|(_, old)| old.as_ref() != Some(&record))
        else {
            return Ok(());
        };
        let changes = Changes::default().put(name, expect, &record);
        core.records.commit(changes).await
    }

    async fn begin_minute(&mut self, core: &Core, due: Minute) -> Result<(), Failure> {
        // Without the stored progress, only the minutes of an outage are missed.
        let stored = core
            .records
            .read::<AlarmProgressRecord>(&tables::progress());
        let stored = skip_damage(stored)?.flatten();
        let previous = self.due.or(stored.map(|stored| stored.record.evaluated));
        let before = Minute(due.0 - 1);
        let last = previous.filter(|last| *last <= due).unwrap_or(before);
        if previous != Some(last) {
            // The clock was set back.
            (self.accounts, self.outage) = Default::default();
        } else if due.0 > last.0 + CATCH_UP_MINUTES + 1 {
            self.outage = last.0 + CATCH_UP_MINUTES + 1..due.0;
        }
        if last < before {
            self.resumed = Some(core.env.clock.now());
        }
        let accounts = accounts_with_alarms(core).await?;
        self.accounts.retain(|id, _| accounts.contains(id));
        self.ready = accounts.iter().map(|id| (Duration::ZERO, *id)).collect();
        let mut failure = None;
        for id in accounts {
            let progress = self
                .accounts
                .entry(id)
                .or_insert_with(|| Progress::after(last));
            progress.used = Duration::ZERO;
            failure = failure.or(progress.first_failure.take());
            for (key, retries) in std::mem::take(&mut progress.failed) {
                for Retry { end, first_attempt } in retries {
                    progress.urgent.insert((end, key.clone()), first_attempt);
                }
            }
            (progress.urgent).retain(|_, first| due.0 - first.0 <= RETRY_MINUTES_MAX);
        }
        core.health.record_job(SINGLE_ALARMS, failure);
        let lag = self.slowest().map_or(0, |slowest| before.0 - slowest.0);
        let health = core.extensions.get::<Health>();
        (health.lag_minutes).store(u64::try_from(lag).unwrap_or(0), Ordering::Relaxed);
        self.due = Some(due);
        Ok(())
    }

    fn slowest(&self) -> Option<Minute> {
        self.accounts.values().map(|progress| progress.done).min()
    }

    fn observe_nodes(&mut self, core: &Core) {
        let missing = (core.nodes()).map_or_else(Vec::new, |nodes| nodes.missing_members());
        if missing.is_empty() {
            self.incomplete_since = None;
        } else if missing.iter().any(|id| !self.missing_nodes.contains(id)) {
            self.incomplete_since = Some(core.env.clock.now());
        }
        self.missing_nodes = missing;
    }
}

impl Progress {
    fn after(done: Minute) -> Self {
        Self {
            done,
            current: None,
            urgent: BTreeMap::new(),
            failed: BTreeMap::new(),
            first_failure: None,
            used: Duration::ZERO,
        }
    }

    /// Evaluates the account's next alarm. Returns `false` if all are up to date.
    async fn step(
        &mut self,
        core: &Core,
        account: AccountId,
        latest: Round,
        outage: &Range<i64>,
    ) -> Result<bool, Failure> {
        if let Some(((end, key), first_attempt)) = self.urgent.pop_first() {
            if let Some(alarm) = core.records.alarm(&key).transpose() {
                let (alarm, round) = (alarm.map(|it| it.record), Round { end, ..latest });
                self.evaluate(core, alarm, round, first_attempt).await?;
            }
            return Ok(true);
        }
        if self.done >= latest.end {
            return Ok(false);
        }
        let next = next_minute(self.done, latest.end, outage);
        let (end, after) = self.current.get_or_insert((next, None));
        let round = Round {
            end: *end,
            includes_hourly: self.done.hour() != end.hour(),
            ..latest
        };
        let scope = [account.as_str().as_bytes()];
        match core.records.read_next(Table::Alarms, &scope, after)? {
            Some(alarm) => self.evaluate(core, alarm, round, latest.end).await?,
            None => (self.done, self.current) = (round.end, None),
        }
        Ok(true)
    }

    /// Evaluates an alarm. If that fails, the alarm keeps its state, and the others continue.
    async fn evaluate(
        &mut self,
        core: &Core,
        alarm: Result<AlarmRecord, Failure>,
        round: Round,
        first_attempt: Minute,
    ) -> Result<(), Failure> {
        let retry = Retry {
            end: round.end,
            first_attempt,
        };
        // A failure can take a timeout, so each alarm gets only one in a minute.
        if let Ok(alarm) = &alarm
            && let Some(retries) = self.failed.get_mut(&alarm.key)
        {
            retries.push(retry);
            return Ok(());
        }
        let (key, result) = match alarm {
            Ok(alarm) => (
                Some(alarm.key.clone()),
                evaluation::evaluate(core, &alarm, round).await,
            ),
            Err(failure) => (None, Err(failure)),
        };
        let failure = match result {
            Err(failure) if !is_interruption(&failure) => failure,
            result => return result,
        };
        let health = core.extensions.get::<Health>();
        health.failures.fetch_add(1, Ordering::Relaxed);
        // One line for each account and minute is enough.
        if self.failed.is_empty() {
            let (alarm, cause) = (key.as_ref().map(AlarmKey::arn), failure.refusal().message);
            tracing::warn!(%failure, alarm, cause, "an alarm could not be evaluated");
            let alarm = alarm.unwrap_or_else(|| "an unreadable alarm".to_owned());
            self.first_failure = Some(format!("{alarm} cannot be evaluated: {failure}"));
        }
        self.failed.extend(key.map(|key| (key, vec![retry])));
        Ok(())
    }
}

/// Returns whether the service was closed or this node no longer leads.
pub(super) fn is_interruption(failure: &Failure) -> bool {
    failure.is_not_leader()
        || failure.is_restricted()
        || matches!(failure, Failure::Internal(Cause::Store(StoreError::Closed)))
}

/// Returns the minute that an account evaluates after `done`.
fn next_minute(done: Minute, due: Minute, outage: &Range<i64>) -> Minute {
    match done.0 + 1 {
        next if outage.contains(&next) => Minute(outage.end),
        next if next >= outage.end && due.0 - next > LAG_MINUTES_MAX => due,
        next => Minute(next),
    }
}

/// Reads one alarm of each account.
async fn accounts_with_alarms(core: &Core) -> Result<BTreeSet<AccountId>, Failure> {
    let (records, mut accounts, mut after) = (&core.records, BTreeSet::new(), None);
    while let Some(alarm) = records.read_next::<AlarmRecord>(Table::Alarms, &[], &mut after)? {
        if let Ok(AlarmRecord { key, .. }) = alarm {
            accounts.insert(key.account);
            after = Some(records.end_of(Table::Alarms, &[key.account.as_str().as_bytes()])?);
        }
        aside().await;
    }
    Ok(accounts)
}

#[cfg(test)]
mod tests;
