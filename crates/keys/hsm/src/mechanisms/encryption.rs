//! Single-part encryption and decryption. Padding needs no key, so the client applies it.

use strongroom_base::{Random, Secret};
use strongroom_crypto::cipher::{Cipher, Direction, Mode, WrongLength};
use strongroom_crypto::{Unauthentic, cipher, rsa};
use strongroom_key_protocol::error::ErrorCode;
use strongroom_key_protocol::mechanism::{Family, GCM_IV_BYTES, Mechanism, Oaep, Parameter};

use super::hash;
use crate::material::Material;

/// Encrypts with a secret key. Clients perform public key encryption themselves.
///
/// # Errors
/// [`ErrorCode::DataLengthRange`] if the mechanism does not accept this length, and the errors of
/// [`init_cipher`].
pub(crate) fn encrypt(
    mechanism: &Mechanism,
    parameter: &Parameter<'_>,
    material: &Material,
    data: &[u8],
    random: &dyn Random,
) -> Result<Secret<Vec<u8>>, ErrorCode> {
    let iv = generate_iv(parameter, random);
    let parameter = &with_iv(parameter, &iv);
    let key = material.secret()?;
    let wrong_length = |WrongLength| ErrorCode::DataLengthRange;
    match mechanism.family {
        Family::AesKeyWrap => Ok(cipher::wrap(key, data).map_err(wrong_length)?.into()),
        Family::AesKeyWrapPadded => {
            Ok(cipher::wrap_padded(key, data).map_err(wrong_length)?.into())
        }
        _ => {
            let (mut cipher, tag_bytes) =
                init_cipher(mechanism, parameter, key, Direction::Encrypt, data)?;
            let mut out = cipher.update(data).map_err(wrong_length)?;
            if tag_bytes > 0 {
                let tag = cipher.tag().map_err(|_| ErrorCode::GeneralError)?;
                out.expose_mut().extend(tag.iter().take(tag_bytes));
                out.expose_mut().splice(..0, iv.iter().copied());
            }
            Ok(out)
        }
    }
}

/// Returns a random IV if `parameter` leaves it to the HSM, and no bytes otherwise.
pub(super) fn generate_iv(parameter: &Parameter<'_>, random: &dyn Random) -> Vec<u8> {
    let mut iv = vec![0; prefix_bytes(parameter)];
    if !iv.is_empty() {
        random.fill(&mut iv);
    }
    iv
}

/// Fills in the IV of a parameter that leaves it to the HSM.
pub(super) fn with_iv<'p>(parameter: &Parameter<'p>, iv: &'p [u8]) -> Parameter<'p> {
    match *parameter {
        Parameter::GcmPrefixed {
            associated,
            tag_bits,
        } => Parameter::Gcm {
            iv,
            associated,
            tag_bits,
        },
        _ => parameter.clone(),
    }
}

fn prefix_bytes(parameter: &Parameter<'_>) -> usize {
    match parameter {
        Parameter::GcmPrefixed { .. } => GCM_IV_BYTES,
        _ => 0,
    }
}

/// Decrypts with a secret key or an RSA private key.
///
/// # Errors
/// [`ErrorCode::EncryptedDataInvalid`] or [`ErrorCode::EncryptedDataLengthRange`] for an invalid
/// ciphertext, and the errors of [`init_cipher`] and [`rsa_padding`].
pub(crate) fn decrypt(
    mechanism: &Mechanism,
    parameter: &Parameter<'_>,
    material: &Material,
    data: &[u8],
) -> Result<Secret<Vec<u8>>, ErrorCode> {
    let invalid = |Unauthentic| ErrorCode::EncryptedDataInvalid;
    if let Material::Rsa(key) = material {
        if data.len() != key.bits().div_ceil(8) {
            return Err(ErrorCode::EncryptedDataLengthRange);
        }
        let padding = rsa_padding(mechanism, parameter)?;
        return key.decrypt(padding, data).map_err(invalid);
    }
    let key = material.secret()?;
    match mechanism.family {
        Family::AesKeyWrap => cipher::unwrap(key, data).map_err(invalid),
        Family::AesKeyWrapPadded => cipher::unwrap_padded(key, data).map_err(invalid),
        _ => {
            let parts = data.split_at_checked(prefix_bytes(parameter));
            let (iv, data) = parts.ok_or(ErrorCode::EncryptedDataLengthRange)?;
            let parameter = &with_iv(parameter, iv);
            let (mut cipher, tag_bytes) =
                init_cipher(mechanism, parameter, key, Direction::Decrypt, data)?;
            let end = data.len().checked_sub(tag_bytes);
            let parts = end.and_then(|end| data.split_at_checked(end));
            let (ciphertext, tag) = parts.ok_or(ErrorCode::EncryptedDataLengthRange)?;
            let out = cipher
                .update(ciphertext)
                .map_err(|WrongLength| ErrorCode::EncryptedDataLengthRange)?;
            if tag_bytes > 0 {
                let verified = cipher.verify(tag);
                verified.map_err(|Unauthentic| ErrorCode::EncryptedDataInvalid)?;
            }
            Ok(out)
        }
    }
}

