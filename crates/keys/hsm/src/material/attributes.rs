//! The attributes that follow from key material, and their validation against a template.

use strongroom_crypto::check_value;
use strongroom_crypto::ed448;
use strongroom_crypto::hash::Hash;
use strongroom_crypto::ml_kem;
use strongroom_crypto::signature::KeyRejected;
use strongroom_crypto::x25519;
use strongroom_crypto::{der, ec, rsa};
use strongroom_key_protocol::attribute::{self as cka, AttributeSet, key_type};
use strongroom_key_protocol::error::ErrorCode;

use crate::objects::template::ObjectType;

use super::parameters::{
    CURVE25519, CURVE25519_OF_OPENSC, EDWARDS448, EDWARDS25519, check_edwards, check_montgomery,
    curve, ec_point, ml_dsa_level, ml_dsa_number, ml_kem_number, ml_kem_size, point_25519,
    raw_point,
};
use super::{Material, exactly};

impl Material {
    /// Sets the attributes of a private or secret key that follow from its material.
    pub(crate) fn describe(&self, set: &mut AttributeSet) -> Result<(), ErrorCode> {
        if let Self::Secret(bytes) = self {
            let length = u64::try_from(bytes.expose().len()).unwrap_or(0);
            set_derived(set, cka::VALUE_LEN, length.to_be_bytes().to_vec())?;
            return self.describe_check_value(set, bytes.expose());
        }
        let spki = self.public_spki();
        match self {
            Self::Rsa(_) => {
                let (modulus, exponent) =
                    rsa::public_numbers(&spki).map_err(|_| ErrorCode::GeneralError)?;
                set.set(cka::MODULUS, modulus);
                set.set(cka::PUBLIC_EXPONENT, exponent);
            }
            Self::Ec(pair) => set.set(cka::EC_PARAMS, pair.curve().parameters()),
            Self::Ed25519(_) => set.set(cka::EC_PARAMS, EDWARDS25519[0]),
            Self::Ed448(_) => set.set(cka::EC_PARAMS, EDWARDS448[0]),
            Self::X25519(_) => match set.get(cka::EC_PARAMS) {
                None | Some(CURVE25519_OF_OPENSC) => set.set(cka::EC_PARAMS, CURVE25519[0]),
                Some(given) => check_montgomery(given)?,
            },
            Self::MlDsa(pair) => {
                set.set_number(cka::PARAMETER_SET, u64::from(ml_dsa_number(pair.level())));
            }
            Self::MlKem(pair) => {
                set.set_number(cka::PARAMETER_SET, u64::from(ml_kem_number(pair.size())));
            }
            Self::Secret(_) => {}
        }
        check_given_point(set, &spki)?;
        set_public_key_info(set, spki)
    }

    /// Sets the attributes of the corresponding public key.
    pub(crate) fn describe_public(&self, set: &mut AttributeSet) -> Result<(), ErrorCode> {
        self.describe(set)?;
        let spki = self.public_spki();
        let key = der::subject_public_key(&spki).map_err(|_| ErrorCode::GeneralError)?;
        match self {
            Self::Rsa(private) => {
                let bits = u64::try_from(private.bits()).unwrap_or(0);
                set.set_number(cka::MODULUS_BITS, bits);
            }
            Self::Ec(_) | Self::Ed25519(_) | Self::Ed448(_) | Self::X25519(_) => {
                set.set(cka::EC_POINT, der::element(der::OCTET_STRING, &[key]));
            }
            Self::MlDsa(_) | Self::MlKem(_) => set.set(cka::VALUE, key),
            Self::Secret(_) => {}
        }
        Ok(())
    }

    fn public_spki(&self) -> Vec<u8> {
        match self {
            Self::Secret(_) => Vec::new(),
            Self::Rsa(key) => key.public_spki(),
            Self::Ec(pair) => pair.public_spki(),
            Self::Ed25519(pair) => pair.public_spki(),
            Self::Ed448(pair) => pair.public_spki(),
            Self::X25519(pair) => pair.public_spki(),
            Self::MlDsa(pair) => pair.public_spki(),
            Self::MlKem(pair) => pair.public_spki(),
        }
    }

