//! The state that a command read before it asked for a commit. The commit validates it, so that
//! concurrent commands have the effect of some serial order.

use std::sync::Arc;

use crate::applications::Login;
use crate::objects::Object;
use crate::records::Records;

/// The state that a change depends on, besides the records that it replaces.
#[derive(Default)]
pub(crate) struct ReadSet {
    /// The login of the caller.
    pub(crate) login: Option<Login>,
    /// [`Records::access_revision`] at the start, if the change depends on other users, policies or
    /// trust anchors.
    pub(crate) access_revision: Option<u64>,
    /// The token objects that the command looked up.
    pub(crate) objects: Vec<Arc<Object>>,
}

impl ReadSet {
    /// Whether the command would read the same from `records`.
    pub(crate) fn is_current(&self, records: &Records) -> bool {
        let is_unchanged = |read: &Arc<Object>| {
            let current = records.object(read.handle);
            current.is_some_and(|current| Arc::ptr_eq(current, read))
        };
        self.login
            .as_ref()
            .is_none_or(|login| login.is_valid(records))
            && self
                .access_revision
                .is_none_or(|read| read == records.access_revision())
            && self.objects.iter().all(is_unchanged)
    }
}
