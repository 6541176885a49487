//! Key wrapping and unwrapping. A secret key is wrapped as its raw value, and a private key as a
//! PrivateKeyInfo.

use strongroom_base::{Random, Secret};
use strongroom_crypto::cipher::{self, WrongLength};
use strongroom_crypto::padding::{NotPadded, pad, pad_to, unpad, unpad_from};
use strongroom_crypto::{Unauthentic, der, rsa};
use strongroom_key_protocol::attribute::{self as cka, class, key_type};
use strongroom_key_protocol::error::ErrorCode;
use strongroom_key_protocol::mechanism::{self as ckm, Family, Mechanism, Parameter};

use super::encryption;
use crate::material::Material;
use crate::objects::Object;
use crate::objects::template::ObjectType;

/// The block size of AES key wrap (RFC 3394 §2).
const KEY_WRAP_BLOCK_BYTES: usize = 8;

/// A wrapping key.
pub(crate) enum Wrapping<'w> {
    /// A public key, whose components are in its attributes.
    Public(&'w Object),
    /// A secret key.
    Secret(&'w Material),
}

/// Wraps `key`.
///
/// # Errors
/// [`ErrorCode::KeyNotWrappable`] or [`ErrorCode::KeySizeRange`] if the mechanism cannot wrap
/// `key`, and [`ErrorCode::WrappingKeyTypeInconsistent`] or [`ErrorCode::MechanismParamInvalid`] if
/// the wrapping key or parameter does not suit it.
pub(crate) fn wrap(
    mechanism: &Mechanism,
    parameter: &Parameter<'_>,
    wrapping: &Wrapping<'_>,
    key: &Material,
    random: &dyn Random,
) -> Result<Secret<Vec<u8>>, ErrorCode> {
    let bytes = key.wrapping_plaintext()?;
    match wrapping {
        Wrapping::Public(object) => {
            wrap_with_public_key(mechanism, parameter, object, key, bytes.expose(), random)
        }
        Wrapping::Secret(material) if mechanism.family == Family::AesCbcPad => encryption::encrypt(
            mechanism,
            parameter,
            material,
            pad(bytes.expose()).expose(),
            random,
        ),
        Wrapping::Secret(material) if mechanism.family == Family::AesKeyWrapPkcs7 => {
            let padded = pad_to::<KEY_WRAP_BLOCK_BYTES>(bytes.expose());
            let wrapped = cipher::wrap(material.secret()?, padded.expose());
            let wrapped = wrapped.map_err(|WrongLength| ErrorCode::DataLengthRange);
            wrapped.map(Secret::from)
        }
        Wrapping::Secret(material) => {
            // Only a PrivateKeyInfo states its own length, so a secret key is never padded.
            let bytes = match (key, mechanism.number) {
                (Material::Secret(_), _) => bytes,
                (_, ckm::AES_KEY_WRAP | ckm::AES_CBC) => pad_with_zeros(mechanism, bytes.expose()),
                _ => bytes,
            };
            encryption::encrypt(mechanism, parameter, material, bytes.expose(), random)
        }
    }
    .map_err(|error| match error {
        ErrorCode::DataLengthRange => ErrorCode::KeySizeRange,
        ErrorCode::KeyTypeInconsistent => ErrorCode::WrappingKeyTypeInconsistent,
        other => other,
    })
}

fn block_bytes(mechanism: &Mechanism) -> usize {
    match mechanism.family {
        Family::AesCbc => cipher::BLOCK_BYTES,
        _ => KEY_WRAP_BLOCK_BYTES,
    }
}

fn pad_with_zeros(mechanism: &Mechanism, bytes: &[u8]) -> Secret<Vec<u8>> {
    let missing = bytes.len().next_multiple_of(block_bytes(mechanism)) - bytes.len();
    [bytes, &vec![0; missing]].concat().into()
}

/// Whether other tokens append zeros to a secret key before they wrap it with this mechanism.
/// SoftHSM does so even for `CKM_AES_KEY_WRAP_PAD`, whose encoded length then includes them.
fn may_be_zero_padded(mechanism: &Mechanism) -> bool {
    matches!(mechanism.family, Family::AesKeyWrap | Family::AesCbc)
        || mechanism.number == ckm::AES_KEY_WRAP_PAD
}

fn is_zero_padding(mechanism: &Mechanism, rest: &[u8]) -> bool {
    rest.len() < block_bytes(mechanism) && rest.iter().fold(0, |all, byte| all | byte) == 0
}

fn wrap_with_public_key(
    mechanism: &Mechanism,
    parameter: &Parameter<'_>,
    wrapping: &Object,
    key: &Material,
    bytes: &[u8],
    random: &dyn Random,
) -> Result<Secret<Vec<u8>>, ErrorCode> {
    if wrapping.key_type() != key_type::RSA {
        return Err(ErrorCode::WrappingKeyTypeInconsistent);
    }
    let number = |number| wrapping.attributes().get(number).unwrap_or_default();
    let public = rsa::PublicKey::from_numbers(number(cka::MODULUS), number(cka::PUBLIC_EXPONENT))
        .map_err(|_| ErrorCode::GeneralError)?;
    let map_error = |error| match error {
        rsa::Refusal::Length => ErrorCode::KeySizeRange,
        rsa::Refusal::Value => ErrorCode::FunctionFailed,
    };
    let (Family::RsaAesWrap, Parameter::RsaAes { key_bits, oaep }) = (mechanism.family, parameter)
    else {
        // PKCS#11 3.1 §6.1.7 and §6.1.8: only secret keys are short enough.
        key.secret().map_err(|_| ErrorCode::KeyNotWrappable)?;
        let padding = encryption::rsa_padding(mechanism, parameter)?;
        return Ok(public.encrypt(padding, bytes).map_err(map_error)?.into());
    };
    let length = match key_bits {
        128 | 192 | 256 => usize::from(key_bits / 8),
        _ => return Err(ErrorCode::MechanismParamInvalid),
    };
    let mut kek = Secret::from(vec![0; length]);
    random.fill(kek.expose_mut());
    let mut wrapped = public
        .encrypt(encryption::oaep(oaep), kek.expose())
        .map_err(map_error)?;
    let rest = cipher::wrap_padded(kek.expose(), bytes);
    wrapped.extend(rest.map_err(|WrongLength| ErrorCode::KeySizeRange)?);
    Ok(wrapped.into())
}

/// Unwraps a key. Zero padding is removed after a private key, and after `length` bytes of a secret
/// key.
///
/// # Errors
/// [`ErrorCode::WrappedKeyInvalid`] for every invalid plaintext, so that failures cannot be told
/// apart. Other errors concern the mechanism, the unwrapping key or the ciphertext's length.
pub(crate) fn unwrap(
    mechanism: &Mechanism,
    parameter: &Parameter<'_>,
    unwrapping: &Material,
    wrapped: &[u8],
    object_type: ObjectType,
    length: Option<usize>,
) -> Result<Material, ErrorCode> {
    let invalid = |Unauthentic| ErrorCode::WrappedKeyInvalid;
    let mut bytes = match (mechanism.family, unwrapping, parameter) {
        (Family::RsaAesWrap, Material::Rsa(key), Parameter::RsaAes { oaep, .. }) => {
            let parts = wrapped.split_at_checked(key.bits().div_ceil(8));
            let (encrypted, rest) = parts.ok_or(ErrorCode::WrappedKeyLengthRange)?;
            let kek = key
                .decrypt(encryption::oaep(oaep), encrypted)
                .map_err(invalid)?;
            cipher::unwrap_padded(kek.expose(), rest).map_err(invalid)?
        }
        (Family::AesCbcPad, _, _) => {
            let padded = decrypt(mechanism, parameter, unwrapping, wrapped)?;
            unpad(padded).map_err(|NotPadded| ErrorCode::WrappedKeyInvalid)?
        }
        (Family::AesKeyWrapPkcs7, _, _) => {
            let padded = cipher::unwrap(unwrapping.secret()?, wrapped).map_err(invalid)?;
            unpad_from::<KEY_WRAP_BLOCK_BYTES>(padded)
                .map_err(|NotPadded| ErrorCode::WrappedKeyInvalid)?
        }
        _ => decrypt(mechanism, parameter, unwrapping, wrapped)?,
    };
    let key = match object_type.class {
        class::SECRET_KEY => {
            if may_be_zero_padded(mechanism)
                && let Some(length) = length
                && let Some(rest) = bytes.expose().get(length..)
                && is_zero_padding(mechanism, rest)
            {
                bytes.expose_mut().truncate(length);
            }
            Material::from_secret(object_type.key_type, bytes).ok()
        }
        class::PRIVATE_KEY => der::first_to_der(bytes.expose())
            .ok()
            .filter(|(_, rest)| is_zero_padding(mechanism, rest))
            .and_then(|(pkcs8, _)| Material::from_pkcs8(object_type.key_type, pkcs8.expose()).ok()),
        _ => return Err(ErrorCode::TemplateInconsistent),
    };
    key.ok_or(ErrorCode::WrappedKeyInvalid)
}

fn decrypt(
    mechanism: &Mechanism,
    parameter: &Parameter<'_>,
    unwrapping: &Material,
    wrapped: &[u8],
) -> Result<Secret<Vec<u8>>, ErrorCode> {
    let decrypted = encryption::decrypt(mechanism, parameter, unwrapping, wrapped);
    decrypted.map_err(|error| match error {
        ErrorCode::EncryptedDataInvalid => ErrorCode::WrappedKeyInvalid,
        ErrorCode::EncryptedDataLengthRange => ErrorCode::WrappedKeyLengthRange,
        ErrorCode::KeyTypeInconsistent => ErrorCode::UnwrappingKeyTypeInconsistent,
        other => other,
    })
}
