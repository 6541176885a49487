//! Marks a journal whose server has changed its backup target, because it would still look complete.
//!
//! The mark has the number of the journal's last file, and names the new target. It concerns only a
//! reader that stops at that file, so a journal that is continued needs no clean-up.

use std::io::{self, ErrorKind, Read, Write};
use std::os::unix::fs::MetadataExt;
use std::path::Path;
use std::time::Duration;

use tempfile::spooled_tempfile;
use tokio::time::timeout;

use super::archive::Archive;
use crate::detached::detach;
use crate::schedule::folder::FolderTarget;
use crate::schedule::target::Journals;

/// How long the former folder may delay the use of the new target.
pub(super) const WAIT_MAX: Duration = Duration::from_secs(2);
/// More than the longest path or bucket address.
const MARK_BYTES_MAX: u16 = 8192;

/// Marks the journal that `archive` had in the target `former`, if that is another one.
pub(crate) async fn mark(archive: &Archive, former: &str) {
    let current = archive.target.to_string();
    if former == current {
        return;
    }
    let (folder, journal) = (former.to_owned(), archive.name.clone());
    let writing = detach(move || write_mark(Path::new(&folder), &journal, &current));
    let written = timeout(WAIT_MAX, writing).await.map_err(io::Error::from);
    if let Err(error) = written.flatten().flatten() {
        tracing::warn!(
            %error,
            former,
            "cannot mark the former backup target as outdated; restore only from the current one"
        );
    }
}

/// Returns the target to which the server changed after file `number`, as printable text.
pub(crate) fn new_target(archive: &Archive, number: u64) -> io::Result<Option<String>> {
    let journals = archive.target.journals();
    let Some(mark) = journals.read(&marks_of(&archive.name), number)? else {
        return Ok(None);
    };
    let mut address = Vec::new();
    mark.take(MARK_BYTES_MAX.into()).read_to_end(&mut address)?;
    Ok(Some(
        String::from_utf8_lossy(&address).replace(char::is_control, "?"),
    ))
}

fn write_mark(former: &Path, journal: &str, current: &str) -> io::Result<()> {
    if !former.is_absolute() {
        return Err(io::Error::other("the bucket is no longer configured"));
    }
    let identity = |folder: &Path| folder.metadata().map(|found| (found.dev(), found.ino()));
    if Some(identity(former)?) == identity(Path::new(current)).ok() {
        return Ok(());
    }
    let (folder, marks) = (FolderTarget::new(former.to_owned()), marks_of(journal));
    let last = folder.numbers(journal, 1)?.pop();
    let last = last.ok_or_else(|| io::Error::other("the folder has no journal"))?;
    let mut content = spooled_tempfile(MARK_BYTES_MAX.into());
    content.write_all(current.as_bytes())?;
    folder.prepare(&marks)?;
    match folder.create(&marks, last, content) {
        Err(error) if error.kind() == ErrorKind::AlreadyExists => Ok(()),
        created => created,
    }
}

/// The folder is inside the journal's, so that it is copied and removed with it.
fn marks_of(journal: &str) -> String {
    format!("{journal}/moved")
}
