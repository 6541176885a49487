//! Keys made of others: by Diffie-Hellman and by key derivation functions.

use strongroom_base::Secret;
use strongroom_crypto::cipher::{Cipher, Direction, Mode, WrongLength};
use strongroom_crypto::ec;
use strongroom_crypto::kdf::{self, Prf};
use strongroom_crypto::mac::Unsuitable;
use strongroom_hsm_api::attribute::{self as cka, Attributes, key_type};
use strongroom_hsm_api::error::ErrorCode;
use strongroom_hsm_api::mechanism::{self as ckm, Family, KdfInput, Mechanism, Parameter};

use super::hash;
use crate::material::{self, Material, SECRET_BYTES_MAX};

/// The shortest derived key whose value is hidden. A short key can be found by exhaustive search,
/// and is a part of every longer key from the same input.
pub(crate) const HIDDEN_KEY_BYTES_MIN: usize = 16;
/// The longest input of a KDF in counter mode, in bytes.
const INPUT_BYTES_MAX: usize = 4096;

/// The bytes of the key that `base` gives, as long as `template` wants it. `salt` is the key that the parameters name.
///
/// # Errors
/// [`ErrorCode`], as the standard has it.
pub(crate) fn derive(
    mechanism: &Mechanism,
    parameter: &Parameter<'_>,
    base: &Material,
    salt: Option<&Material>,
    key_type: u64,
    template: Attributes<'_>,
) -> Result<Secret<Vec<u8>>, ErrorCode> {
    let wanted = length(key_type, template)?;
    match (mechanism.family, parameter) {
        (
            Family::Ecdh,
            Parameter::Agreement {
                kdf,
                shared,
                public,
            },
        ) => {
            let secret = agree(base, public)?;
            match (kdf, wanted) {
                (None, _) if !shared.is_empty() => Err(ErrorCode::MechanismParamInvalid),
                (None, None) => Ok(secret),
                (None, Some(..HIDDEN_KEY_BYTES_MIN)) => Err(ErrorCode::KeySizeRange),
                (None, Some(wanted)) => last(&secret, wanted),
                (Some(_), None) => Err(ErrorCode::TemplateIncomplete),
                (Some(chosen), Some(wanted)) => {
                    Ok(kdf::x963(hash(*chosen), secret.expose(), shared, wanted))
                }
            }
        }
        (Family::Hkdf, parameter @ Parameter::Hkdf { .. }) => {
            hkdf(parameter, base.secret()?, salt, wanted)
        }
        (
            Family::CounterKdf,
            Parameter::CounterKdf {
                hash: chosen,
                input,
            },
        ) => {
            let prf = chosen.map_or(Prf::Cmac, |chosen| Prf::Hmac(hash(chosen)));
            let wanted = wanted.ok_or(ErrorCode::TemplateIncomplete)?;
            counter_mode(prf, base.secret()?, &input.0, wanted)
        }
        (Family::AesDerive, Parameter::EncryptData { iv, data }) => {
            let mode = match mechanism.number {
                ckm::AES_ECB_ENCRYPT_DATA => Mode::Ecb,
                _ => Mode::Cbc,
            };
            let encrypted = Cipher::new(mode, Direction::Encrypt, base.secret()?, iv)
                .and_then(|mut cipher| cipher.update(data))
                .map_err(|WrongLength| ErrorCode::MechanismParamInvalid)?;
            first(encrypted, template).map_err(|_| ErrorCode::MechanismParamInvalid)
        }
        (Family::Ecdh | Family::Hkdf | Family::CounterKdf | Family::AesDerive, _) => {
            Err(ErrorCode::MechanismParamInvalid)
        }
        _ => Err(ErrorCode::MechanismInvalid),
    }
}

fn agree(base: &Material, public: &[u8]) -> Result<Secret<Vec<u8>>, ErrorCode> {
    let secret = match base {
        Material::Ec(pair) => {
            let point = material::ec_point(pair.curve(), public);
            pair.agree(&ec::spki_of_point(pair.curve(), point)).ok()
        }
        Material::X25519(pair) => {
            material::point_25519(public).and_then(|peer| pair.agree(peer).ok())
        }
        _ => return Err(ErrorCode::KeyTypeInconsistent),
    };
    secret.ok_or(ErrorCode::MechanismParamInvalid)
}

/// How long the key shall be; nothing when that is for the mechanism to say.
fn length(key_type: u64, template: Attributes<'_>) -> Result<Option<usize>, ErrorCode> {
    match template.number(cka::VALUE_LEN) {
        Some(length) => usize::try_from(length)
            .ok()
            .filter(|length| (1..=SECRET_BYTES_MAX).contains(length))
            .map(Some)
            .ok_or(ErrorCode::AttributeValueInvalid),
        None if key_type == key_type::AES => Err(ErrorCode::TemplateIncomplete),
        None => Ok(None),
    }
}

