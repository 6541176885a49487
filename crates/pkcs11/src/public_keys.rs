//! Public-key operations. They need only the key's attributes, so they run in the library.

use cryptoki_sys::{
    CKR_DATA_INVALID, CKR_DATA_LEN_RANGE, CKR_KEY_TYPE_INCONSISTENT, CKR_MECHANISM_PARAM_INVALID,
    CKR_SIGNATURE_INVALID,
};
use strongroom_base::Secret;
use strongroom_crypto::eddsa::Variant;
use strongroom_crypto::signature::{self, Content, Curve, Input, MlDsaLevel, Scheme};
use strongroom_crypto::{Unauthentic, der, ec, ed448, rsa};
use strongroom_hsm_api::attribute::{self as cka, Attributes};
use strongroom_hsm_api::mechanism::{Family, Parameter};

use crate::digests::hash;
use crate::failure::{Outcome, Rv};
use crate::ffi::parameters::Mechanism;

const WRONG_KEY: Rv = Rv(CKR_KEY_TYPE_INCONSISTENT);
const WRONG_PARAMETER: Rv = Rv(CKR_MECHANISM_PARAM_INVALID);

/// Returns the length of an RSA key's modulus in bytes, or 0 for other keys.
pub(crate) fn modulus_bytes(key: Attributes<'_>) -> usize {
    // An imported modulus may have leading zeros.
    let modulus = key.get(cka::MODULUS).unwrap_or_default();
    modulus.len() - modulus.iter().take_while(|byte| **byte == 0).count()
}

fn curve(key: Attributes<'_>) -> Outcome<Curve> {
    let parameters = key.get(cka::EC_PARAMS).ok_or(WRONG_KEY)?;
    Curve::of_parameters(parameters).ok_or(WRONG_KEY)
}

fn ml_dsa_level(key: Attributes<'_>) -> Outcome<MlDsaLevel> {
    // `CKP_ML_DSA_44`, `_65` and `_87`.
    match key.number(cka::PARAMETER_SET) {
        Some(1) => Ok(MlDsaLevel::MlDsa44),
        Some(2) => Ok(MlDsaLevel::MlDsa65),
        Some(3) => Ok(MlDsaLevel::MlDsa87),
        _ => Err(WRONG_KEY),
    }
}

/// Returns the length of a signature or MAC in bytes.
///
/// # Errors
/// `CKR_KEY_TYPE_INCONSISTENT`.
pub(crate) fn signature_bytes(mechanism: &Mechanism, key: Attributes<'_>) -> Outcome<usize> {
    match mechanism.row.family {
        Family::RsaPkcs | Family::RsaRaw | Family::RsaPss => Ok(modulus_bytes(key)),
        Family::Ecdsa => Ok(2 * curve(key)?.bytes()),
        Family::Eddsa => Ok(2 * point(key)?.len()),
        Family::MlDsa | Family::HashMlDsa => Ok(ml_dsa_level(key)?.signature_bytes()),
        Family::AesCmac => Ok(16),
        Family::Hmac => Ok(mechanism.row.hash.map_or(0, |hash| hash.bytes())),
        _ => Err(WRONG_KEY),
    }
}

/// Verifies a signature. `input` is the digest if the mechanism includes a hash function, and the
/// message otherwise.
///
/// # Errors
/// `CKR_SIGNATURE_INVALID`, `CKR_KEY_TYPE_INCONSISTENT`, `CKR_MECHANISM_PARAM_INVALID`, or
/// `CKR_DATA_LEN_RANGE` for a HashML-DSA digest of the wrong length.
pub(crate) fn verify(
    mechanism: &Mechanism,
    key: Attributes<'_>,
    input: &[u8],
    signature: &[u8],
) -> Outcome<()> {
    let parameter = mechanism.parameter()?;
    let verified = match mechanism.row.family {
        Family::RsaPkcs | Family::RsaRaw | Family::RsaPss => {
            let padding = match (mechanism.row.family, parameter) {
                (Family::RsaPkcs, Parameter::None) => {
                    rsa::Signature::Pkcs1(mechanism.row.hash.map(hash))
                }
                (Family::RsaRaw, Parameter::None) => rsa::Signature::Raw,
                (
                    _,
                    Parameter::Pss {
                        hash: chosen,
                        mask,
                        salt,
                    },
                ) if mechanism.row.hash.is_none_or(|hash| hash == chosen) => rsa::Signature::Pss {
                    hash: hash(chosen),
                    mask: hash(mask),
                    salt,
                },
                _ => return Err(WRONG_PARAMETER),
            };
            rsa_key(key)?.verify(padding, input, signature)
        }
        Family::Ecdsa => ec::verify_fixed(curve(key)?, point(key)?, input, signature),
        Family::Eddsa => {
            let public = point(key)?;
            let variant = match parameter {
                Parameter::None => Variant::default(),
                Parameter::Signature {
                    is_prehashed,
                    context,
                } => Variant {
                    is_prehashed,
                    context,
                },
                _ => return Err(WRONG_PARAMETER),
            };
            match public.try_into() {
                Ok(public) => ed448::verify(variant, public, input, signature),
                Err(_) => {
                    variant.verify(public.try_into().map_err(|_| WRONG_KEY)?, input, signature)
                }
            }
        }
        Family::MlDsa => {
            let context = match parameter {
                Parameter::None => &[],
                Parameter::Signature {
                    is_prehashed: false,
                    context,
                } => context,
                _ => return Err(WRONG_PARAMETER),
            };
            return verify_ml_dsa(key, context, Content::Message(input), signature);
        }
        Family::HashMlDsa => {
            let prehash = mechanism.row.prehash(&parameter);
            let (chosen, context) = prehash.ok_or(WRONG_PARAMETER)?;
            if input.len() != chosen.bytes() {
                return Err(Rv(CKR_DATA_LEN_RANGE));
            }
            let content = Content::Digest(hash(chosen), input);
            return verify_ml_dsa(key, context, content, signature);
        }
        _ => return Err(WRONG_KEY),
    };
    verified.map_err(|Unauthentic| Rv(CKR_SIGNATURE_INVALID))
}

