//! Warns when root is about to write into another user's data folder.

use std::os::unix::fs::MetadataExt;
use std::path::Path;

use rustix::process::geteuid;

use crate::operator::quoted;

/// Logs a warning if this process runs as root and another user owns `data`.
///
/// Files in the folder have mode 0600, so its owner cannot open those that root creates.
pub(crate) fn warn_if_foreign(data: &Path) {
    // Opening the folder reports why it is missing or unreadable.
    let Ok(metadata) = data.metadata() else {
        return;
    };
    let owner = metadata.uid();
    if geteuid().is_root() && owner != 0 {
        tracing::warn!(
            "the data folder belongs to user {owner}, who cannot open files that root creates; \
             before that user starts the server again, run: chown -R {owner} {}",
            quoted(data)
        );
    }
}