/// §6.3.17: bytes are taken off the beginning of a secret that is too long.
fn last(secret: &Secret<Vec<u8>>, wanted: usize) -> Result<Secret<Vec<u8>>, ErrorCode> {
    let secret = secret.expose();
    let start = secret.len().checked_sub(wanted);
    let kept = start.and_then(|start| secret.get(start..));
    kept.map(|kept| kept.to_vec().into())
        .ok_or(ErrorCode::KeySizeRange)
}

/// As many of the first bytes of a secret as `template` wants, or all.
///
/// # Errors
/// [`ErrorCode::KeySizeRange`] when it wants more than there are.
pub(crate) fn first(
    mut secret: Secret<Vec<u8>>,
    template: Attributes<'_>,
) -> Result<Secret<Vec<u8>>, ErrorCode> {
    let Some(wanted) = template.number(cka::VALUE_LEN) else {
        return Ok(secret);
    };
    let wanted = usize::try_from(wanted).map_err(|_| ErrorCode::KeySizeRange)?;
    if !(1..=secret.expose().len()).contains(&wanted) {
        return Err(ErrorCode::KeySizeRange);
    }
    secret.expose_mut().truncate(wanted);
    Ok(secret)
}

fn hkdf(
    parameter: &Parameter<'_>,
    secret: &[u8],
    salt_key: Option<&Material>,
    wanted: Option<usize>,
) -> Result<Secret<Vec<u8>>, ErrorCode> {
    let Parameter::Hkdf {
        extracts,
        expands,
        hash: chosen,
        salt,
        info,
        ..
    } = parameter
    else {
        return Err(ErrorCode::MechanismParamInvalid);
    };
    let (chosen, refused) = (hash(*chosen), |Unsuitable| ErrorCode::MechanismParamInvalid);
    let salt = match salt_key {
        Some(key) => key.secret()?,
        None => salt,
    };
    let extracted = match extracts {
        true => Some(kdf::extract(chosen, salt, secret).map_err(refused)?),
        false => None,
    };
    match (extracted, expands) {
        (None, false) => Err(ErrorCode::MechanismParamInvalid),
        (Some(key), false) => match wanted {
            Some(wanted) if wanted != key.expose().len() => Err(ErrorCode::KeySizeRange),
            _ => Ok(key),
        },
        (extracted, true) => {
            let key = extracted.as_ref().map_or(secret, |key| key.expose());
            let wanted = wanted.unwrap_or(chosen.bytes());
            kdf::expand(chosen, key, info, wanted).map_err(refused)
        }
    }
}

/// SP 800-108r1 §4.1, with the input put together as the application says.
fn counter_mode(
    prf: Prf,
    key: &[u8],
    input: &[KdfInput<'_>],
    wanted: usize,
) -> Result<Secret<Vec<u8>>, ErrorCode> {
    let has_counter = |part: &KdfInput<'_>| matches!(part, KdfInput::Counter { .. });
    // Without it, all blocks were the same.
    if input.iter().filter(|part| has_counter(part)).count() != 1 {
        return Err(ErrorCode::MechanismParamInvalid);
    }
    let bits = u64::try_from(wanted * 8).map_err(|_| ErrorCode::KeySizeRange)?;
    let mut out = Secret::from(Vec::with_capacity(wanted + 64));
    for counter in 1_u64.. {
        let mut block = Vec::new();
        for part in input {
            match part {
                KdfInput::Counter {
                    bits,
                    is_little_endian,
                } if *bits <= 32 => append(counter, *bits, *is_little_endian, &mut block)?,
                KdfInput::Counter { .. } => return Err(ErrorCode::MechanismParamInvalid),
                KdfInput::Length {
                    bits: width,
                    is_little_endian,
                } => append(bits, *width, *is_little_endian, &mut block)?,
                KdfInput::Bytes(bytes) => block.extend_from_slice(bytes),
            }
        }
        if block.len() > INPUT_BYTES_MAX {
            return Err(ErrorCode::MechanismParamInvalid);
        }
        let made = prf.apply(key, &[&block]);
        let made = made.map_err(|Unsuitable| ErrorCode::KeySizeRange)?;
        out.expose_mut().extend_from_slice(made.expose());
        if out.expose().len() >= wanted {
            break;
        }
    }
    out.expose_mut().truncate(wanted);
    Ok(out)
}

/// Appends the last `bits` of a number, which must hold it.
fn append(
    number: u64,
    bits: u8,
    is_little_endian: bool,
    out: &mut Vec<u8>,
) -> Result<(), ErrorCode> {
    let bytes = usize::from(bits / 8);
    let fits = bits >= 64 || number >> bits == 0;
    if !(1..=8).contains(&bytes) || !bits.is_multiple_of(8) || !fits {
        return Err(ErrorCode::MechanismParamInvalid);
    }
    let mut digits: Vec<u8> = number.to_be_bytes().into_iter().skip(8 - bytes).collect();
    if is_little_endian {
        digits.reverse();
    }
    out.extend(digits);
    Ok(())
}
