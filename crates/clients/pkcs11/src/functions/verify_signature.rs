//! The C_VerifySignature functions of PKCS#11 3.2, which take the signature before the data.
//!
//! After `C_*Init`, every function returns `CKR_OPERATION_NOT_INITIALIZED` if no operation is
//! active.

use cryptoki_sys::CKR_OPERATION_ACTIVE;

use crate::error::{Result, Rv};
use crate::functions::signatures::key_for;
use crate::mechanism::Mechanism;
use crate::operation::signature::{SignMode, SignatureOperation, VerifySignatureOperation};
use crate::operation::step;
use crate::session::Session;

/// Implements C_VerifySignatureInit.
///
/// # Errors
/// `CKR_OPERATION_ACTIVE`, or an error of [`key_for`].
pub(crate) fn init(
    session: &Session,
    mechanism: Mechanism,
    key: u64,
    signature: &[u8],
) -> Result<()> {
    if session.state().verify_signature.is_some() {
        return Err(Rv(CKR_OPERATION_ACTIVE));
    }
    let key = key_for(session, SignMode::Verify, &mechanism, key)?;
    session.state().verify_signature = Some(VerifySignatureOperation {
        signature: signature.to_vec(),
        inner: SignatureOperation::new(SignMode::Verify, mechanism, key),
    });
    Ok(())
}

/// Implements C_VerifySignature.
///
/// # Errors
/// `CKR_OPERATION_ACTIVE` after C_VerifySignatureUpdate, `CKR_SIGNATURE_LEN_RANGE` or
/// `CKR_SIGNATURE_INVALID`.
pub(crate) fn verify(session: &Session, data: &[u8]) -> Result<()> {
    let mut state = session.state();
    let active = &mut state.verify_signature;
    step(active, &session.slot, |operation, slot| {
        operation
            .inner
            .verify_single_part(slot, data, &operation.signature)
    })
}

/// Implements C_VerifySignatureUpdate.
///
/// # Errors
/// `CKR_DATA_LEN_RANGE` if the input is too long for a mechanism that cannot stream it.
pub(crate) fn update(session: &Session, data: &[u8]) -> Result<()> {
    let mut state = session.state();
    let active = &mut state.verify_signature;
    step(active, &session.slot, |operation, slot| {
        operation.inner.update(slot, data)
    })
}

/// Implements C_VerifySignatureFinal.
///
/// # Errors
/// `CKR_SIGNATURE_LEN_RANGE` or `CKR_SIGNATURE_INVALID`.
pub(crate) fn finish(session: &Session) -> Result<()> {
    let mut state = session.state();
    let active = &mut state.verify_signature;
    step(active, &session.slot, |operation, slot| {
        operation.inner.verify_final(slot, &operation.signature)
    })
}
