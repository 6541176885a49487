//! Copies a log to the archive. A closed segment becomes one piece. The open one is sent in parts,
//! which that piece later replaces.
//!
//! INVARIANT: segments are sent oldest first, and the state after them, so a reader that stops at the
//! state's segment meets no hole that a later round would fill.

use std::io::{self, ErrorKind};
use std::path::Path;

use strongroom_audit::{LogError, LogReader};
use strongroom_core::audit::log::content::{SegmentId, StoredSegment};
use strongroom_core::audit::log::segments::segment_path;
use strongroom_core::audit::log::{LogPosition, segments};
use strongroom_core::storage::records::Millis;

use super::former::FormerCopies;
use super::piece::{CHECK_BYTES, Piece, check_at};
use super::room::FILLER_BYTES_MIN;
use super::{AuditArchive, LogId, LogState};

/// A shorter part is replaced by a longer one instead of followed, which bounds their number.
const PART_BYTES_MIN: u64 = 16 << 10;
/// The most closed segments of one round, so that a server that stops can still send its state.
const SEGMENTS_PER_ROUND_MAX: usize = 8;

/// The copying of one log, with what the archive had of it when it began.
pub struct Upload {
    archive: AuditArchive,
    log: LogId,
    pieces: Vec<Piece>,
    state: Option<LogState>,
    /// The archive has all segments before this one, except for evicted ones that no former target had.
    next: u64,
    /// Listed when the first evicted segment is missing.
    former: Option<FormerCopies>,
    has_filler: bool,
}

/// The archive has records that a log lacks, up to this position.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Divergence {
    /// A closed segment is shorter than its copy. Later ones can still be sent.
    Shortened(LogPosition),
    /// The log has other frames there, or will have.
    Conflicting(LogPosition),
}

impl Upload {
    /// Reads what `archive` has of `log`.
    pub fn begin(archive: &AuditArchive, log: LogId) -> io::Result<Self> {
        let state = archive.intact_state(log)?;
        Ok(Self {
            archive: archive.clone(),
            log,
            pieces: archive.pieces(log)?,
            state,
            next: 0,
            former: None,
            has_filler: false,
        })
    }

    /// Returns the ID of the log.
    pub fn log(&self) -> LogId {
        self.log
    }

    /// Returns the state that the archive has.
    pub fn state(&self) -> Option<&LogState> {
        self.state.as_ref()
    }

    /// Compares the log in `folder` with the end of the archive.
    pub fn divergence(&self, folder: &Path) -> io::Result<Option<Divergence>> {
        let Some(tail) = self.pieces.last() else {
            return Ok(None);
        };
        let last = segments(folder)?.pop().map_or(0, |(number, _)| number);
        let segment = match StoredSegment::open(&segment_path(folder, tail.segment)) {
            // A later segment continues the log, so this one was pruned or is reported as lost.
            Err(error) if error.kind() == ErrorKind::NotFound && last > tail.segment => {
                return Ok(None);
            }
            Err(error) if error.kind() == ErrorKind::NotFound => None,
            opened => Some(opened?),
        };
        Ok(match segment {
            Some(segment) if segment.length() < tail.end && last > tail.segment => {
                Some(Divergence::Shortened(tail.position()))
            }
            Some(segment)
                if segment.length() >= tail.end && check_at(&segment, tail.end)? == tail.check =>
            {
                None
            }
            _ => Some(Divergence::Conflicting(tail.position())),
        })
    }

    /// Sends the segments in `folder` from `first` up to `end`, and returns whether it has finished.
    /// `prepare` can compress a closed segment first. Evicted ones come from a former target.
    pub fn send(
        &mut self,
        folder: &Path,
        first: u64,
        end: LogPosition,
        prepare: &dyn Fn(&Path),
    ) -> io::Result<bool> {
        let wanted = self.next.max(first)..=end.segment;
        let mut sent = 0;
        for (number, path) in segments(folder)?
            .into_iter()
            .filter(|(it, _)| wanted.contains(it))
        {
            self.next = number;
            if self.of_segment(number).any(Piece::is_whole) {
                continue;
            }
            if sent == SEGMENTS_PER_ROUND_MAX {
                return Ok(false);
            }
            let is_closed = number < end.segment;
            if is_closed {
                prepare(&path);
            }
            let segment = match StoredSegment::open(&path) {
                // It was pruned just now.
                Err(error) if error.kind() == ErrorKind::NotFound && is_closed => continue,
                opened => opened?,
            };
            if segment
                .header()?
                .is_some_and(|header| header.writer != self.log)
            {
                continue;
            }
            if segment.is_evicted() {
                if let Some(id) = segment.id() {
                    sent += usize::from(self.send_evicted(id)?);
                }
            } else if is_closed {
                self.send_closed(number, &segment)?;
                sent += 1;
            } else {
                self.send_part(&segment, end)?;
            }
        }
        Ok(true)
    }

