//! The state of active operations, from `C_*Init` to the final call. Operations use a slot but know
//! nothing about sessions.

pub(crate) mod cipher;
pub(crate) mod digest;
pub(crate) mod key;
pub(crate) mod message_cipher;
pub(crate) mod message_signature;
pub(crate) mod search;
pub(crate) mod signature;

use cryptoki_sys::{CKR_BUFFER_TOO_SMALL, CKR_OPERATION_NOT_INITIALIZED};

use self::key::Key;
use crate::error::{Result, Rv};
use crate::slot::Slot;

/// An operation that uses a key and may have state in the HSM.
pub(crate) trait Operation {
    /// Releases the operation's state in the HSM.
    fn cancel(self, slot: &Slot);

    /// Returns the operation's key.
    fn key(&self) -> &Key;
}

/// An `Option` of any kind of operation.
pub(crate) trait MaybeOperation {
    /// Returns the key, if an operation is active.
    fn key(&self) -> Option<&Key>;

    /// Terminates the operation, in the HSM too.
    fn cancel(&mut self, slot: &Slot);

    /// Drops an operation that the HSM has already terminated.
    fn discard(&mut self);
}

impl<O: Operation> MaybeOperation for Option<O> {
    fn key(&self) -> Option<&Key> {
        self.as_ref().map(O::key)
    }

    fn cancel(&mut self, slot: &Slot) {
        if let Some(operation) = self.take() {
            operation.cancel(slot);
        }
    }

    fn discard(&mut self) {
        *self = None;
    }
}

/// The status of an operation after a successful call.
pub(crate) enum Status {
    Active,
    Finished,
}

/// Runs one call of the `active` operation. Every error except `CKR_BUFFER_TOO_SMALL` terminates
/// the operation (§5.8.2, §5.13.2).
///
/// # Errors
/// `CKR_OPERATION_NOT_INITIALIZED` if there is no operation, or the error of `call`.
pub(crate) fn step<O: Operation>(
    active: &mut Option<O>,
    slot: &Slot,
    call: impl FnOnce(&mut O, &Slot) -> Result<Status>,
) -> Result<()> {
    let operation = active.as_mut().ok_or(Rv(CKR_OPERATION_NOT_INITIALIZED))?;
    match call(operation, slot) {
        Ok(Status::Active) => Ok(()),
        Err(error @ Rv(CKR_BUFFER_TOO_SMALL)) => Err(error),
        Ok(Status::Finished) => {
            *active = None;
            Ok(())
        }
        Err(error) => {
            slot.cache.remove(operation.key().handle);
            active.cancel(slot);
            Err(error)
        }
    }
}
