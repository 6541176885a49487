//! The keys of a shared store, and how rows are written there. A *copy* is one node's local replica
//! of the shared store.

use super::head::Head;
use crate::engine::{Entry, KEY_BYTES_MAX, VALUE_BYTES_MAX};
use crate::sealed::Table;
use crate::shared::SharedWrite;

/// The key of the sealed [`Head`], or of a value that begins with [`MOVED`].
pub(super) const HEAD: &[u8] = b"head";
/// The key of the heartbeat, which the leader rewrites to show that it runs.
pub(super) const PULSE: &[u8] = b"pulse";
/// The key that reserves the etcd prefix for one history. Its value is the history's identifier.
pub(super) const CLAIM: &[u8] = b"claim";
/// Precedes the number of a node whose invitation is unused.
pub(super) const INVITATIONS: &[u8] = b"i/";
/// Precedes the number of a node, in the key of its announced address. The key exists only if that
/// address differs, or once differed, from the address in the cluster's list of nodes.
pub(super) const ADDRESSES: &[u8] = b"a/";
/// Precedes the number of a node, in the key of the row that names the one process that may act as
/// that node.
pub(super) const OWNERS: &[u8] = b"o/";
/// The prefix of the store's rows. A row's key in the shared store is this prefix followed by its
/// key in a copy.
pub(super) const ROWS: &[u8] = b"r/";
/// The exclusive end of the range of keys that begin with [`ROWS`], because `0` is the byte after
/// `/`.
pub(super) const ROWS_END: &[u8] = b"r0";
/// `strongroom move` closes the shared store by writing, under [`HEAD`], a value that begins with
/// these bytes. Nodes that find it there stop serving and committing.
pub(super) const MOVED: &[u8] = b"moved";

/// The key under which a copy keeps the head of its last commit. The shared store has no such row
/// under [`ROWS`], because it keeps its head under [`HEAD`].
pub(super) const COPY_HEAD: &[u8] = &[Table::Head.number()];
/// The key of the row that lists the recent terms (periods of one leader).
pub(super) const TERMS: &[u8] = &[Table::Terms.number()];

/// The bytes that the shared store needs for a row beyond its key and value.
pub(super) const ROW_OVERHEAD_BYTES: usize = ROWS.len() + size_of::<u64>();

/// Returns the shared store's write for the row `key`. `entry` is the row's version and value, or
/// `None` for a deletion. The written value is version (8, big-endian) ‖ value.
pub(super) fn encode(key: &[u8], entry: Option<(u64, &[u8])>) -> SharedWrite {
    let value = entry.map(|(version, value)| [&version.to_be_bytes(), value].concat());
    ([ROWS, key].concat(), value)
}

/// Reverses [`encode`]. Returns `None` for a write that no store can hold.
pub(super) fn decode((key, value): &SharedWrite) -> Option<(Vec<u8>, Option<Entry>)> {
    let key = key.strip_prefix(ROWS)?;
    if key.len() > KEY_BYTES_MAX || key == COPY_HEAD {
        return None;
    }
    let Some(value) = value else {
        return Some((key.to_vec(), None));
    };
    let (version, value) = value.split_first_chunk()?;
    let entry = Entry {
        version: u64::from_be_bytes(*version),
        value: value.to_vec(),
    };
    (value.len() <= VALUE_BYTES_MAX).then(|| (key.to_vec(), Some(entry)))
}

/// Returns the row in which a copy keeps its head.
pub(super) fn head_row(head: &Head, sealed: Vec<u8>) -> (Vec<u8>, Option<Entry>) {
    let entry = Entry {
        version: head.position.index,
        value: sealed,
    };
    (COPY_HEAD.to_vec(), Some(entry))
}
