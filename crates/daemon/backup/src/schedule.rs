//! Makes backups on a schedule: on a single server, or on the leader of a cluster.
//!
//! A round stores a backup, reads it back to verify it, and only then removes older ones. A round
//! that is cut short at any point is continued by the next. A target may hang, so it is used only
//! on threads that nothing else waits for, and the records are not held meanwhile.

mod bucket;
mod fault;
pub(super) mod folder;
pub(super) mod name;
pub mod objects;
pub(crate) mod series;
mod source;
pub(crate) mod status;
pub(super) mod target;
pub(crate) mod unreadable;

use std::sync::Arc;
use std::time::Duration;

use strongroom_audit::{Outcome, Record, Value};
use strongroom_base::UnixMillis;
use strongroom_core::audit::log::Durability;
use strongroom_core::audit::server_events::{self, encoded};
use strongroom_core::failure::{Failure, skip_damage};
use strongroom_core::restriction::Activity;
use strongroom_core::runner::{Next, Worker};
use strongroom_core::state::Clocks;
use strongroom_core::storage::journal::{Moment, WAIT_MAX};
use strongroom_core::storage::repository::Changes;
use strongroom_core::threads::aside::aside;
use strongroom_core::unsealed::Core;
use strongroom_health::Finding;
use strongroom_store::{Kind, StoreError};
use tokio::sync::{mpsc, oneshot};

pub use bucket::{Addressing, BucketTarget};
pub use folder::FolderTarget;
pub use name::{Name, Series};
pub use source::Source;
pub use status::{ALL as RECORDS, BackupStatus, LastBackup};
pub use target::{Files, Journals, Target};

use super::detached::detach;
use super::journal::archive::Archive;
use super::link::SnapshotRequest;
use super::making::read_domain;
use crate::Backups;
use crate::history::own_history;
use crate::identity::Provenance;
use crate::schedule::status::{BackupRecord, Plan, read_clocks};
use fault::Fault;

/// The time between two rounds, and the first pause after a failure.
const TICK: Duration = Duration::from_secs(1);
/// The longest pause after a failure, unless the interval is shorter.
const PAUSE_MAX: Duration = Duration::from_secs(5 * 60);
/// How often a server without a journal looks for other histories. Each look reads all their ends,
/// and leaves a thread waiting while the target hangs.
const HISTORY_CHECK_INTERVAL: Duration = Duration::from_secs(5 * 60);

const CREATE_EVENT: &str = "CreateServerBackup";
const DELETE_EVENT: &str = "DeleteServerBackup";

/// The backups that a server makes by itself.
pub struct Schedule {
    /// The time between two backups.
    pub interval: Duration,
    /// How many backups remain in the target; at least one.
    pub keep: usize,
    /// Where they are stored.
    pub target: Arc<dyn Target>,
}

impl Backups {
    /// Returns the worker that makes scheduled backups, if there is a schedule.
    pub fn schedule_worker(self: &Arc<Self>) -> Option<Scheduler> {
        let schedule = Arc::clone(self.schedule.as_ref()?);
        let (rounds, requests) = mpsc::channel(1);
        let plan = self.rounds.adopt(Plan {
            interval: schedule.interval,
            target: schedule.target.to_string(),
            rounds,
        });
        Some(Scheduler {
            backups: Arc::clone(self),
            plan,
            schedule,
            journal: self.journal.as_ref().map(|_| Arc::clone(&self.snapshots)),
            requests,
            request: None,
            unpruned: None,
            unabsorbed: None,
            series: None,
            sweep: None,
            entered: None,
        })
    }
}

/// A backup that this server should make now.
struct Due {
    /// The number of the last recorded backup, or 0.
    last_number: u64,
    /// Its name, if it belongs to the series.
    last_name: Option<Name>,
    /// Its target, if it belongs to the series.
    last_target: Option<String>,
    series: Series,
    now: Clocks,
    kind: Kind,
}

