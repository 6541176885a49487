//! A node that delivers its audit log before its removal refuses calls, because no trail would
//! receive their events. It keeps its lease, which the delivery needs.

use std::sync::Arc;
use std::sync::atomic::Ordering;

use super::Nodes;

/// The node refuses calls until this is dropped.
pub(crate) struct Draining(Arc<Nodes>);

impl Drop for Draining {
    fn drop(&mut self) {
        self.0.drains.fetch_sub(1, Ordering::SeqCst);
    }
}

impl Nodes {
    /// Refuses calls for as long as the result exists.
    pub(crate) fn refuse_calls(self: &Arc<Self>) -> Draining {
        self.drains.fetch_add(1, Ordering::SeqCst);
        Draining(Arc::clone(self))
    }

    /// Returns whether the node holds a lease and is not being removed.
    pub(crate) fn accepts_calls(&self) -> bool {
        self.check_lease() && self.drains.load(Ordering::SeqCst) == 0
    }
}
