//! The files of encrypted shares. They are durable before their slot is, so that no interruption
//! leaves a slot whose shares nobody has.

use std::fs::{self, File, OpenOptions, Permissions};
use std::io::{self, ErrorKind, Write};
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};

use rustix::fs::{Access, access};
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
    /// Checks that [`Self::create`] would succeed, before anybody is asked for a secret.
    pub(crate) fn check(custodians: &Custodians, folder: &Path) -> Result<(), BoxError> {
        // The dot makes this fail for anything but a folder.
        let usable = access(folder.join("."), Access::WRITE_OK);
        usable.map_err(|error| fault(folder, &error.into()))?;
        let mut paths = custodians.files().map(|(name, _)| folder.join(name));
        match paths.find(|path| path.symlink_metadata().is_ok()) {
            Some(path) => Err(fault(&path, &ErrorKind::AlreadyExists.into())),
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
            match OpenOptions::new().write(true).create_new(true).open(&path) {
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
