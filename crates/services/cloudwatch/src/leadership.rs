//! Access to the service for background work that only the leader does.

use std::sync::{Arc, Weak};

use strongroom_core::unsealed::Core;
use strongroom_store::StoreError;

/// Returns the service, if it is open and this node leads.
pub(super) fn leading(service: &Weak<Core>) -> Result<Arc<Core>, StoreError> {
    let core = service.upgrade().ok_or(StoreError::Closed)?;
    let is_leading = core.is_current() && core.lead().is_some();
    is_leading.then_some(core).ok_or(StoreError::NotLeader)
}
