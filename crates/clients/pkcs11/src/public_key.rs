//! Public-key operations. They need only the key's attributes, so they run in the library.

use cryptoki_sys::{
    CKR_DATA_INVALID, CKR_DATA_LEN_RANGE, CKR_KEY_TYPE_INCONSISTENT, CKR_MECHANISM_PARAM_INVALID,
    CKR_SIGNATURE_INVALID,
};
use strongroom_base::Secret;
use strongroom_crypto::eddsa::Variant;
use strongroom_crypto::signature::{self, Content, Curve, Input, MlDsaLevel, Scheme};
use strongroom_crypto::{Unauthentic, der, ec, ed448, rsa};
use strongroom_key_protocol::attribute::{self as cka, Attributes};
use strongroom_key_protocol::mechanism::{Family, Parameter};

use crate::error::{Result, Rv};
use crate::mechanism::{Mechanism, hash};

const KEY_INCONSISTENT: Rv = Rv(CKR_KEY_TYPE_INCONSISTENT);
const PARAMETER_INVALID: Rv = Rv(CKR_MECHANISM_PARAM_INVALID);

/// Returns the length of an RSA key's modulus in bytes, or 0 for other keys.
pub(crate) fn modulus_bytes(key: Attributes<'_>) -> usize {
    // An imported modulus may have leading zeros.
    let modulus = key.get(cka::MODULUS).unwrap_or_default();
    modulus.len() - modulus.iter().take_while(|byte| **byte == 0).count()
}

fn curve(key: Attributes<'_>) -> Result<Curve> {
    let parameters = key.get(cka::EC_PARAMS).ok_or(KEY_INCONSISTENT)?;
    Curve::of_parameters(parameters).ok_or(KEY_INCONSISTENT)
}

fn ml_dsa_level(key: Attributes<'_>) -> Result<MlDsaLevel> {
    // `CKP_ML_DSA_44`, `_65` and `_87`.
    match key.number(cka::PARAMETER_SET) {
        Some(1) => Ok(MlDsaLevel::MlDsa44),
        Some(2) => Ok(MlDsaLevel::MlDsa65),
        Some(3) => Ok(MlDsaLevel::MlDsa87),
        _ => Err(KEY_INCONSISTENT),
    }
}

