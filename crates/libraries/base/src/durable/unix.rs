//! The system calls of a draft on Linux and macOS.

use std::fs::{self, File, OpenOptions};
use std::io::{self, ErrorKind};
use std::os::unix::fs::OpenOptionsExt;
use std::path::Path;

use rustix::fs::{CWD, RenameFlags, renameat_with};
use rustix::io::Errno;

pub(super) fn create(path: &Path, mode: u32) -> io::Result<File> {
    let mut options = OpenOptions::new();
    options.read(true).write(true).create_new(true).mode(mode);
    options.open(path)
}

/// Renames a file, unless `target` exists.
pub(super) fn rename_new(path: &Path, target: &Path) -> io::Result<()> {
    match renameat_with(CWD, path, CWD, target, RenameFlags::NOREPLACE) {
        // rename(2): NFS, and ZFS before 2.2, lack `RENAME_NOREPLACE`. A hard link also fails if
        // the target exists.
        Err(Errno::INVAL | Errno::NOSYS | Errno::NOTSUP) => {
            fs::hard_link(path, target)?;
            fs::remove_file(path)
        }
        renamed => Ok(renamed?),
    }
}

/// Makes the name of `file` in `folder` durable.
pub(super) fn sync_folder(folder: &Path, file: &File) -> io::Result<()> {
    let synced = File::open(folder).and_then(|folder| folder.sync_all());
    match synced.as_ref().map_err(io::Error::kind) {
        // A folder can be writable but not readable, and some file systems cannot sync a folder.
        // Sync the whole file system instead, or only the file where `syncfs` is missing.
        #[cfg(target_os = "linux")]
        Err(ErrorKind::PermissionDenied | ErrorKind::InvalidInput) => Ok(rustix::fs::syncfs(file)?),
        #[cfg(not(target_os = "linux"))]
        Err(ErrorKind::PermissionDenied | ErrorKind::InvalidInput) => file.sync_all(),
        _ => synced,
    }
}
