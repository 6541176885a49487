//! Selects the segments that one statement removes. It reads them anew, because a signed statement
//! would make a damaged or missing segment among them look pruned.

use std::io;

use serde::{Deserialize, Serialize};
use strongroom_audit::Header;
use strongroom_audit::log::What;
use strongroom_audit::retention::Continuity;
use strongroom_base::UnixMillis;

use super::files::SegmentFile;

/// A batch ends at the first header after this many bytes, so that a full disk gets room early.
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

/// The oldest segments, and the header after them.
pub(super) struct Batch {
    pub(super) segments: usize,
    pub(super) records: u64,
    pub(super) newest: Option<UnixMillis>,
    pub(super) kept: Header,
}

/// The result of reading the oldest segments.
#[derive(Default)]
pub(super) struct Selection {
    /// The header with which the chain begins.
    pub(super) first: Option<Header>,
    /// `None` if nothing can be removed.
    pub(super) batch: Option<Batch>,
    /// The first fault that was found. With [`Faults::Keep`], it lies after the batch.
    pub(super) fault: Option<String>,
}

/// Selects from `files`, of which the last always stays.
pub(super) fn select(files: &[SegmentFile], faults: Faults) -> io::Result<Selection> {
    let mut selection = Selection::default();
    let mut continuity = Continuity::default();
    let (mut bytes, mut records, mut newest) = (0_u64, 0_u64, None);
    let mut damage = None;
    for (index, file) in files.iter().enumerate() {
        let summary = file.summarize()?;
        selection.first = selection.first.or(summary.header);
        let describe = |what: What| format!("segment {}: {what}", file.number);
        let gap = continuity.advance(file.number, &summary).err();
        selection.fault = selection.fault.or(damage).or(gap.map(describe));
        if selection.fault.is_some() && faults == Faults::Keep {
            break;
        }
        if let Some(kept) = summary.header.filter(|_| index > 0) {
            selection.batch = Some(Batch {
                segments: index,
                records,
                newest,
                kept,
            });
            if bytes >= BATCH_BYTES {
                break;
            }
        }
        // It matters only if this segment is removed, too.
        damage = summary.is_damaged().then(|| describe(What::Damaged));
        bytes = bytes.saturating_add(file.length);
        records = records.saturating_add(summary.records);
        newest = summary.newest.max(newest);
    }
    Ok(selection)
}
