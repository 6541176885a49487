//! Lets one approver at a time add a signature to a file. The lock is on a second file, because each
//! signature replaces the first. It ends with its process, so a killed command blocks nobody.

use std::fs::{self, File};
use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};

use strongroom_base::FileFault;

use crate::{BoxError, files, platform};

/// Holds the lock until it is dropped.
pub(super) struct Lock {
    path: PathBuf,
    _file: File,
}

impl Lock {
    /// Waits for the lock. It is held for one signature, and never during a prompt.
    pub(super) fn acquire(path: &Path) -> Result<Self, BoxError> {
        let target = fs::canonicalize(path).map_err(|error| FileFault::unreadable(path, &error))?;
        let path = target.with_added_extension("lock");
        let fault = |error: io::Error| files::not_created(&path, &error);
        loop {
            if let Some(file) = open(&path, &target).map_err(fault)? {
                file.lock().map_err(fault)?;
                // Otherwise the previous holder has removed the file meanwhile.
                if platform::is_same_file(&file, &path) {
                    return Ok(Self { path, _file: file });
                }
            }
        }
    }
}

impl Drop for Lock {
    fn drop(&mut self) {
        // If the file remains, the next approver locks it.
        drop(fs::remove_file(&self.path));
    }
}

/// Opens the lock's file, or creates it for everybody who can open `target`. Returns `None` if its
/// holder has just removed it.
fn open(path: &Path, target: &Path) -> io::Result<Option<File>> {
    match File::create_new(path) {
        Ok(file) => {
            file.set_permissions(fs::metadata(target)?.permissions())?;
            return Ok(Some(file));
        }
        Err(error) if error.kind() == ErrorKind::AlreadyExists => {}
        Err(error) => return Err(error),
    }
    // NFS locks only a file that is open for writing, which another approver's may not allow.
    let writable = File::options().write(true).open(path);
    match writable.or_else(|_| File::open(path)) {
        Err(error) if error.kind() == ErrorKind::NotFound && !path.is_symlink() => Ok(None),
        opened => opened.map(Some),
    }
}

#[cfg(test)]
mod tests {
    use std::thread;

    use super::*;

    #[test]
    fn simultaneous_writers_lose_nothing_and_are_not_blocked_by_a_killed_one() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("change.request");
        fs::write(&path, "").unwrap();
        fs::write(folder.path().join("change.request.lock"), "").unwrap();
        thread::scope(|scope| {
            for _ in 0..8 {
                scope.spawn(|| {
                    let _lock = Lock::acquire(&path).unwrap();
                    let text = fs::read_to_string(&path).unwrap();
                    thread::yield_now();
                    fs::write(&path, text + "x").unwrap();
                });
            }
        });
        assert_eq!(fs::read_to_string(&path).unwrap(), "xxxxxxxx");
        assert_eq!(fs::read_dir(folder.path()).unwrap().count(), 1);
    }
}
