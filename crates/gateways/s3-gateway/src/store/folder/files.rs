//! The object files. Each process that opens the folder starts a new run and numbers its files
//! within that run, so a finished run needs to be swept for orphans only once.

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

pub(super) const FOLDER: &str = "objects";
/// The number of files per directory.
const FILES_PER_DIRECTORY: u64 = 1 << 14;

/// Identifies an object file.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Encode, Decode)]
pub(super) struct FileName {
    #[n(0)]
    run: i64,
    #[n(1)]
    number: u64,
}

impl FileName {
    /// Returns the file's path relative to the store's folder.
    pub(super) fn relative_path(self) -> PathBuf {
        let Self { run, number } = self;
        format!("{FOLDER}/{run}/{}/{number}", number / FILES_PER_DIRECTORY).into()
    }
}

/// Creates and removes object files.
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

    /// Returns whether the directory of the files exists and may be changed.
    pub(super) fn is_writable(&self) -> bool {
        rustix::fs::access(&self.folder, rustix::fs::Access::WRITE_OK).is_ok()
    }

    pub(super) fn path(&self, name: FileName) -> PathBuf {
        let folder = self.folder(name.run, name.number / FILES_PER_DIRECTORY);
        folder.join(name.number.to_string())
    }

    fn folder(&self, run: i64, number: u64) -> PathBuf {
        self.folder.join(run.to_string()).join(number.to_string())
    }

    /// Creates an empty file, which is removed on drop unless it is persisted.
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
        Ok(NewFile {
            open: Some(Uncommitted { path, name, file }),
            closed: Vec::new(),
        })
    }

    /// Returns whether a backup holds the lock of [`retain`].
    pub(super) fn are_retained(&self) -> io::Result<bool> {
        // Where the file system cannot lock directories, no backup can hold the lock either.
        let locked = File::open(&self.folder)?.try_lock();
        Ok(matches!(locked, Err(TryLockError::WouldBlock)))
    }

    /// Removes a file. A missing file is not an error.
    pub(super) fn remove(&self, name: FileName) -> io::Result<()> {
        match fs::remove_file(self.path(name)) {
            Err(error) if error.kind() != ErrorKind::NotFound => Err(error),
            _ => Ok(()),
        }
    }

    /// Removes unreferenced files of earlier runs, left by a crash before their write committed.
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
            let segments = segments
                .map_err(|_| OpenError::Corrupt("a segment list is malformed".to_owned()))?;
            known.extend(segments.files().filter(|file| file.run == run));
        }
        for folder in entries(&self.folder.join(run.to_string()))? {
            for path in entries(&folder)? {
                let name = path.file_name().and_then(|name| name.to_str());
                let number = name.and_then(|name| name.parse().ok());
                // The store never creates files with other names.
                let Some(number) = number else { continue };
                if !known.contains(&FileName { run, number }) {
                    fs::remove_file(&path)?;
                }
            }
        }
        Ok(())
    }
}

/// A file that the index does not reference yet. It is removed on drop.
pub(super) struct NewFile {
    open: Option<Uncommitted>,
    /// Further files of the same commit. An object can have more parts than a process has descriptors.
    closed: Vec<PathBuf>,
}

struct Uncommitted {
    path: PathBuf,
    name: FileName,
    file: File,
}

impl NewFile {
    /// The placeholder for a write that is stored entirely in the database.
    pub(super) fn none() -> Self {
        Self {
            open: None,
            closed: Vec::new(),
        }
    }

    pub(super) fn name(&self) -> Option<FileName> {
        self.open.as_ref().map(|uncommitted| uncommitted.name)
    }

    pub(super) fn file(&mut self) -> Option<&mut File> {
        self.open.as_mut().map(|uncommitted| &mut uncommitted.file)
    }

    /// Syncs the file and its directory entry.
    pub(super) fn sync(&self) -> io::Result<()> {
        let Some(uncommitted) = &self.open else {
            return Ok(());
        };
        uncommitted.file.sync_all()?;
        sync_parent(&uncommitted.path)
    }

    /// Closes `other`, which must be synced, and keeps or removes it together with this file.
    pub(super) fn absorb(&mut self, mut other: Self) {
        self.closed.append(&mut other.closed);
        self.closed.extend(other.open.take().map(|open| open.path));
    }

    /// Keeps the file, once the index references it.
    pub(super) fn persist(mut self) {
        self.open = None;
        self.closed.clear();
    }
}

impl Drop for NewFile {
    fn drop(&mut self) {
        let open = self.open.iter().map(|open| &open.path);
        for path in open.chain(&self.closed) {
            // If this fails, the sweep removes the file when the folder is next opened.
            let _ = fs::remove_file(path);
        }
    }
}

/// Keeps the gateway from removing any file that is currently in use, until the result is dropped.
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

/// Lists a directory. A missing directory is empty.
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

/// Creates a directory with mode 0700 if necessary, and syncs its directory entry.
pub(super) fn create_directory(path: &Path) -> io::Result<()> {
    match DirBuilder::new().mode(0o700).create(path) {
        Ok(()) => sync_parent(path),
        // Another thread may have created it and not synced it yet.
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
