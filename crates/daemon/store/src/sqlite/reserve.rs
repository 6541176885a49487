//! Disk space for the commits that must succeed on a full disk.
//!
//! The space is allocated to the write-ahead log itself, beyond its end. Unlike a file that is
//! deleted to make room, it never becomes free, so no other writer can take it. A commit writes
//! only to the log, and a checkpoint that finds no room leaves the commit there. On a copy-on-write
//! file system, an allocation does not guarantee later writes.

use std::fs::File;
use std::io;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};

use rustix::fs::{FallocateFlags, fallocate, fstatvfs};
use rustix::io::Errno;

use super::{WAL_FILE, free_bytes};

/// The size of the reserve in a server's store. SQLite must enlarge its index of the log when the
/// log exceeds 4,062 pages, and cannot do so on a full disk. The reserve therefore holds fewer
/// pages than that.
pub const LOG_BYTES_RESERVE: u64 = 15 * 1024 * 1024;
/// The reserve takes at most a quarter of a small disk.
const DISK_SHARE: u64 = 4;
/// The unit of `st_blocks`.
const BLOCK_BYTES: u64 = 512;

pub(super) struct Reserve {
    log: PathBuf,
    bytes: u64,
    is_held: bool,
}

impl Reserve {
    /// Creates a reserve of `bytes` for the store in `folder`. Nothing is allocated until `take` is
    /// called.
    pub(super) fn new(folder: &Path, bytes: u64) -> Self {
        Self {
            log: folder.join(WAL_FILE),
            bytes,
            is_held: false,
        }
    }

    /// Allocates the reserve, unless it is held or the disk has no room for it.
    pub(super) fn take(&mut self) {
        if !self.is_held && self.bytes > 0 {
            self.is_held = self.allocate().is_ok();
        }
    }

    /// Allocates the reserve after the log was truncated, which frees all its blocks.
    pub(super) fn retake(&mut self) {
        self.is_held = false;
        self.take();
    }

    /// Returns whether truncating the log would free nothing but the reserve.
    pub(super) fn covers_log(&self) -> bool {
        self.log.metadata().is_ok_and(|log| log.len() <= self.bytes)
    }

    fn allocate(&mut self) -> io::Result<()> {
        // SQLite locks the database and the index, but not the log, so closing it drops no lock.
        let log = File::options().write(true).open(&self.log)?;
        let disk = fstatvfs(&log)?;
        let disk_bytes = disk.f_blocks.saturating_mul(disk.f_frsize);
        self.bytes = self.bytes.min(disk_bytes / DISK_SHARE);
        let allocated = log.metadata()?.blocks().saturating_mul(BLOCK_BYTES);
        // Check the free space first. A failed `fallocate` can keep the blocks that it obtained,
        // and the audit log would then lack them.
        if free_bytes(&disk) < self.bytes.saturating_sub(allocated) {
            return Err(Errno::NOSPC.into());
        }
        match fallocate(&log, FallocateFlags::KEEP_SIZE, 0, self.bytes) {
            // Without `fallocate`, the only reserve is the space that ordinary commits leave free.
            Ok(()) | Err(Errno::OPNOTSUPP) => Ok(()),
            Err(error) => Err(error.into()),
        }
    }
}
