//! Reads a folder for a scheduled backup. The server does that, and does not trust the gateway: it
//! writes nothing to the folder, and follows no symbolic link, which could lead to its own files.

use std::fs::File;
use std::io;
use std::os::fd::AsFd;
use std::path::Path;

use rustix::fs::{CWD, Mode, OFlags, openat};

use super::Snapshot;
use super::record::{Cell, Record, quoted};
use crate::store::folder::content::encoded;
use crate::store::folder::{OpenError, database, files};

/// The most files of a folder. An export holds their names in memory.
const FILES_MAX: usize = 20_000_000;

/// A consistent state of a folder. The gateway removes no files while this value exists.
pub struct Export(Snapshot);

impl Export {
    /// Begins to read `folder`, which must have the ID `id`.
    ///
    /// # Errors
    /// If it has no usable index, or is another folder.
    pub fn begin(folder: &Path, id: &str) -> io::Result<Self> {
        let retention = open(CWD, &folder.join(files::FOLDER))?;
        retention.lock_shared()?;
        let index = database::open_untrusted(folder).map_err(io::Error::other)?;
        index.execute_batch("BEGIN").map_err(unreadable)?;
        let found = index.query_row("SELECT id FROM identity", [], |row| row.get::<_, String>(0));
        match found.map_err(unreadable)? == id {
            true => Ok(Self(Snapshot { index, retention })),
            false => Err(io::Error::other(
                "it is not the folder that the gateway has opened",
            )),
        }
    }

    /// Returns whether the folder has no object.
    ///
    /// # Errors
    /// If the index is damaged.
    pub fn is_empty(&self) -> io::Result<bool> {
        let select = "SELECT NOT EXISTS(SELECT 1 FROM objects)";
        let index = &self.0.index;
        index
            .query_row(select, [], |row| row.get(0))
            .map_err(unreadable)
    }

    /// Calls `visit` with each record of the index, as [`Import`](super::Import) takes them.
    ///
    /// # Errors
    /// The first error of `visit`, or a damaged index.
    pub fn for_each_row(&self, mut visit: impl FnMut(&[u8]) -> io::Result<()>) -> io::Result<()> {
        for table in self.tables().map_err(unreadable)? {
            let select = format!("SELECT * FROM {}", quoted(&table));
            let mut select = self.0.index.prepare(&select).map_err(unreadable)?;
            let columns = Vec::from_iter(select.column_names().map(str::to_owned));
            let count = columns.len();
            visit(&encoded(&Record::Table(table, columns)))?;
            let mut rows = select.query([]).map_err(unreadable)?;
            while let Some(row) = rows.next().map_err(unreadable)? {
                let cells = (0..count).map(|column| Cell::of(row.get_ref(column).ok()?));
                let cells = cells.collect::<Option<_>>();
                let cells =
                    cells.ok_or_else(|| io::Error::other("index.db has an unknown type"))?;
                visit(&encoded(&Record::Row(cells)))?;
            }
        }
        Ok(())
    }

    /// Calls `visit` with the relative path, content and length of every file that the index needs.
    ///
    /// # Errors
    /// The first error of `visit`, a damaged index, or a missing or truncated file.
    pub fn for_each_file(
        self,
        mut visit: impl FnMut(&str, &File, u64) -> io::Result<()>,
    ) -> io::Result<()> {
        let mut needed = Vec::new();
        self.0.for_each_segment(|content, name, length| {
            needed.push((content, name, length));
            match needed.len() > FILES_MAX {
                true => Err(io::Error::other(format!(
                    "it has more than {FILES_MAX} files"
                ))),
                false => Ok(()),
            }
        })?;
        // The gateway's write-ahead log grows for as long as the transaction lasts.
        self.0.index.execute_batch("COMMIT").map_err(unreadable)?;
        for (content, name, length) in needed {
            let path = name.relative_path();
            let text = path.to_string_lossy();
            let file = self.open_file(&path, length);
            file.and_then(|file| visit(&text, &file, length))
                .map_err(|error| {
                    let error = io::Error::new(error.kind(), format!("{text}: {error}"));
                    self.0.name_owner(content, error)
                })?;
        }
        Ok(())
    }

    /// Rows of the other tables change `sqlite_sequence`, so it comes last.
    fn tables(&self) -> rusqlite::Result<Vec<String>> {
        let select = "SELECT name FROM sqlite_schema WHERE type='table' AND rootpage>0
             AND name NOT LIKE 'sqlite_stat%' ORDER BY name='sqlite_sequence', name";
        let mut select = self.0.index.prepare(select)?;
        select.query_map([], |row| row.get(0))?.collect()
    }

    fn open_file(&self, path: &Path, length: u64) -> io::Result<File> {
        // The unit's filter refuses openat2(2), which would resolve the path in one call.
        let mut file = self.0.retention.try_clone()?;
        for part in path.iter().skip(1) {
            file = open(&file, Path::new(part))?;
        }
        let found = file.metadata()?;
        match found.is_file() && found.len() == length {
            true => Ok(file),
            false => Err(io::Error::other("its length differs from that in index.db")),
        }
    }
}

/// Neither follows a link at the end of `path`, nor waits for the writer of a pipe.
fn open(folder: impl AsFd, path: &Path) -> io::Result<File> {
    let flags = OFlags::RDONLY | OFlags::NOFOLLOW | OFlags::NONBLOCK | OFlags::CLOEXEC;
    Ok(openat(folder, path, flags, Mode::empty())?.into())
}

fn unreadable(error: rusqlite::Error) -> io::Error {
    io::Error::other(OpenError::from(error))
}
