//! Why a copy cannot follow its shared store, with the remedy for each cause. The *head* is the
//! authenticated row that describes the shared store's last commit.

use crate::engine::StoreError;
use crate::shared::SharedError;

/// The remedy when etcd no longer holds the cluster's history.
const START_OVER: &str = "check the etcd address; if the data is lost, stop all nodes, keep their \
    data folders, and run `strongroom move --abandon-etcd --to etcd://…` with an unused prefix on \
    the node with the highest index among those that report this";

/// Why a copy cannot follow its shared store. Nothing in the copy was changed.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Fault {
    /// The shared store failed.
    #[error(transparent)]
    Shared(#[from] SharedError),
    /// The local copy failed.
    #[error(
        "this node's copy of the store cannot be updated: {0}; check its disk, or \
         remove the node and join it again"
    )]
    Copy(StoreError),
    /// The shared store has no head.
    #[error("etcd has no store under this prefix; {START_OVER}")]
    Empty,
    /// The shared store's head was not written by this cluster.
    #[error("the store under this prefix in etcd belongs to another cluster; {START_OVER}")]
    Foreign,
    /// The shared store's rows differ from the rows that its head describes.
    #[error(
        "records in etcd were changed, added or removed by something other than a node; \
         {START_OVER}"
    )]
    Altered,
    /// The shared store's head is older than the copy.
    #[error(
        "etcd is at index {shared}, older than this node's copy at {copy}, as after \
         restoring a snapshot; {START_OVER}"
    )]
    RolledBack {
        /// The index of the shared store.
        shared: u64,
        /// The index of the copy.
        copy: u64,
    },
    /// The shared store's history does not contain the copy's last commit.
    #[error(
        "the history in etcd differs from this node's copy, as after restoring a \
         snapshot; {START_OVER}"
    )]
    Diverged,
    /// The copy is older than every term (period of one leader) that the shared store remembers.
    #[error(
        "this node cannot verify that etcd continues its copy, because the leader changed \
         too often while it was offline; remove the node and join it again"
    )]
    Outdated,
    /// An operator has moved the store elsewhere.
    #[error(
        "`strongroom move` has closed this prefix in etcd; if it was interrupted on this \
         node, repeat it with an unused prefix; if it ran on another, stop this node \
         and keep its audit log, then join that node with a new data folder"
    )]
    Moved,
    /// The head has a format that this version cannot read.
    #[error("a newer version of Strongroom wrote the store in etcd; upgrade this node")]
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

impl From<StoreError> for Fault {
    fn from(error: StoreError) -> Self {
        Self::Copy(error)
    }
}
