//! Checks of a mechanism's key type and parameters that need no key material. The HSM enforces
//! them, and the library runs them first so that `C_*Init` fails without a round trip.

use super::{Family, Mechanism, Parameter};
use crate::attribute::key_type;
use crate::error::ErrorCode;

const AES_BLOCK_BYTES: usize = 16;
const GCM_IV_BYTES_MAX: usize = 256;
/// RFC 8032 §5.1 and FIPS 204 §5.2.
const CONTEXT_BYTES_MAX: usize = 255;

impl Mechanism {
    /// Checks that the mechanism encrypts, decrypts, signs or verifies with keys of this type.
    ///
    /// # Errors
    /// [`ErrorCode::KeyTypeInconsistent`] if it does not.
    pub fn check_key_type(&self, found: u64) -> Result<(), ErrorCode> {
        let fits = match self.family {
            Family::RsaPkcs | Family::RsaRaw | Family::RsaPss | Family::RsaOaep => {
                found == key_type::RSA
            }
            Family::Ecdsa => found == key_type::EC,
            Family::Eddsa => found == key_type::EC_EDWARDS,
            Family::MlDsa | Family::HashMlDsa => found == key_type::ML_DSA,
            Family::AesEcb
            | Family::AesCbc
            | Family::AesCbcPad
            | Family::AesCtr
            | Family::AesGcm
            | Family::AesCmac
            | Family::AesKeyWrap
            | Family::AesKeyWrapPadded => found == key_type::AES,
            // Applications for AWS CloudHSM also use AES keys.
            Family::Hmac => key_type::is_plain_secret(found) || found == key_type::AES,
            _ => false,
        };
        fits.then_some(()).ok_or(ErrorCode::KeyTypeInconsistent)
    }

    /// Checks that the values in `parameter` are in range.
    ///
    /// # Errors
    /// [`ErrorCode::MechanismParamInvalid`] if one is not.
    pub fn check_parameter(&self, parameter: &Parameter<'_>) -> Result<(), ErrorCode> {
        // SP 800-38D §5.2.1.2.
        let is_tag = |bits: u8| matches!(bits, 32 | 64 | 96 | 104 | 112 | 120 | 128);
        let is_valid = match *parameter {
            Parameter::Iv(iv) => iv.len() == AES_BLOCK_BYTES,
            Parameter::Counter { bits, .. } => (1..=128).contains(&bits),
            Parameter::Gcm { iv, tag_bits, .. } => {
                (1..=GCM_IV_BYTES_MAX).contains(&iv.len()) && is_tag(tag_bits)
            }
            Parameter::GcmPrefixed { tag_bits, .. } => is_tag(tag_bits),
            Parameter::Pss { hash, .. } => self.hash.is_none_or(|own| own == hash),
            Parameter::Signature { context, .. } | Parameter::Prehashed { context, .. } => {
                context.len() <= CONTEXT_BYTES_MAX
            }
            _ => true,
        };
        is_valid
            .then_some(())
            .ok_or(ErrorCode::MechanismParamInvalid)
    }
}
