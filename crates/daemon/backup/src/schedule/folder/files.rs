//! Files in the subfolders of a backup folder.

use std::fs;
use std::io::{self, ErrorKind, Read, Write};
use std::path::Path;

use strongroom_base::durable::Draft;
use strongroom_store::make_folder;

use super::{FolderTarget, PARTIAL, StoredFile};
use crate::schedule::target::Files;

impl Files for FolderTarget {
    fn for_each_file(
        &self,
        folder: &str,
        take: &mut dyn FnMut(&str) -> io::Result<()>,
    ) -> io::Result<()> {
        self.check_disk()?;
        walk(&self.path.join(folder), "", take)
    }

    fn put_file(&self, path: &str, content: Vec<u8>) -> io::Result<()> {
        self.check_disk()?;
        // The target itself is not created, because its disk may have been unmounted.
        for folder in path
            .match_indices('/')
            .filter_map(|(end, _)| path.get(..end))
        {
            make_folder(&self.path.join(folder))?;
        }
        let partial = self.path.join(format!("{path}{PARTIAL}"));
        let mut draft = Draft::at(partial, &self.path.join(path))?;
        draft.write_all(&content)?;
        draft.replace()
    }

    fn open_file(&self, path: &str) -> io::Result<Box<dyn Read>> {
        let file = StoredFile::open(&self.path, path.to_owned())?;
        Ok(Box::new(file.uncached()))
    }

    fn remove_file(&self, path: &str) -> io::Result<()> {
        match fs::remove_file(self.path.join(path)) {
            Err(error) if error.kind() == ErrorKind::NotFound => Ok(()),
            removed => removed,
        }
    }
}

/// Follows no symbolic link below `folder`. A missing folder is empty.
fn walk(
    folder: &Path,
    prefix: &str,
    take: &mut dyn FnMut(&str) -> io::Result<()>,
) -> io::Result<()> {
    let entries = match fs::read_dir(folder) {
        Err(error) if error.kind() == ErrorKind::NotFound => return Ok(()),
        entries => entries?,
    };
    for entry in entries {
        let entry = entry?;
        let path = format!("{prefix}{}", entry.file_name().to_string_lossy());
        match entry.file_type()?.is_dir() {
            true => walk(&entry.path(), &format!("{path}/"), take)?,
            false => take(&path)?,
        }
    }
    Ok(())
}