    /// Sets `CKA_CHECK_VALUE` (PKCS#11 3.1 §4.10.2): the first three bytes of an encrypted zero
    /// block for AES, and of the key's SHA-1 otherwise. An empty value in the template suppresses
    /// it.
    fn describe_check_value(&self, set: &mut AttributeSet, bytes: &[u8]) -> Result<(), ErrorCode> {
        let block = match set.number(cka::KEY_TYPE) {
            Some(key_type::AES) => check_value::legacy(bytes)
                .map_err(|_| ErrorCode::GeneralError)?
                .to_vec(),
            _ => Hash::Sha1.digest(bytes),
        };
        if set.get(cka::CHECK_VALUE).is_some_and(<[u8]>::is_empty) {
            return Ok(());
        }
        set_derived(set, cka::CHECK_VALUE, block.into_iter().take(3).collect())
    }

    /// Returns the attributes that contain key material.
    pub(crate) fn reveal(&self) -> Result<AttributeSet, ErrorCode> {
        let mut set = AttributeSet::default();
        let pkcs8 = self.wrapping_plaintext();
        let internal = |KeyRejected| ErrorCode::GeneralError;
        match self {
            Self::Secret(bytes) => set.set(cka::VALUE, bytes.expose().as_slice()),
            Self::Rsa(_) => rsa::show_numbers(pkcs8?.expose(), |numbers| {
                set.set(cka::PRIVATE_EXPONENT, numbers.private_exponent);
                set.set(cka::PRIME_1, numbers.prime_1);
                set.set(cka::PRIME_2, numbers.prime_2);
                set.set(cka::EXPONENT_1, numbers.exponent_1);
                set.set(cka::EXPONENT_2, numbers.exponent_2);
                set.set(cka::COEFFICIENT, numbers.coefficient);
            })
            .map_err(internal)?,
            Self::Ec(_) => {
                let number = ec::number_of(pkcs8?.expose()).map_err(internal)?;
                set.set(cka::VALUE, number.expose().as_slice());
            }
            Self::Ed25519(pair) => set.set(cka::VALUE, *pair.to_seed().expose()),
            Self::Ed448(pair) => set.set(cka::VALUE, pair.to_seed().expose().as_slice()),
            Self::X25519(pair) => set.set(cka::VALUE, *pair.scalar().expose()),
            Self::MlDsa(pair) => set.set(cka::SEED, *pair.to_seed().expose()),
            Self::MlKem(pair) => set.set(cka::SEED, *pair.to_seed().expose()),
        }
        Ok(set)
    }
}

