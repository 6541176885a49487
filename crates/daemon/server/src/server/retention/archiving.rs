//! Copies this server's own audit log to the archive in the backup target, and reports when the
//! archive falls behind (docs/design/audit.md). The [parent module](super) defines the terms.

use std::io;
use std::path::{Path, PathBuf};
use std::sync::atomic::Ordering;
use std::sync::{Mutex, Weak};
use std::time::Duration;

use strongroom_backup::audit_archive::{AuditArchive, Divergence, LogId, Upload};
use strongroom_base::Instant;
use strongroom_core::audit::log::{LogPosition, segments, shrinking};
use strongroom_core::failure::Failure;
use strongroom_core::runner::{Next, Worker};
use strongroom_core::storage::records::Millis;
use strongroom_core::threads::sharded::locked;
use strongroom_core::unsealed::Core;
use strongroom_core::unsealed::standbys::standby_id;
use strongroom_health::{Condition, Finding};
use strongroom_service_cloudtrail::copies::note_longer_copy;
use strongroom_service_cloudtrail::copies::registry::Registry;
use tokio::time::timeout;

use super::compaction::may_compress;
use super::running;
use crate::server::Server;

/// The pause while the server is sealed or may not copy its log.
const IDLE_PAUSE: Duration = Duration::from_millis(250);
/// The longest pause after a failure.
const RETRY_PAUSE_MAX: Duration = Duration::from_secs(20);
/// The archive is reported as lagging once it has been behind for this long.
const LAG_MAX: Duration = Duration::from_secs(60);
/// How often an idle server writes the state of its log, which says where the log ends, to the
/// archive.
const STATE_INTERVAL: Duration = Duration::from_secs(60);
/// How often the archive is listed again, to detect changes by others.
const LISTING_INTERVAL: Duration = Duration::from_secs(10 * 60);
/// How long a server that stops waits for its last copy.
const STOP_TIME_MAX: Duration = Duration::from_secs(5);

/// The state of the copying.
#[derive(Default)]
pub(super) struct Archiving {
    /// The current upload, with the time at which the archive was listed. Locked during a round.
    upload: tokio::sync::Mutex<Option<(Upload, Instant)>>,
    status: Mutex<Status>,
}

#[derive(Default)]
struct Status {
    /// Since when the archive has lacked durable records.
    behind_since: Option<Instant>,
    /// The cause and the remedy of the last failure.
    fault: Option<(String, &'static str)>,
    /// Whether the archive has caught up with this log at least once since copying last began.
    has_copied: bool,
    /// How many more bytes of the log can be evicted to the archive.
    spare_bytes: u64,
    /// The last log that was replaced because the archive had more of it.
    overtaken: Option<LogId>,
}

/// The worker that copies the log.
pub(super) struct Archiver(pub(super) Weak<Server>);

/// The work of one round.
struct Round {
    log: LogId,
    folder: PathBuf,
    end: LogPosition,
    time: Millis,
    name: Option<String>,
    standby: Option<[u8; 16]>,
    /// The first segment that remains after the last signed pruning statement.
    pruned_before: u64,
    may_compress: bool,
}

enum Outcome {
    Complete,
    Backlog,
    Diverged(LogPosition),
}

impl Worker for Archiver {
    async fn round(&mut self) -> Next {
        match running(&self.0) {
            Some(server) => server.archive_audit_log().await,
            None => Next::Stop,
        }
    }
}

impl Status {
    fn is_lagging(&self, now: Instant) -> bool {
        self.behind_since
            .is_some_and(|since| now.since(since) > LAG_MAX)
    }
}

impl Archiving {
    /// Returns how many more bytes of the log can be evicted from the data folder's disk to the
    /// backup target.
    pub(super) fn spare_bytes(&self) -> u64 {
        locked(&self.status).spare_bytes
    }

    /// Returns whether the archive has been seen to work.
    pub(super) fn has_copied(&self) -> bool {
        locked(&self.status).has_copied
    }

