//! Builds an index from the records of an export. The schema is this release's, so a backup can
//! supply only values, and no SQL.

use std::fs::{self, File};
use std::io;
use std::path::{Path, PathBuf};

use rusqlite::{Connection, params_from_iter};

use super::record::{Record, quoted};
use crate::store::folder::database::{self, Database};
use crate::store::folder::files::create_directory;

/// The directory in which the index is built. A gateway refuses files without an index.
const DRAFT: &str = "incomplete-index";

/// The index of a folder that is being restored.
pub struct Import {
    folder: PathBuf,
    index: Connection,
    /// The statement for the rows of the latest table.
    insert: String,
}

impl Import {
    /// Begins an index for the existing directory `folder`.
    ///
    /// # Errors
    /// If it cannot be written.
    pub fn begin(folder: &Path) -> io::Result<Self> {
        let draft = folder.join(DRAFT);
        create_directory(&draft)?;
        let index = Database::open(&draft).map_err(io::Error::other)?.connection;
        // The records replace this ID.
        database::identify(&index, "").map_err(io::Error::other)?;
        // A write-ahead log would double the space, and an interrupted import is repeated anyway.
        index
            .pragma_update(None, "journal_mode", "OFF")
            .map_err(failed)?;
        index.execute_batch("BEGIN").map_err(failed)?;
        Ok(Self {
            folder: folder.to_owned(),
            index,
            insert: String::new(),
        })
    }

    /// Adds the next record.
    ///
    /// # Errors
    /// If it is malformed, does not fit this release's schema, or cannot be written.
    pub fn add(&mut self, record: &[u8]) -> io::Result<()> {
        let added = match minicbor::decode::<Record>(record).map_err(failed)? {
            Record::Table(name, columns) => {
                let (table, values) = (quoted(&name), vec!["?"; columns.len()].join(","));
                let columns = Vec::from_iter(columns.iter().map(|name| quoted(name))).join(",");
                self.insert = format!("INSERT INTO {table}({columns}) VALUES({values})");
                self.index.execute(&format!("DELETE FROM {table}"), [])
            }
            Record::Row(cells) => {
                let insert = self.index.prepare_cached(&self.insert);
                insert.and_then(|mut insert| insert.execute(params_from_iter(&cells)))
            }
        };
        added.map(drop).map_err(failed)
    }

    /// Makes it the index of the folder, whose files must be durable by now.
    ///
    /// # Errors
    /// If it cannot be written.
    pub fn finish(self) -> io::Result<()> {
        // If this index is put beside the live files, the newer ones must not count as orphans.
        let end = "UPDATE runs SET is_swept=1; COMMIT";
        self.index.execute_batch(end).map_err(failed)?;
        self.index.close().map_err(|(_, error)| failed(error))?;
        let draft = self.folder.join(DRAFT);
        File::open(draft.join(database::FILE))?.sync_all()?;
        fs::rename(draft.join(database::FILE), self.folder.join(database::FILE))?;
        fs::remove_dir_all(draft)?;
        File::open(&self.folder)?.sync_all()
    }
}

fn failed(error: impl std::fmt::Display) -> io::Error {
    io::Error::other(format!("index.db cannot be restored: {error}"))
}
