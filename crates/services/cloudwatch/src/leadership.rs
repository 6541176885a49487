//! Access to the service for background work that only the leader does.

use std::sync::{Arc, Weak};

use strongroom_core::kms::Kms;
use strongroom_store::StoreError;

/// Returns the service, if it is open and this node leads.
pub(super) fn leading(service: &Weak<Kms>) -> Result<Arc<Kms>, StoreError> {
    let kms = service.upgrade().ok_or(StoreError::Closed)?;
    let is_leading = kms.is_current() && kms.lead().is_some();
    is_leading.then_some(kms).ok_or(StoreError::NotLeader)
}
