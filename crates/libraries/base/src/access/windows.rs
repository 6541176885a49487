//! Explains "Access is denied" on Windows.

use std::io;
use std::path::Path;

/// Returns the text of `error`, which occurred at `path`, with a remedy if access was denied.
pub fn explain(path: &Path, error: &io::Error) -> String {
    match error.kind() {
        io::ErrorKind::PermissionDenied => format!("{error}; {}", remedy(path)),
        _ => error.to_string(),
    }
}

/// Returns how to find out why this process may not use a path.
pub fn remedy(_path: &Path) -> String {
    "check its permissions with icacls".to_owned()
}
