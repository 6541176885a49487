//! Moves an HSM's totals of key uses to the audit log (docs/design/hsm-uses.md).
//!
//! Each HSM process has a recorder, in a task of its own. The task keeps the process alive, so that
//! an HSM whose supervisor is cancelled still stops serving first, and then hands over its totals.

use std::collections::{BTreeMap, VecDeque};
use std::sync::{Arc, Weak};
use std::time::Duration;

use strongroom_audit::Record;
use strongroom_base::{UnixMillis, access};
use strongroom_core::audit::log::{Durability, NotWritten};
use strongroom_core::audit::server_events::encoded;
use strongroom_core::failure::Failure;
use strongroom_core::key_process::Client;
use strongroom_core::unsealed::Core;
use strongroom_key_protocol::control::{StopServing, TakeUses};
use strongroom_key_protocol::uses::{LOCAL_USER_PREFIX, Total, UseQueue};
use tokio::sync::watch;
use tokio::time::{Instant, sleep, timeout};

use super::{DEVELOPMENT, HsmError};
use crate::coverage::{self, GapCause, PROGRESS_INTERVAL, Run};
use crate::queries::HsmQueries;
use crate::records::HsmClusterRecord;
use crate::{last_uses, use_events};

/// How long an HSM may take to stop serving, before it is killed.
pub(super) const STOP_TIMEOUT: Duration = Duration::from_secs(5);
/// How long a stopped HSM is kept for its remaining totals.
const DRAIN_TIME_MAX: Duration = Duration::from_secs(30);
/// How long a zeroization waits for the totals. The HSM has already stopped serving by then.
const ZEROIZATION_DELAY_MAX: Duration = Duration::from_secs(5);
/// How often first uses are taken, and a step that failed is repeated.
const TICK: Duration = Duration::from_secs(1);
/// How often a stopped HSM is asked whether its last commands have ended.
const DRAIN_PAUSE: Duration = Duration::from_millis(10);
const MINUTE: Duration = Duration::from_secs(60);
/// The maximum numbers of totals that a serving HSM adds to the log in a minute.
const FIRST_PER_MINUTE_MAX: usize = 1024;
const ALLOWED_PER_MINUTE_MAX: usize = 1024;
const DENIED_PER_MINUTE_MAX: usize = 256;
const JOB: &str = "the record of uses of HSM keys";

/// Becomes true when the server stops its HSMs. Each recorder has a receiver, so the channel closes
/// when all have ended.
#[derive(Default)]
struct ServerStop(watch::Sender<bool>);

/// The supervisor's handle of a recorder. Dropping it stops the HSM.
pub(super) struct Recording {
    /// Gives the time that the HSM has to stop serving.
    stop: watch::Sender<Option<Duration>>,
    phase: watch::Receiver<Phase>,
    server_stop: watch::Receiver<bool>,
}

/// How far a recorder has come.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Phase {
    Starting,
    /// The run is stored as open, or the first attempt at that has failed. The HSM may serve.
    Recording,
    /// The HSM is drained or lost, so its process may end.
    Released,
    /// The end of the run is stored, or that has failed. The next run may begin.
    Closed,
}

/// The state of a recorder's task.
struct Recorder {
    core_handle: Weak<Core>,
    control: Client,
    run: Run,
    /// Whether the cluster had records before this run.
    has_history: bool,
    /// Whether runs were stored when this run was opened. `None` until it is opened.
    opened_as_stored: Option<bool>,
    /// The records of the totals that have left the HSM and are not yet in the log. No further
    /// totals are taken until it is empty, and a record leaves it once written: none is logged twice.
    unwritten: VecDeque<Record>,
    /// The value of `complete_until` once `unwritten` is empty.
    taken_until: UnixMillis,
    /// Every earlier use is in the log, or within `overflow` or a stored gap.
    complete_until: UnixMillis,
    /// The period of the uses for which the HSM had no room, until its gap is stored.
    overflow: Option<(UnixMillis, UnixMillis)>,
    /// The progress that the store has.
    stored_until: UnixMillis,
    /// Whether the stored progress says that the HSM has a backlog.
    is_stored_as_behind: bool,
    is_drained: bool,
}

/// The reason why a step of a recorder failed.
#[derive(Debug, thiserror::Error)]
enum RecordError {
    #[error("the HSM has ended")]
    HsmEnded,
    #[error("the server is sealed")]
    Sealed,
    #[error("the audit log cannot be written")]
    NotWritten,
    #[error("{0}")]
    Storage(Failure),
}