/// Initializes an AES cipher. Also returns the tag length, which is 0 except for GCM. `data` is the
/// part of the message that is already known.
///
/// # Errors
/// [`ErrorCode::MechanismParamInvalid`] if the parameter is out of range or belongs to another
/// mechanism, and [`ErrorCode::KeyTypeInconsistent`] if the mechanism is not an AES mode.
pub(crate) fn init_cipher(
    mechanism: &Mechanism,
    parameter: &Parameter<'_>,
    key: &[u8],
    direction: Direction,
    data: &[u8],
) -> Result<(Cipher, usize), ErrorCode> {
    mechanism.check_parameter(parameter)?;
    let new = |mode, iv: &[u8]| {
        Cipher::new(mode, direction, key, iv)
            .map_err(|WrongLength| ErrorCode::MechanismParamInvalid)
    };
    match (mechanism.family, parameter) {
        (Family::AesEcb, Parameter::None) => Ok((new(Mode::Ecb, &[])?, 0)),
        (Family::AesCbc | Family::AesCbcPad, Parameter::Iv(iv)) => Ok((new(Mode::Cbc, iv)?, 0)),
        (Family::AesCtr, Parameter::Counter { block, .. }) => {
            if data.len() as u128 > bytes_max(parameter)? {
                return Err(ErrorCode::DataLengthRange);
            }
            Ok((new(Mode::Ctr, block)?, 0))
        }
        (
            Family::AesGcm,
            Parameter::Gcm {
                iv,
                associated,
                tag_bits,
            },
        ) => {
            let mut cipher = new(Mode::Gcm, iv)?;
            let associated = cipher.associate(associated);
            associated.map_err(|WrongLength| ErrorCode::MechanismParamInvalid)?;
            Ok((cipher, usize::from(*tag_bits / 8)))
        }
        (
            Family::AesEcb | Family::AesCbc | Family::AesCbcPad | Family::AesCtr | Family::AesGcm,
            _,
        ) => Err(ErrorCode::MechanismParamInvalid),
        _ => Err(ErrorCode::KeyTypeInconsistent),
    }
}

/// Returns the maximum message length. A counter that wrapped around would reuse its key stream (SP
/// 800-38A appendix B.1).
///
/// # Errors
/// [`ErrorCode::MechanismParamInvalid`] for an invalid counter width.
pub(super) fn bytes_max(parameter: &Parameter<'_>) -> Result<u128, ErrorCode> {
    match parameter {
        Parameter::Counter { bits: 128, .. } => Ok(u128::MAX),
        Parameter::Counter { bits, block } if (1..128).contains(bits) => {
            let period = 1_u128 << bits;
            let start = u128::from_be_bytes(*block) & (period - 1);
            Ok((period - start).saturating_mul(cipher::BLOCK_BYTES as u128))
        }
        Parameter::Counter { .. } => Err(ErrorCode::MechanismParamInvalid),
        _ => Ok(u128::MAX),
    }
}

/// Returns the padding of an RSA encryption mechanism.
///
/// # Errors
/// [`ErrorCode::MechanismParamInvalid`] if the parameter belongs to another mechanism, and
/// [`ErrorCode::KeyTypeInconsistent`] if the mechanism is not RSA encryption.
pub(crate) fn rsa_padding<'p>(
    mechanism: &Mechanism,
    parameter: &Parameter<'p>,
) -> Result<rsa::Encryption<'p>, ErrorCode> {
    match (mechanism.family, parameter) {
        (Family::RsaPkcs, Parameter::None) => Ok(rsa::Encryption::Pkcs1),
        (Family::RsaRaw, Parameter::None) => Ok(rsa::Encryption::Raw),
        (Family::RsaOaep, Parameter::Oaep(parameters)) => Ok(oaep(parameters)),
        (Family::RsaPkcs | Family::RsaRaw | Family::RsaOaep, _) => {
            Err(ErrorCode::MechanismParamInvalid)
        }
        _ => Err(ErrorCode::KeyTypeInconsistent),
    }
}

/// Converts OAEP parameters to the type of the crypto crate.
pub(crate) fn oaep<'p>(parameters: &Oaep<'p>) -> rsa::Encryption<'p> {
    rsa::Encryption::Oaep {
        hash: hash(parameters.hash),
        mask: hash(parameters.mask),
        label: parameters.label,
    }
}
