//! Encryption and decryption (§5.8, §5.10).
//!
//! After `C_*Init`, every function returns `CKR_OPERATION_NOT_INITIALIZED` if no operation is
//! active, and `CKR_BUFFER_TOO_SMALL` if its output does not fit.

use cryptoki_sys::CKR_OPERATION_ACTIVE;
use strongroom_key_protocol::attribute as cka;
use strongroom_key_protocol::mechanism::uses;

use crate::error::{Result, Rv};
use crate::mechanism::{Iv, Mechanism};
use crate::operation::cipher::{CipherOperation, Direction};
use crate::operation::key::Key;
use crate::operation::{Status, step};
use crate::output::Output;
use crate::session::Session;

/// Implements C_EncryptInit and C_DecryptInit.
///
/// # Errors
/// `CKR_OPERATION_ACTIVE`, `CKR_MECHANISM_INVALID`, or an error of [`Key::for_use`].
pub(crate) fn init(
    session: &Session,
    direction: Direction,
    mechanism: Mechanism,
    key: u64,
) -> Result<()> {
    let (required_use, usage) = match direction {
        Direction::Encrypt => (uses::ENCRYPT, cka::ENCRYPT),
        Direction::Decrypt => (uses::DECRYPT, cka::DECRYPT),
    };
    if session.state().cipher(direction).is_some() {
        return Err(Rv(CKR_OPERATION_ACTIVE));
    }
    mechanism.require(required_use)?;
    let key = Key::for_use(&session.slot, key, usage, mechanism.info)?;
    key.check_parameter(&session.slot, &mechanism)?;
    let cipher = CipherOperation::new(direction, mechanism, key);
    cipher.check_protection(&session.slot)?;
    *session.state().cipher(direction) = Some(cipher);
    Ok(())
}

/// Implements C_EncryptInit for AES-GCM with a generated IV, which is passed to `deliver`.
///
/// # Errors
/// Those of [`init`] and of `deliver`.
pub(crate) fn init_with_new_iv(
    session: &Session,
    mechanism: Mechanism,
    key: u64,
    deliver: impl FnOnce(Iv) -> Result<()>,
) -> Result<()> {
    init(session, Direction::Encrypt, mechanism.with_iv(None)?, key)?;
    let mut state = session.state();
    step(&mut state.encryption, &session.slot, |cipher, slot| {
        deliver(cipher.generate_iv(slot)?)?;
        Ok(Status::Active)
    })
}

/// Implements C_Encrypt and C_Decrypt.
///
/// # Errors
/// `CKR_OPERATION_ACTIVE` in a multi-part operation. For bad input, `CKR_DATA_LEN_RANGE`,
/// `CKR_DATA_INVALID` or their `CKR_ENCRYPTED_DATA_*` counterparts.
pub(crate) fn single_part(
    session: &Session,
    direction: Direction,
    data: &[u8],
    out: &mut Output<'_>,
) -> Result<()> {
    let mut state = session.state();
    step(state.cipher(direction), &session.slot, |cipher, slot| {
        cipher.single_part(slot, data, out)
    })
}

/// Implements C_EncryptUpdate and C_DecryptUpdate.
///
/// # Errors
/// `CKR_FUNCTION_NOT_SUPPORTED` for a single-part mechanism, or `CKR_OPERATION_ACTIVE` if the final
/// part is waiting to be retrieved.
pub(crate) fn update(
    session: &Session,
    direction: Direction,
    data: &[u8],
    out: &mut Output<'_>,
) -> Result<()> {
    let mut state = session.state();
    step(state.cipher(direction), &session.slot, |cipher, slot| {
        cipher.update(slot, data, out)
    })
}

/// Implements C_EncryptFinal and C_DecryptFinal.
///
/// # Errors
/// `CKR_DATA_LEN_RANGE` or `CKR_ENCRYPTED_DATA_LEN_RANGE` for an incomplete block, or
/// `CKR_ENCRYPTED_DATA_INVALID` for bad padding or a wrong tag.
pub(crate) fn finish(session: &Session, direction: Direction, out: &mut Output<'_>) -> Result<()> {
    let mut state = session.state();
    step(state.cipher(direction), &session.slot, |cipher, slot| {
        cipher.finish(slot, out)
    })
}