/// Validates the public key in a template, and sets the attributes that follow from it.
///
/// # Errors
/// The same as [`Material::from_template`].
pub(crate) fn complete_public(
    object_type: ObjectType,
    set: &mut AttributeSet,
) -> Result<(), ErrorCode> {
    let get = |number| set.get(number).ok_or(ErrorCode::TemplateIncomplete);
    let spki = match object_type.key_type {
        key_type::RSA => {
            let key = rsa::PublicKey::from_numbers(get(cka::MODULUS)?, get(cka::PUBLIC_EXPONENT)?)
                .map_err(|_| ErrorCode::AttributeValueInvalid)?;
            let bits = u64::try_from(key.bits()).unwrap_or(0);
            set_derived(set, cka::MODULUS_BITS, bits.to_be_bytes().to_vec())?;
            key.to_spki()
        }
        key_type::EC => {
            let curve = curve(get(cka::EC_PARAMS)?)?;
            let point = ec_point(curve, get(cka::EC_POINT)?);
            ec::check_point(curve, point).map_err(|_| ErrorCode::AttributeValueInvalid)?;
            ec::spki_of_point(curve, point)
        }
        key_type::EC_EDWARDS if EDWARDS448.contains(&get(cka::EC_PARAMS)?) => {
            let point = exactly(raw_point(get(cka::EC_POINT)?, ed448::KEY_BYTES));
            ed448::spki(point.map_err(|KeyRejected| ErrorCode::AttributeValueInvalid)?)
        }
        key_type::EC_EDWARDS => {
            check_edwards(get(cka::EC_PARAMS)?)?;
            let point = point_25519(get(cka::EC_POINT)?);
            strongroom_crypto::signature::ed25519_spki(
                point.ok_or(ErrorCode::AttributeValueInvalid)?,
            )
        }
        key_type::EC_MONTGOMERY => {
            check_montgomery(get(cka::EC_PARAMS)?)?;
            let point = point_25519(get(cka::EC_POINT)?);
            x25519::spki(point.ok_or(ErrorCode::AttributeValueInvalid)?)
        }
        key_type::ML_DSA | key_type::ML_KEM => {
            let parameter = set
                .number(cka::PARAMETER_SET)
                .ok_or(ErrorCode::TemplateIncomplete)?;
            let (key, is_dsa) = (get(cka::VALUE)?, object_type.key_type == key_type::ML_DSA);
            match (ml_dsa_level(parameter), ml_kem_size(parameter)) {
                (Some(level), _) if is_dsa => strongroom_crypto::signature::ml_dsa_spki(level, key),
                (_, Some(size)) if !is_dsa && key.len() == size.public_bytes() => {
                    ml_kem::spki_of(size, key)
                }
                _ => return Err(ErrorCode::AttributeValueInvalid),
            }
        }
        _ => return Err(ErrorCode::AttributeValueInvalid),
    };
    set_public_key_info(set, spki)
}

/// Checks that a `CKA_EC_POINT` in the template of a private key is that key's, in any encoding.
fn check_given_point(set: &AttributeSet, spki: &[u8]) -> Result<(), ErrorCode> {
    let Some(given @ [_, ..]) = set.get(cka::EC_POINT) else {
        return Ok(());
    };
    let own = der::subject_public_key(spki).map_err(|_| ErrorCode::GeneralError)?;
    match given.ends_with(own) || compresses_to(own, raw_point(given, own.len().div_ceil(2))) {
        true => Ok(()),
        false => Err(ErrorCode::AttributeValueInvalid),
    }
}

/// Sets `CKA_PUBLIC_KEY_INFO`. One in the template must hold the same key, in any encoding.
fn set_public_key_info(set: &mut AttributeSet, spki: Vec<u8>) -> Result<(), ErrorCode> {
    let given = set.get(cka::PUBLIC_KEY_INFO).unwrap_or_default();
    let agrees = match (
        der::subject_public_key(given),
        der::subject_public_key(&spki),
    ) {
        (Ok(given), Ok(own)) => given == own || compresses_to(own, given),
        _ => given.is_empty(),
    };
    if !agrees {
        return Err(ErrorCode::AttributeValueInvalid);
    }
    set.set(cka::PUBLIC_KEY_INFO, spki);
    Ok(())
}

/// Whether `compressed` encodes `point` as the parity of y followed by x (SEC 1 §2.3.3).
fn compresses_to(point: &[u8], compressed: &[u8]) -> bool {
    match (point, compressed) {
        ([4, rest @ .., last], [form, x @ ..]) => {
            *form == 2 + (*last & 1) && rest.len() + 1 == 2 * x.len() && rest.starts_with(x)
        }
        _ => false,
    }
}

/// Sets an attribute that follows from the key material. A different value in the template is an
/// error.
fn set_derived(set: &mut AttributeSet, number: u32, value: Vec<u8>) -> Result<(), ErrorCode> {
    if set.get(number).is_some_and(|given| given != value) {
        return Err(ErrorCode::TemplateInconsistent);
    }
    set.set(number, value);
    Ok(())
}
