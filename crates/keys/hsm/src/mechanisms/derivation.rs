//! Key derivation by Diffie-Hellman, by KDFs and by encryption.

use strongroom_base::Secret;
use strongroom_crypto::cipher::{Cipher, Direction, Mode, WrongLength};
use strongroom_crypto::ec;
use strongroom_crypto::kdf::{self, Prf};
use strongroom_crypto::mac::Unsuitable;
use strongroom_key_protocol::attribute::{self as cka, Attributes, key_type};
use strongroom_key_protocol::error::ErrorCode;
use strongroom_key_protocol::mechanism::{self as ckm, Family, KdfInput, Mechanism, Parameter};

use super::hash;
use crate::material::{self, Material, SECRET_BYTES_MAX};

/// The shortest derived key whose value is hidden. A short key can be found by exhaustive search,
/// and is a part of every longer key from the same input.
pub(crate) const HIDDEN_KEY_BYTES_MIN: usize = 16;
/// The maximum PRF input of the counter mode KDF, in bytes.
const INPUT_BYTES_MAX: usize = 4096;

/// Derives a secret from `base`, with the length that `template` requests. `salt` is the HKDF salt
/// key, if the parameter names one.
///
/// # Errors
/// [`ErrorCode::MechanismParamInvalid`] for invalid parameters, [`ErrorCode::KeyTypeInconsistent`]
/// for an unsuitable base key, and [`ErrorCode::TemplateIncomplete`] or [`ErrorCode::KeySizeRange`]
/// for a missing or impossible length.
pub(crate) fn derive(
    mechanism: &Mechanism,
    parameter: &Parameter<'_>,
    base: &Material,
    salt: Option<&Material>,
    key_type: u64,
    template: Attributes<'_>,
) -> Result<Secret<Vec<u8>>, ErrorCode> {
    let requested = length(key_type, template)?;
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
            match (kdf, requested) {
                (None, _) if !shared.is_empty() => Err(ErrorCode::MechanismParamInvalid),
                (None, None) => Ok(secret),
                (None, Some(..HIDDEN_KEY_BYTES_MIN)) => Err(ErrorCode::KeySizeRange),
                (None, Some(requested)) => keep_last(&secret, requested),
                (Some(_), None) => Err(ErrorCode::TemplateIncomplete),
                (Some(algorithm), Some(requested)) => Ok(kdf::x963(
                    hash(*algorithm),
                    secret.expose(),
                    shared,
                    requested,
                )),
            }
        }
        (Family::Hkdf, parameter @ Parameter::Hkdf { .. }) => {
            hkdf(parameter, base.secret()?, salt, requested)
        }
        (
            Family::CounterKdf,
            Parameter::CounterKdf {
                hash: algorithm,
                input,
            },
        ) => {
            let prf = algorithm.map_or(Prf::Cmac, |algorithm| Prf::Hmac(hash(algorithm)));
            let requested = requested.ok_or(ErrorCode::TemplateIncomplete)?;
            counter_mode(prf, base.secret()?, &input.0, requested)
        }
        (Family::AesDerive, Parameter::EncryptData { iv, data }) => {
            let mode = match mechanism.number {
                ckm::AES_ECB_ENCRYPT_DATA => Mode::Ecb,
                _ => Mode::Cbc,
            };
            let encrypted = Cipher::new(mode, Direction::Encrypt, base.secret()?, iv)
                .and_then(|mut cipher| cipher.update(data))
                .map_err(|WrongLength| ErrorCode::MechanismParamInvalid)?;
            keep_first(encrypted, template).map_err(|_| ErrorCode::MechanismParamInvalid)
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

/// Returns the requested key length, or `None` if the mechanism determines it.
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

/// Truncates an ECDH secret by removing its leading bytes (PKCS#11 3.1 §6.3.17).
fn keep_last(secret: &Secret<Vec<u8>>, requested: usize) -> Result<Secret<Vec<u8>>, ErrorCode> {
    let secret = secret.expose();
    let start = secret.len().checked_sub(requested);
    let kept = start.and_then(|start| secret.get(start..));
    kept.map(|kept| kept.to_vec().into())
        .ok_or(ErrorCode::KeySizeRange)
}

/// Truncates a secret to the `CKA_VALUE_LEN` of `template`, if it has one.
///
/// # Errors
/// [`ErrorCode::KeySizeRange`] if that length is zero or exceeds the secret.
pub(crate) fn keep_first(
    mut secret: Secret<Vec<u8>>,
    template: Attributes<'_>,
) -> Result<Secret<Vec<u8>>, ErrorCode> {
    let Some(requested) = template.number(cka::VALUE_LEN) else {
        return Ok(secret);
    };
    let requested = usize::try_from(requested).map_err(|_| ErrorCode::KeySizeRange)?;
    if !(1..=secret.expose().len()).contains(&requested) {
        return Err(ErrorCode::KeySizeRange);
    }
    secret.expose_mut().truncate(requested);
    Ok(secret)
}

fn hkdf(
    parameter: &Parameter<'_>,
    secret: &[u8],
    salt_key: Option<&Material>,
    requested: Option<usize>,
) -> Result<Secret<Vec<u8>>, ErrorCode> {
    let Parameter::Hkdf {
        extracts,
        expands,
        hash: algorithm,
        salt,
        info,
        ..
    } = parameter
    else {
        return Err(ErrorCode::MechanismParamInvalid);
    };
    let (algorithm, invalid) = (hash(*algorithm), |Unsuitable| {
        ErrorCode::MechanismParamInvalid
    });
    let salt = match salt_key {
        Some(key) => key.secret()?,
        None => salt,
    };
    let extracted = match extracts {
        true => Some(kdf::extract(algorithm, salt, secret).map_err(invalid)?),
        false => None,
    };
    match (extracted, expands) {
        (None, false) => Err(ErrorCode::MechanismParamInvalid),
        (Some(key), false) => match requested {
            Some(requested) if requested != key.expose().len() => Err(ErrorCode::KeySizeRange),
            _ => Ok(key),
        },
        (extracted, true) => {
            let key = extracted.as_ref().map_or(secret, |key| key.expose());
            let requested = requested.unwrap_or(algorithm.bytes());
            kdf::expand(algorithm, key, info, requested).map_err(invalid)
        }
    }
}

/// The KDF of SP 800-108r1 §4.1, with the input layout that the application specifies.
fn counter_mode(
    prf: Prf,
    key: &[u8],
    input: &[KdfInput<'_>],
    requested: usize,
) -> Result<Secret<Vec<u8>>, ErrorCode> {
    let has_counter = |part: &KdfInput<'_>| matches!(part, KdfInput::Counter { .. });
    // Without a counter all blocks would be equal.
    if input.iter().filter(|part| has_counter(part)).count() != 1 {
        return Err(ErrorCode::MechanismParamInvalid);
    }
    let bits = u64::try_from(requested * 8).map_err(|_| ErrorCode::KeySizeRange)?;
    let mut out = Secret::from(Vec::with_capacity(requested + 64));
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
        let output = prf.apply(key, &[&block]);
        let output = output.map_err(|Unsuitable| ErrorCode::KeySizeRange)?;
        out.expose_mut().extend_from_slice(output.expose());
        if out.expose().len() >= requested {
            break;
        }
    }
    out.expose_mut().truncate(requested);
    Ok(out)
}

/// Appends `number` as an integer of `bits` bits. Fails if it does not fit.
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
