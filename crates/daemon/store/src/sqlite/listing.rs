//! Lists the rows of the file with a full scan. It reads both the index and the table, because
//! either could lack entries of the other.

use std::num::NonZero;
use std::path::Path;

use rusqlite::{Connection, OpenFlags, Row, params};

use crate::anchor::Identity;

use super::keys::{KeyDigest, KeyHash, KeySet, Known};
use super::open::connect;

/// Returns all keys with the identities of their rows.
///
/// The set *proves absence* if a key outside it certainly does not exist. It is marked so only if
/// all of these hold: the index has the count and digest of keys in `expected`; the index is
/// sorted, because a lookup could otherwise miss a key; and the index has an entry for every row of
/// the table, because a scan goes through the index and would otherwise miss a row.
///
/// The first check would not be enough. `expected` is stored in the same file, so an attacker who
/// can write the file could remove a key from the index and adjust `expected` to match.
pub(super) fn read(
    path: &Path,
    connection: &Connection,
    reader: &mut Connection,
    expected: KeyDigest,
) -> KeySet {
    let (index, (mut keys, listed)) = std::thread::scope(|scope| {
        let rows = rows_expected(expected);
        let index = scope.spawn(move || read_index(reader, rows));
        let table = read_table(path, connection, rows, readers_for(rows));
        // If the thread panicked, the index counts as unread.
        (index.join().unwrap_or_default(), table)
    });
    let (rows, is_listed) = listed;
    let is_whole = !is_listed || rows == expected.count;
    let is_indexed = keys.add_lost(&index.keys) == 0;
    if !is_listed {
        recover_rows(connection, &mut keys);
    }
    let is_same = index.digest == expected && index.is_in_order && is_indexed && is_whole;
    if index.is_read && is_same {
        keys.prove_absence();
    }
    keys
}

/// The result of reading the index.
#[derive(Default)]
struct Index {
    keys: Vec<KeyHash>,
    digest: KeyDigest,
    is_in_order: bool,
    /// Whether it could be read to its end.
    is_read: bool,
}

/// Checks that a sequence of keys is strictly ascending.
#[derive(Default)]
pub(super) struct Order {
    last: Option<Vec<u8>>,
    is_broken: bool,
}

impl Order {
    pub(super) fn note(&mut self, key: &[u8]) {
        match &mut self.last {
            Some(last) => {
                self.is_broken |= key <= last.as_slice();
                last.clear();
                last.extend_from_slice(key);
            }
            None => self.last = Some(key.to_vec()),
        }
    }

    pub(super) fn is_kept(&self) -> bool {
        !self.is_broken
    }
}

fn read_index(connection: &Connection, expected: usize) -> Index {
    let (mut keys, mut digest) = (Vec::with_capacity(expected), KeyDigest::default());
    let mut order = Order::default();
    let read = for_each_key(connection, |key| {
        order.note(key);
        let key = KeyHash::of(key);
        keys.push(key);
        digest.add(key);
    });
    Index {
        keys,
        digest,
        is_in_order: order.is_kept(),
        is_read: read.is_ok(),
    }
}

/// Returns the number of threads that read a table of `rows` rows. For few rows, another connection
/// costs more than it saves.
fn readers_for(rows: usize) -> usize {
    const ROWS_PER_READER: usize = 1 << 17;
    let processors = std::thread::available_parallelism().map_or(1, NonZero::get);
    (rows / ROWS_PER_READER).clamp(1, processors)
}

/// Reads the table with `readers` threads. Returns its rows by key, their number, and whether the
/// whole table was readable.
fn read_table(
    path: &Path,
    connection: &Connection,
    expected: usize,
    readers: usize,
) -> (KeySet, (u64, bool)) {
    const BATCH_ROWS: usize = 1024;
    let (mut keys, mut rows) = (KeySet::with_capacity(expected), 0);
    // In a large set, each insertion misses the processor's caches. Inserting in batches is faster,
    // because the processor can overlap consecutive misses.
    let mut batch = Vec::with_capacity(BATCH_ROWS);
    let mut take = |key, identity| {
        batch.push((key, Known::Row(identity)));
        if batch.len() == BATCH_ROWS {
            keys.extend(batch.drain(..));
        }
        rows += 1;
    };
    // If the end of the table is damaged, the highest rowid is unknown. The table then forms a
    // single part, which one reader reads up to the damage.
    let highest = highest_row(connection).unwrap_or_default();
    let mut parts = parts(highest, readers);
    let last = parts.pop().unwrap_or(EVERY_ROW);
    let are_listed = std::thread::scope(|scope| {
        let others: Vec<_> = parts
            .into_iter()
            .map(|part| scope.spawn(move || read_part(path, part)))
            .collect();
        let mut are_listed = for_each_row(connection, last, &mut take).is_ok();
        for other in others {
            // A thread that panicked has read nothing.
            let (found, is_listed) = other.join().unwrap_or_default();
            found
                .into_iter()
                .for_each(|(key, identity)| take(key, identity));
            are_listed &= is_listed;
        }
        are_listed
    });
    keys.extend(batch);
    (keys, (rows, are_listed))
}

