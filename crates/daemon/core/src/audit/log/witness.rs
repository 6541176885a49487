//! The *witness*: a file outside the log's folder that notes where the log ends
//! (docs/reference/formats.md). A log that is cut at a frame boundary is still a valid chain, so
//! only the witness reveals that its end is gone.
//!
//! The file is overwritten in place, which needs neither a sync nor free space. It names only
//! durable frames, so neither an outdated nor a missing witness causes a false report of a loss.
//! All functions block.

use std::fs::OpenOptions;
use std::io::{self, ErrorKind};
use std::os::unix::fs::{FileExt, OpenOptionsExt};
use std::path::{Path, PathBuf};

use minicbor::{Decode, Encode};
use strongroom_audit::log::Link;
use strongroom_audit::{Chain, LogError, LogReader};
use strongroom_crypto::digest::sha256;
use strongroom_store::{folder_of, make_folder, read_file};

use super::content::StoredSegment;
use super::continuity::{ends_at, in_file, is_absent};
use super::replacement::{diverged_folder, history, move_segments};
use super::segments::{LogPosition, segment_path, segments};
use crate::audit::copies::copy_folder;

/// The name of the file, in the data folder. It does not begin with `audit`, so that a wildcard
/// that removes or copies the log does not select the witness too.
pub const END_FILE: &str = "chain-end";
const FORMAT: u8 = 1;
/// With its hash, the content fits into one sector, so a crash does not tear it.
const CONTENT_BYTES: usize = 224;
const FILE_BYTES_MAX: u64 = 256;

/// The end of a frame in a log.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Encode, Decode)]
pub(super) struct End {
    #[cbor(n(0), with = "minicbor::bytes")]
    pub(super) log: [u8; 16],
    #[n(1)]
    pub(super) position: LogPosition,
    #[n(2)]
    sequence: u64,
    #[cbor(n(3), with = "minicbor::bytes")]
    link: Link,
}

/// The content of the file.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Encode, Decode)]
pub(super) struct Witness {
    /// The end of the durable frames.
    #[n(0)]
    pub(super) end: End,
    /// The first value of `end` whose frame was later found missing from the log's folder. It is
    /// kept until the log is replaced.
    #[n(1)]
    pub(super) lost: Option<End>,
}

/// Returns a position that the log in the folder `log` once reached and no longer has. Returns
/// `None` if nothing was lost, or a server has since replaced that log.
///
/// # Errors
/// If a file cannot be read.
pub fn lost_end(log: &Path) -> io::Result<Option<LogPosition>> {
    let Some(witness) = Witness::read(log)? else {
        return Ok(None);
    };
    let missing = witness.end.is_missing(log)?.then_some(witness.end);
    // The replacement is checked last. A running server may be moving the segments to replace the
    // log, which makes the end look missing.
    let lost = witness.lost.or(missing).filter(|end| !end.is_replaced(log));
    Ok(lost.map(|end| end.position))
}

impl End {
    /// Returns the end of `chain`, whose last frame ends at `position`.
    pub(super) fn of(chain: &Chain, position: LogPosition) -> Self {
        Self {
            log: chain.writer(),
            position,
            sequence: chain.sequence(),
            link: chain.link(),
        }
    }

    /// Returns the chain that continues from this end.
    pub(super) fn chain(&self) -> Chain {
        Chain::resume(self.log, self.sequence, self.link)
    }

    /// Returns whether the frame is still at its position in the folder `log`.
    pub(super) fn is_in(&self, log: &Path) -> io::Result<bool> {
        let found = StoredSegment::open(&segment_path(log, self.position.segment))
            .and_then(|file| ends_at(&file, self.position.offset, &self.link));
        match found {
            Err(error) if is_absent(&error) => Ok(false),
            found => found,
        }
    }