/// Returns the length of a signature or MAC in bytes.
///
/// # Errors
/// `CKR_KEY_TYPE_INCONSISTENT`.
pub(crate) fn signature_bytes(mechanism: &Mechanism, key: Attributes<'_>) -> Result<usize> {
    match mechanism.info.family {
        Family::RsaPkcs | Family::RsaRaw | Family::RsaPss => Ok(modulus_bytes(key)),
        Family::Ecdsa => Ok(2 * curve(key)?.bytes()),
        Family::Eddsa => Ok(2 * point(key)?.len()),
        Family::MlDsa | Family::HashMlDsa => Ok(ml_dsa_level(key)?.signature_bytes()),
        Family::AesCmac => Ok(16),
        Family::Hmac => Ok(mechanism.info.hash.map_or(0, |hash| hash.bytes())),
        _ => Err(KEY_INCONSISTENT),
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
) -> Result<()> {
    let parameter = mechanism.parameter()?;
    let verified = match mechanism.info.family {
        Family::RsaPkcs | Family::RsaRaw | Family::RsaPss => {
            let padding = match (mechanism.info.family, parameter) {
                (Family::RsaPkcs, Parameter::None) => {
                    rsa::Signature::Pkcs1(mechanism.info.hash.map(hash))
                }
                (Family::RsaRaw, Parameter::None) => rsa::Signature::Raw,
                (
                    _,
                    Parameter::Pss {
                        hash: algorithm,
                        mask,
                        salt,
                    },
                ) if mechanism.info.hash.is_none_or(|hash| hash == algorithm) => {
                    rsa::Signature::Pss {
                        hash: hash(algorithm),
                        mask: hash(mask),
                        salt,
                    }
                }
                _ => return Err(PARAMETER_INVALID),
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
                _ => return Err(PARAMETER_INVALID),
            };
            match public.try_into() {
                Ok(public) => ed448::verify(variant, public, input, signature),
                Err(_) => variant.verify(
                    public.try_into().map_err(|_| KEY_INCONSISTENT)?,
                    input,
                    signature,
                ),
            }
        }
        Family::MlDsa => {
            let context = match parameter {
                Parameter::None => &[],
                Parameter::Signature {
                    is_prehashed: false,
                    context,
                } => context,
                // FIPS 204 §6.2: the input is μ.
                Parameter::Signature {
                    is_prehashed: true,
                    context: [],
                } => return verify_mu(key, input, signature),
                _ => return Err(PARAMETER_INVALID),
            };
            return verify_ml_dsa(key, context, Content::Message(input), signature);
        }
        Family::HashMlDsa => {
            let prehash = mechanism.info.prehash(&parameter);
            let (algorithm, context) = prehash.ok_or(PARAMETER_INVALID)?;
            if input.len() != algorithm.bytes() {
                return Err(Rv(CKR_DATA_LEN_RANGE));
            }
            let content = Content::Digest(hash(algorithm), input);
            return verify_ml_dsa(key, context, content, signature);
        }
        _ => return Err(KEY_INCONSISTENT),
    };
    verified.map_err(|Unauthentic| Rv(CKR_SIGNATURE_INVALID))
}

fn verify_ml_dsa(
    key: Attributes<'_>,
    context: &[u8],
    content: Content<'_>,
    signature: &[u8],
) -> Result<()> {
    let public = key.get(cka::VALUE).ok_or(KEY_INCONSISTENT)?;
    let mu = signature::ml_dsa_mu(public, context, content).map_err(|_| PARAMETER_INVALID)?;
    verify_mu(key, &mu, signature)
}

fn verify_mu(key: Attributes<'_>, mu: &[u8], signature: &[u8]) -> Result<()> {
    if mu.len() != signature::ML_DSA_MU_BYTES {
        return Err(Rv(CKR_DATA_LEN_RANGE));
    }
    let level = ml_dsa_level(key)?;
    let public = key.get(cka::VALUE).ok_or(KEY_INCONSISTENT)?;
    let (scheme, spki) = (Scheme::MlDsa(level), signature::ml_dsa_spki(level, public));
    let verified = signature::verify(scheme, &spki, Input::Digest(mu), signature);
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
) -> Result<Secret<Vec<u8>>> {
    let parameter = mechanism.parameter()?;
    let padding = match (mechanism.info.family, &parameter) {
        (Family::RsaPkcs, Parameter::None) => rsa::Encryption::Pkcs1,
        (Family::RsaRaw, Parameter::None) => rsa::Encryption::Raw,
        (Family::RsaOaep, Parameter::Oaep(oaep)) => rsa::Encryption::Oaep {
            hash: hash(oaep.hash),
            mask: hash(oaep.mask),
            label: oaep.label,
        },
        _ => return Err(PARAMETER_INVALID),
    };
    let encrypted = rsa_key(key)?.encrypt(padding, data);
    let encrypted = encrypted.map_err(|error| match error {
        rsa::Refusal::Length => Rv(CKR_DATA_LEN_RANGE),
        rsa::Refusal::Value => Rv(CKR_DATA_INVALID),
    })?;
    Ok(encrypted.into())
}

/// Recovers the padded message from an RSA signature.
///
/// # Errors
/// `CKR_SIGNATURE_INVALID` or `CKR_KEY_TYPE_INCONSISTENT`.
pub(crate) fn recover(key: Attributes<'_>, signature: &[u8]) -> Result<Vec<u8>> {
    let recovered = rsa_key(key)?.encrypt(rsa::Encryption::Raw, signature);
    recovered.map_err(|_| Rv(CKR_SIGNATURE_INVALID))
}

fn rsa_key(key: Attributes<'_>) -> Result<rsa::PublicKey> {
    let number = |number| key.get(number).ok_or(KEY_INCONSISTENT);
    let key = rsa::PublicKey::from_numbers(number(cka::MODULUS)?, number(cka::PUBLIC_EXPONENT)?);
    key.map_err(|_| KEY_INCONSISTENT)
}

/// Returns the raw point of a key. CKA_EC_POINT is ambiguous, because it may lack its OCTET STRING.
fn point(key: Attributes<'_>) -> Result<&[u8]> {
    let spki = key.get(cka::PUBLIC_KEY_INFO).ok_or(KEY_INCONSISTENT)?;
    der::subject_public_key(spki).map_err(|_| KEY_INCONSISTENT)
}
