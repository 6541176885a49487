//! Checks a data folder before a command needs it, and names it in errors.

use std::io::{self, ErrorKind};
use std::path::Path;

use rustix::fs::Access;
use strongroom_admin::socket::socket_path;
use strongroom_backup::contents;
use strongroom_backup::schedule::Target;
use strongroom_base::access;
use strongroom_base::mounts::MountGuard;
use strongroom_core::domain::SEAL_FILE;
use strongroom_core::key_process::anchor::AnchorFile;
use strongroom_store::{Folder, FolderDraft, FolderError, Kind, folder_of};

use crate::config::Config;
use crate::config::backup_schedule::MOUNT_RECORD;
use crate::{BoxError, output, ownership};

/// Marks a folder that `strongroom zeroize` has erased. It is empty until that is complete.
pub(crate) const ZEROIZED_FILE: &str = "zeroized";

/// Fails for a folder that `strongroom zeroize` has erased.
pub(crate) fn refuse_zeroized(data: &Path) -> Result<(), BoxError> {
    let Ok(marker) = data.join(ZEROIZED_FILE).metadata() else {
        return Ok(());
    };
    if marker.len() == 0 {
        return Err(format!(
            "{} is partly erased; run `strongroom zeroize` again",
            data.display()
        )
        .into());
    }
    Err(format!(
        "{} was erased by `strongroom zeroize`; move it away, and then restore a backup or \
         initialize a new server",
        data.display()
    )
    .into())
}

/// Opens and locks the folder of a production server.
pub(crate) fn open(data: &Path) -> Result<Folder, BoxError> {
    Folder::open(data, Kind::Server).map_err(|error| explain(data, &error))
}

/// Checks that this user can initialize the configured folder, before a secret is asked for.
pub(crate) fn check_new(config: &Config) -> Result<(), BoxError> {
    let data = &config.data;
    refuse_zeroized(data)?;
    let fault = |error: FolderError| explain(data, &error);
    if !FolderDraft::can_begin(data).map_err(fault)? {
        Folder::check(data, Kind::Server).map_err(fault)?;
        if data.join(SEAL_FILE).exists() {
            let data = data.display();
            return Err(format!("{data} is already initialized; choose another folder").into());
        }
    }
    check_writable(data).map_err(|error| fault(error.into()))?;
    if let Some(anchor) = &config.anchor.file {
        check_new_anchor(anchor, data)
            .map_err(|reason| format!("the anchor file {}: {reason}", anchor.display()))?;
    }
    // The server may see the folder under a shorter path, as in a container.
    if let Err(error) = socket_path(data) {
        output::note(&format!("strongroom: warning: {}: {error}", data.display()));
    }
    ownership::note_if_foreign(data);
    Ok(())
}

/// Returns whether the `target` of the server in `data` has a backup or a journal. An unreachable
/// target is not an empty one.
pub(crate) fn has_history(target: &dyn Target, data: &Path) -> io::Result<bool> {
    if let Some(folder) = target.folder() {
        MountGuard::new(folder, data, MOUNT_RECORD).check()?;
        // The server creates its folder, but not the one above it, nor the target of a link.
        let is_absent = folder
            .symlink_metadata()
            .is_err_and(|error| error.kind() == ErrorKind::NotFound);
        if is_absent && folder_of(folder).try_exists()? {
            return Ok(false);
        }
    }
    contents::has_history(target)
}

/// Warns an operator who creates a new domain beside the backups of another.
pub(crate) fn warn_of_history(target: &dyn Target) {
    if contents::has_history(target).unwrap_or(false) {
        output::note(&format!(
            "strongroom: warning: {target} has the backups of another server, and the new one will \
             have none of its keys\n  to replace a lost server, use `strongroom recover` instead"
        ));
    }
}

/// Returns `error` with the folder's path, and with the owners if access was denied.
pub(crate) fn explain(data: &Path, error: &FolderError) -> BoxError {
    let name = data.display();
    match error {
        FolderError::Io(error) if error.kind() == ErrorKind::PermissionDenied => {
            let remedy = ownership::remedy(data);
            format!("{name}: the data folder cannot be used: {error}; {remedy}").into()
        }
        error => format!("{name}: {error}").into(),
    }
}

fn check_new_anchor(anchor: &Path, data: &Path) -> Result<(), String> {
    let folder = folder_of(anchor);
    let fault = |error: io::Error| access::explain(anchor, &error);
    // The data folder is created with the folders above it.
    if !folder.try_exists().map_err(fault)? && !data.starts_with(folder) {
        return Err("its folder does not exist; create it, or correct [anchor] file".to_owned());
    }
    check_writable(anchor).map_err(fault)?;
    AnchorFile::check_free(anchor).map_err(fault)
}

/// Fails if this user can neither change nor create `path`.
fn check_writable(path: &Path) -> io::Result<()> {
    match access::nearest_visible(path) {
        Some((existing, _)) => ownership::check_access(existing, Access::WRITE_OK),
        None => Ok(()),
    }
}
