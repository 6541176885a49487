//! Keeps the audit log within its retention and in the backup target, and watches its files and the
//! disk (docs/design/audit.md).
//!
//! These modules use the following terms:
//!
//! - A *segment* is one file of an audit log. The newest is open, and the others are closed.
//! - A *statement* is a signed audit record that declares which oldest segments pruning removes.
//!   Without it, a log that lacks its beginning fails verification.
//! - The *archive* is the copy of the logs in the backup target.
//! - A segment is *evicted* if its content is only in the archive, and its local file has only a
//!   descriptor.
//! - The *registry* is the record that lists the logs of all present and former nodes and standbys.
//!
//! Each pruning runs in a task of its own, so it is never cancelled halfway. It holds the open
//! records only briefly, because sealing waits for them.

mod adoption;
mod archiving;
mod batch;
mod compaction;
mod copies;
mod cutoffs;
mod disk;
mod evicted;
mod files;
mod gaps;
mod listing;
mod obstacle;
mod pruner;
mod statements;
mod survey;

use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, OnceLock, Weak};
use std::time::Duration;

use arc_swap::ArcSwapOption;
use strongroom_audit::retention::Retention;
use strongroom_aws::time::iso8601;
use strongroom_backup::audit_archive::AuditArchive;
use strongroom_base::UnixMillis;
use strongroom_core::audit::log::content::{self, SegmentId, SegmentSource};
use strongroom_core::audit::operator;
use strongroom_core::runner;
use strongroom_health::{Condition, Finding};
use tokio::sync::Mutex;

use super::Server;
use adoption::Adopter;
use archiving::{Archiver, Archiving};
use compaction::Compaction;
use cutoffs::Now;
use disk::Forecast;
use evicted::EvictedWatch;
use obstacle::Obstacle;
use pruner::Pruner;

pub use batch::Faults;

pub use pruner::Pruned;

/// The shortest pause between two checks of the log or the disk.
const PAUSE_MIN: Duration = Duration::from_secs(1);
/// The longest pause between two rounds. It also follows a failure, because each failed round may
/// add a statement to the log.
const PAUSE_MAX: Duration = Duration::from_secs(30);
/// A round that removed nothing is followed by a pause of this multiple of its duration, between
/// [`PAUSE_MIN`] and [`PAUSE_MAX`].
const PAUSE_FACTOR: u32 = 20;

/// The part of a server that prunes.
#[derive(Default)]
pub(super) struct RetentionState {
    settings: OnceLock<Retention>,
    pruner: Mutex<Pruner>,
    stalled: ArcSwapOption<Finding>,
    filling: ArcSwapOption<Finding>,
    /// Present if the server has a backup target.
    archive: OnceLock<Arc<AuditArchive>>,
    archiving: Archiving,
    /// Whether the archive may lack evicted segments, of any log in the data folder.
    lacks_evicted: AtomicBool,
    /// The number of the log's first segment if a signed statement explains why the log starts
    /// there, or else 0.
    stated_start: AtomicU64,
}

impl RetentionState {
    fn archive(&self) -> Option<&AuditArchive> {
        self.archive.get().map(Arc::as_ref)
    }

    fn lacks_evicted(&self) -> bool {
        self.lacks_evicted.load(Ordering::Relaxed)
    }

    fn settings(&self) -> Retention {
        self.settings.get().copied().unwrap_or_default()
    }
}

impl Server {
    /// Returns the findings of the last rounds: a filling disk, a retention that cannot be met, or
    /// an archive that is behind or incomplete.
    pub fn retention_health(&self) -> Vec<Finding> {
        let (state, now) = (&self.retention, self.env.clock.monotonic());
        let archive = state.archive();
        let lagging = archive.and_then(|archive| state.archiving.finding(archive, now));
        let incomplete = archive.filter(|_| state.lacks_evicted());
        [&state.filling, &state.stalled]
            .into_iter()
            .filter_map(|finding| finding.load().as_deref().cloned())
            .chain(lagging)
            .chain(incomplete.map(evicted::finding))
            .collect()
    }

    /// Fetches an evicted segment from the archive, for a command that reads the data folder. The
    /// error is for the operator.
    pub async fn fetch_audit_segment(&self, segment: SegmentId) -> Result<Vec<u8>, String> {
        let archive = self.retention.archive().ok_or(content::NO_SOURCE)?.clone();
        let fetching = strongroom_workers::spawn_blocking(move || archive.fetch(segment));
        fetching.await.map_err(|error| error.to_string())?
    }

    /// Removes the segments whose records are all older than `before`. An error means that nothing
    /// was attempted; its text is for the operator.
    pub async fn prune_audit_log(
        self: &Arc<Self>,
        before: UnixMillis,
        faults: Faults,
    ) -> Result<Pruned, String> {
        let now = self.answering().map(|core| Now::of(&core));
        let now = now.ok_or_else(|| Obstacle::Sealed.to_string())?;
        let cutoff = now.cutoff_at(before).ok_or_else(|| {
            if now.has_system_passed(before) {
                return Obstacle::Clocks.to_string();
            }
            format!(
                "{} is in the future: the server's time is {}; choose an earlier time",
                iso8601(before),
                iso8601(now.trusted)
            )
        })?;
        let server = Arc::clone(self);
        let pruning = strongroom_workers::spawn(operator::inherit(async move {
            let mut pruner = server.retention.pruner.lock().await;
            pruner.prune_before(&server, cutoff, faults).await
        }));
        pruning.await.map_err(|error| error.to_string())
    }

