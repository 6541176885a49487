//! Reports the [evicted](super) segments that the backup target lacks, and gives up the segments
//! that are lost (docs/design/audit.md). It covers all logs in the data folder, even on a server
//! that uploads none.
//!
//! INVARIANT: only a comparison with the backup target clears the health condition. With a new
//! backup target, the condition is reported from the start, because an operator takes its absence
//! as permission to delete the former target.

use std::io::{self, ErrorKind};
use std::path::Path;
use std::sync::Weak;
use std::sync::atomic::Ordering;
use std::time::Duration;

use strongroom_backup::audit_archive::{AuditArchive, Evicted};
use strongroom_core::runner::{Next, Worker};
use strongroom_health::{Condition, Finding};
use strongroom_service_cloudtrail::copies::registry::{Registry, SINGLE_NAME};
use tokio::time::timeout;

use super::files::blocking;
use super::running;
use crate::server::Server;

/// The pause between two comparisons while the target has all evicted segments.
const CHECK_INTERVAL: Duration = Duration::from_secs(60);
/// How long an operator's command waits for the search of the present and the former targets.
const SEARCH_TIME_MAX: Duration = Duration::from_secs(60);

/// The worker that compares the evicted segments with the target.
pub(super) struct EvictedWatch(pub(super) Weak<Server>);

impl Worker for EvictedWatch {
    async fn round(&mut self) -> Next {
        let Some(server) = running(&self.0) else {
            return Next::Stop;
        };
        let Some(archive) = server.retention.archive() else {
            return Next::Stop;
        };
        let compared = match server.check_evicted(archive).await {
            Ok(lacking) => server.mend_evicted(archive, lacking).await,
            Err(error) => Err(error),
        };
        if let Err(error) = &compared {
            // This is only logged, because other health conditions report a target that fails.
            tracing::debug!(%error, "cannot look for the evicted audit segments in the backup target");
        }
        let lacks_evicted = server.retention.lacks_evicted();
        // Only a comparison that has succeeded shows that the target is complete.
        if (lacks_evicted || compared.is_ok())
            && let Err(error) = (archive.run(move |it| it.note_completeness(!lacks_evicted))).await
        {
            tracing::warn!(%error, "cannot note the backup target in the data folder");
        }
        Next::After(match lacks_evicted || compared.is_err() {
            true => archive.interval(),
            false => CHECK_INTERVAL,
        })
    }
}

impl Server {
    /// Removes the local descriptor files of the evicted segments that no backup target has, which
    /// leaves ordinary gaps. Returns the node and the cause for each log, as
    /// [`Server::accept_audit_gaps`] does.
    pub(super) async fn give_up_lost_segments(&self) -> Result<Vec<(String, String)>, String> {
        let Some(archive) = self.retention.archive() else {
            return Ok(Vec::new());
        };
        let folder = self.audit.folder().to_owned();
        let search = archive.run(move |archive| archive.lost(&Evicted::list(&folder)?));
        let lost = in_time(search)
            .await
            .map_err(|error| unreadable(archive, &error))?;
        let (registry, mut accepted) = (self.registry(), Vec::new());
        let logs = Vec::from_iter(Evicted::by_log(&lost));
        for (log, segments) in logs {
            let count = segments.len();
            let cause = format!("no backup target has {count} of its segments any more");
            let recorded = self.record_accepted_gap(log, &cause).await;
            recorded.map_err(|failure| {
                format!("{failure}; check `strongroom status`, and try again")
            })?;
            let segments = segments.to_vec();
            // The removals are not synced. If a power failure undoes one, the segment is reported
            // again.
            let removed = blocking(move || segments.iter().try_for_each(remove)).await;
            removed.map_err(|error| format!("{error}; check the disk, and try again"))?;
            let other = registry.get(log).filter(|_| log != self.audit.id());
            let node = other.map(|log| log.name.clone());
            let node = node.filter(|name| name != SINGLE_NAME);
            accepted.push((node.unwrap_or_default(), cause));
        }
        Ok(accepted)
    }

