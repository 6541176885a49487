//! Space that stays allocated for pruning. A statement must be on disk before anything is removed,
//! also when calls have used up the reserve of the log itself.

use std::fs::{File, OpenOptions};
use std::io;
use std::os::unix::fs::{FileExt, MetadataExt, OpenOptionsExt};
use std::path::Path;

use rustix::fs::{FallocateFlags, fallocate};
use rustix::io::Errno;

use super::files::Space;

const FILE: &str = "pruning-reserve";
const RESERVE_BYTES: u64 = 1 << 20;
/// If it does not fit at once, it is allocated in steps, to get as much as the disk has.
const STEP_BYTES: u16 = 1 << 14;
/// What a start writes, or one pruning, with a wide margin.
const USE_BYTES_MAX: u64 = 128 << 10;
/// The unit of `st_blocks`.
const BLOCK_BYTES: u64 = 512;

/// Releases part of the reserve in the folder `log` if the disk is full, because only a running
/// server can prune.
pub(in crate::server) fn make_room_to_start(log: &Path) {
    let shrink = || -> io::Result<()> {
        if Space::of(log)?.free >= USE_BYTES_MAX {
            return Ok(());
        }
        let file = open(log)?;
        let length = file.metadata()?.len();
        let kept = length.saturating_sub(USE_BYTES_MAX).max(USE_BYTES_MAX);
        truncate(&file, kept.min(length))
    };
    // The folder may not exist yet. Any other cause also fails the start, which names it.
    let _ = shrink();
}

/// Completes the reserve, unless the disk is nearly full.
pub(super) fn top_up(log: &Path) -> io::Result<()> {
    if Space::of(log)?.free < 2 * RESERVE_BYTES {
        return Ok(());
    }
    refill(log)
}

/// Allocates what is missing. After an error, it keeps what it got.
pub(super) fn refill(log: &Path) -> io::Result<()> {
    let file = open(log)?;
    let found = file.metadata()?;
    if found.blocks().saturating_mul(BLOCK_BYTES) >= RESERVE_BYTES
        || fallocate(&file, FallocateFlags::empty(), 0, RESERVE_BYTES).is_ok()
    {
        return Ok(());
    }
    for offset in (0..RESERVE_BYTES).step_by(STEP_BYTES.into()) {
        match fallocate(&file, FallocateFlags::empty(), offset, STEP_BYTES.into()) {
            Err(Errno::OPNOTSUPP) if offset < found.len() => {}
            Err(Errno::OPNOTSUPP) => file.write_all_at(&vec![0; STEP_BYTES.into()], offset)?,
            allocated => allocated?,
        }
    }
    Ok(())
}

/// Returns the whole reserve to the file system.
pub(super) fn release(log: &Path) -> io::Result<()> {
    truncate(&open(log)?, 0)
}

fn open(log: &Path) -> io::Result<File> {
    OpenOptions::new()
        .create(true)
        .truncate(false)
        .write(true)
        .mode(0o600)
        .open(log.join(FILE))
}

fn truncate(file: &File, length: u64) -> io::Result<()> {
    file.set_len(length)?;
    // A journalling file system reuses the blocks only after it has committed their release.
    file.sync_all()
}
