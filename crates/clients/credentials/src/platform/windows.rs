//! Windows.

use std::ffi::OsStr;
use std::fs::{self, File};
use std::path::{Path, PathBuf};
use std::process::Command;
use std::{env, io};

use strongroom_base::durable::folder_of;
use strongroom_base::windows::private;
pub use strongroom_base::windows::private::is_private;

use crate::BoxError;

/// The extensions that [`Command`] can start, in the default order of PATHEXT.
const EXTENSIONS: [&str; 4] = ["com", "exe", "bat", "cmd"];

/// Returns the folder of the saved login, which does not roam to other machines.
pub fn cache_folder() -> Result<PathBuf, BoxError> {
    let local = std::env::var_os("LOCALAPPDATA")
        .map(PathBuf::from)
        .filter(|path| path.is_absolute())
        .ok_or("set LOCALAPPDATA to an absolute path")?;
    Ok(local.join("strongroom"))
}

/// Returns the folder of the approver's key, which must not roam either.
pub fn configuration_folder() -> Result<PathBuf, BoxError> {
    cache_folder()
}

/// Creates a folder that only this user can use, and any missing parents.
pub fn create_private_folder(path: &Path) -> io::Result<()> {
    fs::create_dir_all(folder_of(path))?;
    match private::create_folder(path) {
        Err(_) if path.is_dir() => Ok(()),
        created => created,
    }
}

/// Outside a profile, all users can write by default, so no file is trusted unasked.
pub fn is_write_protected(_file: &File) -> io::Result<bool> {
    Ok(false)
}

/// Returns a command that finds `program` as PowerShell would: `npm` is `npm.cmd`.
pub fn command(program: impl AsRef<OsStr>) -> Command {
    let program = Path::new(&program);
    let places: Vec<PathBuf> = match program.components().count() {
        1 => env::split_paths(&env::var_os("PATH").unwrap_or_default())
            .filter(|folder| folder.is_absolute())
            .map(|folder| folder.join(program))
            .collect(),
        _ => vec![program.to_owned()],
    };
    let found = places
        .iter()
        .flat_map(|place| EXTENSIONS.map(|extension| place.with_added_extension(extension)))
        .find(|file| file.is_file());
    Command::new(found.as_deref().unwrap_or(program))
}

/// Splits a configured command into words, unless a quote is not closed. Only `"` quotes, because
/// paths contain backslashes and apostrophes.
pub fn split_command_line(line: &str) -> Option<Vec<String>> {
    let mut is_quoted = false;
    let words = line
        .split(|letter: char| {
            is_quoted ^= letter == '"';
            letter.is_ascii_whitespace() && !is_quoted
        })
        .filter(|word| !word.is_empty())
        .map(|word| word.replace('"', ""))
        .collect();
    (!is_quoted).then_some(words)
}
