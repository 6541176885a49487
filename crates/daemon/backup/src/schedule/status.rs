//! The state of scheduled backups: which was the last, whether the next is due, and what operators
//! are told.
//!
//! The last backup is a record in the store, so the schedule outlasts a restart, and all nodes of a
//! cluster agree on it.

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, OnceLock, PoisonError};
use std::time::Duration;

use minicbor::{Decode, Encode};
use serde::{Deserialize, Serialize};
use strongroom_aws::time::iso8601;
use strongroom_base::history::HistoryId;
use strongroom_base::{Instant, UnixMillis};
use strongroom_core::failure::Failure;
use strongroom_core::restriction::Activity;
use strongroom_core::state::Clocks;
use strongroom_core::storage::records::{Millis, Stored, records};
use strongroom_core::storage::repository::Changes;
use strongroom_core::unsealed::Core;
use strongroom_health::{Condition, Finding};
use strongroom_store::{Name, Table};
use tokio::sync::{mpsc, oneshot};

use crate::Backups;
use crate::history::own_history;

/// A backup is overdue when it is late by its interval, or by this much.
const LATENESS_MAX: Duration = Duration::from_secs(60 * 60);
/// How long a backup may take after a start, an election or a jump of the clock made it late.
const PATIENCE: Duration = Duration::from_secs(30);
/// The longest wait for a backup that is due.
const CATCH_UP_TIME_MAX: Duration = Duration::from_secs(60);
/// How long a stop waits for the removal of an old backup, because the target may hang.
const REMOVAL_TIME_MAX: Duration = Duration::from_secs(3);

/// Scheduled backups, as `strongroom status` shows them.
#[derive(Serialize, Deserialize)]
pub struct BackupStatus {
    /// The folder or bucket that this server writes to.
    pub target: String,
    /// The time between two backups.
    pub interval_seconds: u64,
    /// The last verified backup; absent before the first.
    pub last: Option<LastBackup>,
    /// When this server last read the target back, in ISO 8601.
    pub checked: Option<String>,
    /// The latest time that the target could then restore, if any.
    pub restorable_until: Option<String>,
    /// Whether one disk has both the data folder and the target.
    #[serde(default)]
    pub shares_disk: bool,
}

/// The last verified backup.
#[derive(Serialize, Deserialize)]
pub struct LastBackup {
    /// When it was made, in ISO 8601.
    pub time: String,
    /// The name of its file or object.
    pub name: String,
    /// The folder or bucket that holds it.
    pub target: String,
    /// The node that made it; absent on a single server.
    pub node: Option<String>,
}

/// The last verified backup.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub(crate) struct BackupRecord {
    /// Counts the backups.
    #[n(0)]
    pub(crate) number: u64,
    #[n(1)]
    pub(crate) name: String,
    #[n(2)]
    pub(crate) target: String,
    #[n(3)]
    pub(crate) node: Option<String>,
    #[n(4)]
    pub(crate) system_time: Millis,
    #[n(5)]
    pub(crate) domain_time: Millis,
    /// Set if the store had damaged records, which the backup has too.
    #[n(6)]
    pub(crate) has_damage: Option<bool>,
    /// Set if the server had a journal.
    #[n(7)]
    pub(crate) has_journal: Option<bool>,
}

records!(BackupRecord);

/// The schedule of a server, if it has one, and how it is going.
#[derive(Default)]
pub(crate) struct Rounds {
    plan: OnceLock<Arc<Plan>>,
    progress: Mutex<Progress>,
    /// Locked from the removal of an old backup until its audit record is written.
    removal: tokio::sync::Mutex<()>,
    is_stopping: AtomicBool,
}

/// When and where backups are made.
pub(crate) struct Plan {
    pub(crate) interval: Duration,
    pub(crate) target: String,
    /// Asks for a round at once. The sender that it carries is dropped when the round has ended.
    pub(crate) rounds: mpsc::Sender<oneshot::Sender<()>>,
}

