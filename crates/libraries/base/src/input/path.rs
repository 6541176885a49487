//! Resolves paths that no shell has expanded. A name that exists as written is never reinterpreted.

use std::path::{Path, PathBuf};

use super::is_blank;

/// Resolves a path from a configuration file in `folder`, ignoring surrounding white space.
pub fn configured(folder: &Path, path: &Path) -> Result<PathBuf, &'static str> {
    // A path that exists with its surrounding white space is not trimmed. The disk is asked only
    // about paths that have such white space, because an access to it may hang.
    let text = path
        .to_str()
        .filter(|text| text.trim_matches(is_blank) == *text || is_absent(&folder.join(path)));
    match text.map(|text| text.trim_matches(is_blank)) {
        Some("") if !path.as_os_str().is_empty() => Err("the path is blank; enter a path"),
        Some(trimmed) => expand(folder, Path::new(trimmed)),
        None => Ok(folder.join(path)),
    }
}

/// Joins `path` to `folder`, or to the home directory if it starts with `~` or `$HOME`.
pub fn expand(folder: &Path, path: &Path) -> Result<PathBuf, &'static str> {
    let mut components = path.iter();
    let first = components.next().and_then(|first| first.to_str());
    let first = first.filter(|name| name.starts_with(['~', '$']) && is_absent(&folder.join(name)));
    match first {
        Some("~" | "$HOME" | "${HOME}") => {
            let name = if cfg!(windows) { "USERPROFILE" } else { "HOME" };
            let home = std::env::var_os(name).filter(|home| !home.is_empty());
            let home = home.ok_or("HOME is not set; write the full path")?;
            Ok(Path::new(&home).join(components.as_path()))
        }
        Some(_) if components.next().is_some() => {
            Err("only ~ and $HOME are expanded; write the full path")
        }
        _ => Ok(folder.join(path)),
    }
}

fn is_absent(path: &Path) -> bool {
    path.symlink_metadata().is_err()
}
