//! Reads the hot audit log from a position, without modifying it. It distinguishes damage from an
//! incomplete last frame that is still being written.

use std::fmt;
use std::io;
use std::ops::ControlFlow;
use std::os::unix::fs::MetadataExt;
use std::path::Path;
use std::time::Duration;

use strongroom_audit::{LogError, Record};
use strongroom_base::UnixMillis;
use strongroom_core::audit::log::{content, segments};

use crate::records::LogPositionRecord as Position;

/// This bit in a payload's first byte marks data about the log itself, instead of the record of a
/// call (docs/reference/formats.md, "Audit log segment").
const NO_RECORD: u8 = 0x80;

/// How much earlier than its events a segment's modification time may be.
const WRITTEN_BEFORE_MAX: Duration = Duration::from_secs(60);

/// The reason that reading cannot continue.
#[derive(Debug)]
pub(super) enum Unread {
    /// A frame is damaged. Nothing after it is delivered until an operator intervenes.
    Damaged(Position),
    /// An I/O error.
    Failed(io::Error),
}

impl fmt::Display for Unread {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Damaged(Position { segment, offset }) => {
                write!(
                    out,
                    "segment {segment} of the audit log is damaged at byte {offset}"
                )
            }
            Self::Failed(error) => write!(out, "the audit log cannot be read: {error}"),
        }
    }
}

impl From<io::Error> for Unread {
    fn from(error: io::Error) -> Self {
        Self::Failed(error)
    }
}

/// Where reading stopped.
#[derive(Clone, Copy, Debug)]
pub(super) struct Stop {
    /// The position of the first unread record.
    pub(super) at: Position,
    /// Whether a damaged frame follows.
    pub(super) is_damaged: bool,
}

/// Passes the records from `from` on to `take`, until it breaks, or `to` or the end of the log is
/// reached. Returns where reading stopped. The record at which `take` breaks counts as unread.
pub(super) fn read(
    log: &Path,
    from: Position,
    to: Option<Position>,
    mut take: impl FnMut(Record) -> ControlFlow<()>,
) -> Result<Stop, Unread> {
    let stop = |at, is_damaged| Ok(Stop { at, is_damaged });
    let mut at = from;
    let is_past = |at: Position| to.is_some_and(|to| at >= to);
    // The segments are listed before any is read, so only the last one can still grow.
    let ahead = segments(log)?.into_iter();
    for (number, path) in ahead.filter(|(number, _)| *number >= from.segment) {
        if number > at.segment {
            at = begin(number);
        }
        if is_past(at) {
            break;
        }
        let mut reader = match content::frames(&path) {
            // Pruning removed it just now, so nothing in it was waiting for delivery.
            Err(error) if error.kind() == io::ErrorKind::NotFound => continue,
            opened => opened?,
        };
        loop {
            let frame = match reader.next() {
                None | Some(Err(LogError::Torn { .. })) => break,
                Some(Err(LogError::Read(error))) => return Err(error.into()),
                // Return the intact records first. The next read begins here, and reports the
                // damage.
                Some(Err(LogError::Damaged { .. })) if at > from => return stop(at, true),
                Some(Err(LogError::Damaged { offset, .. })) => {
                    let segment = number;
                    return Err(Unread::Damaged(Position { segment, offset }));
                }
                Some(Ok(frame)) => frame,
            };
            if frame.offset < at.offset {
                continue;
            }
            at.offset = frame.offset;
            if is_past(at) {
                return stop(at, false);
            }
            if let Some(record) = record(&frame.payload)
                && take(record).is_break()
            {
                return stop(at, false);
            }
            // One byte past the frame's start is enough, because the next read skips every frame
            // that starts before its position.
            at.offset = frame.offset.saturating_add(1);
        }
    }
    stop(at, false)
}

/// Returns a position before all events since `time`: the start of the first segment that was
/// modified since shortly before then, or else of the last segment.
pub(super) fn place_of(log: &Path, time: UnixMillis) -> io::Result<Position> {
    let segments = segments(log)?;
    let last = segments.last().map_or(0, |(number, _)| *number);
    for (number, path) in segments {
        let written = match std::fs::metadata(path) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => continue,
            found => found?.mtime().saturating_mul(1000),
        };
        if UnixMillis(written).plus(WRITTEN_BEFORE_MAX) >= time {
            return Ok(begin(number));
        }
    }
    Ok(begin(last))
}

/// Returns the start of the oldest retained segment.
pub(super) fn beginning(log: &Path) -> io::Result<Position> {
    let first = segments(log)?.into_iter().next();
    Ok(begin(first.map_or(0, |(number, _)| number)))
}

fn begin(segment: u64) -> Position {
    Position { segment, offset: 0 }
}

/// Decodes the record in `payload`. Skips payloads of other kinds, and logs and skips a record that
/// cannot be decoded.
fn record(payload: &[u8]) -> Option<Record> {
    if payload.first().is_none_or(|kind| kind & NO_RECORD != 0) {
        return None;
    }
    Record::decode(payload)
        .inspect_err(
            |error| tracing::error!(%error, "an audit record cannot be read and is not delivered"),
        )
        .ok()
}
