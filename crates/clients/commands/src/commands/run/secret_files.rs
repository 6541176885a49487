//! The secrets that a program reads from files, which exist only while it runs.

use std::io::{self, Write};
use std::path::Path;
use std::process::Command;

use crate::private_folder::PrivateFolder;
use crate::secrets::Content;
use crate::{BoxError, files, platform};

/// Writes each value to a file, and gives its variable the path. The files go with the folder.
pub(super) fn write(
    values: Vec<(String, Content)>,
    command: &mut Command,
) -> Result<PrivateFolder, BoxError> {
    platform::hold_signals();
    let folder = PrivateFolder::create("run", |_| Ok(()))?;
    for (variable, content) in values {
        // No variable has a hyphen, so the name is not that of the folder's lock.
        let path = folder.path().join(format!("secret-{variable}"));
        create(&path, &content).map_err(|error| files::not_created(&path, &error))?;
        command.env(variable, path);
    }
    Ok(folder)
}

fn create(path: &Path, content: &Content) -> io::Result<()> {
    let mut draft = files::private_draft(path)?;
    draft.write_all(content.bytes())?;
    draft.replace_unsynced()
}
