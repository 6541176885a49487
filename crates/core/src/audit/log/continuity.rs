//! Finds missing and shortened segments by comparing each header with the end of the segment before
//! it. That takes two short reads for each segment, and verifies nothing. All functions block.

use std::fs::{self, File};
use std::io::{self, ErrorKind};
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};

use strongroom_audit::log::{FIRST_LINK, Link};
use strongroom_audit::{Header, LogError, LogReader};

/// Each frame ends with this many bytes of its link.
const CHECK_BYTES: u8 = 8;

/// Returns the newest header in the `listed` segments that does not continue an earlier segment.
/// Segments that are missing before the first one are no break.
///
/// # Errors
/// If a segment cannot be read.
pub fn last_break(listed: &[(u64, PathBuf)]) -> io::Result<Option<Header>> {
    match find_break(listed) {
        // Pruning or a replacement removed it just now, and all older segments before it.
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(None),
        found => found,
    }
}

/// Returns the header of a segment, if it has an intact one.
pub(super) fn read_header(segment: &Path) -> io::Result<Option<Header>> {
    match LogReader::new(File::open(segment)?).next() {
        Some(Ok(frame)) => Ok(Header::from_bytes(&frame.payload)),
        Some(Err(LogError::Read(error))) => Err(error),
        Some(Err(LogError::Torn { .. } | LogError::Damaged { .. })) | None => Ok(None),
    }
}

/// Returns whether the frame with this `link` ends at `offset` in `segment`.
pub(super) fn ends_at(segment: &File, offset: u64, link: &Link) -> io::Result<bool> {
    let mut check = [0; CHECK_BYTES as usize];
    match segment.read_exact_at(&mut check, offset.saturating_sub(CHECK_BYTES.into())) {
        Ok(()) => Ok(link.starts_with(&check)),
        Err(error) if error.kind() == ErrorKind::UnexpectedEof => Ok(false),
        Err(error) => Err(error),
    }
}

/// Returns whether `error` shows that a file is gone, and not merely unreadable for now.
pub(super) fn is_absent(error: &io::Error) -> bool {
    matches!(error.kind(), ErrorKind::NotFound | ErrorKind::NotADirectory)
}

fn find_break(listed: &[(u64, PathBuf)]) -> io::Result<Option<Header>> {
    let mut next = None::<Header>;
    for (_, path) in listed.iter().rev() {
        let header = read_header(path)?;
        if let Some(next) = next
            && !has_frame(path, &next.previous)?
        {
            // A crash can leave a segment without a header, which the chain skips.
            if header.is_none() {
                continue;
            }
            return Ok(Some(next));
        }
        next = header.filter(|header| header.previous != FIRST_LINK);
    }
    Ok(None)
}

fn has_frame(segment: &Path, link: &Link) -> io::Result<bool> {
    let file = File::open(segment)?;
    if ends_at(&file, file.metadata()?.len(), link)? {
        return Ok(true);
    }
    // After a torn tail or damage, the chain continues from the last intact frame.
    let bytes = fs::read(segment)?;
    let mut checks = bytes.windows(CHECK_BYTES.into()).rev();
    Ok(checks.any(|check| link.starts_with(check)))
}
