//! What may stand where a frame does not fit: the torn end that a crash leaves, or damage. Decides from the bytes
//! alone, and calls it damage when a crash does not explain them.

use super::{CHECK_BYTES, LENGTH_BYTES, checkpoint, payload_length};

/// Disks write whole sectors; one that did not arrive reads as zeros.
const SECTOR_BYTES: usize = 512;
/// A segment of this length whose header does not fit counts as damaged, not as torn.
const HEADERLESS_BYTES_MAX: usize = 64 * 1024;

/// Whether `rest`, from a frame that does not fit to the end of the segment, is what a crash left of frames that
/// were being written. `expected` is the check that the frame should have, where the whole frame is there.
pub(super) fn is_torn(rest: &[u8], expected: Option<[u8; CHECK_BYTES]>, has_header: bool) -> bool {
    if is_zero(rest) {
        return true;
    }
    let shaped = ends_early(rest) || is_cut_check(rest, expected) || holds_empty_sector(rest);
    // A checkpoint is written when what it covers is on its way to the disk already, and frames before a
    // whole frame were written before it: neither stands behind something torn.
    shaped && !checkpoint::stands_in(rest) && (has_header || rest.len() < HEADERLESS_BYTES_MAX)
}

/// Whether the segment ends, but for zeros, within the frame's payload.
fn ends_early(rest: &[u8]) -> bool {
    let Some(head) = rest.get(..LENGTH_BYTES) else {
        return true;
    };
    let zeros = rest.iter().rev().take_while(|byte| **byte == 0).count();
    let arrived = rest.len().saturating_sub(zeros);
    payload_length(head).is_some_and(|length| {
        arrived <= LENGTH_BYTES + length || rest.len() < LENGTH_BYTES + length + CHECK_BYTES
    })
}

/// Whether the payload is whole, a part of its check arrived, and zeros follow.
fn is_cut_check(rest: &[u8], expected: Option<[u8; CHECK_BYTES]>) -> bool {
    let end = rest.get(..LENGTH_BYTES).and_then(payload_length);
    let end = end.map(|length| LENGTH_BYTES + length);
    let (Some(expected), Some(found)) = (expected, end.and_then(|end| rest.get(end..))) else {
        return false;
    };
    let pairs = expected.iter().zip(found);
    let arrived = pairs.take_while(|(one, other)| one == other).count();
    found.get(arrived..).is_some_and(is_zero)
}

fn holds_empty_sector(rest: &[u8]) -> bool {
    let mut zeros = 0_usize;
    rest.iter().any(|byte| {
        zeros = if *byte == 0 {
            zeros.saturating_add(1)
        } else {
            0
        };
        zeros >= SECTOR_BYTES
    })
}

fn is_zero(bytes: &[u8]) -> bool {
    bytes.iter().all(|byte| *byte == 0)
}