    /// Stores the state of the log, which ends at `end` in `folder` at `time`. It also does so if the
    /// archive is behind, so that a recovery knows what it lacks.
    pub fn write_state(
        &mut self,
        folder: &Path,
        (name, standby): (Option<String>, Option<[u8; 16]>),
        first: u64,
        (end, time): (LogPosition, Millis),
    ) -> io::Result<()> {
        let last = StoredSegment::open(&segment_path(folder, end.segment))?;
        let state = LogState {
            name,
            standby,
            since: self.state.as_ref().map_or(time, |state| state.since),
            time,
            first,
            end,
            check: check_at(&last, end.offset)?,
            copied_segment: self.next,
        };
        if self.state.is_none() {
            self.check_room(0)?;
        }
        self.archive
            .write_state(self.log, &state)
            .inspect_err(|_| self.give_way())?;
        self.state = Some(state);
        Ok(())
    }

    /// Removes the segments before `first` from the archive.
    pub fn prune(&mut self, first: u64) -> io::Result<()> {
        self.remove_where(|piece| piece.segment < first)
    }

    /// Returns whether a former target had the segment.
    fn send_evicted(&mut self, id: SegmentId) -> io::Result<bool> {
        let former = self
            .former
            .get_or_insert_with(|| FormerCopies::of(&self.archive, self.log));
        let Some(stored) = former.read(id) else {
            return Ok(false);
        };
        self.put(Piece::of_segment(id), &stored)?;
        Ok(true)
    }

    fn send_closed(&mut self, number: u64, segment: &StoredSegment) -> io::Result<()> {
        let (stored, end) = (segment.stored()?, segment.length());
        let is_damaged = segment.id().is_none()
            && matches!(
                LogReader::new(stored.as_slice()).skip_intact(),
                Some(LogError::Damaged { .. })
            );
        // The parts were sent earlier, so they may have the records that the file has lost since.
        if is_damaged || self.of_segment(number).any(|part| part.end > end) {
            return self.send_part(
                segment,
                LogPosition {
                    segment: number,
                    offset: end,
                },
            );
        }
        let whole = Piece {
            segment: number,
            end,
            start: None,
            check: check_at(segment, end)?,
        };
        self.put(whole, &stored)?;
        self.remove_where(|piece| piece.segment == number && !piece.is_whole())
    }

    fn send_part(&mut self, segment: &StoredSegment, end: LogPosition) -> io::Result<()> {
        let last = self.of_segment(end.segment).last().copied();
        let start = match last.map(|part| (part.start.unwrap_or(0), part.end)) {
            None => 0,
            Some((_, sent)) if sent >= end.offset => return Ok(()),
            Some((start, sent)) if sent - start < PART_BYTES_MIN => start,
            // The overlap shows a reader that both parts are of the same branch.
            Some((_, sent)) => sent - CHECK_BYTES,
        };
        let bytes = segment.read(start..end.offset)?;
        let part = Piece {
            segment: end.segment,
            end: end.offset,
            start: Some(start),
            check: bytes.last_chunk().copied().unwrap_or_default(),
        };
        self.put(part, &bytes)?;
        let is_replaced = |earlier: &Piece| {
            earlier.start == part.start
                && check_at(segment, earlier.end).ok() == Some(earlier.check)
        };
        let replaced = last.filter(is_replaced);
        self.remove_where(|piece| Some(*piece) == replaced)
    }

    fn of_segment(&self, number: u64) -> impl Iterator<Item = &Piece> {
        let start = self.pieces.partition_point(|piece| piece.segment < number);
        let later = self.pieces.iter().skip(start);
        later.take_while(move |piece| piece.segment == number)
    }

    fn put(&mut self, piece: Piece, content: &[u8]) -> io::Result<()> {
        self.check_room(content.len())?;
        let path = piece.path(self.log);
        self.archive
            .write(&path, content)
            .inspect_err(|_| self.give_way())?;
        let index = self.pieces.partition_point(|other| *other < piece);
        self.pieces.insert(index, piece);
        Ok(())
    }

    fn check_room(&mut self, bytes: usize) -> io::Result<()> {
        let archive = &self.archive;
        // Nobody would look for the log in an empty mount point.
        if self.pieces.is_empty() {
            archive.check_mounted()?;
        }
        archive.check_room(bytes)?;
        let length = |piece: &Piece| piece.end.saturating_sub(piece.start.unwrap_or(0));
        if !self.has_filler && self.pieces.iter().map(length).sum::<u64>() > FILLER_BYTES_MIN {
            archive.fill().inspect_err(|_| self.give_way())?;
            self.has_filler = true;
        }
        Ok(())
    }

    /// The target may have refused a file because it is full.
    fn give_way(&self) {
        if let Err(error) = self.archive.release_filler() {
            tracing::debug!(%error, "cannot remove the filler of the audit archive");
        }
    }

    fn remove_where(&mut self, is_removed: impl Fn(&Piece) -> bool) -> io::Result<()> {
        for piece in self.pieces.iter().filter(|piece| is_removed(piece)) {
            self.archive.remove(&piece.path(self.log))?;
        }
        self.pieces.retain(|piece| !is_removed(piece));
        Ok(())
    }
}
