//! Prunes the audit logs of absent and former nodes. One node decides, and commits the log's new
//! first segment with an audit record. Every node then removes the earlier segments from its copy
//! of that log.

use std::collections::HashMap;

use strongroom_audit::retention::Cutoff;
use strongroom_core::audit::copies::copy_folder;
use strongroom_service_cloudtrail::copies::registry::{EXPIRED, Log, Registry};
use strongroom_service_cloudtrail::copies::{LogId, mirror, sources};
use strongroom_service_cloudtrail::delivery::backlog::Backlog;

use super::batch::{self, Due, Faults};
use super::files::{self, SegmentFile, blocking};
use super::obstacle::Obstacle;
use super::pruner::{Pruned, checkpoint_keys};
use super::survey::Survey;
use crate::server::Server;

/// The criteria for removing segments.
#[derive(Clone, Copy)]
pub(super) struct Expiry {
    pub(super) cutoff: Cutoff,
    /// The setting or command to name in the audit record.
    pub(super) reason: &'static str,
    pub(super) faults: Faults,
    /// Whether the logs of absent nodes, which can return, are pruned too.
    pub(super) includes_absent: bool,
}

/// The state that is kept between prunings of the copies of other nodes' logs.
#[derive(Default)]
pub(super) struct CopyPruner(HashMap<LogId, Survey>);

impl CopyPruner {
    /// Prunes each log as far as possible, and adds what this server removes to `pruned`.
    pub(super) async fn prune(
        &mut self,
        server: &Server,
        expiry: Expiry,
        pruned: &mut Pruned,
    ) -> Result<(), Obstacle> {
        let core = server.core().ok_or(Obstacle::Sealed)?;
        let logs = Registry::read(&core)?.unattended(&core);
        drop(core);
        self.0.retain(|id, _| logs.iter().any(|log| log.id == *id));
        let mut result = Ok(());
        for log in logs {
            if log.ended.is_some() || expiry.includes_absent {
                result = result.and(self.prune_log(server, &log, expiry, pruned).await);
            }
        }
        result
    }

    async fn prune_log(
        &mut self,
        server: &Server,
        log: &Log,
        expiry: Expiry,
        pruned: &mut Pruned,
    ) -> Result<(), Obstacle> {
        let folder = copy_folder(server.audit.folder(), &log.id);
        let mut files = match folder.try_exists()? {
            true => files::list(&folder).await?,
            false => Vec::new(),
        };
        files.retain(|file| file.number >= log.first);
        if log
            .ended
            .is_some_and(|ended| ended < expiry.cutoff.before.into())
        {
            check_delivered(server, log).await?;
            let log = Log {
                first: EXPIRED,
                ..log.clone()
            };
            return remove(server, &log, &files, expiry.reason, pruned).await;
        }
        let survey = self.0.entry(log.id).or_default();
        let count = survey.count_expired(&files, expiry.cutoff).await?;
        let Some(kept) = files.get(count).or(files.last()) else {
            return Ok(());
        };
        let due = Due {
            end: kept.number,
            cutoff: Some(expiry.cutoff),
            faults: expiry.faults,
            now: server.env.clock.now(),
        };
        while files.first().is_some_and(|file| file.number < due.end) {
            check_delivered(server, log).await?;
            let (keys, owned) = (checkpoint_keys(server)?, files.clone());
            let found = blocking(move || batch::select(&owned, due, &keys)).await?;
            let fault = found
                .fault
                .map(|fault| format!("the copy of node {}'s log, {fault}", log.name));
            let Some(batch) = found.batch else {
                return fault.map_or(Ok(()), |fault| Err(Obstacle::Fault(fault)));
            };
            let reason = match fault.filter(|_| expiry.faults == Faults::Accept) {
                Some(fault) => format!("{}, despite a fault in {fault}", expiry.reason),
                None => expiry.reason.to_owned(),
            };
            let removed: Vec<_> = files.drain(..batch.segments).collect();
            let log = Log {
                first: batch.kept.segment,
                ..log.clone()
            };
            remove(server, &log, &removed, &reason, pruned).await?;
            survey.forget_before(log.first);
        }
        Ok(())
    }
}

async fn check_delivered(server: &Server, log: &Log) -> Result<(), Obstacle> {
    let core = server.core().ok_or(Obstacle::Sealed)?;
    if sources::is_delivered(&core, log).await {
        return Ok(());
    }
    let backlog = Backlog::read(&core, server.delivery.as_deref()).await?;
    backlog
        .open_trail()
        .map_or(Ok(()), |trail| Err(Obstacle::Undelivered(trail)))
}

/// Commits the new first segment of `log`, which causes the removal of `files`.
async fn remove(
    server: &Server,
    log: &Log,
    files: &[SegmentFile],
    reason: &str,
    pruned: &mut Pruned,
) -> Result<(), Obstacle> {
    let owned = files.to_vec();
    let count = move || owned.iter().map(|file| Ok(file.summarize()?.records)).sum();
    let records: u64 = blocking(count).await?;
    let core = server.core().ok_or(Obstacle::Sealed)?;
    let event = log.event(&core, "PruneAuditLogCopies", reason)?;
    let advance = |stored: &mut Log| stored.first = stored.first.max(log.first);
    Registry::update_log(&core, log.id, Some(event), &advance).await?;
    mirror::update(&core).await?;
    pruned.records = pruned.records.saturating_add(records);
    for file in files {
        pruned.segments = pruned.segments.saturating_add(1);
        pruned.bytes = pruned.bytes.saturating_add(file.length);
    }
    Ok(())
}
