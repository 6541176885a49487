//! A folder as the target of backups. Other files, other domains and other nodes may share it.

mod files;
mod journals;
mod stored_file;

use std::fmt;
use std::fs::{self, OpenOptions, TryLockError};
use std::io::{self, ErrorKind, Read};
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, Ordering};

use strongroom_base::access::READ_ONLY_REMEDY;
use strongroom_base::durable::Draft;
use strongroom_base::mounts::MountGuard;
use strongroom_store::make_folder;

use super::name::{Name, Series};
use super::source::Source;
use super::target::{Files, Journals, Target, check_listed};
use super::unreadable::Unreadable;
use crate::making::NotMade;
use stored_file::StoredFile;

/// Ends the name of a backup while it is written. Its writer holds a lock on the file.
pub(super) const PARTIAL: &str = ".partial";

/// A folder that stores backups.
pub struct FolderTarget {
    path: PathBuf,
    /// A folder that disappears is not created again, because its disk may have been unmounted.
    has_existed: AtomicBool,
    guard: Option<MountGuard>,
}

impl FolderTarget {
    /// Returns the target at `path`, which the first backup creates if its parent exists.
    pub fn new(path: PathBuf) -> Self {
        Self {
            path,
            has_existed: AtomicBool::new(false),
            guard: None,
        }
    }

    /// Refuses to use the folder while `guard` misses its disk.
    #[must_use]
    pub fn with_guard(mut self, guard: MountGuard) -> Self {
        self.guard = Some(guard);
        self
    }

    fn check_disk(&self) -> io::Result<()> {
        self.guard
            .as_ref()
            .map_or(Ok(()), MountGuard::check_and_remember)
    }

    /// Returns the backups of `series` that are regular files with `suffix` after their name.
    fn find(&self, series: &Series, suffix: &str) -> io::Result<Vec<Name>> {
        let mut names = Vec::new();
        for entry in fs::read_dir(&self.path)? {
            let entry = entry?;
            let file = entry.file_name();
            let text = file.to_str().and_then(|file| file.strip_suffix(suffix));
            if let Some(name) = text.and_then(|text| Name::parse(series, text))
                && entry.file_type()?.is_file()
            {
                names.push(name);
                check_listed(&names)?;
            }
        }
        self.has_existed.store(true, Ordering::Relaxed);
        Ok(names)
    }

    fn partial(&self, name: &Name) -> PathBuf {
        self.path.join(format!("{}{PARTIAL}", name.as_str()))
    }
}

impl Target for FolderTarget {
    fn list(&self, series: &Series) -> io::Result<Vec<Name>> {
        self.check_disk()?;
        if !self.has_existed.load(Ordering::Relaxed) {
            make_folder(&self.path)?;
        }
        self.find(series, "")
    }

    fn store(&self, name: &Name, source: &Source) -> Result<(), NotMade> {
        self.check_disk().map_err(NotMade::Write)?;
        let draft = match is_locked(&self.partial(name)) {
            // A former leader is still writing it.
            true => Err(ErrorKind::AlreadyExists.into()),
            false => Draft::at(self.partial(name), &self.path.join(name.as_str())),
        };
        let mut draft = draft.map_err(NotMade::Write)?;
        // Without locks, a node that starts may remove the file, which only fails this attempt.
        let _unsupported = draft.file().try_lock();
        source.write(draft.file())?;
        draft.replace().map_err(NotMade::Write)
    }

    fn open(&self, name: &Name) -> io::Result<Box<dyn Read>> {
        let file = StoredFile::open(&self.path, name.as_str().to_owned())?;
        Ok(Box::new(file.uncached()))
    }

    fn remove(&self, name: &Name) -> io::Result<()> {
        match fs::remove_file(self.path.join(name.as_str())) {
            Err(error) if error.kind() == ErrorKind::NotFound => Ok(()),
            removed => removed,
        }
    }

    fn sweep(&self, series: &Series) {
        for name in self.find(series, PARTIAL).unwrap_or_default() {
            let path = self.partial(&name);
            if !is_locked(&path)
                && let Err(error) = fs::remove_file(&path)
                && error.kind() != ErrorKind::NotFound
            {
                tracing::warn!(%error, path = %path.display(), "cannot remove an incomplete backup");
            }
        }
    }

    fn folder(&self) -> Option<&Path> {
        Some(&self.path)
    }

    fn journals(&self) -> &dyn Journals {
        self
    }

    fn files(&self) -> Option<&dyn Files> {
        Some(self)
    }

    fn remedy(&self, error: &io::Error) -> &'static str {
        if let Some(file) = Unreadable::of(error) {
            return file.obstacle.remedy();
        }
        match error.kind() {
            ErrorKind::StorageFull | ErrorKind::QuotaExceeded => {
                "free space there: the disk needs room for one backup more than `keep`"
            }
            ErrorKind::ReadOnlyFilesystem => READ_ONLY_REMEDY,
            ErrorKind::PermissionDenied => {
                "let the server's user read and write the folder and its contents (chown -R), \
                 and enter its parents"
            }
            ErrorKind::NotFound | ErrorKind::NotADirectory => {
                "mount its disk, or create the folder for the server's user"
            }
            _ => "check the folder and its disk",
        }
    }
}

impl fmt::Display for FolderTarget {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(out, "{}", self.path.display())
    }
}

fn is_locked(path: &Path) -> bool {
    // flock(2): on NFS, an exclusive lock needs a file that is open for writing.
    let file = OpenOptions::new().write(true).open(path);
    file.is_ok_and(|file| matches!(file.try_lock(), Err(TryLockError::WouldBlock)))
}
