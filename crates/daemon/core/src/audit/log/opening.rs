//! Chooses the segment to write to at startup. Normally that is a new segment. On a full disk it is
//! the last existing segment, which still has the reserve: the disk space preallocated beyond its
//! end.

use std::fs::OpenOptions;
use std::io;
use std::path::Path;

use strongroom_audit::Chain;
use strongroom_base::UnixMillis;

use super::ending::Ending;
use super::reserve::Reserve;
use super::segments::{Segment, open_own, release, segments};
use super::space::is_full;

/// How many of the newest closed segments are checked for a leftover reserve. A segment keeps its
/// reserve if the server crashes after writing the next segment's header, but before freeing that
/// reserve.
const RELEASED_MAX: usize = 4;

/// Returns the segment that continues `chain` after `ending`, with as much of `reserve` as the disk allows.
///
/// # Errors
/// If no segment can be begun or continued.
pub(super) fn first_segment(
    folder: &Path,
    ending: &Ending,
    chain: &mut Chain,
    reserve: &mut Reserve,
    now: UnixMillis,
) -> io::Result<Segment> {
    let last = || Segment::resume(folder, ending.last_number, ending.intact_length?).ok();
    if let Some(mut segment) = last().filter(|last| reserve.must_continue_in(last)) {
        reserve.retake(&mut segment, 0);
        return Ok(segment);
    }
    let number = ending.last_number.saturating_add(1);
    let mut created = Segment::create(folder, number, chain, now);
    if let Ok(segment) = &mut created {
        reserve.fill(segment);
    }
    let released = release_before(folder, number)?;
    if created.as_ref().is_err_and(is_full) {
        created = Segment::create(folder, number, chain, now);
    }
    let mut segment = match created {
        Err(error) if is_full(&error) => last().ok_or(error)?,
        created => created?,
    };
    reserve.retake(&mut segment, released);
    Ok(segment)
}

/// Frees the reserves of the segments before `number`, and returns their size.
fn release_before(folder: &Path, number: u64) -> io::Result<u64> {
    let newest_first = segments(folder)?.into_iter().rev();
    let closed = newest_first.filter(|(closed, _)| *closed < number);
    let files = closed
        .take(RELEASED_MAX)
        .filter_map(|(_, path)| open_own(&mut OpenOptions::new(), &path).ok());
    Ok(files.map(|file| release(&file)).sum())
}
