//! The files of a folder. Each process that opens the folder has a run of its own, in which it numbers its files: a run that ended can
//! be looked through once for files that nobody knows.

use std::collections::HashSet;
use std::fs::{self, DirBuilder, File, OpenOptions, TryLockError};
use std::io::{self, ErrorKind};
use std::os::unix::fs::{DirBuilderExt, OpenOptionsExt};
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicU64, Ordering};

use minicbor::{Decode, Encode};
use rusqlite::{Connection, params};

use super::OpenError;
use super::content::Segments;

const FOLDER: &str = "objects";
/// How many files are in one folder.
const FILES_PER_DIRECTORY: u64 = 1 << 14;

/// A file of the folder.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Encode, Decode)]
pub(super) struct FileName {
    #[n(0)]
    run: i64,
    #[n(1)]
    number: u64,
}

impl FileName {
    /// The file's path relative to the folder of objects.
    pub(super) fn relative_path(self) -> PathBuf {
        let Self { run, number } = self;
        format!("{FOLDER}/{run}/{}/{number}", number / FILES_PER_DIRECTORY).into()
    }
}

/// The files, and the numbers of those that are made.
pub(super) struct Files {
    folder: PathBuf,
    run: i64,
    next: AtomicU64,
}

impl Files {
    pub(super) fn open(path: &Path, run: i64) -> io::Result<Self> {
        let folder = path.join(FOLDER);
        create_directory(&folder)?;
        Ok(Self {
            folder,
            run,
            next: AtomicU64::new(0),
        })
    }

    pub(super) fn path(&self, name: FileName) -> PathBuf {
        let folder = self.folder(name.run, name.number / FILES_PER_DIRECTORY);
        folder.join(name.number.to_string())
    }

    fn folder(&self, run: i64, number: u64) -> PathBuf {
        self.folder.join(run.to_string()).join(number.to_string())
    }

    /// Makes an empty file, which is removed unless it is kept.
    pub(super) fn create(&self) -> io::Result<NewFile> {
        let number = self.next.fetch_add(1, Ordering::Relaxed);
        let name = FileName {
            run: self.run,
            number,
        };
        let path = self.path(name);
        let file = match create_file(&path) {
            Err(error) if error.kind() == ErrorKind::NotFound => {
                create_directory(&self.folder.join(self.run.to_string()))?;
                create_directory(&self.folder(self.run, number / FILES_PER_DIRECTORY))?;
                create_file(&path)?
            }
            created => created?,
        };
        Ok(NewFile(Some(Uncommitted { path, name, file })))
    }

    /// Whether a backup holds the lock of [`retain`].
    pub(super) fn are_retained(&self) -> io::Result<bool> {
        // Where the file system cannot lock directories, no backup can hold the lock either.
        let locked = File::open(&self.folder)?.try_lock();
        Ok(matches!(locked, Err(TryLockError::WouldBlock)))
    }

    /// Removes a file that nobody needs.
    pub(super) fn remove(&self, name: FileName) -> io::Result<()> {
        match fs::remove_file(self.path(name)) {
            Err(error) if error.kind() != ErrorKind::NotFound => Err(error),
            _ => Ok(()),
        }
    }

    /// Removes files of earlier runs that no object has: their processes were killed before these were acknowledged.
    pub(super) fn sweep(&self, database: &Connection) -> Result<(), OpenError> {
        let runs = "SELECT number, first_content FROM runs WHERE is_swept=0 AND number<?1";
        let mut runs = database.prepare(runs)?;
        let runs = runs.query_map([self.run], |row| Ok((row.get(0)?, row.get(1)?)))?;
        for run in runs.collect::<Result<Vec<(i64, i64)>, _>>()? {
            self.sweep_run(database, run)?;
            database.execute("UPDATE runs SET is_swept=1 WHERE number=?1", [run.0])?;
        }
        Ok(())
    }