/// Makes the scheduled backups.
pub struct Scheduler {
    backups: Arc<Backups>,
    plan: Arc<Plan>,
    requests: mpsc::Receiver<oneshot::Sender<()>>,
    /// Dropped when the next round has ended.
    request: Option<oneshot::Sender<()>>,
    schedule: Arc<Schedule>,
    journal: Option<Arc<SnapshotRequest>>,
    /// The last backup, until the older ones are removed.
    unpruned: Option<Name>,
    /// Its series, until the backups of earlier histories are removed too.
    unabsorbed: Option<Series>,
    /// The series of this server, once it has been unsealed and not on hold.
    series: Option<Series>,
    /// Closed when the first sweep of that series has ended.
    sweep: Option<oneshot::Receiver<()>>,
    /// When it last looked at the live record, if it has since it began to lead and since the last backup.
    entered: Option<Moment>,
}

impl Worker for Scheduler {
    async fn round(&mut self) -> Next {
        let failure = self.back_up_if_due().await.err();
        let failure = failure.map(|fault| fault.finding(&*self.schedule.target));
        self.report(failure.as_ref()).await;
        self.request = None;
        match failure {
            Some(_) => Next::Retry {
                min: TICK,
                max: self.schedule.interval.min(PAUSE_MAX),
            },
            None => Next::After(TICK),
        }
    }

    async fn woken(&mut self) {
        self.request = self.requests.recv().await;
    }
}

impl Scheduler {
    /// Returns the series of `core`. The first time, it also removes what a kill left of that series
    /// in the target, even if this node never leads again.
    fn current_series(&mut self, core: &Core) -> Result<Series, Fault> {
        let history = own_history(core.records.journal_keys())?;
        if let Some(series) = self.series.filter(|series| series.history == history) {
            return Ok(series);
        }
        let domain = read_domain(&self.backups.site.data)?;
        let series = *self.series.insert(Series { domain, history });
        // Every backup begins with another sweep, and reports what is wrong with the target.
        let target = Arc::clone(&self.schedule.target);
        let (sweeping, sweep) = oneshot::channel();
        self.sweep = Some(sweep);
        drop(detach(move || {
            target.sweep(&series);
            drop(sweeping);
        }));
        Ok(series)
    }

    async fn back_up_if_due(&mut self) -> Result<(), Fault> {
        let due = self.due()?;
        let leads = self
            .backups
            .core()
            .is_some_and(|core| core.records.writes_journal());
        if leads && self.backups.provenance() >= Provenance::Moved {
            // The series is still its original's. A journal's writer leaves it by itself.
            if self.journal.is_none()
                && let Err(fault) = self.backups.begin_moved_history().await
            {
                tracing::warn!(%fault, "cannot begin a new series of backups; retrying");
            }
            return Ok(());
        }
        if self.journal.is_none() {
            self.keep_standing(leads).await;
        }
        if let Some(due) = due {
            // It would take the new backup for a remnant of a kill.
            if let Some(sweep) = self.sweep.take() {
                let _ended = tokio::time::timeout(WAIT_MAX, sweep).await;
            }
            let series = due.series;
            self.unpruned = match self.back_up(due).await {
                // The next round backs up the history that has begun meanwhile.
                Err(_) if self.due()?.is_some_and(|next| next.series != series) => None,
                made => Some(made?),
            };
            self.entered = None;
        }
        if let Some(name) = &self.unpruned {
            self.prune(name).await?;
            self.unabsorbed = Some(*name.series());
        }
        self.unpruned = None;
        // After a move, that waits for an operator.
        let may_destroy = |core: Arc<Core>| core.may(Activity::Destroy);
        if let Some(series) = self.unabsorbed.filter(|it| self.series == Some(*it))
            && self.backups.core().is_some_and(may_destroy)
        {
            self.prune_absorbed(series).await?;
            self.unabsorbed = None;
        }
        Ok(())
    }

