//! Allocates and frees disk space beyond the end of a file, without changing its content.

use std::fs::File;
use std::io;
use std::os::unix::fs::MetadataExt;

use rustix::fs::{FallocateFlags, StatVfs, fallocate, fstatvfs};
use rustix::io::{Errno, retry_on_intr};

/// The unit of `st_blocks`.
const BLOCK_BYTES: u64 = 512;
/// The most by which [`held_bytes`] overstates the preallocated space, because it also counts the
/// file's extent tree. The bound holds even if each preallocated block is an extent of its own.
const EXTENT_TREE_BYTES_MAX: u64 = 256 << 10;

/// Returns whether a write failed for lack of space.
pub(super) fn is_full(error: &io::Error) -> bool {
    matches!(
        error.kind(),
        io::ErrorKind::StorageFull | io::ErrorKind::QuotaExceeded
    )
}

/// Returns the free space of a disk. A disk that does not report its free space counts as
/// unlimited, so only a failed write shows that it is full.
pub(super) fn free_bytes(disk: Result<StatVfs, Errno>) -> u64 {
    let disk = disk.ok().filter(|disk| disk.f_blocks > 0);
    disk.map_or(u64::MAX, |disk| disk.f_bavail.saturating_mul(disk.f_frsize))
}

/// Returns the disk space that is allocated to `file` beyond its end. The result includes the few
/// blocks of the file's extent tree.
pub(super) fn held_bytes(file: &File) -> u64 {
    file.metadata().map_or(0, |found| {
        let allocated = found.blocks().saturating_mul(BLOCK_BYTES);
        allocated.saturating_sub(found.len())
    })
}

/// Extends the space beyond `end` from `held` to `wanted` bytes, if that leaves `margin` bytes
/// free. On a file system that cannot preallocate, it only requires that `wanted` bytes are free
/// besides the margin.
///
/// # Errors
/// If the disk lacks the space.
pub(super) fn allocate(
    file: &File,
    end: u64,
    held: u64,
    wanted: u64,
    margin: u64,
) -> io::Result<()> {
    let missing = wanted.saturating_sub(held);
    if missing == 0 {
        return Ok(());
    }
    // Check the free space first. A failed allocation can keep the blocks that it did get, and the
    // store would then lack that space.
    let free = free_bytes(fstatvfs(file)).saturating_sub(margin);
    if free < missing {
        return Err(Errno::NOSPC.into());
    }
    // `held` may be overstated, so the range starts within the held space, which leaves no hole. It
    // starts no earlier than necessary, because XFS requires free space for the whole range.
    let certain = held.saturating_sub(EXTENT_TREE_BYTES_MAX);
    let (offset, length) = (end.saturating_add(certain), wanted.saturating_sub(certain));
    match retry_on_intr(|| fallocate(file, FallocateFlags::KEEP_SIZE, offset, length)) {
        Ok(()) => Ok(()),
        Err(error @ (Errno::NOSPC | Errno::DQUOT)) => Err(error.into()),
        Err(_) if free >= wanted => Ok(()),
        Err(_) => Err(Errno::NOSPC.into()),
    }
}

/// Frees the space beyond the end of `file`, and returns its size. A journalling file system reuses
/// it only after a sync.
pub(super) fn release(file: &File) -> io::Result<u64> {
    let (found, held) = (file.metadata()?, held_bytes(file));
    if held <= found.blksize() {
        return Ok(0);
    }
    file.set_len(found.len())?;
    // Restore the modification time: the content is the same, so any data that readers have derived
    // from it is still valid.
    let _ = found.modified().and_then(|time| file.set_modified(time));
    Ok(held)
}
