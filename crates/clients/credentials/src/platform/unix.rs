//! Linux and macOS.

use std::ffi::OsStr;
use std::fs::{DirBuilder, File};
use std::io;
use std::os::unix::fs::{DirBuilderExt, MetadataExt};
use std::path::{Path, PathBuf};
use std::process::Command;

use crate::BoxError;

/// Returns the folder of the saved login.
/// The XDG Base Directory Specification ignores relative paths.
pub fn cache_folder() -> Result<PathBuf, BoxError> {
    let absolute = |name: &str| {
        let path = std::env::var_os(name).map(PathBuf::from);
        path.filter(|path| path.is_absolute())
    };
    let cache = absolute("XDG_CACHE_HOME").or_else(|| Some(absolute("HOME")?.join(".cache")));
    let cache = cache.ok_or("set HOME or XDG_CACHE_HOME to an absolute path")?;
    Ok(cache.join("strongroom"))
}

/// Creates a folder within the user's own, and any missing parents.
pub fn create_private_folder(path: &Path) -> io::Result<()> {
    DirBuilder::new().recursive(true).mode(0o700).create(path)
}

/// Returns whether only this user can use a file in [`cache_folder`].
pub fn is_private(file: &File) -> io::Result<bool> {
    is_own_without(file, 0o077)
}

/// Returns whether only this user can have written `file`.
pub fn is_write_protected(file: &File) -> io::Result<bool> {
    is_own_without(file, 0o022)
}

/// Returns a command that finds `program` as a shell would.
pub fn command(program: impl AsRef<OsStr>) -> Command {
    Command::new(program)
}

/// Splits a configured command into words, unless a quote is not closed.
pub fn split_command_line(line: &str) -> Option<Vec<String>> {
    shlex::split(line)
}

fn is_own_without(file: &File, permissions: u32) -> io::Result<bool> {
    let metadata = file.metadata()?;
    Ok(metadata.uid() == rustix::process::geteuid().as_raw() && metadata.mode() & permissions == 0)
}
