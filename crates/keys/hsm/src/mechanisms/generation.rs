//! Generation of key material. `objects::template` completes the attributes.

use strongroom_base::{Random, Secret};
use strongroom_crypto::ed448::Ed448KeyPair;
use strongroom_crypto::ml_kem::MlKemKeyPair;
use strongroom_crypto::rsa;
use strongroom_crypto::signature::{EcKeyPair, Ed25519KeyPair, MlDsaKeyPair, RsaKeySize};
use strongroom_crypto::x25519::X25519KeyPair;
use strongroom_key_process::keys::rsa_pool::RsaPairs;
use strongroom_key_protocol::attribute::{self as cka, Attributes, key_type};
use strongroom_key_protocol::error::ErrorCode;
use strongroom_key_protocol::mechanism::{self as ckm, Family, Mechanism};

use crate::material::{self, Material, SECRET_BYTES_MAX};

/// The public exponent of every generated RSA key.
const EXPONENT: u64 = 65_537;

/// Returns the type of key that a mechanism generates.
pub(crate) fn type_of(mechanism: &Mechanism, template: Attributes<'_>) -> Option<u64> {
    match mechanism.family {
        Family::RsaKeyPair => Some(key_type::RSA),
        Family::EcKeyPair => Some(key_type::EC),
        Family::EdwardsKeyPair => Some(key_type::EC_EDWARDS),
        Family::MontgomeryKeyPair => Some(key_type::EC_MONTGOMERY),
        Family::MlDsaKeyPair => Some(key_type::ML_DSA),
        Family::MlKemKeyPair => Some(key_type::ML_KEM),
        Family::AesKey => Some(key_type::AES),
        Family::GenericSecret if mechanism.number == ckm::HKDF_KEY_GEN => Some(key_type::HKDF),
        // The generic mechanism also generates the HMAC key types.
        Family::GenericSecret => {
            let requested = template.number(cka::KEY_TYPE);
            let requested = requested.filter(|requested| key_type::is_plain_secret(*requested));
            Some(requested.unwrap_or(key_type::GENERIC_SECRET))
        }
        _ => None,
    }
}

/// Generates a secret key.
///
/// # Errors
/// [`ErrorCode::TemplateIncomplete`] without a length, and [`ErrorCode::AttributeValueInvalid`] for
/// an invalid one.
pub(crate) fn secret(
    key_type: u64,
    template: Attributes<'_>,
    random: &dyn Random,
) -> Result<Material, ErrorCode> {
    let length = template
        .number(cka::VALUE_LEN)
        .ok_or(ErrorCode::TemplateIncomplete)?;
    let length = usize::try_from(length).map_err(|_| ErrorCode::AttributeValueInvalid)?;
    if length > SECRET_BYTES_MAX {
        return Err(ErrorCode::AttributeValueInvalid);
    }
    let mut bytes = Secret::from(vec![0; length]);
    random.fill(bytes.expose_mut());
    Material::from_secret(key_type, bytes)
}

/// Returns the requested RSA key size, if keys of that size are pregenerated.
pub(crate) fn rsa_size(template: Attributes<'_>) -> Option<RsaKeySize> {
    match template.number(cka::MODULUS_BITS)? {
        2048 => Some(RsaKeySize::Rsa2048),
        3072 => Some(RsaKeySize::Rsa3072),
        4096 => Some(RsaKeySize::Rsa4096),
        _ => None,
    }
}

/// Generates a key pair from the template of its public key. RSA is slow unless a pregenerated key
/// is available.
///
/// # Errors
/// [`ErrorCode::TemplateIncomplete`] without a size, curve or parameter set, and
/// [`ErrorCode::AttributeValueInvalid`], [`ErrorCode::CurveNotSupported`] or
/// [`ErrorCode::ParameterSetNotSupported`] for an unsupported one.
pub(crate) fn pair(
    mechanism: &Mechanism,
    template: Attributes<'_>,
    spares: &RsaPairs<'_>,
) -> Result<Material, ErrorCode> {
    let get = |number| template.get(number).ok_or(ErrorCode::TemplateIncomplete);
    let parameter_set = || {
        template
            .number(cka::PARAMETER_SET)
            .ok_or(ErrorCode::TemplateIncomplete)
    };
    match mechanism.family {
        Family::RsaKeyPair => {
            check_exponent(template.get(cka::PUBLIC_EXPONENT))?;
            rsa_pair(template, spares)
        }
        Family::EcKeyPair => {
            let curve = material::curve(get(cka::EC_PARAMS)?)?;
            Ok(Material::Ec(EcKeyPair::generate(curve)))
        }
        Family::EdwardsKeyPair if material::EDWARDS448.contains(&get(cka::EC_PARAMS)?) => {
            Ok(Material::Ed448(Ed448KeyPair::generate()))
        }
        Family::EdwardsKeyPair => {
            material::check_edwards(get(cka::EC_PARAMS)?)?;
            Ok(Material::Ed25519(Ed25519KeyPair::generate()))
        }
        Family::MontgomeryKeyPair => {
            material::check_montgomery(get(cka::EC_PARAMS)?)?;
            Ok(Material::X25519(X25519KeyPair::generate()))
        }
        Family::MlDsaKeyPair => {
            let level = material::ml_dsa_level(parameter_set()?);
            let level = level.ok_or(ErrorCode::ParameterSetNotSupported)?;
            Ok(Material::MlDsa(MlDsaKeyPair::generate(level)))
        }
        Family::MlKemKeyPair => {
            let size = material::ml_kem_size(parameter_set()?);
            let size = size.ok_or(ErrorCode::ParameterSetNotSupported)?;
            Ok(Material::MlKem(MlKemKeyPair::generate(size)))
        }
        _ => Err(ErrorCode::MechanismInvalid),
    }
}

fn rsa_pair(template: Attributes<'_>, spares: &RsaPairs<'_>) -> Result<Material, ErrorCode> {
    let bits = template
        .number(cka::MODULUS_BITS)
        .ok_or(ErrorCode::TemplateIncomplete)?;
    let key = match rsa_size(template) {
        Some(size) => rsa::PrivateKey::from_pkcs8(spares.pair(size).to_pkcs8().expose()),
        None => {
            let bits = usize::try_from(bits).map_err(|_| ErrorCode::AttributeValueInvalid)?;
            rsa::PrivateKey::generate(bits)
        }
    };
    key.map(Material::Rsa)
        .map_err(|_| ErrorCode::AttributeValueInvalid)
}

fn check_exponent(given: Option<&[u8]>) -> Result<(), ErrorCode> {
    let Some(given) = given else {
        return Ok(());
    };
    let value = given.iter().try_fold(0_u64, |value, byte| {
        value.checked_mul(256)?.checked_add(u64::from(*byte))
    });
    if value == Some(EXPONENT) {
        Ok(())
    } else {
        Err(ErrorCode::AttributeValueInvalid)
    }
}
