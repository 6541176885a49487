//! Journals as subfolders of a backup folder.

use std::fs::{self, FileType};
use std::io::{self, ErrorKind, Read, Seek, Write};
use std::path::{Path, PathBuf};

use strongroom_base::durable::Draft;
use strongroom_base::env::SystemRandom;
use strongroom_base::{Random, hex};
use strongroom_store::make_folder;
use tempfile::SpooledTempFile;

use super::{FolderTarget, PARTIAL, StoredFile, is_locked};
use crate::schedule::target::{Journals, add_number, journal_file};

impl FolderTarget {
    fn journal_path(&self, journal: &str, number: u64) -> PathBuf {
        self.path.join(journal).join(journal_file(number))
    }
}

impl Journals for FolderTarget {
    fn names(&self, start: &str) -> io::Result<Vec<String>> {
        let mut names = Vec::new();
        for_each_entry(&self.path, |name, _| {
            names.extend(name.starts_with(start).then(|| name.to_owned()));
            Ok(())
        })?;
        Ok(names)
    }

    fn prepare(&self, journal: &str) -> io::Result<()> {
        self.check_disk()?;
        let folder = self.path.join(journal);
        make_folder(&folder)?;
        for_each_entry(&folder, |name, kind| {
            if name.ends_with(PARTIAL) && kind.is_file() && !is_locked(&folder.join(name)) {
                // A kill left it, and the next start tries again.
                let _left = fs::remove_file(folder.join(name));
            }
            Ok(())
        })
    }

    fn probe(&self, journal: &str) -> io::Result<()> {
        self.check_disk()?;
        // A node with a folder of its own has no journal there until it leads.
        let folder = Some(self.path.join(journal)).filter(|folder| folder.exists());
        for folder in folder.iter().chain([&self.path]) {
            let mut file = tempfile::tempfile_in(folder).map_err(|error| error.kind())?;
            file.write_all(&[0])?;
            file.sync_all()?;
        }
        Ok(())
    }

    fn numbers(&self, journal: &str, first: u64) -> io::Result<Vec<u64>> {
        let (folder, mut numbers) = (self.path.join(journal), Vec::new());
        if folder.try_exists()? && !folder.is_file() {
            for_each_entry(&folder, |name, _| add_number(&mut numbers, name, first))?;
        }
        numbers.sort_unstable();
        Ok(numbers)
    }

    fn create(&self, journal: &str, number: u64, mut content: SpooledTempFile) -> io::Result<()> {
        let mut random = [0; 8];
        SystemRandom.fill(&mut random);
        let path = self.journal_path(journal, number);
        let mut draft = Draft::at(
            path.with_file_name(format!(".{}{PARTIAL}", hex::encode(&random))),
            &path,
        )?;
        let _unsupported = draft.file().try_lock();
        content.rewind()?;
        io::copy(&mut content, draft.file())?;
        draft.create()
    }

    fn read(&self, journal: &str, number: u64) -> io::Result<Option<Box<dyn Read>>> {
        // NFS remembers that a name was absent until it revalidates the folder, as it does here.
        drop(fs::read_dir(self.path.join(journal)));
        match StoredFile::open(&self.path, format!("{journal}/{}", journal_file(number))) {
            Err(error) if error.kind() == ErrorKind::NotFound => Ok(None),
            opened => Ok(Some(Box::new(opened?))),
        }
    }

    fn delete(&self, journal: &str, number: u64) -> io::Result<()> {
        match fs::remove_file(self.journal_path(journal, number)) {
            Err(error) if error.kind() == ErrorKind::NotFound => Ok(()),
            removed => removed,
        }
    }
}

fn for_each_entry(
    folder: &Path,
    mut take: impl FnMut(&str, FileType) -> io::Result<()>,
) -> io::Result<()> {
    for entry in fs::read_dir(folder)? {
        let entry = entry?;
        take(&entry.file_name().to_string_lossy(), entry.file_type()?)?;
    }
    Ok(())
}
