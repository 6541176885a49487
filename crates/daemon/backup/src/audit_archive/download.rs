//! Completes the copy of a log in a data folder from the archive.
//!
//! INVARIANT: a segment only gains frames that continue its intact ones, so the pieces of another
//! branch of the log change nothing.

use std::io::{self, ErrorKind, Write};
use std::ops::RangeInclusive;
use std::path::Path;

use strongroom_audit::LogReader;
use strongroom_audit::log::Mark;
use strongroom_base::durable::Draft;
use strongroom_core::audit::log::LogPosition;
use strongroom_core::audit::log::content::{Content, StoredSegment, write_at};
use strongroom_core::audit::log::segments::segment_path;
use strongroom_core::audit::log::shrinking::evicted_form;

use super::piece::{Piece, check_at};
use super::{AuditArchive, LogId, LogState};

const DRAFT_FILE: &str = "download.new";

/// How much of a segment the disk takes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Placement {
    /// All of it.
    Whole,
    /// Only its evicted form, if it is compressed.
    Evicted,
}

impl AuditArchive {
    /// Adds what the copy of `log` in `folder` lacks of these `segments`. `place` is asked before each
    /// file is written. A piece that is damaged is skipped, and leaves a gap in the copy.
    pub fn download(
        &self,
        log: LogId,
        folder: &Path,
        segments: RangeInclusive<u64>,
        place: &dyn Fn() -> io::Result<Placement>,
    ) -> io::Result<()> {
        let mut pieces = self.pieces(log)?;
        pieces.retain(|piece| segments.contains(&piece.segment));
        // Whole segments come first, because they make their parts unnecessary.
        pieces.sort_by_key(|piece| (piece.segment, !piece.is_whole(), piece.end));
        for piece in pieces {
            let local = open(folder, piece.segment)?;
            let is_needless = |local: &StoredSegment| match local.is_plain() {
                true => local.length() >= piece.end,
                // Only a whole segment can replace a compressed file that has lost its end.
                false => local.id().is_some() || !piece.is_whole(),
            };
            if local.as_ref().is_some_and(is_needless) {
                continue;
            }
            let stored = match self.read(&piece.path(log)) {
                Err(error) if error.kind() == ErrorKind::InvalidData => {
                    tracing::warn!(%error, "skipping a part of the audit log in the backup target");
                    continue;
                }
                // It was replaced or pruned just now. Going on would leave a hole for a moment.
                Err(error) if error.kind() == ErrorKind::NotFound => {
                    return Err(ErrorKind::Interrupted.into());
                }
                read => read?,
            };
            let placement = place()?;
            match piece.start {
                None => replace(folder, piece, local, &stored, placement)?,
                Some(start) => extend(folder, piece.segment, local, start, &stored)?,
            }
        }
        Ok(())
    }
}

impl LogState {
    /// Returns whether the copy in `folder` reaches the end of the log. It blocks.
    pub fn is_reached_in(&self, folder: &Path) -> io::Result<bool> {
        match open(folder, self.end.segment)? {
            Some(last) if last.length() >= self.end.offset => {
                Ok(check_at(&last, self.end.offset)? == self.check)
            }
            _ => Ok(false),
        }
    }
}

fn open(folder: &Path, number: u64) -> io::Result<Option<StoredSegment>> {
    match StoredSegment::open(&segment_path(folder, number)) {
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(None),
        opened => opened.map(Some),
    }
}

fn replace(
    folder: &Path,
    piece: Piece,
    local: Option<StoredSegment>,
    stored: &[u8],
    placement: Placement,
) -> io::Result<()> {
    if let Some(local) = local {
        let mut known = local.content()?.bytes;
        let (intact, _) = LogReader::check_from(Mark::default(), known.as_slice());
        known.truncate(usize::try_from(intact.offset()).unwrap_or(usize::MAX));
        if !Content::of_stored(stored.to_vec())
            .bytes
            .starts_with(&known)
        {
            return Ok(());
        }
    }
    let evicted = evicted_form(stored).filter(|_| placement == Placement::Evicted);
    let mut draft = Draft::at(
        folder.join(DRAFT_FILE),
        &segment_path(folder, piece.segment),
    )?;
    draft.write_all(evicted.unwrap_or(stored))?;
    draft.replace()
}

fn extend(
    folder: &Path,
    segment: u64,
    local: Option<StoredSegment>,
    start: u64,
    part: &[u8],
) -> io::Result<()> {
    let offset = local.as_ref().map_or(0, StoredSegment::length);
    let known = match local {
        Some(local) if start < offset => local.read(start..offset)?,
        _ if start == 0 => Vec::new(),
        // An earlier part is missing.
        _ => return Ok(()),
    };
    match part.strip_prefix(known.as_slice()) {
        Some(rest) => write_at(folder, LogPosition { segment, offset }, rest).map(drop),
        None => Ok(()),
    }
}
