//! Linux and macOS.

use std::ffi::OsStr;
use std::fs::{DirBuilder, File};
use std::io;
use std::os::unix::fs::{DirBuilderExt, MetadataExt};
use std::path::{Path, PathBuf};
use std::process::Command;

use crate::BoxError;

/// Returns the folder of the saved login.
pub fn cache_folder() -> Result<PathBuf, BoxError> {
    base_folder("XDG_CACHE_HOME", ".cache")
}

/// Returns the folder of the approver's key.
pub fn configuration_folder() -> Result<PathBuf, BoxError> {
    base_folder("XDG_CONFIG_HOME", ".config")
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

/// The XDG Base Directory Specification ignores relative paths.
fn base_folder(variable: &str, in_home: &str) -> Result<PathBuf, BoxError> {
    let absolute = |name: &str| {
        let path = std::env::var_os(name).map(PathBuf::from);
        path.filter(|path| path.is_absolute())
    };
    let base = absolute(variable).or_else(|| Some(absolute("HOME")?.join(in_home)));
    let base = base.ok_or_else(|| format!("set HOME or {variable} to an absolute path"))?;
    Ok(base.join("strongroom"))
}

fn is_own_without(file: &File, permissions: u32) -> io::Result<bool> {
    let metadata = file.metadata()?;
    Ok(metadata.uid() == rustix::process::geteuid().as_raw() && metadata.mode() & permissions == 0)
}