fn verify_ml_dsa(
    key: Attributes<'_>,
    context: &[u8],
    content: Content<'_>,
    signature: &[u8],
) -> Outcome<()> {
    let level = ml_dsa_level(key)?;
    let public = key.get(cka::VALUE).ok_or(WRONG_KEY)?;
    let mu = signature::ml_dsa_mu(public, context, content).map_err(|_| WRONG_PARAMETER)?;
    let (scheme, spki) = (Scheme::MlDsa(level), signature::ml_dsa_spki(level, public));
    let verified = signature::verify(scheme, &spki, Input::Digest(&mu), signature);
    verified.map_err(|Unauthentic| Rv(CKR_SIGNATURE_INVALID))
}

/// Encrypts with an RSA public key.
///
/// # Errors
/// `CKR_DATA_LEN_RANGE`, `CKR_DATA_INVALID`, `CKR_KEY_TYPE_INCONSISTENT` or
/// `CKR_MECHANISM_PARAM_INVALID`.
pub(crate) fn encrypt(
    mechanism: &Mechanism,
    key: Attributes<'_>,
    data: &[u8],
) -> Outcome<Secret<Vec<u8>>> {
    let parameter = mechanism.parameter()?;
    let padding = match (mechanism.row.family, &parameter) {
        (Family::RsaPkcs, Parameter::None) => rsa::Encryption::Pkcs1,
        (Family::RsaRaw, Parameter::None) => rsa::Encryption::Raw,
        (Family::RsaOaep, Parameter::Oaep(oaep)) => rsa::Encryption::Oaep {
            hash: hash(oaep.hash),
            mask: hash(oaep.mask),
            label: oaep.label,
        },
        _ => return Err(WRONG_PARAMETER),
    };
    let encrypted = rsa_key(key)?.encrypt(padding, data);
    let encrypted = encrypted.map_err(|refusal| match refusal {
        rsa::Refusal::Length => Rv(CKR_DATA_LEN_RANGE),
        rsa::Refusal::Value => Rv(CKR_DATA_INVALID),
    })?;
    Ok(encrypted.into())
}

/// Recovers the padded message from an RSA signature.
///
/// # Errors
/// `CKR_SIGNATURE_INVALID` or `CKR_KEY_TYPE_INCONSISTENT`.
pub(crate) fn open(key: Attributes<'_>, signature: &[u8]) -> Outcome<Vec<u8>> {
    let opened = rsa_key(key)?.encrypt(rsa::Encryption::Raw, signature);
    opened.map_err(|_| Rv(CKR_SIGNATURE_INVALID))
}

fn rsa_key(key: Attributes<'_>) -> Outcome<rsa::PublicKey> {
    let number = |number| key.get(number).ok_or(WRONG_KEY);
    let made = rsa::PublicKey::from_numbers(number(cka::MODULUS)?, number(cka::PUBLIC_EXPONENT)?);
    made.map_err(|_| WRONG_KEY)
}

/// Returns the raw point of a key. CKA_EC_POINT is ambiguous, because it may lack its OCTET STRING.
fn point(key: Attributes<'_>) -> Outcome<&[u8]> {
    let spki = key.get(cka::PUBLIC_KEY_INFO).ok_or(WRONG_KEY)?;
    der::subject_public_key(spki).map_err(|_| WRONG_KEY)
}
