//! Selects a batch: the oldest segments, whose removal one signed [statement](super) declares. It
//! verifies them first, because that statement would make any fault among them look like pruning.

use std::collections::HashMap;
use std::io;

use serde::{Deserialize, Serialize};
use strongroom_audit::log::Item;
use strongroom_audit::retention::{Clearance, Cutoff};
use strongroom_audit::{Begins, CheckpointKeyId, Header, Stop, Verifier};
use strongroom_base::UnixMillis;

use super::files::SegmentFile;

/// A batch ends at the first segment header after this many bytes, so that a full disk gets room
/// early.
const BATCH_BYTES: u64 = 128 << 20;

/// How pruning treats a fault in the part of the log that it would remove.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Faults {
    /// It stops before the fault.
    Keep,
    /// It continues, and names the fault in its statement.
    Accept,
}

/// Public keys by their IDs, as DER SubjectPublicKeyInfo.
pub(super) type Keys = HashMap<CheckpointKeyId, Vec<u8>>;

/// The segments that are due for removal, by their age or by the size of the log.
#[derive(Clone, Copy)]
pub(super) struct Due {
    /// The first segment that is not due.
    pub(super) end: u64,
    /// The age limit that makes the segments due, or `None` if they are due by size.
    pub(super) cutoff: Option<Cutoff>,
    pub(super) faults: Faults,
    /// The time by the clock that dates checkpoints.
    pub(super) now: UnixMillis,
}

/// The oldest segments, and the header of the first segment that is kept.
pub(super) struct Batch {
    pub(super) segments: usize,
    pub(super) records: u64,
    pub(super) newest: Option<UnixMillis>,
    pub(super) kept: Header,
}

/// The result of verifying the oldest segments.
#[derive(Default)]
pub(super) struct Selection {
    /// The header with which the chain begins.
    pub(super) first: Option<Header>,
    /// `None` if nothing can be removed.
    pub(super) batch: Option<Batch>,
    /// The first fault that was found. With [`Faults::Keep`], it lies after the batch.
    pub(super) fault: Option<String>,
    /// Whether the segments after the batch must stay because they were not yet signed at the
    /// cutoff.
    pub(super) is_signed_late: bool,
}

/// Selects the next batch from `files`, which are the whole log.
pub(super) fn select(files: &[SegmentFile], due: Due, keys: &Keys) -> io::Result<Selection> {
    let mut selection = Selection::default();
    let key = |id: &CheckpointKeyId| keys.get(id).cloned();
    let mut verifier = Verifier::new(&key, Begins::Anywhere);
    let first = files.first().map_or(0, |file| file.number);
    let mut clearance = Clearance::new(first, due.end, due.cutoff);
    let mut bytes = 0_u64;
    for (index, file) in files.iter().enumerate() {
        let mut observe = |item: Item<'_>| {
            if let Item::Header(header) = item {
                selection.first.get_or_insert(*header);
            }
            clearance.observe(item);
        };
        let fault =
            file.read(
                |segment| match verifier.segment(file.number, segment, &mut observe) {
                    Ok(()) => Ok(None),
                    Err(Stop::Fault(fault)) => Ok(Some(fault)),
                    Err(Stop::Read(error)) => Err(error),
                },
            )?;
        if clearance.is_decided() {
            break;
        }
        if let Some(fault) = fault {
            selection.fault = Some(format!("segment {}: {}", fault.segment, fault.what));
            break;
        }
        if index + 1 == files.len() {
            clearance.finish(due.now);
        }
        bytes = bytes.saturating_add(file.length);
        if bytes >= BATCH_BYTES && clearance.cleared().is_some() {
            break;
        }
    }
    selection.is_signed_late = clearance.is_signed_late();
    let kept = match (&selection.fault, due.faults) {
        (Some(_), Faults::Accept) => unverified_end(files, due.end)?,
        (Some(_), Faults::Keep) | (None, _) => clearance.cleared(),
    };
    selection.batch = kept.map(|kept| measure(files, kept)).transpose()?;
    Ok(selection)
}

/// Returns the header of the first segment that is kept, for a batch that includes a fault
/// (`Faults::Accept`). Nothing after the fault can be verified, so the headers are read without
/// verification.
fn unverified_end(files: &[SegmentFile], end: u64) -> io::Result<Option<Header>> {
    let (mut kept, mut bytes) = (None, 0_u64);
    for (removed, next) in files.iter().zip(files.iter().skip(1)) {
        if next.number > end || (bytes >= BATCH_BYTES && kept.is_some()) {
            break;
        }
        bytes = bytes.saturating_add(removed.length);
        let header = next.header()?;
        kept = header.filter(|it| it.segment == next.number).or(kept);
    }
    Ok(kept)
}

fn measure(files: &[SegmentFile], kept: Header) -> io::Result<Batch> {
    let mut batch = Batch {
        segments: files.partition_point(|file| file.number < kept.segment),
        records: 0,
        newest: None,
        kept,
    };
    for file in files.iter().take(batch.segments) {
        let summary = file.summarize()?;
        batch.records = batch.records.saturating_add(summary.records);
        batch.newest = batch.newest.max(summary.newest);
    }
    Ok(batch)
}
