//! Builds a new store from a backup and journal files. All of them share one transaction, because
//! nothing needs to be durable before the end.

use std::io::{self, Read};
use std::path::Path;

use rusqlite::{Connection, params};
use strongroom_base::durable::Draft;
use strongroom_base::memory;

use super::keys::{KeyDigest, KeyHash};
use super::open::{self, Totals, unwritten};
use crate::backup::{BackupFault, BackupReader};
use crate::replay::Replay;
use crate::version::StoreVersion;

/// Rows arrive in random key order, so SQLite's page cache must grow with the index to keep inserts
/// fast. This size per row stays below the memory that a server needs for the same rows.
const CACHE_BYTES_PER_ROW: usize = 32;
const CACHE_MEBIBYTES_MIN: usize = 1;

/// A store that is being built. It appears in its folder only when it is finished.
pub struct StoreDraft {
    connection: Connection,
    file: Draft,
    totals: Totals,
    /// The anchor statement of the last file, or `None` if no file was applied or the last file
    /// failed.
    statement: Option<Vec<u8>>,
    cache_mebibytes: usize,
}

/// Why a file was not applied.
#[derive(Debug)]
pub enum NotReplayed {
    /// The file is damaged, or the resulting rows do not match the count and digest of keys in the
    /// file's head.
    Mismatch,
    /// The disk is full or has failed.
    Io(io::Error),
}

impl StoreDraft {
    /// Begins the store of `folder`, which has none.
    pub fn begin(folder: &Path) -> io::Result<Self> {
        let (file, connection) = open::begin_file(folder)?;
        connection.execute_batch("BEGIN").map_err(unwritten)?;
        Ok(Self {
            connection,
            file,
            totals: Totals::default(),
            statement: None,
            cache_mebibytes: 0,
        })
    }

    /// Applies a file, without checking [`Replay::root`]. The first file must hold the whole store,
    /// and so must the next file after a mismatch.
    pub fn replay(&mut self, replay: Replay) -> Result<(), NotReplayed> {
        let has_base = self.statement.take().is_some();
        if replay.is_full {
            self.connection.execute_batch("DELETE FROM kv")?;
            self.totals.keys = KeyDigest::default();
        } else if !has_base {
            return Err(NotReplayed::Mismatch);
        }
        let mut reader = BackupReader::open(replay.source)?;
        let inventory = reader.head().store.clone();
        self.size_cache(inventory.rows)?;
        self.write_rows(&mut reader)?;
        if self.totals.keys != inventory.totals().keys {
            return Err(NotReplayed::Mismatch);
        }
        self.totals.sequence += 1;
        self.statement = Some(inventory.statement);
        Ok(())
    }

    /// Makes the store durable. Fails unless the last file was applied.
    pub fn finish(self) -> io::Result<()> {
        let Some(statement) = &self.statement else {
            return Err(io::Error::other("the store is incomplete"));
        };
        self.commit(statement).map_err(unwritten)?;
        open::finish_file(self.connection, self.file)
    }

    fn size_cache(&mut self, rows: u64) -> rusqlite::Result<()> {
        let rows = usize::try_from(rows).unwrap_or(usize::MAX);
        let bytes = rows
            .saturating_mul(CACHE_BYTES_PER_ROW)
            .min(memory::limit() / 4);
        let mebibytes = CACHE_MEBIBYTES_MIN + (bytes >> 20);
        if std::mem::replace(&mut self.cache_mebibytes, mebibytes) == mebibytes {
            return Ok(());
        }
        let kibibytes = mebibytes << 10;
        self.connection
            .pragma_update(None, "cache_size", -kibibytes.cast_signed())
    }

    fn write_rows(&mut self, reader: &mut BackupReader<impl Read>) -> Result<(), NotReplayed> {
        let prepare = |query| self.connection.prepare_cached(query);
        let mut insert =
            prepare("INSERT OR IGNORE INTO kv(key, version, value) VALUES(?1, ?2, ?3)")?;
        let mut update = prepare("UPDATE kv SET version=?2, value=?3 WHERE key=?1")?;
        let mut delete = prepare("DELETE FROM kv WHERE key=?1")?;
        reader.changes(|row| {
            let values = params![row.key, row.version.cast_signed(), row.value];
            if row.is_deletion() {
                if delete.execute([row.key])? == 1 {
                    self.totals.keys.remove(KeyHash::of(row.key));
                }
            } else if insert.execute(values)? == 1 {
                self.totals.keys.add(KeyHash::of(row.key));
            } else {
                update.execute(values)?;
            }
            Ok(())
        })
    }

    fn commit(&self, statement: &[u8]) -> rusqlite::Result<()> {
        let connection = &self.connection;
        let version = StoreVersion::of_markers(|marker| {
            connection
                .prepare("SELECT 1 FROM kv WHERE key=?1")?
                .exists([marker.key()])
        })?;
        open::write_version(connection, version)?;
        open::write_totals(connection, &self.totals)?;
        open::write_statement(connection, statement)?;
        connection.execute_batch("COMMIT")
    }
}

impl From<BackupFault> for NotReplayed {
    fn from(fault: BackupFault) -> Self {
        match fault {
            BackupFault::Read(error) => Self::Io(error),
            _ => Self::Mismatch,
        }
    }
}

impl From<rusqlite::Error> for NotReplayed {
    fn from(error: rusqlite::Error) -> Self {
        Self::Io(unwritten(error))
    }
}