impl From<Failure> for RecordError {
    fn from(failure: Failure) -> Self {
        Self::Storage(failure)
    }
}

/// Makes all HSMs stop serving at once, and waits up to `time_max` until their uses of keys are in
/// the audit log. No HSM serves again before the next unsealing.
pub async fn stop(core: &Core, time_max: Duration) {
    let stop = core.extensions.get::<ServerStop>();
    stop.0.send_replace(true);
    if timeout(time_max, stop.0.closed()).await.is_err() {
        tracing::warn!("no time is left to log further uses of HSM keys; the log will show a gap");
    }
}

impl Recording {
    /// Starts the recorder of an HSM that does not serve yet. It keeps `process` until it ends.
    pub(super) fn start(
        core: &Arc<Core>,
        cluster: HsmClusterRecord,
        hsm: &str,
        control: &Client,
        process: impl Send + 'static,
    ) -> Result<Self, HsmError> {
        let server_stop = core.extensions.get::<ServerStop>().0.subscribe();
        if *server_stop.borrow() {
            return Err(HsmError::Stopped);
        }
        let now = core.env.clock.now();
        let recorder = Recorder {
            core_handle: Arc::downgrade(core),
            control: control.clone(),
            // The built-in HSM gets its first records just before its first run.
            has_history: hsm != DEVELOPMENT
                && core.records.hsm_head(&cluster.storage_id)?.is_some(),
            run: Run::new(core, cluster, hsm),
            opened_as_stored: None,
            unwritten: VecDeque::new(),
            taken_until: now,
            complete_until: now,
            stored_until: now,
            overflow: None,
            is_stored_as_behind: false,
            is_drained: false,
        };
        let (stop, requests) = watch::channel(None);
        let (progress, phase) = watch::channel(Phase::Starting);
        let awaited_by_server = server_stop.clone();
        strongroom_workers::spawn(async move {
            recorder.run(process, requests, &progress).await;
            drop(awaited_by_server);
        });
        Ok(Self {
            stop,
            phase,
            server_stop,
        })
    }

    /// Waits until the recorder has reached `phase`.
    pub(super) async fn wait_for(&self, phase: Phase) {
        let mut current = self.phase.clone();
        let _ended = current.wait_for(|current| *current >= phase).await.is_err();
    }

    /// Completes when [`stop`] is called, or the server is sealed.
    pub(super) async fn server_stops(&self) {
        let mut stop = self.server_stop.clone();
        let _sealed = stop.wait_for(|is_stopping| *is_stopping).await.is_err();
    }

    /// Stops the HSM, and waits for its totals. The recorder gives up on an HSM that has not stopped
    /// serving after `stop_timeout`.
    pub(super) async fn finish(&self, stop_timeout: Duration) {
        self.stop.send_replace(Some(stop_timeout));
        self.wait_for(Phase::Released).await;
    }

    /// Logs the totals of an HSM that exits as soon as its zeroization is confirmed.
    pub(super) async fn finish_before_zeroization(&self) {
        let _late = timeout(ZEROIZATION_DELAY_MAX, self.finish(STOP_TIMEOUT)).await;
    }
}

impl Recorder {
    async fn run(
        mut self,
        process: impl Send,
        mut requests: watch::Receiver<Option<Duration>>,
        phase: &watch::Sender<Phase>,
    ) {
        let (control, core_handle) = (self.control.clone(), self.core_handle.clone());
        let (stopped, has_stopped) = watch::channel(false);
        let stopping = async {
            let requested = requests.wait_for(Option::is_some).await.map(|time| *time);
            let stop_timeout = requested.ok().flatten().unwrap_or(STOP_TIMEOUT);
            // A sealed server holds no keys, so its HSMs end without handing anything over.
            if core_handle.strong_count() == 0
                || timeout(stop_timeout, control.call(&StopServing {}))
                    .await
                    .is_err()
            {
                return GapCause::HsmKilled;
            }
            stopped.send_replace(true);
            sleep(DRAIN_TIME_MAX).await;
            GapCause::NotLogged
        };
        let loss = tokio::select! {
            loss = self.record(has_stopped, phase) => loss,
            cause = stopping => Some(cause),
        };
        drop(process);
        phase.send_replace(Phase::Released);
        if let Err(error) = self.close(loss).await {
            tracing::warn!(hsm = self.run.hsm, %error, "cannot store the end of an HSM's record of uses; its next start logs a gap");
        }
        phase.send_replace(Phase::Closed);
    }

