//! The backup that the server writes to its data folder before it migrates the store.
//!
//! The backup contains a copy of `hsm.seal`, so an unseal secret (a *slot*) that was removed later
//! would still open it. The backup is therefore kept only while `hsm.seal` is unchanged.

use std::fs::{self, File};
use std::io;
use std::path::Path;

use strongroom_base::durable::{DRAFT_SUFFIX, remove_file, replace_file, replace_file_with};
use strongroom_crypto::digest::sha256;

use super::SEAL_FILE;

/// The start of the name of each file of this module.
pub const PREFIX: &str = "before-migration.";
/// The name of the backup.
pub const FILE: &str = "before-migration.backup";
/// The file that holds the SHA-256 digest of the `hsm.seal` in the backup.
const DIGEST_FILE: &str = "before-migration.seal-digest";

/// Writes the backup into the folder `data` with `write_content`. It replaces the backup of an
/// earlier attempt to migrate, because the previous release may have changed the store since.
pub fn write(
    data: &Path,
    write_content: impl FnOnce(&mut File) -> io::Result<()>,
) -> io::Result<()> {
    remove(data)?;
    let digest = seal_digest(data)?;
    replace_file_with(data, FILE, write_content)?;
    replace_file(data, DIGEST_FILE, &digest)?;
    match remove_if_outdated(data)? {
        true => Ok(()),
        false => Err(io::Error::other(format!("{SEAL_FILE} changed meanwhile"))),
    }
}

/// Removes the backup unless it has the present `hsm.seal`, and returns whether it remains.
pub fn remove_if_outdated(data: &Path) -> io::Result<bool> {
    let is_current = fs::read(data.join(DIGEST_FILE))
        .is_ok_and(|saved| seal_digest(data).is_ok_and(|digest| saved == digest));
    if !is_current {
        remove(data)?;
    }
    Ok(is_current)
}

/// Like [`remove_if_outdated`], but only logs a failure, so that `hsm.seal` can still be loaded or
/// replaced. The migration's background job tries again, and reports a failure that lasts.
pub(super) fn expire(data: &Path) {
    if let Err(error) = remove_if_outdated(data) {
        tracing::warn!(%error, file = FILE, "cannot remove an outdated backup");
    }
}

/// Removes the backup and its digest, and also the draft of a backup that is not complete.
pub fn remove(data: &Path) -> io::Result<()> {
    // Remove the draft first. Otherwise a concurrent `write` could rename it to the backup after
    // the backup was removed.
    let draft = format!("{FILE}{DRAFT_SUFFIX}");
    for name in [DIGEST_FILE, &draft, FILE] {
        if data.join(name).exists() {
            remove_file(data, name)?;
            tracing::info!(file = name, "removed a file of the migration");
        }
    }
    Ok(())
}

fn seal_digest(data: &Path) -> io::Result<[u8; 32]> {
    Ok(sha256(&[&fs::read(data.join(SEAL_FILE))?]))
}