    /// Does for a server without a journal what the writer does for any other.
    async fn keep_standing(&mut self, leads: bool) {
        let clock = &*self.backups.site.env.clock;
        let is_due = self
            .entered
            .is_none_or(|time| time.age(clock) >= HISTORY_CHECK_INTERVAL);
        let is_awaited = self
            .backups
            .core()
            .is_some_and(|core| core.records.awaits_target_check());
        if !leads {
            (self.entered, self.backups.report().comparison) = (None, None);
        } else if is_due || is_awaited {
            self.entered = Some(Moment::now(clock));
            let _deciding = self.backups.deciding.lock().await;
            // The target's permissions need not cover journals.
            if let Err(fault) = self.backups.enter_now().await {
                tracing::debug!(%fault, "cannot check whether this history is the live one");
            }
        }
    }

    fn due(&mut self) -> Result<Option<Due>, Fault> {
        let (backups, monotonic) = (
            Arc::clone(&self.backups),
            self.backups.site.env.clock.monotonic(),
        );
        let Some(core) = self
            .backups
            .core()
            .filter(|core| core.is_current() && core.may(Activity::RunSchedules))
        else {
            backups.rounds.set_waiting(None, monotonic);
            return Ok(None);
        };
        // Before the record is read, so that it is not one from before the election.
        let lead = core.lead();
        // If it is damaged, the next backup replaces it.
        let last = skip_damage(BackupRecord::read(&core))?.flatten();
        let last = last.map(|stored| stored.record);
        let (now, last_number) = (
            read_clocks(&core),
            last.as_ref().map_or(0, |last| last.number),
        );
        let series = self.current_series(&core)?;
        let last_name = last
            .as_ref()
            .and_then(|last| Name::parse(&series, &last.name));
        let last = last.filter(|_| last_name.is_some());
        // Only a sound backup may displace those from before the damage.
        let last_name =
            last_name.filter(|_| last.as_ref().is_some_and(|last| last.has_damage.is_none()));
        let last_target = last.as_ref().map(|last| last.target.clone());
        let lost = backups.report().lost_backup.clone();
        let is_due = last.is_none_or(|last| {
            // Only a later backup shows a recovery that the journal was turned off.
            last.has_journal.is_some() != self.journal.is_some()
                || lost.as_ref() == Some(&last.name)
                || self.plan.is_due(&last, node_name(&core), now)
        });
        backups
            .rounds
            .set_waiting(is_due.then_some(last_number), monotonic);
        let kind = source::folder_kind(&core);
        Ok((is_due && lead.is_some()).then_some(Due {
            last_number,
            last_name,
            last_target,
            series,
            now,
            kind,
        }))
    }

    async fn back_up(&self, due: Due) -> Result<Name, Fault> {
        let Due {
            last_number,
            last_name,
            last_target,
            series,
            now,
            kind,
        } = due;
        // A restart may have interrupted the last removal, and the target may have room for only one
        // backup more than `keep`. The removal after this backup reports a failure.
        if let Some(name) = last_name {
            let _repeated = self.prune(&name).await;
        }
        let source = Source {
            data: self.backups.site.data.clone(),
            kind,
            made: now.system,
            journal: self
                .journal
                .clone()
                .map(|journal| (journal, series.history)),
        };
        let produce = move |schedule: &Schedule| {
            series::produce(
                &*schedule.target,
                &series,
                &source,
                last_number,
                schedule.interval,
            )
        };
        let name = self.run_on_thread(produce).await?;
        // The journal's writer does this sooner, but may have failed or been turned off.
        if let Some(former) = last_target.filter(|former| *former != self.plan.target)
            && self.note_new_target().await?
        {
            self.backups
                .leave(&Archive::new(&self.schedule.target, series), &former)
                .await;
        }
        if let Err(failure) = self.record(&name, now).await {
            // A full data disk refuses every record, and its reserve is for revocations. The backup
            // is verified, so it replaces older ones, or else they would fill the target too.
            let _repeated = self.prune(&name).await;
            return Err(failure.into());
        }
        tracing::info!(backup = name.as_str(), place = %self.plan.target, "backup created and verified");
        Ok(name)
    }

