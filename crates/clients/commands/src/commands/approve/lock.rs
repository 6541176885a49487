//! Lets one approver at a time add a signature to a file. The lock is a second file, because each
//! signature replaces the first, which may also be on a network share.

use std::fs::{self, File};
use std::io::ErrorKind;
use std::path::{Path, PathBuf};
use std::thread;
use std::time::Duration;

use strongroom_base::FileFault;

use crate::{BoxError, files};

const PAUSE: Duration = Duration::from_millis(50);
/// Allows ten seconds. A lock is held for one signature, and never during a prompt.
const ATTEMPTS_MAX: usize = 200;

/// Holds the lock until it is dropped.
pub(super) struct Lock(PathBuf);

impl Lock {
    #[expect(
        clippy::disallowed_methods,
        reason = "no event reports the removal of a file on a network share"
    )]
    pub(super) fn acquire(path: &Path) -> Result<Self, BoxError> {
        let target = fs::canonicalize(path).map_err(|error| FileFault::unreadable(path, &error))?;
        let lock = target.with_added_extension("lock");
        for _ in 0..ATTEMPTS_MAX {
            match File::create_new(&lock) {
                Ok(_) => return Ok(Self(lock)),
                Err(error) if error.kind() == ErrorKind::AlreadyExists => thread::sleep(PAUSE),
                Err(error) => return Err(files::not_created(&lock, &error).into()),
            }
        }
        let reason =
            "nothing was signed; unless somebody else is signing, delete this file and try again";
        Err(FileFault::new(&lock, reason).into())
    }
}

impl Drop for Lock {
    fn drop(&mut self) {
        // If the file remains, the next approver is told to delete it.
        drop(fs::remove_file(&self.0));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn simultaneous_writers_lose_nothing() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("change.request");
        fs::write(&path, "").unwrap();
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