    /// Fails unless the target has all evicted segments. The error is for the operator.
    pub(super) async fn require_evicted(&self, was_giving_up: bool) -> Result<(), String> {
        let Some(archive) = self.retention.archive() else {
            return Ok(());
        };
        let checked = in_time(self.check_evicted(archive)).await;
        let lacking = checked.map_err(|error| unreadable(archive, &error))?;
        if lacking.is_empty() {
            return Ok(());
        }
        let remedy = match was_giving_up {
            true => "they may still arrive from a former target or another server, so try again in a minute; if a former target has only damaged copies of them, move those away".to_owned(),
            false => archive.remedy_for_evicted(),
        };
        Err(format!(
            "{} lacks {} of the segments that were moved off this server's disk (the server looks for them in {}); {remedy}",
            archive.address(),
            lacking.len(),
            archive.addresses()
        ))
    }

    /// Replaces damaged segments in the archive with their copies in a former backup target. The
    /// next comparison verifies the replacements.
    ///
    /// Does nothing if this server may be a copy of another server, because it must then not write
    /// to the archive.
    async fn mend_evicted(&self, archive: &AuditArchive, lacking: Vec<Evicted>) -> io::Result<()> {
        let may_write = self
            .answering()
            .is_some_and(|core| self.backups.may_archive_audit_log(&core));
        if lacking.is_empty() || !may_write {
            return Ok(());
        }
        archive
            .run(move |archive| archive.mend_from_former(&lacking))
            .await
    }

    /// Returns and reports the evicted segments that the archive lacks. An error leaves the report
    /// unchanged.
    async fn check_evicted(&self, archive: &AuditArchive) -> io::Result<Vec<Evicted>> {
        let folder = self.audit.folder().to_owned();
        let lacking = archive.run(move |archive| archive.lacking(&Evicted::list(&folder)?));
        let mut lacking = lacking.await?;
        // Segments that were pruned during the comparison do not count as lacking.
        let registry = self.registry();
        lacking.retain(|Evicted { id, .. }| {
            let listed = registry.get(id.log);
            listed.is_none_or(|log| log.first <= id.number)
        });
        let report = &self.retention.lacks_evicted;
        report.store(!lacking.is_empty(), Ordering::Relaxed);
        Ok(lacking)
    }

    /// Returns the registry of logs, or an empty one. The job that maintains the copies reports an
    /// unreadable registry.
    fn registry(&self) -> Registry {
        let listed = self.answering().and_then(|core| Registry::read(&core).ok());
        listed.unwrap_or_default()
    }
}

/// Returns whether the report of lacking segments must be active when the server whose log is in
/// `folder` starts. It does not access the target, and reads the segments only if the target was
/// not known to be complete.
pub(super) fn is_in_doubt(archive: &AuditArchive, folder: &Path) -> bool {
    !archive.was_complete() && !Evicted::list(folder).is_ok_and(|evicted| evicted.is_empty())
}

pub(super) fn finding(archive: &AuditArchive) -> Finding {
    Condition::AuditGap.found(
        format!(
            "{} lacks segments of the audit log that were moved off this server's disk, or has not yet been checked for them",
            archive.address()
        ),
        archive.remedy_for_evicted(),
    )
}

fn unreadable(archive: &AuditArchive, error: &io::Error) -> String {
    let (addresses, remedy) = (archive.addresses(), archive.remedy(error));
    format!(
        "the search for moved segments in {addresses} failed, so no segment counts as lost: {error}; {remedy}"
    )
}

async fn in_time<T>(work: impl Future<Output = io::Result<T>>) -> io::Result<T> {
    timeout(SEARCH_TIME_MAX, work).await?
}

fn remove(segment: &Evicted) -> io::Result<()> {
    match std::fs::remove_file(&segment.path) {
        Err(error) if error.kind() != ErrorKind::NotFound => {
            let path = segment.path.display();
            Err(io::Error::new(error.kind(), format!("{path}: {error}")))
        }
        _ => Ok(()),
    }
}