    /// Keeps the server from taking its own mark for that of another, if it returns to the former target.
    /// Returns false if the journal's writer must first compare the store with that target.
    async fn note_new_target(&self) -> Result<bool, Failure> {
        let core = self.backups.core().ok_or(StoreError::Closed)?;
        let former = core
            .records
            .lineage()
            .await?
            .and_then(|record| record.target);
        if former.is_none_or(|former| former == self.plan.target) {
            return Ok(true);
        }
        if self.journal.is_some() {
            return Ok(false);
        }
        let changes = Changes::default().using_reserve();
        core.records
            .commit_with_journal_record(changes, |record| {
                record.target = Some(self.plan.target.clone())
            })
            .await?;
        Ok(true)
    }

    /// Stores `name` as the last backup, together with its audit record. `now` is the beginning of
    /// the round.
    async fn record(&self, name: &Name, now: Clocks) -> Result<(), Failure> {
        let has_damage = (!self.is_store_sound().await).then_some(true);
        let core = self.backups.core().ok_or(StoreError::Closed)?;
        // An earlier round may have stored the backup.
        let age_millis = now.system.0.saturating_sub(name.time().0);
        let record = BackupRecord {
            number: name.number(),
            name: name.as_str().to_owned(),
            target: self.plan.target.clone(),
            node: node_name(&core).map(str::to_owned),
            system_time: name.time().into(),
            domain_time: UnixMillis(now.domain.0.saturating_sub(age_millis)).into(),
            has_damage,
            has_journal: self.journal.is_some().then_some(true),
        };
        let event = self.event(CREATE_EVENT, Some(name))?;
        let changes = record.changes(&core)?;
        let changes = changes.put_outbox(&event.event_id, &encoded(&event)?);
        // Another node may lead by now.
        core.records.commit_from_any_node(changes).await
    }

    /// Removes the backups before `verified` that are not to be kept. One that cannot be removed
    /// does not protect the others.
    async fn prune(&self, verified: &Name) -> Result<(), Fault> {
        let archive = Archive::new(&self.schedule.target, *verified.series());
        let (listed, verified, is_on) = (archive.clone(), verified.clone(), self.journal.is_some());
        let list = move |schedule: &Schedule| {
            let mut surplus = series::surplus(&*schedule.target, &verified, schedule.keep)
                .map_err(Fault::Removal)?;
            // A backup that was made while the journal failed cannot replace its base.
            if is_on && let Some((base, _)) = listed.newest_base().map_err(Fault::Removal)? {
                surplus.retain(|name| *name != base);
            }
            Ok(surplus)
        };
        let mut outcome = Ok(());
        let surplus = self.run_on_thread(list).await?;
        // New backups copy damaged records. The oldest are those that the last sound store left.
        let protected = match surplus.is_empty() || self.is_store_sound().await {
            true => 0,
            false => self.schedule.keep,
        };
        for name in surplus.into_iter().skip(protected) {
            let removed = self.remove(name).await;
            outcome = outcome.and(removed);
        }
        outcome.and(
            self.run_on_thread(move |_| archive.prune(is_on).map_err(Fault::Removal))
                .await,
        )
    }