/// A first and a last rowid.
pub(super) type Part = (i64, i64);

pub(super) const EVERY_ROW: Part = (i64::MIN, i64::MAX);

fn highest_row(connection: &Connection) -> rusqlite::Result<i64> {
    let query = "SELECT ifnull(max(rowid), 0) FROM kv NOT INDEXED";
    connection.query_row(query, [], |row| row.get(0))
}

/// Splits a table whose highest rowid is `highest` into at most `count` parts, which together cover
/// every possible rowid.
fn parts(highest: i64, count: usize) -> Vec<Part> {
    let length = usize::try_from(highest).unwrap_or(0) / count.max(1);
    let mut parts = vec![EVERY_ROW];
    for number in 1..count {
        let bound = i64::try_from(length.saturating_mul(number)).unwrap_or(i64::MAX);
        if let Some((first, last)) = parts.last_mut()
            && bound > (*first).max(0)
        {
            *last = bound - 1;
            parts.push((bound, i64::MAX));
        }
    }
    parts
}

/// Reads `part` on a new connection. Returns its rows, and whether all of it was readable.
fn read_part(path: &Path, part: Part) -> (Vec<(KeyHash, Identity)>, bool) {
    let mut found = Vec::new();
    let read = connect(path, OpenFlags::SQLITE_OPEN_READ_ONLY).and_then(|connection| {
        for_each_row(&connection, part, |key, identity| {
            found.push((key, identity))
        })
    });
    (found, read.is_ok())
}

/// Returns the number of rows to preallocate for. The count comes from the file, so it is capped.
pub(super) fn rows_expected(digest: KeyDigest) -> usize {
    const ROWS_AHEAD_MAX: u64 = 1 << 22;
    usize::try_from(digest.count.min(ROWS_AHEAD_MAX)).unwrap_or(0)
}

/// Looks up lost rows one by one, to recover those that a damaged page hid from the table scan.
fn recover_rows(connection: &Connection, keys: &mut KeySet) {
    let mut lost = Vec::new();
    // Keys that cannot be read from the index stay lost.
    let _ = for_each_key(connection, |key| {
        if keys.get(KeyHash::of(key)) == Some(Known::Lost) {
            lost.push(key.to_vec());
        }
    });
    for key in lost {
        if let Ok(identity) = read_identity(connection, &key) {
            keys.insert(KeyHash::of(&key), Known::Row(identity));
        }
    }
}

fn read_identity(connection: &Connection, key: &[u8]) -> rusqlite::Result<Identity> {
    const FIND: &str = "SELECT t.key, t.version, substr(t.value, 1, 25) \
         FROM kv AS i INDEXED BY sqlite_autoindex_kv_1 JOIN kv AS t ON t.rowid = i.rowid \
         WHERE i.key = ?1";
    let mut statement = connection.prepare_cached(FIND)?;
    statement.query_row(params![key], |row| {
        if row.get_ref(0)?.as_blob()? != key {
            return Err(rusqlite::Error::QueryReturnedNoRows);
        }
        let version = u64::try_from(row.get::<_, i64>(1)?).unwrap_or(0);
        Ok(Identity::of(key, version, read_head(row, 2)?))
    })
}

pub(super) fn for_each_key(
    connection: &Connection,
    mut take: impl FnMut(&[u8]),
) -> rusqlite::Result<()> {
    let mut statement =
        connection.prepare("SELECT key FROM kv INDEXED BY sqlite_autoindex_kv_1")?;
    let mut rows = statement.query([])?;
    while let Some(row) = rows.next()? {
        take(row.get_ref(0)?.as_blob()?);
    }
    Ok(())
}

/// Reads a part of the table in rowid order, which is much faster than key order.
pub(super) fn for_each_row(
    connection: &Connection,
    (first, last): Part,
    mut take: impl FnMut(KeyHash, Identity),
) -> rusqlite::Result<()> {
    const READ: &str =
        "SELECT key, version, value FROM kv NOT INDEXED WHERE rowid BETWEEN ?1 AND ?2";
    let mut statement = connection.prepare(READ)?;
    let mut rows = statement.query(params![first, last])?;
    while let Some(row) = rows.next()? {
        let key = row.get_ref(0)?.as_blob()?;
        let version = u64::try_from(row.get::<_, i64>(1)?).unwrap_or(0);
        take(
            KeyHash::of(key),
            Identity::of(key, version, read_head(row, 2)?),
        );
    }
    Ok(())
}

/// Returns the whole blob in `column`, for [`Identity::of`]. An identity needs only the first 25
/// bytes of a value, so some queries select just those with `substr`. SQLite's `substr` returns
/// NULL for an empty value, so NULL is read as an empty blob.
pub(super) fn read_head<'r>(row: &'r Row<'_>, column: usize) -> rusqlite::Result<&'r [u8]> {
    Ok(row.get_ref(column)?.as_blob_or_null()?.unwrap_or_default())
}

#[cfg(test)]
mod tests;
