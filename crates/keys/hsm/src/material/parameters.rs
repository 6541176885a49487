//! The PKCS#11 encodings of curves, points and parameter sets.

use strongroom_crypto::der;
use strongroom_crypto::ed448;
use strongroom_crypto::ml_kem::MlKemSize;
use strongroom_crypto::signature::{Curve, MlDsaLevel};
use strongroom_crypto::x25519;
use strongroom_key_protocol::attribute::{self as cka, Attributes};
use strongroom_key_protocol::error::ErrorCode;

/// The names of Ed25519: a PrintableString and an OBJECT IDENTIFIER (RFC 8410 §3).
pub(super) const EDWARDS25519: [&[u8]; 2] = [b"\x13\x0cedwards25519", &[6, 3, 0x2b, 0x65, 0x70]];
/// The names of X25519, in the same two forms.
pub(super) const CURVE25519: [&[u8]; 2] = [b"\x13\x0acurve25519", x25519::OID];
/// The name that pkcs11-tool 0.23 sends, with a wrong length.
pub(super) const CURVE25519_OF_OPENSC: &[u8] = b"\x13\x0bcurve25519";
/// The names of Ed448.
pub(crate) const EDWARDS448: [&[u8]; 2] = [b"\x13\x0aedwards448", ed448::OID];

/// Returns the curve that `CKA_EC_PARAMS` names.
///
/// # Errors
/// [`ErrorCode::CurveNotSupported`] for an unknown curve or explicit parameters.
pub(crate) fn curve(parameters: &[u8]) -> Result<Curve, ErrorCode> {
    Curve::of_parameters(parameters).ok_or(ErrorCode::CurveNotSupported)
}

/// Checks that `CKA_EC_PARAMS` names Ed25519.
///
/// # Errors
/// [`ErrorCode::CurveNotSupported`] for other curves.
pub(crate) fn check_edwards(parameters: &[u8]) -> Result<(), ErrorCode> {
    if EDWARDS25519.contains(&parameters) {
        Ok(())
    } else {
        Err(ErrorCode::CurveNotSupported)
    }
}

/// Checks that `CKA_EC_PARAMS` names X25519.
///
/// # Errors
/// [`ErrorCode::CurveNotSupported`] for other curves.
pub(crate) fn check_montgomery(parameters: &[u8]) -> Result<(), ErrorCode> {
    (CURVE25519.contains(&parameters) || parameters == CURVE25519_OF_OPENSC)
        .then_some(())
        .ok_or(ErrorCode::CurveNotSupported)
}

/// Returns a point on `curve` that is given raw or in an OCTET STRING.
pub(crate) fn ec_point(curve: Curve, value: &[u8]) -> &[u8] {
    raw_point(value, 1 + 2 * curve.bytes())
}

/// Returns an Ed25519 or X25519 public key that is given raw or in an OCTET STRING.
pub(crate) fn point_25519(value: &[u8]) -> Option<&[u8; 32]> {
    raw_point(value, 32).try_into().ok()
}

/// The length decides, because one uncompressed point in 256 is also a valid OCTET STRING.
pub(super) fn raw_point(value: &[u8], raw_bytes: usize) -> &[u8] {
    if value.len() == raw_bytes {
        return value;
    }
    der::read_one(der::OCTET_STRING, value).unwrap_or(value)
}

pub(super) fn parameter_set(template: Attributes<'_>) -> Result<u64, ErrorCode> {
    template
        .number(cka::PARAMETER_SET)
        .ok_or(ErrorCode::TemplateIncomplete)
}

/// Decodes `CKP_ML_DSA_44`, `CKP_ML_DSA_65` or `CKP_ML_DSA_87`.
pub(crate) fn ml_dsa_level(number: u64) -> Option<MlDsaLevel> {
    MlDsaLevel::ALL
        .into_iter()
        .find(|level| u64::from(ml_dsa_number(*level)) == number)
}

pub(super) fn ml_dsa_number(level: MlDsaLevel) -> u8 {
    match level {
        MlDsaLevel::MlDsa44 => 1,
        MlDsaLevel::MlDsa65 => 2,
        MlDsaLevel::MlDsa87 => 3,
    }
}

/// Decodes `CKP_ML_KEM_512`, `CKP_ML_KEM_768` or `CKP_ML_KEM_1024`.
pub(crate) fn ml_kem_size(number: u64) -> Option<MlKemSize> {
    MlKemSize::ALL
        .into_iter()
        .find(|size| u64::from(ml_kem_number(*size)) == number)
}

pub(super) fn ml_kem_number(size: MlKemSize) -> u8 {
    match size {
        MlKemSize::MlKem512 => 1,
        MlKemSize::MlKem768 => 2,
        MlKemSize::MlKem1024 => 3,
    }
}