    /// Counts the backups of the histories that `series` continues toward `keep`, and removes the rest.
    async fn prune_absorbed(&self, series: Series) -> Result<(), Fault> {
        // The journal's writer reports a target that cannot be read.
        let absorbed = self.backups.absorbed_histories().await.unwrap_or_default();
        if absorbed.is_empty() || !self.is_store_sound().await {
            return Ok(());
        }
        let list = |series| {
            let archive = Archive::new(&self.schedule.target, series);
            self.run_on_thread(move |_| archive.backups().map_err(Fault::Removal))
        };
        let mut room = self.schedule.keep.saturating_sub(list(series).await?.len());
        for archive in absorbed.into_iter().rev() {
            let mut names = list(archive.series).await?;
            let kept = room.min(names.len());
            names.truncate(names.len() - kept);
            // A history without a backup keeps its journal while there is room.
            if names.is_empty() && room > 0 {
                room -= kept;
                continue;
            }
            room = 0;
            for name in names {
                self.remove(name).await?;
            }
            self.run_on_thread(move |_| archive.prune(false).map_err(Fault::Removal))
                .await?;
        }
        Ok(())
    }

    /// Decrypts every record, because damage to one that nobody reads shows in no other way.
    async fn is_store_sound(&self) -> bool {
        for table in &self.backups.site.catalog.store_tables() {
            let mut after = None;
            loop {
                aside().await;
                let Some(core) = self.backups.core() else {
                    return false;
                };
                match core.records.find_damage(*table, after.as_ref()) {
                    Ok(None) => break,
                    Ok(next) => after = next,
                    Err(failure) => {
                        tracing::warn!(%failure, ?table, "cannot check the store; keeping old backups");
                        return false;
                    }
                }
            }
        }
        self.backups
            .core()
            .is_some_and(|core| core.records.damaged_records().is_empty())
    }

    async fn remove(&self, name: Name) -> Result<(), Fault> {
        // After a stop, the next backup removes it.
        let Some(_removal) = self.backups.rounds.begin_removal().await else {
            return Ok(());
        };
        let removed = name.clone();
        let remove =
            move |schedule: &Schedule| schedule.target.remove(&removed).map_err(Fault::Removal);
        self.run_on_thread(remove).await?;
        tracing::info!(backup = name.as_str(), "old backup removed");
        self.audit(DELETE_EVENT, Some(&name), Outcome::Success)
            .await;
        Ok(())
    }

    /// Publishes the outcome of a round. A failure is logged and audited once, not for each retry.
    async fn report(&self, failure: Option<&Finding>) {
        let is_new = self.backups.rounds.set_failure(failure);
        let Some(failure) = failure.filter(|_| is_new) else {
            return;
        };
        tracing::warn!(cause = %failure.cause, "the scheduled backup failed; retrying");
        let outcome = Outcome::Exception {
            code: "BackupFailed".to_owned(),
            message: failure.cause.clone(),
        };
        self.audit(CREATE_EVENT, None, outcome).await;
    }

    async fn audit(&self, operation: &str, name: Option<&Name>, outcome: Outcome) {
        let event = self.event(operation, name);
        let payload = event.and_then(|event| encoded(&Record { outcome, ..event }));
        let is_written = match (self.backups.core(), payload) {
            (Some(core), Ok(payload)) => {
                core.audit.append(payload, Durability::Synced).await.is_ok()
            }
            _ => false,
        };
        if !is_written {
            tracing::warn!(
                operation,
                "the audit record of a scheduled backup was not written"
            );
        }
    }

    fn event(&self, operation: &str, name: Option<&Name>) -> Result<Record, Failure> {
        let target = [("target", self.plan.target.as_str())];
        let name = name.map(|name| ("name", name.as_str()));
        Ok(Record {
            details: Some(Value::texts(target.into_iter().chain(name))),
            ..server_events::of_server(&self.backups.site.env, operation)?
        })
    }

    async fn run_on_thread<T: Send + 'static>(
        &self,
        work: impl FnOnce(&Schedule) -> Result<T, Fault> + Send + 'static,
    ) -> Result<T, Fault> {
        let schedule = Arc::clone(&self.schedule);
        detach(move || work(&schedule))
            .await
            .map_err(Fault::Thread)?
    }
}

fn node_name(core: &Core) -> Option<&str> {
    core.nodes().map(|nodes| nodes.name())
}
