//! The files of encrypted shares. They are durable before their slot is, so that no interruption
//! leaves a slot whose shares nobody has.

use std::fs::{self, File, Metadata, OpenOptions, Permissions, TryLockError};
use std::io::{self, ErrorKind, Write};
use std::os::unix::fs::{MetadataExt, PermissionsExt};
use std::path::{Path, PathBuf};

use rustix::fs::{Access, Mode, OFlags, access, open};
use rustix::process::geteuid;
use strongroom_admin::custodians::NewCustodian;
use strongroom_base::Secret;

use super::Custodians;
use crate::BoxError;

/// The new files of a slot's shares. They stay open, so a thread of another user can write them.
pub(crate) struct ShareFiles<'c> {
    pub(crate) custodians: &'c Custodians,
    pub(crate) path: &'c Path,
    folder: File,
    files: Vec<(PathBuf, File)>,
}

impl<'c> ShareFiles<'c> {
    /// Checks that [`Self::create`] would succeed, before anybody is asked for a secret. The caller
    /// has checked that the server has no slot of this name.
    pub(crate) fn check(custodians: &Custodians, folder: &Path) -> Result<(), BoxError> {
        // The dot makes this fail for anything but a folder.
        let usable = access(folder.join("."), Access::WRITE_OK);
        usable.map_err(|error| fault(folder, &error.into()))?;
        let mut paths = custodians.files().map(|(name, _)| folder.join(name));
        match paths.find(|path| path.symlink_metadata().is_ok_and(|it| !is_unused(&it))) {
            Some(path) => Err(format!(
                "{} already exists, but this server has no slot {}; if an interrupted or abandoned \
                 ceremony left the file, delete it; otherwise it may be the only copy of a share \
                 for a backup or another server, so choose another --share-folder",
                path.display(),
                custodians.slot
            )
            .into()),
            None => Ok(()),
        }
    }

    /// Creates all files in the folder `path`, empty, or none.
    pub(crate) fn create(custodians: &'c Custodians, path: &'c Path) -> Result<Self, BoxError> {
        let mut created = Self {
            custodians,
            path,
            folder: File::open(path).map_err(|error| fault(path, &error))?,
            files: Vec::new(),
        };
        for (name, _) in custodians.files() {
            let path = path.join(name);
            match claim(&path) {
                Ok(file) => created.files.push((path, file)),
                Err(error) => {
                    created.discard();
                    return Err(fault(&path, &error));
                }
            }
        }
        Ok(created)
    }

    /// Encrypts `shares` into the files, durably, and returns what the server records of them.
    pub(crate) fn fill(&self, shares: &[Secret<Vec<u8>>]) -> Result<Vec<NewCustodian>, BoxError> {
        let encrypted = self.custodians.encrypt(shares)?;
        for ((path, file), share) in self.files.iter().zip(&encrypted) {
            write(file, &share.text).map_err(|error| fault(path, &error))?;
        }
        let synced = self.folder.sync_all();
        synced.map_err(|error| fault(self.path, &error))?;
        Ok(encrypted.into_iter().map(|it| it.custodian).collect())
    }

    /// Removes the files. Call it only if their slot certainly does not exist.
    pub(crate) fn discard(&self) {
        for (path, _) in &self.files {
            // The next attempt names any file that remains.
            let _removed = fs::remove_file(path);
        }
    }
}

/// Creates and locks the file `path`, or takes over the empty one that an interrupted command left.
fn claim(path: &Path) -> io::Result<File> {
    let (file, is_new) = match OpenOptions::new().write(true).create_new(true).open(path) {
        Ok(file) => (file, true),
        Err(error) if error.kind() == ErrorKind::AlreadyExists => {
            let flags = OFlags::WRONLY | OFlags::NOFOLLOW | OFlags::NONBLOCK | OFlags::CLOEXEC;
            let existing = open(path, flags, Mode::empty()).map_err(|_| error)?;
            (File::from(existing), false)
        }
        Err(error) => return Err(error),
    };
    // The files of a command that still runs are empty too, and only its lock tells them apart.
    let is_claimed = match file.try_lock() {
        Ok(()) if is_new => file.metadata()?.len() == 0,
        Ok(()) => is_unused(&file.metadata()?),
        Err(TryLockError::WouldBlock) => false,
        // On a file system without locks, no file is ever taken over.
        Err(TryLockError::Error(_)) => is_new,
    };
    match is_claimed {
        true => Ok(file),
        false => Err(ErrorKind::AlreadyExists.into()),
    }
}

/// Returns whether this is an empty file of this user, which has no other name.
fn is_unused(file: &Metadata) -> bool {
    file.is_file() && file.len() == 0 && file.nlink() == 1 && file.uid() == geteuid().as_raw()
}

fn write(mut file: &File, text: &str) -> io::Result<()> {
    // Custodians fetch their files as other users. A file system such as FAT has no modes to set.
    let _readable = file.set_permissions(Permissions::from_mode(0o644));
    file.write_all(text.as_bytes())?;
    file.sync_all()
}

fn fault(path: &Path, error: &io::Error) -> BoxError {
    let path = path.display();
    match error.kind() {
        ErrorKind::AlreadyExists => format!(
            "{path} already exists, and may be the only copy of a share; move it away, or choose \
             another --share-folder"
        ),
        _ => format!(
            "{path}: {error}; choose a --share-folder that exists and that you can write to"
        ),
    }
    .into()
}
