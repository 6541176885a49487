//! The row that names the one process that may act as a node. The row is outside the sequence of
//! commits, so no leader is needed to write it.

use super::{NodeId, layout};
use crate::shared::{Revision, SharedError, SharedRow, SharedStore, SharedTransaction};

const UNCHALLENGED: u8 = 1;
const CHALLENGED: u8 = 2;

/// Distinguishes processes that could run as the same node at the same time.
pub type Instance = [u8; 16];

/// The process that may act as a node. Stored as state (1) ‖ instance (16).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Owner {
    /// The process.
    pub instance: Instance,
    /// Whether another process wants to replace it.
    pub is_challenged: bool,
}

/// Returns the owner in `row`, and the row's revision. A malformed row yields an all-zero instance,
/// so it looks like the row of a process that no longer runs.
pub(super) fn decode(row: &SharedRow) -> (Owner, Revision) {
    let instance = row.value.get(1..).and_then(|bytes| bytes.try_into().ok());
    let owner = Owner {
        instance: instance.unwrap_or_default(),
        is_challenged: row.value.first() == Some(&CHALLENGED),
    };
    (owner, row.revision)
}

/// Replaces or removes the row of `node` that was written at `revision`, or creates the row if
/// `revision` is zero. Returns the new revision, or `None` if the row has changed.
pub async fn write(
    shared: &dyn SharedStore,
    node: NodeId,
    revision: Revision,
    owner: Option<Owner>,
) -> Result<Option<Revision>, SharedError> {
    let transaction = SharedTransaction {
        guard: key(node),
        guard_revision: revision,
        writes: vec![(key(node), owner.map(encode))],
    };
    shared.commit(&transaction).await
}

pub(super) fn key(node: NodeId) -> Vec<u8> {
    [layout::OWNERS, node.to_string().as_bytes()].concat()
}

fn encode(owner: Owner) -> Vec<u8> {
    let state = if owner.is_challenged {
        CHALLENGED
    } else {
        UNCHALLENGED
    };
    [&[state][..], &owner.instance].concat()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_owner_has_fixed_bytes() {
        for (is_challenged, value) in [
            (false, b"\x010123456789abcdef"),
            (true, b"\x020123456789abcdef"),
        ] {
            let owner = Owner {
                instance: *b"0123456789abcdef",
                is_challenged,
            };
            let row = SharedRow {
                key: b"o/12".to_vec(),
                value: value.to_vec(),
                revision: 7,
            };
            assert_eq!(decode(&row), (owner, 7));
            assert_eq!((key(12), encode(owner)), (row.key, row.value));
        }
    }
}
