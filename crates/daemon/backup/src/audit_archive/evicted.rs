//! Compares the evicted segments of all logs in a data folder with the archive.

use std::fs;
use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};

use strongroom_core::audit::copies::COPIES_FOLDER;
use strongroom_core::audit::log::content::{SegmentId, StoredSegment};
use strongroom_core::audit::log::segments;
use strongroom_core::threads::sharded::locked;

use super::former::FormerCopies;
use super::piece::Piece;
use super::{AuditArchive, LogId};

/// A segment of which the data folder has only the descriptor.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Evicted {
    /// Identifies its content.
    pub id: SegmentId,
    /// The file with its descriptor.
    pub path: PathBuf,
}

impl Evicted {
    /// Returns those in the folder `log` of a server's own log, and in its copies of other logs.
    pub fn list(log: &Path) -> io::Result<Vec<Self>> {
        // In this order, because a replacement of the log moves its segments to the copies.
        let mut found = Self::in_folder(log)?;
        let copies = unless_absent(fs::read_dir(log.join(COPIES_FOLDER)))?;
        for entry in copies.into_iter().flatten() {
            found.extend(Self::in_folder(&entry?.path())?);
        }
        Ok(found)
    }

    /// Splits `segments` into runs of one log each.
    pub fn by_log(segments: &[Self]) -> impl Iterator<Item = (LogId, &[Self])> {
        let runs = segments.chunk_by(|one, next| one.id.log == next.id.log);
        runs.filter_map(|run| Some((run.first()?.id.log, run)))
    }

    fn in_folder(folder: &Path) -> io::Result<Vec<Self>> {
        let mut found = Vec::new();
        for (_, path) in unless_absent(segments(folder))?.unwrap_or_default() {
            let segment = unless_absent(StoredSegment::open(&path))?;
            let evicted = segment.filter(StoredSegment::is_evicted);
            let id = evicted.and_then(|segment| segment.id());
            found.extend(id.map(|id| Self { id, path }));
        }
        Ok(found)
    }
}

impl AuditArchive {
    /// Returns those of the `evicted` segments that it lacks, unless their writer has pruned them.
    /// Until it is noted as complete, it reads each copy back once, and a damaged one counts too.
    /// It fails if the target is empty, and does not use it if there is no segment.
    pub fn lacking(&self, evicted: &[Evicted]) -> io::Result<Vec<Evicted>> {
        let (mut lacking, was_complete) = (Vec::new(), self.was_complete());
        for (log, segments) in Evicted::by_log(evicted) {
            let pieces = self.pieces(log)?;
            if !was_complete {
                // On a sealed server, this fails before a large file is fetched in vain.
                self.intact_state(log)?;
            }
            let mut absent = Vec::new();
            for segment in segments {
                let is_listed = pieces.binary_search(&Piece::of_segment(segment.id)).is_ok();
                let is_present = is_listed && (was_complete || self.is_intact(segment.id)?);
                if !is_present {
                    absent.push(segment.clone());
                }
            }
            if !absent.is_empty() {
                self.check_mounted()?;
                let first = self.intact_state(log)?.map_or(0, |state| state.first);
                lacking.extend(absent.into_iter().filter(|it| it.id.number >= first));
            }
        }
        Ok(lacking)
    }

    /// Replaces the damaged copies of the `lacking` segments with those of a former target. An
    /// upload sends the absent ones.
    pub fn mend_from_former(&self, lacking: &[Evicted]) -> io::Result<()> {
        for (log, segments) in Evicted::by_log(lacking) {
            let (pieces, mut former) = (self.pieces(log)?, FormerCopies::of(self, log));
            for Evicted { id, .. } in segments {
                if pieces.binary_search(&Piece::of_segment(*id)).is_ok()
                    && let Some(stored) = former.read(*id)
                {
                    self.mend(*id, stored)?;
                }
            }
        }
        Ok(())
    }

    /// Returns those of the `evicted` segments that neither it nor a former target has, and that an
    /// upload has passed. It fails if a former target cannot be listed.
    ///
    /// An unmounted target looks the same, so only an operator can say that they are lost.
    pub fn lost(&self, evicted: &[Evicted]) -> io::Result<Vec<Evicted>> {
        let mut lost = Vec::new();
        for (log, segments) in Evicted::by_log(evicted) {
            // The state comes first, because an upload writes it after the segments.
            let Some(state) = self.intact_state(log)? else {
                continue;
            };
            let lacking = self.lacking(segments)?;
            if lacking.is_empty() {
                continue;
            }
            let former = FormerCopies::of_all(self, log)?;
            let is_passed = |number| {
                let is_last = number == state.end.segment;
                number < state.copied_segment || is_last && number == state.copied_segment
            };
            let is_lost = |it: &Evicted| is_passed(it.id.number) && !former.has(it.id);
            lost.extend(lacking.into_iter().filter(is_lost));
        }
        Ok(lost)
    }

    /// Reads the copy of `segment` back, unless it has been found intact before.
    fn is_intact(&self, segment: SegmentId) -> io::Result<bool> {
        let key = (segment.log, Piece::of_segment(segment));
        if locked(&self.verified).contains(&key) {
            return Ok(true);
        }
        match self.copy_of(segment) {
            Ok(_) => {
                locked(&self.verified).insert(key);
                Ok(true)
            }
            Err(error) if matches!(error.kind(), ErrorKind::InvalidData | ErrorKind::NotFound) => {
                Ok(false)
            }
            Err(error) => Err(error),
        }
    }
}

/// Pruning can remove a file or a folder at any time, and the copies lie beside other files.
fn unless_absent<T>(result: io::Result<T>) -> io::Result<Option<T>> {
    match result {
        Err(error) if matches!(error.kind(), ErrorKind::NotFound | ErrorKind::NotADirectory) => {
            Ok(None)
        }
        result => result.map(Some),
    }
}