    /// Returns whether the archive is too far behind, or `None` while it is still catching up after
    /// a start.
    pub(super) fn is_lagging(&self, now: Instant) -> Option<bool> {
        let status = locked(&self.status);
        let is_lagging = status.is_lagging(now);
        (is_lagging || status.has_copied).then_some(is_lagging)
    }

    pub(super) fn overtaken_log(&self) -> Option<LogId> {
        locked(&self.status).overtaken
    }

    /// Returns the finding if the archive lags. It is computed on demand instead of by the round,
    /// because a round can hang.
    pub(super) fn finding(&self, archive: &AuditArchive, now: Instant) -> Option<Finding> {
        let (status, address) = (locked(&self.status), archive.address());
        status.is_lagging(now).then(|| {
            let (cause, remedy) = status.fault.clone().unwrap_or_else(|| {
                let cause = "it is still receiving earlier records, or does not answer";
                (cause.to_owned(), "if this lasts, check the backup target")
            });
            let cause = format!("the copy of the audit log in {address} is behind: {cause}");
            Condition::AuditCopyLagging.found(cause, remedy)
        })
    }
}

impl Server {
    /// Copies the last records at shutdown. Call it after the log has been synced and signed.
    pub(in crate::server) async fn archive_before_stop(&self) {
        let finished = timeout(STOP_TIME_MAX, self.archive_audit_log()).await;
        if finished.is_err() {
            tracing::warn!("the backup target lacks the latest audit records until the next start");
        }
    }

    /// Records in the store whether the archive lags. If the journal still works, it carries that
    /// record, so a recovery learns that the archive lacks more than the last seconds of the log.
    pub(super) async fn store_archive_lag(&self, core: &Core) -> Result<(), Failure> {
        let (log, now) = (core.audit.id(), self.env.clock.monotonic());
        let Some(is_lagging) = self.retention.archiving.is_lagging(now) else {
            return Ok(());
        };
        if Registry::read(core)?.is_unarchived(log) == is_lagging {
            return Ok(());
        }
        Registry::update(core, None, &|list| list.set_unarchived(log, is_lagging)).await
    }

    async fn archive_audit_log(&self) -> Next {
        let Some(archive) = self.retention.archive() else {
            return Next::Stop;
        };
        let archiving = &self.retention.archiving;
        let mut cached = archiving.upload.lock().await;
        let Some(round) = self.plan_round() else {
            *cached = None;
            let mut status = locked(&archiving.status);
            (status.behind_since, status.spare_bytes, status.has_copied) = (None, 0, false);
            return Next::After(IDLE_PAUSE);
        };
        let (log, now) = (round.log, self.env.clock.monotonic());
        let (upload, listed) = cached
            .take()
            .filter(|(upload, listed)| upload.log() == log && now.since(*listed) < LISTING_INTERVAL)
            .unzip();
        locked(&archiving.status).behind_since.get_or_insert(now);
        let result = archive.run(move |archive| round.run(archive, upload)).await;
        let mut status = locked(&archiving.status);
        (status.fault, status.spare_bytes) = (None, 0);
        match result {
            Ok((upload, Outcome::Complete, spare_bytes)) => {
                (status.behind_since, status.spare_bytes) = (None, spare_bytes);
                status.has_copied = true;
                // While the archive lacks evicted segments, drop the upload, so that the next round
                // lists the archive and looks for them again.
                *cached =
                    (!self.retention.lacks_evicted()).then_some((upload, listed.unwrap_or(now)));
                return Next::After(archive.interval());
            }
            Ok((upload, Outcome::Backlog, spare_bytes)) => {
                status.spare_bytes = spare_bytes;
                *cached = Some((upload, listed.unwrap_or(now)));
                return Next::After(Duration::ZERO);
            }
            Ok((_, Outcome::Diverged(end), _)) => {
                let remedy = match self.core() {
                    Some(core) => {
                        note_longer_copy(&core, log, end);
                        status.overtaken = Some(log);
                        "check the disk; the server begins a new log as soon as it can"
                    }
                    None => "create this standby again, in a new data folder",
                };
                let cause =
                    "it has records that this server lacks, as after a return to a snapshot";
                status.fault = Some((cause.to_owned(), remedy));
            }
            Err(error) => status.fault = Some((error.to_string(), archive.remedy(&error))),
        }
        Next::Retry {
            min: Duration::from_secs(1),
            max: RETRY_PAUSE_MAX,
        }
    }