    /// Logs totals until the HSM has ended or is drained. Returns the cause if uses were lost.
    async fn record(
        &mut self,
        mut has_stopped: watch::Receiver<bool>,
        phase: &watch::Sender<Phase>,
    ) -> Option<GapCause> {
        let opened = self.open().await;
        phase.send_replace(Phase::Recording);
        self.report(opened.err());
        let (mut minute, mut advanced) = (Instant::now(), Instant::now());
        let (mut first_left, mut has_backlog) = (FIRST_PER_MINUTE_MAX, false);
        while !*has_stopped.borrow_and_update() {
            let _tick = timeout(TICK, has_stopped.changed()).await;
            let mut results = vec![self.log(UseQueue::First, &mut first_left).await];
            results.push(self.open().await);
            // A backlog begins when a queue uses up its budget, and ends with a minute in which none does.
            has_backlog |= first_left == 0;
            if minute.elapsed() >= MINUTE {
                // This comes before the minute's totals, whose last uses are not stored yet.
                results.push(self.store_progress(&mut advanced, has_backlog).await);
                let (mut allowed_left, mut denied_left) =
                    (ALLOWED_PER_MINUTE_MAX, DENIED_PER_MINUTE_MAX);
                results.push(self.log(UseQueue::Allowed, &mut allowed_left).await);
                results.push(self.log(UseQueue::Denied, &mut denied_left).await);
                has_backlog = [first_left, allowed_left, denied_left].contains(&0);
                (minute, first_left) = (Instant::now(), FIRST_PER_MINUTE_MAX);
            }
            has_backlog |= !self.unwritten.is_empty();
            if (has_backlog && !self.is_stored_as_behind) || self.is_stored_ahead() {
                results.push(self.store_progress(&mut advanced, has_backlog).await);
            }
            match results.into_iter().find_map(Result::err) {
                Some(RecordError::HsmEnded) => return Some(GapCause::HsmKilled),
                Some(RecordError::Sealed) => return Some(GapCause::UncleanStop),
                error => self.report(error),
            }
        }
        loop {
            match self.drain().await {
                Ok(()) if self.is_drained => return None,
                Ok(()) => sleep(DRAIN_PAUSE).await,
                Err(RecordError::HsmEnded) => return Some(GapCause::HsmKilled),
                Err(RecordError::Sealed) => return Some(GapCause::UncleanStop),
                Err(RecordError::NotWritten | RecordError::Storage(_)) => sleep(TICK).await,
            }
        }
    }

    /// Opens the run, and opens it again when the upgrade from 0.7.0 is finalized.
    async fn open(&mut self) -> Result<(), RecordError> {
        let core = self.core()?;
        let is_stored = Some(coverage::is_stored(&core)?);
        if self.opened_as_stored != is_stored {
            self.run
                .open(&core, self.complete_until, self.has_history)
                .await?;
            (self.opened_as_stored, self.stored_until) = (is_stored, self.complete_until);
        }
        Ok(())
    }

    async fn drain(&mut self) -> Result<(), RecordError> {
        for queue in UseQueue::ALL {
            let mut unlimited = usize::MAX;
            self.log(*queue, &mut unlimited).await?;
        }
        Ok(())
    }

    /// Logs the oldest totals of `queue`, and subtracts their number from `budget`.
    async fn log(&mut self, queue: UseQueue, budget: &mut usize) -> Result<(), RecordError> {
        loop {
            self.write().await?;
            last_uses::make_room(&*self.core()?).await?;
            let limit = u8::try_from(*budget).unwrap_or(u8::MAX);
            let uses = self.control.call(&TakeUses { queue, limit }).await;
            let mut uses = uses.map_err(|_| RecordError::HsmEnded)?;
            for period in uses.overflows.0 {
                let (first, last) = (UnixMillis(period.first), UnixMillis(period.last));
                let (from, until) = self.overflow.unwrap_or((first, last));
                self.overflow = Some((from.min(first), until.max(last)));
            }
            (self.taken_until, self.is_drained) =
                (UnixMillis(uses.complete_until), uses.is_drained);
            if uses.totals.0.is_empty() {
                return self.write().await;
            }
            *budget = budget.saturating_sub(uses.totals.0.len());
            name_local_users(&mut uses.totals.0);
            let (core, Run { cluster, hsm, .. }) = (self.core()?, &self.run);
            let event = match queue {
                UseQueue::Denied => use_events::of_denied,
                UseQueue::First | UseQueue::Allowed => {
                    last_uses::note(&core, cluster.storage_id, &uses.totals.0);
                    use_events::of_allowed
                }
            };
            let sums = uses.totals.0.iter();
            let sums = sums.filter(|total| queue == UseQueue::Denied && total.is_sum());
            let periods = sums.map(|sum| (sum.period.first, sum.period.last));
            if let Some((from, until)) =
                periods.reduce(|all, one| (all.0.min(one.0), all.1.max(one.1)))
            {
                let gap = GapCause::DeniedOverflow.gap(hsm, UnixMillis(from), UnixMillis(until));
                self.unwritten
                    .push_back(use_events::of_gap(&core.env, cluster, &gap));
            }
            let totals = uses.totals.0.iter();
            self.unwritten
                .extend(totals.map(|total| event(&core.env, cluster, hsm, total)));
        }
    }