    fn sweep_run(
        &self,
        database: &Connection,
        (run, first_content): (i64, i64),
    ) -> Result<(), OpenError> {
        let mut contents = database.prepare("SELECT segments FROM contents WHERE number>=?1")?;
        let mut rows = contents.query(params![first_content])?;
        let mut known = HashSet::new();
        while let Some(row) = rows.next()? {
            let segments = Segments::decode(&row.get::<_, Vec<u8>>(0)?);
            let segments = segments.map_err(|_| OpenError::Corrupt("a content".to_owned()))?;
            known.extend(segments.files().filter(|file| file.run == run));
        }
        for folder in entries(&self.folder.join(run.to_string()))? {
            for path in entries(&folder)? {
                let name = path.file_name().and_then(|name| name.to_str());
                let number = name.and_then(|name| name.parse().ok());
                // What has another name is not ours.
                let Some(number) = number else { continue };
                if !known.contains(&FileName { run, number }) {
                    fs::remove_file(&path)?;
                }
            }
        }
        Ok(())
    }
}

/// A file that nothing leads to yet. Dropped, it is removed.
pub(super) struct NewFile(Option<Uncommitted>);

struct Uncommitted {
    path: PathBuf,
    name: FileName,
    file: File,
}

impl NewFile {
    /// No file: what is written lies in the database alone.
    pub(super) fn none() -> Self {
        Self(None)
    }

    pub(super) fn name(&self) -> Option<FileName> {
        self.0.as_ref().map(|uncommitted| uncommitted.name)
    }

    pub(super) fn file(&mut self) -> Option<&mut File> {
        self.0.as_mut().map(|uncommitted| &mut uncommitted.file)
    }

    /// Brings content and name to the disk.
    pub(super) fn sync(&self) -> io::Result<()> {
        let Some(uncommitted) = &self.0 else {
            return Ok(());
        };
        uncommitted.file.sync_all()?;
        sync_parent(&uncommitted.path)
    }

    /// From now on something leads to it.
    pub(super) fn persist(mut self) {
        self.0 = None;
    }
}

impl Drop for NewFile {
    fn drop(&mut self) {
        if let Some(uncommitted) = &self.0 {
            // What cannot be removed now is found when the folder is opened again.
            let _ = fs::remove_file(&uncommitted.path);
        }
    }
}

/// Keeps the gateway from removing files that are still in use now, until the result is dropped.
pub(super) fn retain(folder: &Path) -> io::Result<File> {
    create_directory(&folder.join(FOLDER))?;
    let directory = File::open(folder.join(FOLDER))?;
    directory.lock_shared()?;
    Ok(directory)
}

/// Returns the directory of a run later than `last`, if there is one.
pub(super) fn run_after(folder: &Path, last: i64) -> io::Result<Option<PathBuf>> {
    let run = |path: &Path| path.file_name()?.to_str()?.parse::<i64>().ok();
    let mut runs = entries(&folder.join(FOLDER))?.into_iter();
    Ok(runs.find(|path| run(path).is_some_and(|run| run > last)))
}

/// What is in a folder; nothing if there is none.
fn entries(folder: &Path) -> io::Result<Vec<PathBuf>> {
    match fs::read_dir(folder) {
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(Vec::new()),
        Err(error) => Err(error),
        Ok(entries) => entries.map(|entry| Ok(entry?.path())).collect(),
    }
}

fn create_file(path: &Path) -> io::Result<File> {
    OpenOptions::new()
        .write(true)
        .create_new(true)
        .mode(0o600)
        .open(path)
}

/// Makes a folder that only its owner may enter, unless it is there; once this returns its name is durable.
pub(super) fn create_directory(path: &Path) -> io::Result<()> {
    match DirBuilder::new().mode(0o700).create(path) {
        Ok(()) => sync_parent(path),
        // Whoever made it may still be at bringing its name to the disk.
        Err(error) if error.kind() == ErrorKind::AlreadyExists => sync_parent(path),
        Err(error) => Err(error),
    }
}

fn sync_parent(path: &Path) -> io::Result<()> {
    match path.parent() {
        Some(folder) if !folder.as_os_str().is_empty() => File::open(folder)?.sync_all(),
        _ => File::open(".")?.sync_all(),
    }
}
