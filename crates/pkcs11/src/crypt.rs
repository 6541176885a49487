//! Encryption and decryption (§5.8, §5.10).
//!
//! After `C_*Init`, every function returns `CKR_OPERATION_NOT_INITIALIZED` if no operation is
//! active, and `CKR_BUFFER_TOO_SMALL` if its output does not fit.

mod under_way;

use cryptoki_sys::CKR_OPERATION_ACTIVE;
use strongroom_hsm_api::attribute as cka;
use strongroom_hsm_api::mechanism::{GCM_IV_BYTES, uses};

pub(crate) use self::under_way::Crypt;
use crate::failure::{Outcome, Rv};
use crate::ffi::parameters::Mechanism;
use crate::operations::{Key, Next, go_on};
use crate::output::Output;
use crate::sessions::{Operations, Session};

/// A generated AES-GCM IV.
pub(crate) type Iv = [u8; GCM_IV_BYTES];

/// Whether an operation encrypts or decrypts.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Direction {
    Encrypt,
    Decrypt,
}

impl Operations {
    fn crypt(&mut self, direction: Direction) -> &mut Option<Crypt> {
        match direction {
            Direction::Encrypt => &mut self.encryption,
            Direction::Decrypt => &mut self.decryption,
        }
    }
}

/// Implements C_EncryptInit and C_DecryptInit.
///
/// # Errors
/// `CKR_OPERATION_ACTIVE`, `CKR_MECHANISM_INVALID`, or an error of [`Key::for_use`].
pub(crate) fn begin(
    session: &Session,
    direction: Direction,
    mechanism: Mechanism,
    key: u64,
) -> Outcome<()> {
    let (used_for, permits) = match direction {
        Direction::Encrypt => (uses::ENCRYPT, cka::ENCRYPT),
        Direction::Decrypt => (uses::DECRYPT, cka::DECRYPT),
    };
    if session.operations().crypt(direction).is_some() {
        return Err(Rv(CKR_OPERATION_ACTIVE));
    }
    mechanism.require(used_for)?;
    let key = Key::for_use(&session.slot, key, permits, mechanism.row)?;
    let mut crypt = Crypt::new(direction, mechanism, key);
    crypt.begin_if_guarded(&session.slot)?;
    *session.operations().crypt(direction) = Some(crypt);
    Ok(())
}

/// Implements C_EncryptInit for AES-GCM with a generated IV, which is passed to `deliver`.
///
/// # Errors
/// Those of [`init`] and of `deliver`.
pub(crate) fn begin_with_new_iv(
    session: &Session,
    mechanism: Mechanism,
    key: u64,
    deliver: impl FnOnce(Iv) -> Outcome<()>,
) -> Outcome<()> {
    begin(session, Direction::Encrypt, mechanism.with_iv(None)?, key)?;
    let mut operations = session.operations();
    go_on(&mut operations.encryption, &session.slot, |crypt, slot| {
        deliver(crypt.generate_iv(slot)?)?;
        Ok(Next::Stays)
    })
}

/// Implements C_Encrypt and C_Decrypt.
///
/// # Errors
/// `CKR_OPERATION_ACTIVE` in a multi-part operation. For bad input, `CKR_DATA_LEN_RANGE`,
/// `CKR_DATA_INVALID` or their `CKR_ENCRYPTED_DATA_*` counterparts.
pub(crate) fn crypt(
    session: &Session,
    direction: Direction,
    data: &[u8],
    out: &mut Output<'_>,
) -> Outcome<()> {
    let mut operations = session.operations();
    go_on(operations.crypt(direction), &session.slot, |crypt, slot| {
        crypt.whole(slot, data, out)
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
) -> Outcome<()> {
    let mut operations = session.operations();
    go_on(operations.crypt(direction), &session.slot, |crypt, slot| {
        crypt.part(slot, data, out)
    })
}

/// Implements C_EncryptFinal and C_DecryptFinal.
///
/// # Errors
/// `CKR_DATA_LEN_RANGE` or `CKR_ENCRYPTED_DATA_LEN_RANGE` for an incomplete block, or
/// `CKR_ENCRYPTED_DATA_INVALID` for bad padding or a wrong tag.
pub(crate) fn finish(session: &Session, direction: Direction, out: &mut Output<'_>) -> Outcome<()> {
    let mut operations = session.operations();
    go_on(operations.crypt(direction), &session.slot, |crypt, slot| {
        crypt.finish(slot, out)
    })
}
