//! Dual-function operations (§5.17), which also digest, sign or verify the plaintext of an
//! encryption or decryption.

use cryptoki_sys::CKR_OPERATION_NOT_INITIALIZED;

use crate::crypt::{self, Direction};
use crate::digests;
use crate::failure::{Outcome, Rv};
use crate::output::Output;
use crate::sessions::Session;
use crate::signatures::{self, Task};

/// The second operation that receives the plaintext.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Besides {
    Digest,
    Sign,
    Verify,
}

impl Besides {
    /// Called first, so that the cipher does not advance without its companion.
    fn require(self, session: &Session) -> Outcome<()> {
        let operations = session.operations();
        let is_begun = match self {
            Self::Digest => operations.digest.is_some(),
            Self::Sign => operations.signature.is_some(),
            Self::Verify => operations.verification.is_some(),
        };
        match is_begun {
            true => Ok(()),
            false => Err(Rv(CKR_OPERATION_NOT_INITIALIZED)),
        }
    }

    fn take(self, session: &Session, data: &[u8]) -> Outcome<()> {
        match self {
            Self::Digest => digests::update(session, data),
            Self::Sign => signatures::update(session, Task::Sign, data),
            Self::Verify => signatures::update(session, Task::Verify, data),
        }
    }
}

/// Implements C_DigestEncryptUpdate and C_SignEncryptUpdate.
///
/// # Errors
/// `CKR_OPERATION_NOT_INITIALIZED` unless both operations are active, or an error of either update.
pub(crate) fn encrypt(
    session: &Session,
    besides: Besides,
    data: &[u8],
    out: &mut Output<'_>,
) -> Outcome<()> {
    besides.require(session)?;
    crypt::update(session, Direction::Encrypt, data, out)?;
    match out.room {
        // A length query consumes no input.
        None => Ok(()),
        Some(_) => besides.take(session, data),
    }
}

/// Implements C_DecryptDigestUpdate and C_DecryptVerifyUpdate.
///
/// # Errors
/// `CKR_OPERATION_NOT_INITIALIZED` unless both operations are active, or an error of either update.
pub(crate) fn decrypt(
    session: &Session,
    besides: Besides,
    data: &[u8],
    out: &mut Output<'_>,
) -> Outcome<()> {
    besides.require(session)?;
    crypt::update(session, Direction::Decrypt, data, out)?;
    let length = usize::try_from(*out.length).unwrap_or(usize::MAX);
    match &out.room {
        None => Ok(()),
        Some(room) => besides.take(session, room.get(..length).unwrap_or_default()),
    }
}
