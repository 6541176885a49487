//! Explains "Permission denied": which file or folder denies access, who owns it, and which user
//! this process runs as.
//!
//! Only paths that exist are named, so a secret that a user entered by mistake as a file name is
//! not shown.

use std::fs::{self, Metadata};
use std::io;
use std::os::unix::fs::MetadataExt;
use std::path::Path;

use rustix::process::geteuid;

/// The remedy for "Read-only file system", which `ProtectSystem=strict` causes too.
pub const READ_ONLY_REMEDY: &str =
    "make the folder writable; under systemd, add it to the unit's ReadWritePaths=";

/// Returns the text of `error`, which occurred at `path`, with a remedy if access was denied.
pub fn explain(path: &Path, error: &io::Error) -> String {
    match error.kind() {
        io::ErrorKind::PermissionDenied => format!("{error}; {}", remedy(path)),
        io::ErrorKind::ReadOnlyFilesystem => format!("{error}; {READ_ONLY_REMEDY}"),
        _ => error.to_string(),
    }
}

/// Returns why this process may not use `path`, and how to change that.
pub fn remedy(path: &Path) -> String {
    let Some((obstacle, metadata)) = nearest_visible(path) else {
        return "change to a folder that this user may enter".to_owned();
    };
    let (obstacle, mode) = (obstacle.display(), metadata.mode() & 0o7777);
    let (owner, user) = (user_name(metadata.uid()), user_name(geteuid().as_raw()));
    if owner == user {
        return format!("{obstacle} has mode {mode:04o}; check it, and any security policy");
    }
    format!(
        "{obstacle} belongs to {owner} with mode {mode:04o}, and this process runs as {user}; run \
         it as {owner}, or give {user} access"
    )
}

/// Returns `path`, or the innermost folder above it that exists and that this process can see.
pub fn nearest_visible(path: &Path) -> Option<(&Path, Metadata)> {
    path.ancestors().find_map(|path| {
        let path = match path.as_os_str().is_empty() {
            true => Path::new("."),
            false => path,
        };
        Some((path, path.metadata().ok()?))
    })
}

/// Returns the name of a local user, or else the number. `chown` accepts both.
pub fn user_name(uid: u32) -> String {
    let number = uid.to_string();
    // getpwuid would load the system's NSS modules into a process that holds secrets.
    let users = fs::read_to_string("/etc/passwd").unwrap_or_default();
    let mut lines = users.lines();
    let line = lines.find(|line| line.split(':').nth(2) == Some(number.as_str()));
    let name = line.and_then(|line| line.split(':').next());
    name.map_or(number, str::to_owned)
}
