//! Converts the arguments and results of Windows functions, and creates private files.

pub mod private;

use std::io;
use std::os::windows::ffi::OsStrExt;
use std::path::{self, Component, Path, Prefix};

use windows_sys::core::BOOL;

/// Encodes a path for a function of Windows, in the form that may exceed 260 characters.
pub fn wide_path(path: &Path) -> io::Result<Vec<u16>> {
    let path = path::absolute(path)?;
    let (prefix, replaced) = match path.components().next() {
        Some(Component::Prefix(start)) => match start.kind() {
            Prefix::Disk(_) => (r"\\?\", 0),
            Prefix::UNC(..) => (r"\\?\UNC\", 2),
            _ => ("", 0),
        },
        _ => ("", 0),
    };
    let rest = path.as_os_str().encode_wide().skip(replaced);
    Ok(prefix.encode_utf16().chain(rest).chain([0]).collect())
}

/// Returns the size of `T` in bytes, as the `u32` that Windows functions take.
pub fn length_of<T>() -> io::Result<u32> {
    u32::try_from(size_of::<T>()).map_err(io::Error::other)
}

/// Returns the last error if a function returned FALSE.
pub fn check(result: BOOL) -> io::Result<()> {
    match result {
        0 => Err(io::Error::last_os_error()),
        _ => Ok(()),
    }
}
