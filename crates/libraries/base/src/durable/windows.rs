//! The system calls of a draft on Windows.

use std::fs::File;
use std::io;
use std::path::Path;

use windows_sys::Win32::Storage::FileSystem::MoveFileExW;

use crate::windows::{check, private, wide_path};

/// The bits of a mode for other users than the owner.
const OTHERS: u32 = 0o077;

pub(super) fn create(path: &Path, mode: u32) -> io::Result<File> {
    match mode & OTHERS {
        0 => private::create_file(path),
        _ => File::create_new(path),
    }
}

/// Renames a file, unless `target` exists.
pub(super) fn rename_new(path: &Path, target: &Path) -> io::Result<()> {
    let (path, target) = (wide_path(path)?, wide_path(target)?);
    // SAFETY: both paths end with NUL.
    check(unsafe { MoveFileExW(path.as_ptr(), target.as_ptr(), 0) })
}

/// Makes the name of `file` durable: flushing a file also writes its metadata.
pub(super) fn sync_folder(_folder: &Path, file: &File) -> io::Result<()> {
    file.sync_all()
}