    /// Stops waiting for the usage reports of a standby that is gone. Returns its name with a
    /// description of the missing reports.
    pub async fn accept_silent_standby(&self, name: &str) -> Result<Vec<(String, String)>, String> {
        let core = self
            .core()
            .ok_or("run this command on the unsealed main server")?;
        let heard = core.accept_silent_standby(name).await;
        let heard = heard
            .map_err(|failure| format!("{failure}; check `strongroom status`, and try again"))?;
        if heard.is_empty() {
            return Err("no standby of that name has been silent for three minutes; `standby_silent` in `strongroom status` names those".to_owned());
        }
        let gap = |time: String| {
            (
                name.to_owned(),
                format!("this standby has reported no use of a key since {time}"),
            )
        };
        Ok(heard
            .into_iter()
            .map(|time| gap(iso8601(time.into())))
            .collect())
    }

    /// Applies the retention now, as after a move of the development clock.
    pub(crate) async fn apply_retention(&self) {
        if let Some(server) = self.itself.upgrade() {
            // The round reports its own failures.
            let _ = strongroom_workers::spawn(run_round(server)).await;
        }
    }

    /// Applies `settings`, and watches the log and the disk, for as long as the server runs.
    pub(super) fn start_retention(&self, settings: Retention) {
        let settings = self.retention.settings.get_or_init(|| settings);
        self.audit.limit_segments(settings.segment_limits());
        if let Some(archive) = self.backups.audit_archive() {
            let is_in_doubt = evicted::is_in_doubt(&archive, self.audit.folder());
            let report = &self.retention.lacks_evicted;
            report.store(is_in_doubt, Ordering::Relaxed);
            let archive = self.retention.archive.get_or_init(|| Arc::new(archive));
            let source: Arc<dyn SegmentSource> = archive.clone();
            content::attach(self.audit.folder(), &source);
            strongroom_workers::spawn(runner::run(Archiver(self.itself.clone())));
            strongroom_workers::spawn(runner::run(Adopter::new(self.itself.clone())));
            strongroom_workers::spawn(runner::run(EvictedWatch(self.itself.clone())));
        }
        strongroom_workers::spawn(runner::run(Compaction::new(self.itself.clone())));
        strongroom_workers::spawn(keep_pruning(self.itself.clone()));
        strongroom_workers::spawn(gaps::watch_open_segment(self.itself.clone()));
        strongroom_workers::spawn(watch_disk(self.itself.clone()));
    }
}

async fn keep_pruning(server: Weak<Server>) {
    while let Some(server) = running(&server) {
        let pause = run_round(server).await;
        tokio::time::sleep(pause).await;
    }
}

/// Checks the closed segments and applies the retention once. Returns the pause before the next round.
async fn run_round(server: Arc<Server>) -> Duration {
    let mut pruner = server.retention.pruner.lock().await;
    let started = server.env.clock.monotonic();
    server.check_closed_segments(&mut pruner).await;
    let mut pruned = Pruned::default();
    let obstacle = pruner.apply_retention(&server, &mut pruned).await.err();
    let stated_start = pruner.stated_start().unwrap_or(0);
    server
        .retention
        .stated_start
        .store(stated_start, Ordering::Relaxed);
    let obstacle = obstacle.or(pruner.apply_to_copies(&server).await.err());
    let finding = obstacle.as_ref().map(|obstacle| {
        Condition::AuditPruningStalled.found(obstacle.cause(), obstacle.next_step())
    });
    server.retention.stalled.store(finding.map(Arc::new));
    if obstacle.as_ref().is_some_and(Obstacle::is_failure) {
        return PAUSE_MAX;
    }
    if pruned.segments > 0 {
        return PAUSE_MIN;
    }
    let took = server.env.clock.monotonic().since(started);
    took.saturating_mul(PAUSE_FACTOR)
        .clamp(PAUSE_MIN, PAUSE_MAX)
}

async fn watch_disk(server: Weak<Server>) {
    let mut forecast = Forecast::default();
    while let Some(server) = running(&server) {
        // While pruning is stalled, the forecast must not count on the retention limits.
        let is_stalled = server.retention.stalled.load().is_some();
        let retention = match is_stalled {
            true => Retention::default(),
            false => server.retention.settings(),
        };
        let limits = (retention, server.retention.archiving.spare_bytes());
        let checked = forecast
            .check(&server.env, server.folder.path(), limits)
            .await;
        server.retention.filling.store(checked.map(Arc::new));
        drop(server);
        tokio::time::sleep(PAUSE_MIN).await;
    }
}

fn running(server: &Weak<Server>) -> Option<Arc<Server>> {
    let server = server.upgrade()?;
    (!server.closed.load(Ordering::Relaxed)).then_some(server)
}
