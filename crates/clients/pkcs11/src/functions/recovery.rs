//! Signatures with message recovery (§5.13, §5.15), for RSA mechanisms without a hash function.

use cryptoki_sys::{
    CKR_MECHANISM_INVALID, CKR_OPERATION_ACTIVE, CKR_SIGNATURE_INVALID, CKR_SIGNATURE_LEN_RANGE,
};
use strongroom_key_protocol::attribute as cka;
use strongroom_key_protocol::mechanism::Family;

use crate::error::{Result, Rv};
use crate::mechanism::Mechanism;
use crate::operation::key::Key;
use crate::operation::signature::{SignMode, SignatureOperation, VerifyRecoverOperation};
use crate::operation::{Status, step};
use crate::output::Output;
use crate::public_key;
use crate::session::Session;

/// Implements C_SignRecoverInit and C_VerifyRecoverInit.
///
/// # Errors
/// `CKR_OPERATION_ACTIVE`, an error of [`Key::for_use`], or `CKR_MECHANISM_INVALID` unless the
/// mechanism is CKM_RSA_PKCS or CKM_RSA_X_509.
pub(crate) fn init(
    session: &Session,
    mode: SignMode,
    mechanism: Mechanism,
    key: u64,
) -> Result<()> {
    let is_active = match mode {
        SignMode::Sign => session.state().sign_recover.is_some(),
        SignMode::Verify => session.state().verify_recover.is_some(),
    };
    if is_active {
        return Err(Rv(CKR_OPERATION_ACTIVE));
    }
    let family = mechanism.info.family;
    let has_recovery = matches!(family, Family::RsaPkcs | Family::RsaRaw);
    if !has_recovery || mechanism.info.hash.is_some() {
        return Err(Rv(CKR_MECHANISM_INVALID));
    }
    let usage = match mode {
        SignMode::Sign => cka::SIGN_RECOVER,
        SignMode::Verify => cka::VERIFY_RECOVER,
    };
    if matches!(mode, SignMode::Sign) {
        // The HSM computes an ordinary signature, so it also requires CKA_SIGN.
        Key::for_use(&session.slot, key, cka::SIGN, mechanism.info)?;
    }
    let key = Key::for_use(&session.slot, key, usage, mechanism.info)?;
    let mut state = session.state();
    match mode {
        SignMode::Sign => {
            state.sign_recover = Some(SignatureOperation::new(mode, mechanism, key));
        }
        SignMode::Verify => state.verify_recover = Some(VerifyRecoverOperation { mechanism, key }),
    }
    Ok(())
}

/// Implements C_SignRecover.
///
/// # Errors
/// `CKR_OPERATION_NOT_INITIALIZED`, `CKR_DATA_LEN_RANGE` or `CKR_BUFFER_TOO_SMALL`.
pub(crate) fn sign(session: &Session, data: &[u8], out: &mut Output<'_>) -> Result<()> {
    let mut state = session.state();
    let active = &mut state.sign_recover;
    step(active, &session.slot, |signing, slot| {
        signing.sign_single_part(slot, data, out)
    })
}

/// Implements C_VerifyRecover.
///
/// # Errors
/// `CKR_OPERATION_NOT_INITIALIZED`, `CKR_SIGNATURE_LEN_RANGE`, `CKR_SIGNATURE_INVALID` or
/// `CKR_BUFFER_TOO_SMALL`.
pub(crate) fn recover(session: &Session, signature: &[u8], out: &mut Output<'_>) -> Result<()> {
    let mut state = session.state();
    step(
        &mut state.verify_recover,
        &session.slot,
        |operation, slot| {
            operation.key.revalidate(slot)?;
            let key = operation.key.attributes();
            if signature.len() != public_key::modulus_bytes(key) {
                return Err(Rv(CKR_SIGNATURE_LEN_RANGE));
            }
            let block = public_key::recover(key, signature)?;
            let data = match operation.mechanism.info.family {
                Family::RsaRaw => Some(block.as_slice()),
                _ => unpadded(&block),
            };
            let data = data.ok_or(Rv(CKR_SIGNATURE_INVALID))?;
            if !out.reserve(data.len())? {
                return Ok(Status::Active);
            }
            out.write(data)?;
            Ok(Status::Finished)
        },
    )
}

/// Removes the padding `00 01 FF..FF 00`, which has at least eight `FF` bytes (RFC 8017 §9.2, step
/// 5).
fn unpadded(block: &[u8]) -> Option<&[u8]> {
    let padded = block.strip_prefix(&[0, 1])?;
    let end = padded.iter().position(|byte| *byte != 0xff)?;
    match padded.split_at_checked(end)? {
        (padding, [0, data @ ..]) if padding.len() >= 8 => Some(data),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::unpadded;

    #[test]
    fn only_well_formed_padding_is_removed() {
        let block = |padding: usize, data: &[u8]| {
            [&[0, 1], vec![0xff; padding].as_slice(), &[0], data].concat()
        };
        assert_eq!(unpadded(&block(8, b"data")), Some(b"data".as_slice()));
        assert_eq!(unpadded(&block(9, b"")), Some(b"".as_slice()));
        assert_eq!(unpadded(&block(7, b"data")), None);
        assert_eq!(unpadded(&[0, 1, 0xff, 0xff]), None);
        assert_eq!(unpadded(&[0, 2, 0xff, 0]), None);
    }
}
