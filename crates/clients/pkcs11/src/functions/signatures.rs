//! Signatures and MACs (§5.13, §5.15).
//!
//! After `C_*Init`, every function returns `CKR_OPERATION_NOT_INITIALIZED` if no operation is
//! active.

use cryptoki_sys::{CKR_MECHANISM_PARAM_INVALID, CKR_OPERATION_ACTIVE};
use strongroom_key_protocol::application::Purpose;
use strongroom_key_protocol::attribute as cka;
use strongroom_key_protocol::mechanism::{Family, Parameter, uses};

use crate::error::{Result, Rv};
use crate::mechanism::Mechanism;
use crate::operation::key::Key;
use crate::operation::signature::{SignMode, SignatureOperation};
use crate::operation::step;
use crate::output::Output;
use crate::public_key;
use crate::session::Session;

/// Implements C_SignInit and C_VerifyInit.
///
/// # Errors
/// `CKR_OPERATION_ACTIVE` if the session is already signing or verifying, respectively, or an error
/// of [`key_for`].
pub(crate) fn init(
    session: &Session,
    mode: SignMode,
    mechanism: Mechanism,
    key: u64,
) -> Result<()> {
    if session.state().signing(mode).is_some() {
        return Err(Rv(CKR_OPERATION_ACTIVE));
    }
    let key = key_for(session, mode, &mechanism, key)?;
    *session.state().signing(mode) = Some(SignatureOperation::new(mode, mechanism, key));
    Ok(())
}

/// Looks up a key and checks that it can sign or verify with the mechanism.
///
/// # Errors
/// `CKR_MECHANISM_INVALID`, an error of [`Key::for_use`], or `CKR_MECHANISM_PARAM_INVALID` for
/// deterministic ML-DSA signing or a PSS salt that is too long for the key.
pub(crate) fn key_for(
    session: &Session,
    mode: SignMode,
    mechanism: &Mechanism,
    key: u64,
) -> Result<Key> {
    let (required_use, usage) = match mode {
        SignMode::Sign => (uses::SIGN, cka::SIGN),
        SignMode::Verify => (uses::VERIFY, cka::VERIFY),
    };
    mechanism.require(required_use)?;
    if mode == SignMode::Sign && mechanism.is_deterministic {
        return Err(Rv(CKR_MECHANISM_PARAM_INVALID));
    }
    let key = Key::for_use(&session.slot, key, usage, mechanism.info)?;
    key.check_parameter(&session.slot, mechanism)?;
    // RFC 8017 §9.1.1, step 3.
    if let Parameter::Pss { hash, salt, .. } = mechanism.parameter()?
        && hash.bytes() + usize::from(salt) + 2 > public_key::modulus_bytes(key.attributes())
    {
        return Err(Rv(CKR_MECHANISM_PARAM_INVALID));
    }
    if mode == SignMode::Sign && matches!(mechanism.info.family, Family::Hmac | Family::AesCmac) {
        key.check_protection(&session.slot, Purpose::Sign, mechanism)?;
    }
    Ok(key)
}

/// Implements C_SignUpdate and C_VerifyUpdate.
///
/// # Errors
/// `CKR_DATA_LEN_RANGE` if the input is too long for a mechanism that cannot stream it.
pub(crate) fn update(session: &Session, mode: SignMode, data: &[u8]) -> Result<()> {
    let mut state = session.state();
    step(state.signing(mode), &session.slot, |signing, slot| {
        signing.update(slot, data)
    })
}

/// Implements C_Sign.
///
/// # Errors
/// `CKR_OPERATION_ACTIVE` after C_SignUpdate, `CKR_DATA_LEN_RANGE` or `CKR_BUFFER_TOO_SMALL`.
pub(crate) fn sign(session: &Session, data: &[u8], out: &mut Output<'_>) -> Result<()> {
    let mut state = session.state();
    step(&mut state.signature, &session.slot, |signing, slot| {
        signing.sign_single_part(slot, data, out)
    })
}

/// Implements C_SignFinal.
///
/// # Errors
/// `CKR_DATA_LEN_RANGE` or `CKR_BUFFER_TOO_SMALL`.
pub(crate) fn sign_final(session: &Session, out: &mut Output<'_>) -> Result<()> {
    let mut state = session.state();
    step(&mut state.signature, &session.slot, |signing, slot| {
        signing.sign_final(slot, out)
    })
}

/// Implements C_Verify.
///
/// # Errors
/// `CKR_OPERATION_ACTIVE` after C_VerifyUpdate, `CKR_DATA_LEN_RANGE`, `CKR_SIGNATURE_LEN_RANGE` or
/// `CKR_SIGNATURE_INVALID`.
pub(crate) fn verify(session: &Session, data: &[u8], signature: &[u8]) -> Result<()> {
    let mut state = session.state();
    let active = &mut state.verification;
    step(active, &session.slot, |signing, slot| {
        signing.verify_single_part(slot, data, signature)
    })
}

/// Implements C_VerifyFinal.
///
/// # Errors
/// `CKR_SIGNATURE_LEN_RANGE` or `CKR_SIGNATURE_INVALID`.
pub(crate) fn verify_final(session: &Session, signature: &[u8]) -> Result<()> {
    let mut state = session.state();
    let active = &mut state.verification;
    step(active, &session.slot, |signing, slot| {
        signing.verify_final(slot, signature)
    })
}
