//! A temporary folder for secrets, which only this user can open. On Linux, it is in memory.

use std::fs::File;
use std::path::{Path, PathBuf};
use std::{env, fs, io};

use strongroom_base::{Env, hex};

use crate::{BoxError, files, output, platform};

const LOCK: &str = "lock";

/// Removes the folder when it is dropped. If the process is killed, the next one for the same
/// purpose does.
pub(crate) struct PrivateFolder {
    path: PathBuf,
    /// Shows other processes that the folder is in use.
    lock: Option<File>,
}

impl PrivateFolder {
    /// Creates a folder for `purpose`, such as `edit`. `announce` gets its path before it exists.
    pub(crate) fn create(
        purpose: &str,
        announce: impl FnOnce(&Path) -> Result<(), BoxError>,
    ) -> Result<Self, BoxError> {
        let (parent, prefix) = (parent_folder()?, format!("strongroom-{purpose}-"));
        for _ in 0..remove_abandoned(&parent, &prefix) {
            output::note(&format!(
                "strongroom: removed the file of an interrupted {purpose}"
            ));
        }
        let path = parent.join(prefix + &hex::encode(&Env::system().id::<16>()));
        announce(&path)?;
        platform::create_private_folder(&path)
            .map_err(|error| files::not_created(&path, &error))?;
        Ok(Self {
            lock: lock(&path).ok(),
            path,
        })
    }

    pub(crate) fn path(&self) -> &Path {
        &self.path
    }
}

impl Drop for PrivateFolder {
    fn drop(&mut self) {
        // Windows removes no folder with an open file.
        drop(self.lock.take());
        if let Err(error) = fs::remove_dir_all(&self.path)
            && self.path.exists()
        {
            output::note(&format!(
                "strongroom: warning: delete {}, which has the secret in plaintext: {error}",
                self.path.display()
            ));
        }
    }
}

/// The file gets its name only when it is locked.
fn lock(folder: &Path) -> io::Result<File> {
    let draft = folder.join("new");
    let file = File::create(&draft)?;
    file.lock()?;
    fs::rename(draft, folder.join(LOCK))?;
    Ok(file)
}

/// Removes and counts the folders of commands that were killed. Those of other users cannot be opened.
fn remove_abandoned(parent: &Path, prefix: &str) -> usize {
    let entries = fs::read_dir(parent).into_iter().flatten().flatten();
    let removed = entries.filter(|entry| {
        let lock = entry.path().join(LOCK);
        entry.file_name().to_string_lossy().starts_with(prefix)
            && lock.is_file()
            && File::open(lock).is_ok_and(|file| file.try_lock().is_ok())
            && fs::remove_dir_all(entry.path()).is_ok()
    });
    removed.count()
}

/// Only Linux has folders in memory. The user's own is also emptied at logout.
fn parent_folder() -> Result<PathBuf, BoxError> {
    if !cfg!(target_os = "linux") {
        return platform::cache_folder();
    }
    let own = env::var_os("XDG_RUNTIME_DIR").map(PathBuf::from);
    let mut folders = own.into_iter().chain(["/dev/shm".into()]);
    Ok(folders
        .find(|folder| folder.is_absolute() && folder.is_dir())
        .ok_or("set XDG_RUNTIME_DIR to a folder in memory")?)
}
