//! The conditions of the audit log.

use std::time::Duration;

use strongroom_base::Instant;
use strongroom_core::audit::log::AuditStatus;
use strongroom_health::{Condition, Finding};

use crate::server::readiness::UNSYNCED_TIME_MAX;

/// How long a record may stay unsigned before that is reported. A record is normally signed within
/// milliseconds.
const UNSIGNED_TIME_MAX: Duration = Duration::from_secs(30);

/// Detects audit records that stay unsigned. Only the records that are written while the server is
/// unsealed count, because a log that is resumed after a restart is signed only with its next
/// record.
#[derive(Default)]
pub(super) struct SigningWatch {
    /// The length of the log at the previous check.
    sequence: Option<u64>,
    /// The number of records that a checkpoint (a signature over the log) must cover, and the time
    /// at which the log was first seen to have that many.
    awaited: Option<(u64, Instant)>,
}

impl SigningWatch {
    /// Returns a finding if records have stayed unsigned for too long. `status` is the log's
    /// present status, or `None` while the server is sealed.
    pub(super) fn observe(
        &mut self,
        status: Option<&AuditStatus>,
        now: Instant,
    ) -> Option<Finding> {
        let Some(status) = status else {
            *self = Self::default();
            return None;
        };
        let previous = self.sequence.replace(status.sequence);
        if previous.is_some_and(|previous| previous < status.sequence) {
            self.awaited.get_or_insert((status.sequence, now));
        }
        let covered = status.last_checkpoint.map_or(0, |last| last.sequence);
        // Once a checkpoint covers the awaited records, wait for any newer unsigned ones. The log
        // can now have fewer records than are awaited: if it was rolled back, as with a disk
        // snapshot, the server replaces it with a new, shorter log. No checkpoint would reach the
        // awaited number then, so it is enough that one covers the whole present log.
        if self
            .awaited
            .is_some_and(|(sequence, _)| sequence.min(status.sequence) <= covered)
        {
            self.awaited = (covered < status.sequence).then_some((status.sequence, now));
        }
        let (_, since) = self.awaited?;
        (now.since(since) > UNSIGNED_TIME_MAX).then(|| {
            Condition::AuditUnsigned.found(
                "no checkpoint covers the newest audit records, so changes to them go unnoticed",
                "check the key process and the disk; the server's log has the cause",
            )
        })
    }
}

/// Returns the health conditions that `status` shows by itself, without comparing it with earlier
/// ones.
pub(super) fn findings(status: &AuditStatus) -> Vec<Finding> {
    let mut findings = Vec::new();
    if status.unsynced.is_some_and(|age| age > UNSYNCED_TIME_MAX) {
        findings.push(Condition::AuditStalled.found(
            "the disk does not complete a sync of the audit log",
            "check the disk and the kernel's log",
        ));
    }
    if status.is_unwritable {
        findings.push(Condition::AuditStalled.found(
            "the last write to the audit log failed, so calls fail",
            "check the disk and the limit on file sizes; the server's log has the cause",
        ));
    }
    if status.needs_segment {
        findings.push(Condition::JobFailing.found(
            "the audit log cannot start a new segment",
            "make the audit folder writable; the server's log has the cause",
        ));
    }
    if status.has_lost_end {
        findings.push(Condition::AuditGap.found(
            "the audit log does not end where this server wrote it: a segment was removed, shortened or replaced",
            "find out what changed the audit folder, and then run `strongroom audit accept-gaps`",
        ));
    }
    if status.passed_over > 0 {
        findings.push(Condition::AuditRecordsLost.found(
            "the audit outbox has unreadable records, whose changes are missing from the log",
            "start the newer version that wrote them, or restore a backup",
        ));
    }
    findings
}

#[cfg(test)]
mod tests;
