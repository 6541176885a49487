//! The public keys that may be certified or may sign.

use der::asn1::{ObjectIdentifier, OctetString};
use der::oid::db::{rfc5912, rfc8410};
use der::{Decode, Encode};
use strongroom_crypto::hash::Hash;
use strongroom_crypto::rsa;
use strongroom_crypto::signature::Curve;
use x509_cert::SubjectPublicKeyInfo;

/// The requirements on a key, for error messages.
pub(crate) const ACCEPTED_KEYS: &str = "Use RSA with 2048 to 8192 bits and an exponent of at \
    least 65537, ECDSA on P-256, P-384 or P-521, or Ed25519.";

/// FIPS 186-5 §5.4: the exponent is greater than 2^16.
const EXPONENT_BYTES_MIN: usize = 3;

/// The algorithm and size of an acceptable public key.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum KeyType {
    /// RSA with a modulus of this many bits.
    Rsa(usize),
    /// ECDSA on a NIST curve.
    Ec(Curve),
    /// Ed25519.
    Ed25519,
}

impl KeyType {
    /// Returns the type of a DER SubjectPublicKeyInfo, or `None` if the key is weak or unsupported.
    pub fn of_der(key: &[u8]) -> Option<Self> {
        Self::of(&SubjectPublicKeyInfo::from_der(key).ok()?)
    }

    pub(crate) fn of(key: &SubjectPublicKeyInfo) -> Option<Self> {
        let parameters = key.algorithm.parameters.as_ref();
        match key.algorithm.oid {
            rfc5912::RSA_ENCRYPTION => Self::of_rsa(&key.to_der().ok()?),
            rfc5912::ID_EC_PUBLIC_KEY => match parameters?.decode_as::<ObjectIdentifier>().ok()? {
                rfc5912::SECP_256_R_1 => Some(Self::Ec(Curve::P256)),
                rfc5912::SECP_384_R_1 => Some(Self::Ec(Curve::P384)),
                rfc5912::SECP_521_R_1 => Some(Self::Ec(Curve::P521)),
                _ => None,
            },
            rfc8410::ID_ED_25519 if parameters.is_none() => Some(Self::Ed25519),
            _ => None,
        }
    }

    fn of_rsa(key: &[u8]) -> Option<Self> {
        let (modulus, exponent) = rsa::public_numbers(key).ok()?;
        let unused_bits = usize::try_from(modulus.first()?.leading_zeros()).ok()?;
        let bits = modulus.len() * 8 - unused_bits;
        let is_sound = exponent.len() >= EXPONENT_BYTES_MIN && exponent.last()? % 2 == 1;
        (is_sound && (2048..=8192).contains(&bits)).then_some(Self::Rsa(bits))
    }
}

/// Returns the key identifier of RFC 5280 §4.2.1.2, method 1.
pub(crate) fn key_identifier(key: &SubjectPublicKeyInfo) -> der::Result<OctetString> {
    OctetString::new(Hash::Sha1.digest(key.subject_public_key.raw_bytes()))
}
