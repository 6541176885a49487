//! The addresses that nodes announce to each other. These rows are outside the sequence of commits,
//! so a node can write its address without a leader.

use super::{NodeId, layout};
use crate::shared::{Revision, SharedError, SharedRow, SharedStore, SharedTransaction};

/// Returns what `node` has announced, if anything.
pub async fn read(
    shared: &dyn SharedStore,
    node: NodeId,
) -> Result<Option<SharedRow>, SharedError> {
    let from = key(node);
    let until = [&from, &[0][..]].concat();
    Ok(shared.read(&from, &until, 0, 1).await?.rows.pop())
}

/// Replaces the announcement of `node` that was written at `revision`, or creates the announcement
/// if `revision` is zero. Returns `false` if the announcement has changed since.
pub async fn write(
    shared: &dyn SharedStore,
    node: NodeId,
    revision: Revision,
    value: Vec<u8>,
) -> Result<bool, SharedError> {
    let transaction = SharedTransaction {
        guard: key(node),
        guard_revision: revision,
        writes: vec![(key(node), Some(value))],
    };
    Ok(shared.commit(&transaction).await?.is_some())
}

fn key(node: NodeId) -> Vec<u8> {
    [layout::ADDRESSES, node.to_string().as_bytes()].concat()
}
