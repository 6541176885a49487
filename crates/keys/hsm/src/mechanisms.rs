//! The implementations of mechanisms. Callers must authorize the use of a key first.

pub(crate) mod derivation;
pub(crate) mod encryption;
pub(crate) mod generation;
mod long_message;
pub(crate) mod multipart;
pub(crate) mod signature;
pub(crate) mod wrapping;

use strongroom_crypto::hash::Hash;
use strongroom_key_protocol::error::ErrorCode;
use strongroom_key_protocol::mechanism::{self as ckm, Mechanism};
use strongroom_key_protocol::mode::Mode;

/// Looks up a mechanism that supports one of the [`ckm::uses`] flags in `uses` in this mode.
///
/// # Errors
/// [`ErrorCode::MechanismInvalid`] if there is none.
pub(crate) fn find(mode: Mode, number: u32, uses: u32) -> Result<&'static Mechanism, ErrorCode> {
    ckm::find(number)
        .filter(|mechanism| mode.uses(mechanism) & uses != 0)
        .ok_or(ErrorCode::MechanismInvalid)
}

/// Converts a hash function to the type of the crypto crate.
pub(crate) fn hash(hash: ckm::Hash) -> Hash {
    match hash {
        ckm::Hash::Sha1 => Hash::Sha1,
        ckm::Hash::Sha224 => Hash::Sha224,
        ckm::Hash::Sha256 => Hash::Sha256,
        ckm::Hash::Sha384 => Hash::Sha384,
        ckm::Hash::Sha512 => Hash::Sha512,
        ckm::Hash::Sha3_224 => Hash::Sha3_224,
        ckm::Hash::Sha3_256 => Hash::Sha3_256,
        ckm::Hash::Sha3_384 => Hash::Sha3_384,
        ckm::Hash::Sha3_512 => Hash::Sha3_512,
    }
}
