//! The names of the files that hold a log in the archive (docs/reference/formats.md).

use std::fmt;
use std::io;

use strongroom_base::hex;
use strongroom_core::audit::log::LogPosition;
use strongroom_core::audit::log::content::{SegmentId, StoredSegment};

use super::LogId;

/// The check value that ends a frame, and depends on the whole log before it.
pub(super) const CHECK_BYTES: u64 = 8;

/// A closed segment, or a part of one that was still open.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Piece {
    pub(super) segment: u64,
    /// The offset after its last byte.
    pub(super) end: u64,
    /// The offset of a part's first byte. A whole segment has none, and may be compressed.
    pub(super) start: Option<u64>,
    /// The bytes before `end`.
    pub(super) check: [u8; 8],
}

impl Piece {
    pub(super) fn of_segment(segment: SegmentId) -> Self {
        Self {
            segment: segment.number,
            end: segment.length,
            start: None,
            check: segment.check,
        }
    }

    pub(super) fn parse(name: &str) -> Option<Self> {
        let (stem, _) = name.split_once('.')?;
        let (segment, start, end, check) = match *Vec::from_iter(stem.split('-')) {
            [segment, end, check] => (segment, None, end, check),
            [segment, start, end, check] => (segment, Some(start.parse().ok()?), end, check),
            _ => return None,
        };
        let piece = Self {
            segment: segment.parse().ok()?,
            end: end.parse().ok()?,
            start,
            check: hex::decode_lower(check)?,
        };
        (piece.to_string() == name).then_some(piece)
    }

    pub(super) fn is_whole(&self) -> bool {
        self.start.is_none()
    }

    pub(super) fn position(&self) -> LogPosition {
        LogPosition {
            segment: self.segment,
            offset: self.end,
        }
    }

    /// Returns its path within the archive.
    pub(super) fn path(&self, log: LogId) -> String {
        format!("{}/{self}", hex::encode(&log))
    }
}

impl fmt::Display for Piece {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (segment, end, check) = (self.segment, self.end, hex::encode(&self.check));
        match self.start {
            None => write!(out, "{segment:012}-{end}-{check}.segment"),
            Some(start) => write!(out, "{segment:012}-{start}-{end}-{check}.part"),
        }
    }
}

/// Returns the bytes before `end` in `segment`, or zeros if it is too short for a frame.
pub(super) fn check_at(segment: &StoredSegment, end: u64) -> io::Result<[u8; 8]> {
    let bytes = segment.read(end.saturating_sub(CHECK_BYTES)..end)?;
    Ok(bytes.try_into().unwrap_or_default())
}
