//! Finds missing and shortened segments by comparing each header with the end of the segment before
//! it. That usually takes two short reads for each segment, and verifies no hash or signature. All
//! functions block.

use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};

use strongroom_audit::Header;
use strongroom_audit::log::{FIRST_LINK, Link};
use strongroom_base::UnixMillis;
use strongroom_store::{read_file, replace_file};

use super::content::StoredSegment;
use super::segments::LogPosition;

/// Each frame ends with its check value: this many bytes of its link, the hash of the chain up to
/// that frame.
const CHECK_BYTES: u8 = 8;
const CHUNK_BYTES: u32 = 1 << 16;
/// The file in the log's folder that lists the breaks that an operator has accepted.
const ACCEPTED_FILE: &str = "accepted-gaps";
const ACCEPTED_BYTES_MAX: u64 = 1 << 20;

/// A break in the hash chain: the segment before this one is missing, or lacks its last frames.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Break {
    /// The end of the nearest earlier segment, or `None` if there is no earlier segment, which is
    /// also the case after pruning.
    pub earlier_end: Option<LogPosition>,
    /// The header of the segment.
    pub header: Header,
}

/// The end of the segment before a break, and the number of the segment after it. An accepted break
/// is identified by both, so it counts as a new break if it grows.
type Bounds = (Option<LogPosition>, u64);

impl Break {
    fn bounds(&self) -> Bounds {
        (self.earlier_end, self.header.segment)
    }
}

/// Returns the breaks in the `listed` segments, newest first.
///
/// # Errors
/// If a segment cannot be read. The message names it.
pub fn breaks(listed: &[(u64, PathBuf)]) -> io::Result<Vec<Break>> {
    let (mut found, mut next) = (Vec::new(), None::<Header>);
    for (number, path) in listed.iter().rev() {
        let (header, length, is_continued) = match examine(path, next.as_ref()) {
            // Pruning or a replacement of the log removed the segment after it was listed.
            Err(error) if is_absent(&error) => continue,
            examined => examined.map_err(|error| in_file(path, &error))?,
        };
        if let Some(later) = next.filter(|_| !is_continued) {
            // A crash can leave a segment without a header, which the chain skips.
            if header.is_none() {
                continue;
            }
            found.push(Break {
                earlier_end: Some(LogPosition {
                    segment: *number,
                    offset: length,
                }),
                header: later,
            });
        }
        next = header.filter(|header| header.previous != FIRST_LINK);
    }
    found.extend(next.map(|header| Break {
        earlier_end: None,
        header,
    }));
    Ok(found)
}

/// Returns the time since which the `listed` segments have no break, or `None` if no earlier
/// records are missing.
///
/// # Errors
/// The same as [`breaks`].
pub fn continuous_since(listed: &[(u64, PathBuf)]) -> io::Result<Option<UnixMillis>> {
    let headers = breaks(listed)?.into_iter().map(|found| found.header);
    // The clock may have been set back, so the newest header need not have the latest time.
    Ok(headers
        .filter(|header| header.sequence > 0)
        .map(|header| UnixMillis(header.time))
        .max())
}

/// Returns the breaks among `found` that no operator has accepted for the log in the folder `log`.
/// If the list of accepted breaks is damaged, no break counts as accepted.
///
/// # Errors
/// If the list cannot be read.
pub fn unaccepted(log: &Path, found: &[Break]) -> io::Result<Vec<Break>> {
    let bytes = read_file(&log.join(ACCEPTED_FILE), ACCEPTED_BYTES_MAX)?.unwrap_or_default();
    let accepted: Vec<Bounds> = minicbor::decode(&bytes).unwrap_or_default();
    let is_open = |found: &&Break| !accepted.contains(&found.bounds());
    Ok(found.iter().filter(is_open).copied().collect())
}

/// Makes `found` the accepted breaks of the folder `log`, durably.
///
/// # Errors
/// If the list cannot be written.
pub fn accept(log: &Path, found: &[Break]) -> io::Result<()> {
    let accepted: Vec<Bounds> = found.iter().map(Break::bounds).collect();
    let bytes = minicbor::to_vec(accepted).map_err(|_| ErrorKind::InvalidData)?;
    replace_file(log, ACCEPTED_FILE, &bytes)
}

/// Returns whether the frame with this `link` ends at `offset` in `segment`.
pub(super) fn ends_at(segment: &StoredSegment, offset: u64, link: &Link) -> io::Result<bool> {
    let start = offset.saturating_sub(CHECK_BYTES.into());
    match segment.read(start..start.saturating_add(CHECK_BYTES.into())) {
        Ok(check) => Ok(link.starts_with(&check)),
        Err(error) if error.kind() == ErrorKind::UnexpectedEof => Ok(false),
        Err(error) => Err(error),
    }
}

/// Returns whether `error` shows that a file is gone, and not merely unreadable for now.
pub(super) fn is_absent(error: &io::Error) -> bool {
    matches!(error.kind(), ErrorKind::NotFound | ErrorKind::NotADirectory)
}

/// Adds the name of the file to `error`.
pub(super) fn in_file(path: &Path, error: &io::Error) -> io::Error {
    io::Error::new(error.kind(), format!("{}: {error}", path.display()))
}

/// Returns the header and the length of a segment, and whether `next` continues it.
fn examine(path: &Path, next: Option<&Header>) -> io::Result<(Option<Header>, u64, bool)> {
    let segment = StoredSegment::open(path)?;
    let is_continued = match next {
        Some(next) => has_frame(&segment, &next.previous)?,
        None => false,
    };
    Ok((segment.header()?, segment.length(), is_continued))
}

fn has_frame(segment: &StoredSegment, link: &Link) -> io::Result<bool> {
    let mut end = segment.length();
    if ends_at(segment, end, link)? {
        return Ok(true);
    }
    // After a torn tail or damage, the chain continues from the last intact frame, so the frame may
    // lie anywhere in the file. Only plain files need this search, because a torn or damaged
    // segment is never compressed.
    while segment.is_plain() && end >= u64::from(CHECK_BYTES) {
        let start = end.saturating_sub(CHUNK_BYTES.into());
        let chunk = segment.read(start..end)?;
        let mut checks = chunk.windows(CHECK_BYTES.into());
        if checks.any(|check| link.starts_with(check)) {
            return Ok(true);
        }
        // The chunks overlap, because a check value can straddle the boundary between two chunks.
        end = start.saturating_add(CHECK_BYTES.into()).saturating_sub(1);
    }
    Ok(false)
}