#[derive(Clone, Default)]
struct Progress {
    /// Why the last round failed.
    failure: Option<Finding>,
    /// While a backup is due: the number of the last one, and since when the next has been due.
    waiting: Option<(u64, Instant)>,
}

impl Backups {
    /// Waits for the backup that is due now, if any. Its failure is a health condition.
    pub async fn wait_for_due_backup(&self) {
        let Some(plan) = self.rounds.plan.get() else {
            return;
        };
        let (sender, ended) = oneshot::channel();
        let round = async {
            if plan.rounds.send(sender).await.is_ok() {
                let _dropped = ended.await;
            }
        };
        let _late = tokio::time::timeout(CATCH_UP_TIME_MAX, round).await;
    }

    /// Waits for the removal of an old backup that is under way, and allows no other.
    pub async fn stop_removals(&self) {
        self.rounds.is_stopping.store(true, Ordering::SeqCst);
        let _late = tokio::time::timeout(REMOVAL_TIME_MAX, self.rounds.removal.lock()).await;
    }

    /// Returns the problems of scheduled backups. A server without a schedule has none.
    pub(crate) fn schedule_health(&self) -> Vec<Finding> {
        let (Some(plan), Some(core)) = (self.rounds.plan.get(), self.core()) else {
            return Vec::new();
        };
        let Progress { failure, waiting } = self.rounds.progress().clone();
        let failure = failure.filter(|_| core.lead().is_some());
        let now = self.site.env.clock.monotonic();
        let has_waited = waiting.is_some_and(|(_, since)| now.since(since) >= PATIENCE);
        // A node without a lease may not know of the last backup.
        let is_stalled = (failure.is_some() || has_waited) && core.is_current();
        let overdue = is_stalled.then(|| plan.overdue(&core)).flatten();
        failure.into_iter().chain(overdue).collect()
    }

    /// Returns `None` without a schedule, and while the records cannot be read.
    pub fn backup_status(&self) -> Option<BackupStatus> {
        let plan = self.rounds.plan.get()?;
        let last = BackupRecord::read_own(&*self.core()?).ok()?;
        let restorable = self.restorable();
        Some(BackupStatus {
            checked: restorable.map(|found| iso8601(found.checked)),
            restorable_until: restorable.and_then(|found| found.until).map(iso8601),
            shares_disk: self.report().shares_disk,
            target: plan.target.clone(),
            interval_seconds: plan.interval.as_secs(),
            last: last.map(|Stored { record, .. }| LastBackup {
                time: iso8601(record.system_time.into()),
                name: record.name,
                target: record.target,
                node: record.node,
            }),
        })
    }

    /// Returns the name of the last backup, if this server stored it in its present target. Another node
    /// may have a folder of its own.
    pub(crate) fn last_backup_here(&self) -> Option<String> {
        let (target, core) = (&self.schedule.as_ref()?.target, self.last_core()?);
        let last = BackupRecord::read_own(&core).ok()??.record;
        (last.target == target.to_string() && last.node.as_deref() == super::node_name(&core))
            .then_some(last.name)
    }

    /// Returns when the last backup was made, which is the epoch before the first. Returns `None`
    /// as [`Self::backup_status`] does.
    pub fn last_backup_time(&self) -> Option<UnixMillis> {
        self.rounds.plan.get()?;
        let last = BackupRecord::read_own(&*self.core()?).ok()?;
        Some(last.map_or(UnixMillis(0), |last| last.record.system_time.into()))
    }
}

impl Rounds {
    /// Returns the plan in force, which is `plan` unless there was one before.
    pub(crate) fn adopt(&self, plan: Plan) -> Arc<Plan> {
        Arc::clone(self.plan.get_or_init(|| Arc::new(plan)))
    }

    /// Notes that a backup after the one numbered `last` is due, or that none is.
    pub(crate) fn set_waiting(&self, last: Option<u64>, now: Instant) {
        let mut progress = self.progress();
        if progress.waiting.map(|(number, _)| number) != last {
            progress.waiting = last.map(|number| (number, now));
        }
    }

