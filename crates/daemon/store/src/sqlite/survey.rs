//! The survey: a background scan of a store whose key set came from a manifest, the list of rows
//! that was written when the store was last closed. It detects any change made while the store was
//! closed, as opening it without a manifest would.

use std::io;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread::Builder;

use rusqlite::{Connection, OpenFlags};
use rustix::process::setpriority_process;

use crate::anchor::{KeyedRoot, Root};

use super::keys::KeyHash;
use super::listing::{EVERY_ROW, Order, for_each_key, for_each_row};
use super::open::connect;

/// The nice value of the survey's threads. It gives requests priority, but still lets the survey
/// finish on a busy machine.
const NICENESS: i32 = 5;
/// The number of SQLite operations between checks for cancellation: a few milliseconds.
const OPERATIONS: i32 = 100_000;

/// A snapshot of the store, and the [`Root`], a keyed digest of all rows, that the snapshot must
/// have.
pub(super) struct Survey {
    table: Connection,
    index: Connection,
    expected: KeyedRoot,
}

/// How a survey ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Finding {
    /// The store has the expected rows.
    Same,
    /// The store has other rows, or is unreadable.
    Different,
    /// The survey was cancelled or could not start.
    Unfinished,
}

impl Survey {
    /// Takes a snapshot of the store at `path`, which should have the root of `expected`. No write
    /// may run until this returns. Setting `ends` cancels the survey.
    pub(super) fn begin(
        path: &Path,
        expected: &KeyedRoot,
        ends: &Arc<AtomicBool>,
    ) -> rusqlite::Result<Self> {
        let view = || {
            let mut connection = connect(path, OpenFlags::SQLITE_OPEN_READ_ONLY)?;
            let ends = Arc::clone(ends);
            connection.progress_handler(OPERATIONS, Some(move || ends.load(Ordering::Relaxed)))?;
            // The first read of the transaction establishes the snapshot.
            connection.execute_batch("BEGIN; SELECT id FROM meta")?;
            Ok::<_, rusqlite::Error>(connection)
        };
        Ok(Self {
            table: view()?,
            index: view()?,
            expected: expected.duplicate(),
        })
    }

    /// Reads the whole snapshot and compares it with the expected root.
    pub(super) fn finish(self, ends: &AtomicBool) -> Finding {
        let (table, index, expected) = (self.table, self.index, &self.expected);
        // Each read lowers the priority of its thread. The reads therefore use separate threads,
        // and this thread keeps its priority to act on the result.
        let read = std::thread::scope(|scope| {
            let index = Builder::new().spawn_scoped(scope, || read_index(index, expected))?;
            let table = Builder::new().spawn_scoped(scope, || read_table(table, expected))?;
            Ok::<_, io::Error>((table.join(), index.join()))
        });
        let is_same = match read {
            Ok((Ok(Ok((root, keys))), Ok(Ok(Some(indexed))))) => {
                root == expected.root && keys == indexed
            }
            Ok(_) => false,
            // A thread could not be spawned.
            Err(_) => return Finding::Unfinished,
        };
        if is_same {
            Finding::Same
        } else if ends.load(Ordering::Relaxed) {
            Finding::Unfinished
        } else {
            Finding::Different
        }
    }
}

/// Returns two keyed digests of the table: that of its rows, and that of its keys alone, for
/// comparison with the index.
fn read_table(table: Connection, expected: &KeyedRoot) -> rusqlite::Result<(Root, Root)> {
    give_way();
    let (mut root, mut keys) = (Root::default(), Root::default());
    for_each_row(&table, EVERY_ROW, |key, identity| {
        root.add(expected.share(identity.to_bytes()));
        keys.add(expected.share(key.to_bytes()));
    })?;
    Ok((root, keys))
}

/// Returns the root of the index's keys, or `None` if the index is out of order, because lookups
/// would then miss keys.
fn read_index(index: Connection, expected: &KeyedRoot) -> rusqlite::Result<Option<Root>> {
    give_way();
    let (mut keys, mut order) = (Root::default(), Order::default());
    for_each_key(&index, |key| {
        order.note(key);
        keys.add(expected.share(KeyHash::of(key).to_bytes()));
    })?;
    Ok(order.is_kept().then_some(keys))
}

fn give_way() {
    // If this fails, requests are only a little slower.
    let _lowered = setpriority_process(None, NICENESS);
}

#[cfg(test)]
mod tests;
