//! Detects a data folder that root and the server's user take turns to write.
//!
//! Files in the folder have mode 0600, so its owner cannot open those that root creates.

use std::io;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};

use rustix::fs::{Access, AtFlags, CWD, accessat};
use rustix::io::Errno;
use rustix::process::geteuid;
use strongroom_base::access::{self, user_name};
use strongroom_store::LOST_AND_FOUND;

use crate::operator::quoted;
use crate::{BoxError, output, package};

/// How many files of a folder are examined.
const FILES_MAX: usize = 256;

/// A program that keeps its files in a folder.
pub(crate) struct Service {
    /// A file whose owner is the program's user. A volume's own folder may belong to anybody.
    marker: &'static str,
    unit: &'static str,
}

pub(crate) const SERVER: Service = Service {
    marker: "format",
    unit: "strongroom",
};
pub(crate) const GATEWAY: Service = Service {
    marker: "index.db",
    unit: "strongroom-s3",
};

/// Fails if root is about to write among the files of a `service` that runs as another user.
pub(crate) fn refuse_root(folder: &Path, service: &Service) -> Result<(), BoxError> {
    let Some(owner) = other_user(folder, service) else {
        return Ok(());
    };
    let alternative = match owner.starts_with(package::USER) {
        true => format!("to serve, run `systemctl start {}`", service.unit),
        false => format!(
            "if root is to own it, run `chown -R root {}`",
            quoted(folder)
        ),
    };
    Err(format!(
        "{} belongs to {owner}, who cannot open files that root creates, so nothing was written; \
         put `{}` before this command, or, {alternative}",
        folder.display(),
        run_as(&owner)
    )
    .into())
}

/// Returns the user of the `service` in `folder`, if this process is root and that user is not.
pub(crate) fn other_user(folder: &Path, service: &Service) -> Option<String> {
    other_user_ids(folder, service).map(|(uid, _)| user_name(uid))
}

/// As [`other_user`], with the user and group IDs. A new folder is for the package's user if that
/// user owns it or any folder above it.
pub(crate) fn other_user_ids(folder: &Path, service: &Service) -> Option<(u32, u32)> {
    if !geteuid().is_root() {
        return None;
    }
    if let Ok(marker) = folder.join(service.marker).metadata() {
        return (marker.uid() != 0).then(|| (marker.uid(), marker.gid()));
    }
    let folder = std::path::absolute(folder).ok()?;
    let existing = folder.ancestors().filter_map(|path| path.metadata().ok());
    existing
        .map(|found| (found.uid(), found.gid()))
        .find(|(uid, _)| user_name(*uid).starts_with(package::USER))
}

/// Returns the words with which root runs a command as `user`. `runuser` needs a name.
pub(crate) fn run_as(user: &str) -> String {
    match user.parse::<u32>() {
        Ok(id) => format!("setpriv --reuid={id} --regid={id} --clear-groups"),
        Err(_) => format!("runuser -u {user} --"),
    }
}

/// Logs a warning if this process creates, or finds, files in `data` that its owner cannot open.
pub(crate) fn warn_if_foreign(data: &Path) {
    if let Some(warning) = warning(data) {
        tracing::warn!("{warning}");
    }
}

/// As [`warn_if_foreign`], for a command that has no log.
pub(crate) fn note_if_foreign(data: &Path) {
    // Otherwise the command acts as that user, or refuses.
    if let Some(warning) = warning(data).filter(|_| other_user(data, &SERVER).is_none()) {
        output::note(&format!("strongroom: warning: {warning}"));
    }
}

/// Returns why this process may not use the folder `data`, and how to change that.
pub(crate) fn remedy(data: &Path) -> String {
    let Ok(metadata) = data.metadata() else {
        return access::remedy(data);
    };
    let user = geteuid().as_raw();
    if metadata.uid() == user {
        return foreign_file(data).unwrap_or_else(|| access::remedy(data));
    }
    let (owner, user) = (user_name(metadata.uid()), user_name(user));
    format!(
        "it belongs to {owner}, and this process runs as {user}; run it as {owner}, or, if {user} \
         is the server's user, {}",
        chown(&user, data)
    )
}

/// Fails if the mode, the owner or the file system of `path` denies `wanted` to this process.
pub(crate) fn check_access(path: &Path, wanted: Access) -> io::Result<()> {
    match accessat(CWD, path, wanted, AtFlags::EACCESS) {
        Err(error @ (Errno::ACCESS | Errno::ROFS)) => Err(error.into()),
        // A container may forbid the check itself.
        _ => Ok(()),
    }
}

fn warning(data: &Path) -> Option<String> {
    if !geteuid().is_root() {
        return foreign_file(data);
    }
    let (existing, metadata) = access::nearest_visible(data)?;
    let owner = (metadata.uid() != 0).then(|| user_name(metadata.uid()))?;
    Some(format!(
        "{} belongs to {owner}, who cannot open files that root creates; before that user starts \
         the server, {}",
        existing.display(),
        chown(&owner, data)
    ))
}

/// Describes a file of another user that this process cannot open, in a folder that it owns.
pub(crate) fn foreign_file(data: &Path) -> Option<String> {
    let user = geteuid().as_raw();
    if data.metadata().ok()?.uid() != user {
        return None;
    }
    let outer = files(data);
    let inner = outer.iter().flat_map(|folder| files(folder));
    outer.iter().cloned().chain(inner).find_map(|file| {
        let owner = file.metadata().ok()?.uid();
        let is_denied = owner != user && check_access(&file, Access::READ_OK).is_err();
        is_denied.then(|| {
            let (owner, chown) = (user_name(owner), chown(&user_name(user), data));
            format!("{} belongs to {owner}; {chown}", file.display())
        })
    })
}

fn files(folder: &Path) -> Vec<PathBuf> {
    let entries = folder.read_dir().into_iter().flatten().take(FILES_MAX);
    entries
        .filter_map(|entry| Some(entry.ok()?.path()))
        .filter(|path| !path.ends_with(LOST_AND_FOUND))
        .collect()
}

fn chown(user: &str, data: &Path) -> String {
    format!("run as root: chown -R {user} {}", quoted(data))
}
