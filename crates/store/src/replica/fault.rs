//! Why a copy cannot follow its shared store, with the remedy for each cause.

use std::fmt;

use crate::engine::StoreError;
use crate::shared::SharedError;

/// The remedy when etcd no longer holds the cluster's history.
const START_OVER: &str = "check the etcd address; if the data is lost, stop all nodes, keep their \
    data folders, and run `strongroom move --abandon-etcd --to etcd://…` with an unused prefix on \
    the node with the highest index among those that report this";

/// Why a copy cannot follow its shared store. Nothing in the copy was changed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Fault {
    /// The shared store failed.
    Shared(SharedError),
    /// The local copy failed.
    Copy(StoreError),
    /// The shared store has no head.
    Empty,
    /// Its head was not written by this cluster.
    Foreign,
    /// Its rows are not those that its head describes.
    Altered,
    /// Its head is older than the copy.
    RolledBack {
        /// The index of the shared store.
        shared: u64,
        /// The index of the copy.
        copy: u64,
    },
    /// Its history does not contain the copy's last commit.
    Diverged,
    /// The copy is older than every term that the shared store remembers.
    Outdated,
    /// An operator has moved the store elsewhere.
    Moved,
    /// The head has a format that this version cannot read.
    Newer,
}

impl Fault {
    /// Returns whether the fault may pass without an operator.
    pub fn is_transient(&self) -> bool {
        use SharedError::{Compacted, Unavailable};
        matches!(
            self,
            Self::Shared(Unavailable(_) | Compacted) | Self::Copy(StoreError::Busy)
        )
    }
}

impl fmt::Display for Fault {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Shared(error) => error.fmt(out),
            Self::Copy(error) => write!(
                out,
                "this node's copy of the store cannot be updated: {error}; check its disk, or \
                 remove the node and join it again"
            ),
            Self::Empty => write!(out, "etcd has no store under this prefix; {START_OVER}"),
            Self::Foreign => write!(
                out,
                "the store under this prefix in etcd belongs to another cluster; {START_OVER}"
            ),
            Self::Altered => write!(
                out,
                "records in etcd were changed, added or removed by something other than a node; \
                 {START_OVER}"
            ),
            Self::RolledBack { shared, copy } => write!(
                out,
                "etcd is at index {shared}, older than this node's copy at {copy}, as after \
                 restoring a snapshot; {START_OVER}"
            ),
            Self::Diverged => write!(
                out,
                "the history in etcd differs from this node's copy, as after restoring a \
                 snapshot; {START_OVER}"
            ),
            Self::Outdated => out.write_str(
                "this node cannot verify that etcd continues its copy, because the leader changed \
                 too often while it was offline; remove the node and join it again",
            ),
            Self::Moved => out.write_str(
                "`strongroom move` has closed this prefix in etcd; if it was interrupted on this \
                 node, repeat it with an unused prefix; if it ran on another, stop this node \
                 and keep its audit log, then join that node with a new data folder",
            ),
            Self::Newer => out.write_str(
                "a newer version of Strongroom wrote the store in etcd; upgrade this node",
            ),
        }
    }
}

impl std::error::Error for Fault {}

impl From<SharedError> for Fault {
    fn from(error: SharedError) -> Self {
        Self::Shared(error)
    }
}

impl From<StoreError> for Fault {
    fn from(error: StoreError) -> Self {
        Self::Copy(error)
    }
}
