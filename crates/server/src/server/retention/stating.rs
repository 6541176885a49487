//! Writes what pruning needs to the log, even on a full disk: a new segment, and a statement with a
//! checkpoint in the same segment.

use std::time::Duration;

use strongroom_audit::Record;
use strongroom_audit::log::{SegmentLimits, Statement};
use strongroom_base::Env;
use strongroom_core::audit::log::{AuditLog, Durability, ReserveState};
use strongroom_core::audit::server_events::{encoded, of_server};
use strongroom_core::failure::Failure;

use super::files::{self, SegmentFile};
use super::obstacle::Obstacle;
use super::reserve;

/// An attempt fails if the disk fills, or if the segment ends before the checkpoint.
const ATTEMPTS_MAX: usize = 3;
/// How often a signature is looked for: for ten seconds in all.
const POLLS_MAX: usize = 2000;
const POLL_PAUSE: Duration = Duration::from_millis(5);

/// Ends the segment that is being written, and returns all segments after that.
pub(super) async fn begin_segment(audit: &AuditLog) -> Result<Vec<SegmentFile>, Obstacle> {
    let last = |files: &[SegmentFile]| files.last().map(|file| file.number);
    let before = last(&files::list(audit.folder()).await?);
    audit.begin_segment();
    let mut files = files::list(audit.folder()).await?;
    if last(&files) == before && !audit.has_room() {
        with_reserve(audit, Vec::new(), async { audit.begin_segment() }).await;
        files = files::list(audit.folder()).await?;
    }
    if last(&files) == before {
        return Err(Obstacle::Unwritten);
    }
    Ok(files)
}

/// Returns once `statement` is signed and durable. `limits` are those of the log's segments.
pub(super) async fn record(
    env: &Env,
    audit: &AuditLog,
    limits: SegmentLimits,
    statement: &Statement,
) -> Result<(), Obstacle> {
    let mut is_full = audit.status().reserve == ReserveState::UsedUp;
    for _ in 0..ATTEMPTS_MAX {
        let payload = payload(env, statement)?;
        let appending = append_signed(audit, limits, payload.clone());
        let appended = match is_full {
            true => with_reserve(audit, payload, appending).await,
            false => appending.await,
        };
        match appended {
            Err(Obstacle::Unwritten) => is_full = !audit.has_room(),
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

/// Runs `work` with the space of the reserve, in which the log accepts no record but `payload`.
/// The calls that this refuses would have failed for lack of space.
async fn with_reserve<T>(audit: &AuditLog, payload: Vec<u8>, work: impl Future<Output = T>) -> T {
    audit.admit_only(Some(payload));
    if let Err(error) = reserve::release(audit.folder()) {
        tracing::error!(%error, "cannot release the space that is reserved for pruning");
    }
    let result = work.await;
    // It runs out of space, because `work` has used some.
    let _ = reserve::refill(audit.folder());
    audit.admit_only(None);
    result
}

async fn append_signed(
    audit: &AuditLog,
    limits: SegmentLimits,
    payload: Vec<u8>,
) -> Result<(), Obstacle> {
    let segment = audit.limit_segments(SegmentLimits::NONE);
    let signed = match audit.append(payload, Durability::Synced).await {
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
        if status.reserve == ReserveState::UsedUp {
            return Err(Obstacle::Unwritten);
        }
        tokio::time::sleep(POLL_PAUSE).await;
    }
    Err(Obstacle::Unsigned)
}
