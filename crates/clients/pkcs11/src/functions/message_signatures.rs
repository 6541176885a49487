//! Message-based signing and verification (§5.14, §5.16). The key and mechanism are chosen once for
//! many messages. An error terminates only the current message.
//!
//! After `C_*Init`, every function returns `CKR_OPERATION_NOT_INITIALIZED` if no operation is
//! active.

use cryptoki_sys::{CKR_OPERATION_ACTIVE, CKR_OPERATION_NOT_INITIALIZED};

use crate::error::{Result, Rv};
use crate::functions::signatures::key_for;
use crate::mechanism::Mechanism;
use crate::operation::message_signature::MessageSignature;
use crate::operation::signature::SignMode;
use crate::operation::{Operation, Status, step};
use crate::output::Output;
use crate::session::{Session, SessionState};

/// Implements C_MessageSignInit and C_MessageVerifyInit.
///
/// # Errors
/// `CKR_OPERATION_ACTIVE`, or an error of [`key_for`].
pub(crate) fn init(
    session: &Session,
    mode: SignMode,
    mechanism: Mechanism,
    key: u64,
) -> Result<()> {
    if session.state().message_signature(mode).is_some() {
        return Err(Rv(CKR_OPERATION_ACTIVE));
    }
    let key = key_for(session, mode, &mechanism, key)?;
    *session.state().message_signature(mode) = Some(MessageSignature {
        mode,
        mechanism,
        key,
        current: None,
    });
    Ok(())
}

/// Implements C_SignMessage.
///
/// # Errors
/// `CKR_OPERATION_ACTIVE` during a multi-part message, `CKR_DATA_LEN_RANGE` or
/// `CKR_BUFFER_TOO_SMALL`.
pub(crate) fn sign(session: &Session, data: &[u8], out: &mut Output<'_>) -> Result<()> {
    let mut state = session.state();
    let message = active(&mut state, SignMode::Sign)?.new_message()?;
    step(&mut Some(message), &session.slot, |signing, slot| {
        signing.sign_single_part(slot, data, out)
    })
}

/// Implements C_VerifyMessage.
///
/// # Errors
/// `CKR_OPERATION_ACTIVE` during a multi-part message, `CKR_SIGNATURE_LEN_RANGE` or
/// `CKR_SIGNATURE_INVALID`.
pub(crate) fn verify(session: &Session, data: &[u8], signature: &[u8]) -> Result<()> {
    let mut state = session.state();
    let message = active(&mut state, SignMode::Verify)?.new_message()?;
    step(&mut Some(message), &session.slot, |signing, slot| {
        signing.verify_single_part(slot, data, signature)
    })
}

/// Implements C_SignMessageBegin and C_VerifyMessageBegin.
///
/// # Errors
/// `CKR_OPERATION_ACTIVE` during a multi-part message.
pub(crate) fn begin_message(session: &Session, mode: SignMode) -> Result<()> {
    let mut state = session.state();
    let operation = active(&mut state, mode)?;
    operation.current = Some(operation.new_message()?);
    Ok(())
}

/// Implements C_SignMessageNext and C_VerifyMessageNext for any part but the last.
///
/// # Errors
/// `CKR_DATA_LEN_RANGE` if the input is too long for a mechanism that cannot stream it.
pub(crate) fn next(session: &Session, mode: SignMode, data: &[u8]) -> Result<()> {
    let mut state = session.state();
    let operation = active(&mut state, mode)?;
    step(&mut operation.current, &session.slot, |signing, slot| {
        signing.update(slot, data)
    })
}

/// Implements C_SignMessageNext for the last part.
///
/// # Errors
/// `CKR_DATA_LEN_RANGE` or `CKR_BUFFER_TOO_SMALL`.
pub(crate) fn sign_last(session: &Session, data: &[u8], out: &mut Output<'_>) -> Result<()> {
    let mut state = session.state();
    let operation = active(&mut state, SignMode::Sign)?;
    step(&mut operation.current, &session.slot, |signing, slot| {
        if !out.reserve(signing.length()?)? {
            return Ok(Status::Active);
        }
        signing.update(slot, data)?;
        signing.sign_final(slot, out)
    })
}

/// Implements C_VerifyMessageNext for the last part.
///
/// # Errors
/// `CKR_SIGNATURE_LEN_RANGE` or `CKR_SIGNATURE_INVALID`.
pub(crate) fn verify_last(session: &Session, data: &[u8], signature: &[u8]) -> Result<()> {
    let mut state = session.state();
    let operation = active(&mut state, SignMode::Verify)?;
    step(&mut operation.current, &session.slot, |signing, slot| {
        signing.update(slot, data)?;
        signing.verify_final(slot, signature)
    })
}

/// Implements C_MessageSignFinal and C_MessageVerifyFinal.
pub(crate) fn finish(session: &Session, mode: SignMode) -> Result<()> {
    let operation = session.state().message_signature(mode).take();
    let operation = operation.ok_or(Rv(CKR_OPERATION_NOT_INITIALIZED))?;
    operation.cancel(&session.slot);
    Ok(())
}

fn active(state: &mut SessionState, mode: SignMode) -> Result<&mut MessageSignature> {
    let operation = state.message_signature(mode).as_mut();
    operation.ok_or(Rv(CKR_OPERATION_NOT_INITIALIZED))
}
