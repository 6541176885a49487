//! The C_VerifySignature functions of PKCS#11 3.2, which take the signature before the data.
//!
//! After `C_*Init`, every function returns `CKR_OPERATION_NOT_INITIALIZED` if no operation is
//! active.

use cryptoki_sys::CKR_OPERATION_ACTIVE;

use super::{Signing, Task, key_for};
use crate::failure::{Outcome, Rv};
use crate::ffi::parameters::Mechanism;
use crate::operations::{Key, Operation, go_on};
use crate::sessions::Session;
use crate::slots::Slot;

/// A verification whose signature was supplied at initialization.
pub(crate) struct Known {
    signature: Vec<u8>,
    signing: Signing,
}

impl Operation for Known {
    fn key(&self) -> &Key {
        self.signing.key()
    }

    fn cancel(self, slot: &Slot) {
        self.signing.cancel(slot);
    }
}

/// Implements C_VerifySignatureInit.
///
/// # Errors
/// `CKR_OPERATION_ACTIVE`, or an error of [`key_for`].
pub(crate) fn begin(
    session: &Session,
    mechanism: Mechanism,
    key: u64,
    signature: &[u8],
) -> Outcome<()> {
    if session.operations().known_signature.is_some() {
        return Err(Rv(CKR_OPERATION_ACTIVE));
    }
    let key = key_for(session, Task::Verify, &mechanism, key)?;
    session.operations().known_signature = Some(Known {
        signature: signature.to_vec(),
        signing: Signing::new(Task::Verify, mechanism, key),
    });
    Ok(())
}

/// Implements C_VerifySignature.
///
/// # Errors
/// `CKR_OPERATION_ACTIVE` after C_VerifySignatureUpdate, `CKR_SIGNATURE_LEN_RANGE` or
/// `CKR_SIGNATURE_INVALID`.
pub(crate) fn verify(session: &Session, data: &[u8]) -> Outcome<()> {
    let mut operations = session.operations();
    let place = &mut operations.known_signature;
    go_on(place, &session.slot, |known, slot| {
        known.signing.compare_whole(slot, data, &known.signature)
    })
}

/// Implements C_VerifySignatureUpdate.
///
/// # Errors
/// `CKR_DATA_LEN_RANGE` if the input is too long for a mechanism that cannot stream it.
pub(crate) fn update(session: &Session, data: &[u8]) -> Outcome<()> {
    let mut operations = session.operations();
    let place = &mut operations.known_signature;
    go_on(place, &session.slot, |known, slot| {
        known.signing.part(slot, data)
    })
}

/// Implements C_VerifySignatureFinal.
///
/// # Errors
/// `CKR_SIGNATURE_LEN_RANGE` or `CKR_SIGNATURE_INVALID`.
pub(crate) fn finish(session: &Session) -> Outcome<()> {
    let mut operations = session.operations();
    let place = &mut operations.known_signature;
    go_on(place, &session.slot, |known, slot| {
        known.signing.compare(slot, &known.signature)
    })
}
