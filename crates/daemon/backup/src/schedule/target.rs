//! What a schedule needs from the place that stores its backups.

use std::fmt::Display;
use std::io::{self, Read};
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use tempfile::SpooledTempFile;

use super::name::{Name, Series};
use super::source::Source;
use crate::making::NotMade;

/// The most backups of one series that a listing returns.
pub(super) const LISTED_MAX: usize = 100_000;
/// The most files of one journal that a listing returns: one a second for more than a year.
pub(super) const JOURNAL_FILES_MAX: usize = 40_000_000;
/// Begins the name of a journal's folder.
pub(crate) const JOURNAL_PREFIX: &str = "journal-";

/// Reads the file with a number, if it exists.
pub(super) type JournalReader<'j> = Box<dyn FnMut(u64) -> io::Result<Option<Box<dyn Read>>> + 'j>;

/// A folder or a bucket, which is displayed as its address. Every method may block.
pub trait Target: Display + Send + Sync {
    /// Returns the backups of `series`, in any order.
    fn list(&self, series: &Series) -> io::Result<Vec<Name>>;

    /// Stores a backup of `source` durably. Its name appears only when it is complete.
    ///
    /// # Errors
    /// [`NotMade::Write`] if the target is at fault.
    fn store(&self, name: &Name, source: &Source) -> Result<(), NotMade>;

    /// Reads a backup as the target has stored it.
    fn open(&self, name: &Name) -> io::Result<Box<dyn Read>>;

    /// Removes a backup, unless it is already gone.
    fn remove(&self, name: &Name) -> io::Result<()>;

    /// Tries to remove the incomplete backups of `series` that no process is writing.
    fn sweep(&self, series: &Series);

    /// Returns its path, unless it is a bucket.
    fn folder(&self) -> Option<&Path> {
        None
    }

    /// Returns the bucket that is displayed as `address`, if the same credentials could reach it.
    fn in_same_store(&self, _address: &str) -> Option<Arc<dyn Target>> {
        None
    }

    /// Returns the time in which a running server answers a question. It looks less often in a
    /// bucket, which charges for requests.
    fn answer_time(&self) -> Duration {
        Duration::from_secs(if self.folder().is_some() { 2 } else { 4 })
    }

    /// Returns the journals beside the backups.
    fn journals(&self) -> &dyn Journals;

    /// Returns the files that hold copies of S3 objects, if it can have any.
    fn files(&self) -> Option<&dyn Files> {
        None
    }

    /// Returns whether an error of the other methods may end by itself.
    fn is_transient(&self, _error: &io::Error) -> bool {
        false
    }

    /// Returns what an operator can do about an error of the other methods.
    fn remedy(&self, error: &io::Error) -> &'static str;
}

/// The folders of numbered files in a target. Every method may block.
pub trait Journals {
    /// Returns the names of the target's files and folders that begin with `start`.
    fn names(&self, start: &str) -> io::Result<Vec<String>>;

    /// Makes a journal ready for [`Self::create`], and checks that this replaces no file.
    fn prepare(&self, journal: &str) -> io::Result<()>;

    /// Checks that a file could be created, and leaves no journal file.
    fn probe(&self, journal: &str) -> io::Result<()> {
        self.prepare(journal)
    }

    /// Returns the numbers of the files from `first` on, in ascending order.
    fn numbers(&self, journal: &str, first: u64) -> io::Result<Vec<u64>>;

    /// Stores all of `content` durably, or nothing. Fails with `AlreadyExists` if the number is taken.
    fn create(&self, journal: &str, number: u64, content: SpooledTempFile) -> io::Result<()>;

    /// Reads a file, if it exists.
    fn read(&self, journal: &str, number: u64) -> io::Result<Option<Box<dyn Read>>>;

    /// As [`Self::read`], for one pass over many files. It may read ahead of consecutive numbers.
    fn reader<'j>(&'j self, journal: &'j str) -> JournalReader<'j> {
        Box::new(move |number| self.read(journal, number))
    }

    /// Removes a file, unless it is already gone.
    fn delete(&self, journal: &str, number: u64) -> io::Result<()>;
}

/// The files of a target, by their paths within it. Every method may block.
pub trait Files {
    /// Calls `take` with the path of each file below `folder`, relative to that folder.
    fn for_each_file(
        &self,
        folder: &str,
        take: &mut dyn FnMut(&str) -> io::Result<()>,
    ) -> io::Result<()>;

    /// Creates or replaces a file durably, with all of `content` or not at all.
    fn put_file(&self, path: &str, content: Vec<u8>) -> io::Result<()>;

    /// Reads a file as the target has stored it. It fails with `NotFound` if there is none.
    fn open_file(&self, path: &str) -> io::Result<Box<dyn Read>>;

    /// Removes a file, unless it is already gone.
    fn remove_file(&self, path: &str) -> io::Result<()>;
}

/// Returns the name of a journal's file.
pub(crate) fn journal_file(number: u64) -> String {
    format!("{number:012}.journal")
}

/// Adds the number of the file `name` to `numbers`, if it is a journal's file from `first` on.
pub(super) fn add_number(numbers: &mut Vec<u64>, name: &str, first: u64) -> io::Result<()> {
    let number = name.get(..12).and_then(|digits| digits.parse().ok());
    numbers.extend(number.filter(|number| *number >= first && journal_file(*number) == name));
    match numbers.len() > JOURNAL_FILES_MAX {
        true => Err(io::Error::other(format!(
            "the journal has more than {JOURNAL_FILES_MAX} files"
        ))),
        false => Ok(()),
    }
}

/// Fails if a listing has grown beyond [`LISTED_MAX`].
pub(super) fn check_listed(names: &[Name]) -> io::Result<()> {
    if names.len() > LISTED_MAX {
        let text = format!("it holds more than {LISTED_MAX} backups; remove old ones");
        return Err(io::Error::other(text));
    }
    Ok(())
}
