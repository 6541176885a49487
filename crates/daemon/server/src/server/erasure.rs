//! Overwrites and removes files. It needs no key, and no free space unless the file system copies
//! on write. It never writes through a link, because the linked file may be the only other copy.

use std::fs::{self, File, Metadata};
use std::io::{self, ErrorKind, Read};
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};

use rustix::fs::{Mode, OFlags};
use strongroom_base::hex;
use strongroom_store::folder_of;

/// The prefix of the file that holds this machine's part of the secret of a destroyable slot, which
/// is a slot that a tamper alarm destroys. No backup, journal or other node has that file.
pub const SLOT_KEY_PREFIX: &str = "slot-key-";

/// Returns the name of the slot key file with this ID.
pub fn slot_key_name(id: &[u8; 16]) -> String {
    format!("{SLOT_KEY_PREFIX}{}", hex::encode(id))
}

/// Lists the files in `folder` whose names start with `prefix`.
pub fn files_starting_with(folder: &Path, prefix: &str) -> io::Result<Vec<PathBuf>> {
    let mut files = Vec::new();
    for entry in fs::read_dir(folder)? {
        let entry = entry?;
        if entry.file_name().to_string_lossy().starts_with(prefix) {
            files.push(entry.path());
        }
    }
    Ok(files)
}

/// Returns whether `path` is a symbolic link, or one of several hard links to a file.
pub fn is_link(path: &Path) -> bool {
    path.symlink_metadata().is_ok_and(|found| is_shared(&found))
}

/// Overwrites and removes `files`, in order. A file that cannot be overwritten, such as a link, is
/// still removed.
///
/// # Errors
/// The first failure, after all files were tried.
pub fn erase(files: &[PathBuf]) -> io::Result<()> {
    let mut outcome = Ok(());
    for path in files {
        match overwrite(path).and(remove(path)) {
            // The alarm of another sensor has already erased the file.
            Err(error) if error.kind() == ErrorKind::NotFound => {}
            Err(error) => {
                let text = format!("{}: {error}", path.display());
                outcome = outcome.and(Err(io::Error::new(error.kind(), text)));
            }
            Ok(()) => {}
        }
    }
    outcome
}

fn is_shared(metadata: &Metadata) -> bool {
    metadata.is_symlink() || (metadata.is_file() && metadata.nlink() > 1)
}

fn overwrite(path: &Path) -> io::Result<()> {
    if is_link(path) {
        return Err(io::Error::other(
            "it was a link, and the linked copy remains",
        ));
    }
    let flags = OFlags::WRONLY | OFlags::NOFOLLOW | OFlags::NONBLOCK | OFlags::CLOEXEC;
    let mut file = File::from(rustix::fs::openat(
        rustix::fs::CWD,
        path,
        flags,
        Mode::empty(),
    )?);
    let length = file.metadata()?.len();
    io::copy(&mut io::repeat(0).take(length), &mut file)?;
    file.sync_all()
}

fn remove(path: &Path) -> io::Result<()> {
    fs::remove_file(path)?;
    File::open(folder_of(path))?.sync_all()
}