    fn plan_round(&self) -> Option<Round> {
        let core = self.answering()?;
        // A log whose newest records have been removed is not copied, because it is about to be
        // replaced. A standby cannot replace its log, and goes on copying.
        let is_replaced = self.audit.status().has_lost_end && !self.is_standby();
        if is_replaced || !self.backups.may_archive_audit_log(&core) {
            return None;
        }
        // The order matters. The time is read before the log's durable end, so that `end` covers
        // everything that was durable at `time`. The end is read before the log's ID, so that `end`
        // cannot belong to a log that has replaced the one with that ID.
        let (time, end) = (self.env.clock.now().into(), self.audit.durable_end());
        let standby = self
            .settings
            .serving_standby
            .as_ref()
            .filter(|_| self.is_standby());
        let node = core.nodes().map(|nodes| nodes.name().to_owned());
        Some(Round {
            log: self.audit.id(),
            folder: self.audit.folder().to_owned(),
            end,
            time,
            name: standby.map(|options| options.name.clone()).or(node),
            standby: standby.map(|_| standby_id(&self.audit, self.settings.machine.as_ref())),
            pruned_before: self.retention.stated_start.load(Ordering::Relaxed),
            may_compress: may_compress(&core),
        })
    }
}

impl Round {
    /// Runs the round. The last value returned is the space in the archive that eviction can use.
    fn run(
        self,
        archive: &AuditArchive,
        upload: Option<Upload>,
    ) -> io::Result<(Upload, Outcome, u64)> {
        let mut upload = match upload {
            Some(upload) => upload,
            None => {
                let upload = Upload::begin(archive, self.log)?;
                match upload.divergence(&self.folder)? {
                    // A standby continues the upload: it cannot replace its log, and it reports the
                    // lost records itself.
                    Some(Divergence::Shortened(_)) if self.standby.is_some() => upload,
                    Some(Divergence::Shortened(end) | Divergence::Conflicting(end)) => {
                        return Ok((upload, Outcome::Diverged(end), 0));
                    }
                    None => upload,
                }
            }
        };
        let outcome = self.copy(&mut upload)?;
        let spare_bytes = if archive.is_on_other_device() {
            archive.spare_bytes()?
        } else {
            0
        };
        Ok((upload, outcome, spare_bytes))
    }

    fn copy(&self, upload: &mut Upload) -> io::Result<Outcome> {
        // The archive's first segment advances only with a signed statement, so segments that
        // merely vanish from the folder stay in the archive.
        let first = match upload.state() {
            Some(state) => state.first,
            None => segments(&self.folder)?
                .first()
                .map_or(0, |(number, _)| *number),
        };
        let first = first.max(self.pruned_before);
        let compress = |path: &Path| {
            // If compression fails, the segment is sent uncompressed, and the compaction worker
            // reports the cause.
            let _ = self
                .may_compress
                .then(|| shrinking::compress(&self.folder, path));
        };
        let sent = upload.send(&self.folder, first, self.end, &compress);
        let is_current = upload.state().is_some_and(|state| {
            let age = Duration::from_millis(self.time.0.abs_diff(state.time.0));
            (state.end, state.first, state.standby) == (self.end, first, self.standby)
                && state.copied_segment == self.end.segment
                && age < STATE_INTERVAL
        });
        let writer = (self.name.clone(), self.standby);
        let stated = match is_current {
            true => Ok(()),
            false => upload.write_state(&self.folder, writer, first, (self.end, self.time)),
        };
        // Prune the archive even if sending has failed, because the target may be full and pruning
        // frees space.
        upload.prune(first)?;
        let is_complete = sent?;
        stated?;
        Ok(match is_complete {
            true => Outcome::Complete,
            false => Outcome::Backlog,
        })
    }
}