    /// Writes the unwritten records. The sync of the last one makes them all durable.
    async fn write(&mut self) -> Result<(), RecordError> {
        let audit = Arc::clone(&self.core()?.audit);
        while let Some(record) = self.unwritten.front() {
            let durability = match self.unwritten.len() {
                1 => Durability::Synced,
                _ => Durability::Written,
            };
            let written = audit.append(encoded(record)?, durability).await;
            written.map_err(|NotWritten| RecordError::NotWritten)?;
            self.unwritten.pop_front();
        }
        self.complete_until = self.taken_until;
        Ok(())
    }

    /// Returns whether the clock has been set back to before the stored progress, which then
    /// vouches for uses that have not happened yet.
    fn is_stored_ahead(&self) -> bool {
        self.core()
            .is_ok_and(|core| core.env.clock.now() < self.stored_until)
    }

    /// Stores the gap of an overflow, and the progress if it is due since the time `advanced`, or
    /// if a backlog begins, lasts or ends, or if the clock has been set back.
    async fn store_progress(
        &mut self,
        advanced: &mut Instant,
        is_behind: bool,
    ) -> Result<(), RecordError> {
        let core = self.core()?;
        self.store_overflow(&core).await?;
        let is_due = advanced.elapsed() >= PROGRESS_INTERVAL || self.is_stored_ahead();
        if is_due || is_behind || self.is_stored_as_behind {
            let until = self.complete_until.min(core.env.clock.now());
            self.run.advance(&core, until, is_behind).await?;
            self.stored_until = until;
            (*advanced, self.is_stored_as_behind) = (Instant::now(), is_behind);
        }
        Ok(())
    }

    async fn store_overflow(&mut self, core: &Core) -> Result<(), Failure> {
        if let Some((from, until)) = self.overflow {
            self.run
                .add_gap(core, GapCause::Overflow, from, until)
                .await?;
            self.overflow = None;
        }
        Ok(())
    }

    /// Closes the run. If a step fails, the run stays open, and its successor logs a gap.
    async fn close(&mut self, loss: Option<GapCause>) -> Result<(), RecordError> {
        let core = self.core()?;
        self.open().await?;
        self.store_overflow(&core).await?;
        last_uses::flush(&core).await?;
        let loss = loss.map(|cause| (cause, self.complete_until));
        Ok(self.run.close(&core, loss).await?)
    }

    /// Records the outcome of a round for the condition `job_failing`.
    fn report(&self, error: Option<RecordError>) {
        match (self.core(), error) {
            (Ok(core), Some(RecordError::Storage(failure))) => core.record_job(JOB, Some(&failure)),
            (Ok(core), error) => core.health.record_job(JOB, error.as_ref()),
            (Err(_), _) => {}
        }
    }

    fn core(&self) -> Result<Arc<Core>, RecordError> {
        self.core_handle.upgrade().ok_or(RecordError::Sealed)
    }
}

/// Replaces each source like `uid:1000` by one like `unix:alice`, because an HSM can read no file.
fn name_local_users(totals: &mut [Total]) {
    let mut names = BTreeMap::new();
    for total in totals {
        let number = total.source.strip_prefix(LOCAL_USER_PREFIX);
        if let Some(id) = number.and_then(|number| number.parse::<u32>().ok()) {
            let name = names.entry(id).or_insert_with(|| access::user_name(id));
            total.source = format!("unix:{name}");
        }
    }
}

#[cfg(test)]
mod tests;
