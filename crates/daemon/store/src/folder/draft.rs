//! Creates a data folder from existing data, atomically. Until it is complete, the content is
//! staged in a subfolder that servers ignore.

use std::fs::{self, DirBuilder};
use std::io;
use std::os::unix::fs::DirBuilderExt;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use super::{
    FOLDER_MODE, FORMAT_FILE, Folder, FolderError, Kind, LOCK_FILE, Lock, claim, is_fresh,
    sync_folder, sync_parent, take_lock, write_format,
};

/// The subfolder in which the content is staged.
pub(super) const FOLDER: &str = "content.new";

/// A data folder that is being filled. Dropping an unfinished draft removes the files it created.
pub struct FolderDraft {
    path: PathBuf,
    content: PathBuf,
    is_new: bool,
    lock: Arc<Lock>,
}

impl FolderDraft {
    /// Returns whether the folder at `path` is missing or empty. First completes a
    /// [`FolderDraft::finish`] that was interrupted there.
    pub fn can_begin(path: &Path) -> Result<bool, FolderError> {
        if !path.try_exists()? {
            return Ok(true);
        }
        let is_interrupted = || {
            let is_finishing = path.join(FOLDER).join(FORMAT_FILE).exists();
            is_finishing && !path.join(FORMAT_FILE).exists()
        };
        if is_interrupted() {
            let _lock = take_lock(path)?;
            if is_interrupted() {
                move_content(path)?;
            }
        }
        Ok(is_fresh(path)?)
    }

    /// Begins to fill the folder at `path`, which must be empty or is created with mode 0700.
    pub fn begin(path: &Path) -> Result<Self, FolderError> {
        let is_new = !path.try_exists()?;
        let lock = claim(path)?;
        let content = path.join(FOLDER);
        DirBuilder::new().mode(FOLDER_MODE).create(&content)?;
        Ok(Self {
            path: path.to_owned(),
            content,
            is_new,
            lock: Arc::new(lock),
        })
    }

    /// Returns the staging folder. Its content must be durable before [`FolderDraft::finish`].
    pub fn content(&self) -> &Path {
        &self.content
    }

    /// Returns [`FolderDraft::content`] as a data folder.
    pub fn folder(&self) -> Folder {
        Folder {
            path: self.content.clone(),
            lock: Arc::clone(&self.lock),
        }
    }

    /// Turns the draft into a data folder for `kind`, durably.
    pub fn finish(self, kind: Kind) -> Result<(), FolderError> {
        // The format file is written before anything is moved. If the disk is full, the call then
        // fails while the whole draft is still in its subfolder and can be discarded.
        write_format(&self.content, kind)?;
        Ok(move_content(&self.path)?)
    }
}

/// Moves the complete content of a draft into the folder at `path`.
fn move_content(path: &Path) -> io::Result<()> {
    let content = path.join(FOLDER);
    for entry in fs::read_dir(&content)? {
        let name = entry?.file_name();
        if name != FORMAT_FILE {
            fs::rename(content.join(&name), path.join(&name))?;
        }
    }
    sync_folder(path)?;
    // After this rename, servers accept the folder.
    fs::rename(content.join(FORMAT_FILE), path.join(FORMAT_FILE))?;
    fs::remove_dir(&content)?;
    sync_folder(path)?;
    sync_parent(path)
}

impl Drop for FolderDraft {
    fn drop(&mut self) {
        if !self.content.exists() {
            return;
        }
        // Errors are ignored, because the next draft in this folder removes any remains.
        let _cleared = clear(&self.path);
        let _unlocked = fs::remove_file(self.path.join(LOCK_FILE));
        if self.is_new {
            let _removed = fs::remove_dir(&self.path);
        }
    }
}

/// Removes the content of an interrupted draft from the folder at `path`.
pub(super) fn clear(path: &Path) -> io::Result<()> {
    match fs::remove_dir_all(path.join(FOLDER)) {
        Err(error) if error.kind() != io::ErrorKind::NotFound => Err(error),
        _ => Ok(()),
    }
}
