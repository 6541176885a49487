//! Reserves `kmsuser` and its keys for the custom key store while the cluster is protected. No
//! quorum overrides this, because a sole admin can create the other approvers.

use strongroom_key_protocol::application::{KEY_STORE_USER, Role};
use strongroom_key_protocol::error::ErrorCode;
use strongroom_key_protocol::uses::KEY_STORE_PREFIX;

use super::RequestContext;
use crate::jobs::PendingReply;

impl RequestContext<'_> {
    /// Returns the id of `kmsuser`, if the cluster is protected and has that user.
    pub(super) fn reserved_user(&self) -> Option<u32> {
        let records = self.state.records();
        if !records.is_protected() {
            return None;
        }
        let user = records.user_named(Role::CryptoUser, KEY_STORE_USER);
        user.map(|user| user.id)
    }

    /// Checks that the command's connection may change `user`, or a token object that it owns.
    ///
    /// # Errors
    /// [`ErrorCode::ActionProhibited`] if the user is reserved, and the connection is not the key
    /// store's. A login proves too little, because a person may know the password.
    pub(super) fn check_reservation(
        &self,
        pending: &PendingReply,
        user: Option<u32>,
    ) -> Result<(), ErrorCode> {
        let is_reserved = user.is_some() && user == self.reserved_user();
        let source = pending.connection.source.get();
        match !is_reserved || source.is_some_and(|it| it.text().starts_with(KEY_STORE_PREFIX)) {
            true => Ok(()),
            false => Err(ErrorCode::ActionProhibited),
        }
    }
}
