//! The state of message-based signing or verification.

use cryptoki_sys::CKR_OPERATION_ACTIVE;

use crate::error::{Result, Rv};
use crate::mechanism::Mechanism;
use crate::operation::key::Key;
use crate::operation::signature::{SignMode, SignatureOperation};
use crate::operation::{MaybeOperation, Operation};
use crate::slot::Slot;

/// An active message-based signing or verification, with its current multi-part message.
pub(crate) struct MessageSignature {
    pub(crate) mode: SignMode,
    pub(crate) mechanism: Mechanism,
    pub(crate) key: Key,
    pub(crate) current: Option<SignatureOperation>,
}

impl Operation for MessageSignature {
    fn key(&self) -> &Key {
        &self.key
    }

    fn cancel(mut self, slot: &Slot) {
        self.current.cancel(slot);
    }
}

impl MessageSignature {
    /// Returns the multi-part message in progress, if any.
    pub(crate) fn current(&mut self) -> &mut dyn MaybeOperation {
        &mut self.current
    }

    /// Creates the operation for one message.
    ///
    /// # Errors
    /// `CKR_OPERATION_ACTIVE` during a multi-part message.
    pub(crate) fn new_message(&self) -> Result<SignatureOperation> {
        if self.current.is_some() {
            return Err(Rv(CKR_OPERATION_ACTIVE));
        }
        let (mechanism, key) = (self.mechanism.clone(), self.key.clone());
        Ok(SignatureOperation::new(self.mode, mechanism, key))
    }
}