    /// Returns whether the folder `log` lacks this frame, although its segment was not pruned.
    pub(super) fn is_missing(&self, log: &Path) -> io::Result<bool> {
        if self.is_in(log)? {
            return Ok(false);
        }
        let listed = match segments(log) {
            Err(error) if is_absent(&error) => return Ok(true),
            listed => listed?,
        };
        for (number, path) in listed {
            let header = match StoredSegment::open(&path).and_then(|file| file.header()) {
                // Pruning removed the segment after it was listed.
                Err(error) if is_absent(&error) => continue,
                header => header?,
            };
            // The frame counts as pruned if the first remaining segment belongs to the same log and
            // comes after the frame's segment. `audit verify` checks separately that the log has a
            // pruning statement, the signed record that explains such a start.
            return Ok(!header.is_some_and(|first| {
                (first.writer, first.segment) == (self.log, number)
                    && number > self.position.segment
            }));
        }
        Ok(true)
    }

    /// Returns whether the log of this end has been replaced by a new log in the folder `log`, or
    /// is being replaced now.
    pub(super) fn is_replaced(&self, log: &Path) -> bool {
        match history(log) {
            Ok(all) => all.iter().any(|replaced| replaced.fork.log == self.log),
            Err(error) => error.kind() == ErrorKind::ResourceBusy,
        }
    }

    /// Given that this end is lost, returns the position up to which the folder `log` still has the
    /// original log. If this end's segment was only shortened, that is where its file now ends. If
    /// the segment is missing, damaged or has other content, it is the segment's start.
    pub(super) fn fork(&self, log: &Path) -> io::Result<LogPosition> {
        let LogPosition { segment, offset } = self.position;
        let file = match StoredSegment::open(&segment_path(log, segment)) {
            Err(error) if is_absent(&error) => return Ok(LogPosition::start_of(segment)),
            opened => opened?,
        };
        let length = file.length();
        let is_shortened = match LogReader::new(file.reader()?).skip_intact() {
            Some(LogError::Read(error)) => return Err(error),
            Some(LogError::Damaged { .. }) => false,
            Some(LogError::Torn { .. }) | None => length < offset,
        };
        Ok(LogPosition {
            segment,
            offset: if is_shortened { length } else { 0 },
        })
    }

    /// Moves any segments of other logs out of the folder `log`. Otherwise, when this log is
    /// replaced, the new log would take over their records and sign them.
    pub(super) fn set_foreign_aside(&self, log: &Path) -> io::Result<()> {
        let copy = copy_folder(log, &self.log);
        for (number, path) in segments(log)? {
            let header = StoredSegment::open(&path)?.header()?;
            if header.is_some_and(|header| header.writer != self.log) {
                make_folder(folder_of(&copy))?;
                make_folder(&copy)?;
                move_segments(log, &diverged_folder(&copy), number..=number)?;
            }
        }
        Ok(())
    }
}

impl Witness {
    /// Reads the witness of the folder `log`. An invalid witness counts as absent.
    pub(super) fn read(log: &Path) -> io::Result<Option<Self>> {
        match read_file(&path(log), FILE_BYTES_MAX) {
            Ok(bytes) => Ok(bytes.as_deref().and_then(Self::from_bytes)),
            Err(error) if error.kind() == ErrorKind::FileTooLarge => Ok(None),
            Err(error) => Err(in_file(&path(log), &error)),
        }
    }

    /// Stores this witness beside the folder `log`, unless the file is up to date.
    pub(super) fn write(&self, log: &Path) -> io::Result<()> {
        if Self::read(log)? == Some(*self) {
            return Ok(());
        }
        let mut options = OpenOptions::new();
        options.write(true).create(true).truncate(false).mode(0o600);
        let file = options.open(path(log))?;
        file.write_all_at(&self.to_bytes()?, 0)?;
        file.set_len(FILE_BYTES_MAX)
    }

    pub(super) fn to_bytes(self) -> io::Result<Vec<u8>> {
        let mut bytes = vec![FORMAT];
        bytes.extend(minicbor::to_vec(self).map_err(|_| ErrorKind::InvalidData)?);
        bytes.resize(CONTENT_BYTES, 0);
        let hash = sha256(&[&bytes]);
        bytes.extend(hash);
        Ok(bytes)
    }

    pub(super) fn from_bytes(bytes: &[u8]) -> Option<Self> {
        let (content, hash) = bytes.split_at_checked(CONTENT_BYTES)?;
        if sha256(&[content]) != hash {
            return None;
        }
        minicbor::decode(content.strip_prefix(&[FORMAT])?).ok()
    }
}

fn path(log: &Path) -> PathBuf {
    log.with_file_name(END_FILE)
}
