//! Dual-function operations (§5.17), which also digest, sign or verify the plaintext of an
//! encryption or decryption.

use cryptoki_sys::CKR_OPERATION_NOT_INITIALIZED;

use crate::error::{Result, Rv};
use crate::functions::{digests, encryption, signatures};
use crate::operation::cipher::Direction;
use crate::operation::signature::SignMode;
use crate::output::Output;
use crate::session::Session;

/// The second operation that receives the plaintext.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Companion {
    Digest,
    Sign,
    Verify,
}

impl Companion {
    /// Called first, so that the cipher does not advance without its companion.
    fn check_active(self, session: &Session) -> Result<()> {
        let state = session.state();
        let is_active = match self {
            Self::Digest => state.digest.is_some(),
            Self::Sign => state.signature.is_some(),
            Self::Verify => state.verification.is_some(),
        };
        match is_active {
            true => Ok(()),
            false => Err(Rv(CKR_OPERATION_NOT_INITIALIZED)),
        }
    }

    fn update(self, session: &Session, data: &[u8]) -> Result<()> {
        match self {
            Self::Digest => digests::update(session, data),
            Self::Sign => signatures::update(session, SignMode::Sign, data),
            Self::Verify => signatures::update(session, SignMode::Verify, data),
        }
    }
}

/// Implements C_DigestEncryptUpdate and C_SignEncryptUpdate.
///
/// # Errors
/// `CKR_OPERATION_NOT_INITIALIZED` unless both operations are active, or an error of either update.
pub(crate) fn encrypt(
    session: &Session,
    companion: Companion,
    data: &[u8],
    out: &mut Output<'_>,
) -> Result<()> {
    companion.check_active(session)?;
    encryption::update(session, Direction::Encrypt, data, out)?;
    match out.buffer {
        // A length query consumes no input.
        None => Ok(()),
        Some(_) => companion.update(session, data),
    }
}

/// Implements C_DecryptDigestUpdate and C_DecryptVerifyUpdate.
///
/// # Errors
/// `CKR_OPERATION_NOT_INITIALIZED` unless both operations are active, or an error of either update.
pub(crate) fn decrypt(
    session: &Session,
    companion: Companion,
    data: &[u8],
    out: &mut Output<'_>,
) -> Result<()> {
    companion.check_active(session)?;
    encryption::update(session, Direction::Decrypt, data, out)?;
    let length = usize::try_from(out.length.0).unwrap_or(usize::MAX);
    match &out.buffer {
        None => Ok(()),
        Some(buffer) => companion.update(session, buffer.get(..length).unwrap_or_default()),
    }
}
