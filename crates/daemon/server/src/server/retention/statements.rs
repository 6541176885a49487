//! Writes to the audit log on behalf of pruning, even on a full disk. It begins a new segment, and
//! writes a [statement](super) with a checkpoint in the same segment.

use std::time::Duration;

use strongroom_audit::Record;
use strongroom_audit::log::{SegmentLimits, Statement};
use strongroom_base::Env;
use strongroom_core::audit::log::{AuditLog, Claim};
use strongroom_core::audit::server_events::{encoded, of_server};
use strongroom_core::failure::Failure;

use super::files::{self, SegmentFile};
use super::obstacle::Obstacle;

/// The number of attempts to write a statement. An attempt fails if the segment ends between the
/// statement and its checkpoint.
const ATTEMPTS_MAX: usize = 3;
/// How many times to poll for the checkpoint, for ten seconds in all.
const POLLS_MAX: usize = 2000;
const POLL_PAUSE: Duration = Duration::from_millis(5);

/// Ends the segment that is being written.
pub(super) async fn begin_segment(audit: &AuditLog) -> Result<(), Obstacle> {
    let last = |files: &[SegmentFile]| files.last().map(|file| file.number);
    let before = last(&files::list(audit.folder()).await?);
    audit.begin_segment_for_pruning();
    let files = files::list(audit.folder()).await?;
    if last(&files) == before {
        return Err(Obstacle::Unwritten);
    }
    Ok(())
}

/// Returns once `statement` is signed and durable. `limits` are those of the log's segments.
pub(super) async fn record(
    env: &Env,
    audit: &AuditLog,
    limits: SegmentLimits,
    statement: &Statement,
) -> Result<(), Obstacle> {
    for _ in 0..ATTEMPTS_MAX {
        match append_signed(audit, limits, payload(env, statement)?).await {
            Err(Obstacle::Unwritten) => {}
            other => return other,
        }
    }
    Err(Obstacle::Unwritten)
}

fn payload(env: &Env, statement: &Statement) -> Result<Vec<u8>, Failure> {
    encoded(&Record {
        details: Some(statement.to_details()),
        ..of_server(env, Statement::OPERATION)?
    })
}

async fn append_signed(
    audit: &AuditLog,
    limits: SegmentLimits,
    payload: Vec<u8>,
) -> Result<(), Obstacle> {
    let segment = audit.limit_segments(SegmentLimits::NONE);
    let signed = match audit.append_reserved(payload, Claim::Pruning).await {
        Ok(()) => wait_for_checkpoint(audit).await,
        Err(_) => Err(Obstacle::Unwritten),
    };
    let is_same_segment = audit.limit_segments(limits) == segment;
    signed?;
    if !is_same_segment {
        return Err(Obstacle::Unwritten);
    }
    audit.settle().await.map_err(|_| Obstacle::Unwritten)
}

/// Waits until a checkpoint in the log covers all records so far.
async fn wait_for_checkpoint(audit: &AuditLog) -> Result<(), Obstacle> {
    let written = audit.status().sequence;
    for _ in 0..POLLS_MAX {
        let status = audit.status();
        if status
            .last_checkpoint
            .is_some_and(|last| last.sequence >= written)
        {
            return Ok(());
        }
        tokio::time::sleep(POLL_PAUSE).await;
    }
    Err(Obstacle::Unsigned)
}