    /// Notes the outcome of a round, and returns whether it differs from that of the last one.
    pub(crate) fn set_failure(&self, failure: Option<&Finding>) -> bool {
        let before = std::mem::replace(&mut self.progress().failure, failure.cloned());
        before.as_ref() != failure
    }

    /// Delays a stop until the result is dropped. Returns `None` if the server is already stopping.
    pub(crate) async fn begin_removal(&self) -> Option<tokio::sync::MutexGuard<'_, ()>> {
        let removal = self.removal.lock().await;
        (!self.is_stopping.load(Ordering::SeqCst)).then_some(removal)
    }

    fn progress(&self) -> MutexGuard<'_, Progress> {
        self.progress.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Plan {
    /// Returns whether `node` should make a backup after `last`. A new target gets one at once, but
    /// other nodes may name the same target differently.
    pub(crate) fn is_due(&self, last: &BackupRecord, node: Option<&str>, now: Clocks) -> bool {
        let is_new_target = last.node.as_deref() == node && last.target != self.target;
        is_new_target || last.age(now) >= self.interval
    }

    fn overdue(&self, core: &Core) -> Option<Finding> {
        let cause = match BackupRecord::read_own(core).ok()? {
            None => "no scheduled backup has been made yet".to_owned(),
            Some(Stored { record, .. }) => {
                let now = read_clocks(core);
                let age = match core.lead() {
                    Some(_) => record.age(now),
                    // A follower has the leader's domain time, whatever its own clock says.
                    None => now.domain.since(record.domain_time.into()),
                };
                if age
                    < self
                        .interval
                        .saturating_add(self.interval.min(LATENESS_MAX))
                {
                    return None;
                }
                let time = iso8601(record.system_time.into());
                format!("the last scheduled backup was made at {time}")
            }
        };
        let target = &self.target;
        let next_step = match core.lead() {
            Some(_) => format!("resolve backup_failed, or else check that {target} responds"),
            None => "run 'strongroom status' on the leader, which must have a [backup] table too"
                .to_owned(),
        };
        Some(Condition::BackupOverdue.found(cause, next_step))
    }
}

impl BackupRecord {
    pub(crate) fn read(core: &Core) -> Result<Option<Stored<Self>>, Failure> {
        core.records.read(&Name::new(Table::Backups, &[]))
    }

    /// As [`Self::read`], but without a backup that was made before this server was restored.
    fn read_own(core: &Core) -> Result<Option<Stored<Self>>, Failure> {
        let history = HistoryId::infix(own_history(core.records.journal_keys())?);
        let last = Self::read(core)?.filter(|_| core.may(Activity::RunSchedules));
        Ok(last.filter(|stored| stored.record.name.contains(&history)))
    }

    /// Returns the changes that store this record, unless another node has stored a later one.
    pub(crate) fn changes(&self, core: &Core) -> Result<Changes, Failure> {
        let name = Name::new(Table::Backups, &[]);
        let (expect, last) = core.records.read_replaceable::<Self>(&name)?;
        if last.is_some_and(|last| last.number > self.number) {
            return Ok(Changes::default());
        }
        Ok(Changes::default().put(name, expect, self))
    }

    /// Returns how far the clock that moved more has moved, in either direction. Domain time runs
    /// on when the system clock is set back, and the system clock while the server is off.
    fn age(&self, now: Clocks) -> Duration {
        let system = distance(now.system, self.system_time.into());
        system.max(distance(now.domain, self.domain_time.into()))
    }
}

/// Reads the clocks of the schedule. On a development server, both follow the development clock.
pub(crate) fn read_clocks(core: &Core) -> Clocks {
    let mut clocks = core.clocks();
    if core.hooks().is_some() {
        clocks.system = clocks.system.max(clocks.domain);
    }
    clocks
}

/// Returns the time between two moments, whichever is the earlier.
pub(crate) fn distance(one: UnixMillis, other: UnixMillis) -> Duration {
    Duration::from_millis(one.0.abs_diff(other.0))
}

#[cfg(test)]
mod tests;
