//! Resolves the paths that settings name.

use std::path::{Path, PathBuf};

use strongroom_base::input;

use crate::BoxError;

/// Resolves the folder that `setting` names, relative to `base`.
pub(crate) fn place_folder(base: &Path, setting: &str, path: &mut PathBuf) -> Result<(), BoxError> {
    let resolved = input::path::configured(base, path);
    *path = resolved.map_err(|reason| format!("the setting {setting}: {reason}"))?;
    if path.as_os_str().is_empty() {
        path.push(".");
    }
    Ok(())
}

/// Resolves the file that `setting` names, relative to `base`.
pub(crate) fn place_file(base: &Path, setting: &str, path: &mut PathBuf) -> Result<(), BoxError> {
    if path.as_os_str().is_empty() {
        return Err(format!("the setting {setting} is empty; enter a path, or remove it").into());
    }
    place_folder(base, setting, path)
}
