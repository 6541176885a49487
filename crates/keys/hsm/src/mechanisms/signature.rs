//! Single-part signatures and MACs. RSA and ECDSA mechanisms that name a hash receive the digest.
//! The HSM verifies only MACs, because clients can verify signatures with the public key.

use strongroom_base::Secret;
use strongroom_crypto::eddsa::Variant;
use strongroom_crypto::mac::{Mac, Unsuitable};
use strongroom_crypto::signature::{Content, InputRejected, MlDsaKeyPair, NotSigned};
use strongroom_crypto::{Unauthentic, ec, rsa};
use strongroom_key_protocol::error::ErrorCode;
use strongroom_key_protocol::mechanism::{Family, Mechanism, Parameter};

use super::hash;
use crate::material::Material;

/// Computes a signature or MAC.
///
/// # Errors
/// [`ErrorCode::KeyTypeInconsistent`] or [`ErrorCode::MechanismParamInvalid`] if the key or
/// parameter does not suit the mechanism, and [`ErrorCode::DataLengthRange`] or
/// [`ErrorCode::DataInvalid`] if the data does not.
pub(crate) fn sign(
    mechanism: &Mechanism,
    parameter: &Parameter<'_>,
    material: &Material,
    data: &[u8],
) -> Result<Secret<Vec<u8>>, ErrorCode> {
    mechanism.check_parameter(parameter)?;
    let signature = match (material, mechanism.family) {
        (Material::Rsa(key), _) => {
            let padding = rsa_padding(mechanism, parameter)?;
            let signed = key.sign(padding, data);
            signed.map_err(|error| match error {
                rsa::Refusal::Length => ErrorCode::DataLengthRange,
                rsa::Refusal::Value => ErrorCode::DataInvalid,
            })?
        }
        (Material::Ec(pair), Family::Ecdsa) => {
            require_none(parameter)?;
            check_digest(mechanism, data)?;
            let signed = ec::sign_fixed(pair, data);
            signed.map_err(|error: NotSigned| match error {
                NotSigned::Input => ErrorCode::DataLengthRange,
                NotSigned::Key => ErrorCode::FunctionFailed,
            })?
        }
        (Material::Ed25519(pair), Family::Eddsa) => {
            let signed = eddsa_variant(parameter)?.sign(pair, data);
            signed
                .map_err(|InputRejected| ErrorCode::MechanismParamInvalid)?
                .to_vec()
        }
        (Material::Ed448(pair), Family::Eddsa) => pair
            .sign(eddsa_variant(parameter)?, data)
            .map_err(|InputRejected| ErrorCode::MechanismParamInvalid)?,
        (Material::MlDsa(pair), Family::MlDsa) => match parameter {
            Parameter::None => pair.sign(data),
            Parameter::Signature {
                is_prehashed: false,
                context,
            } => sign_with(pair, context, Content::Message(data))?,
            // FIPS 204 §6.2: the data is μ, which the client computes from the message and the
            // public key.
            Parameter::Signature {
                is_prehashed: true,
                context: [],
            } => pair.sign_mu(data.try_into().map_err(|_| ErrorCode::DataLengthRange)?),
            _ => return Err(ErrorCode::MechanismParamInvalid),
        },
        (Material::MlDsa(pair), Family::HashMlDsa) => {
            let prehash = mechanism.prehash(parameter);
            let (algorithm, context) = prehash.ok_or(ErrorCode::MechanismParamInvalid)?;
            sign_with(pair, context, Content::Digest(hash(algorithm), data))?
        }
        (Material::Secret(_), Family::Hmac | Family::AesCmac) => {
            let mut mac = init_mac(mechanism, parameter, material)?;
            mac.update(data);
            mac.finish()
        }
        _ => return Err(ErrorCode::KeyTypeInconsistent),
    };
    Ok(signature.into())
}

fn eddsa_variant<'p>(parameter: &Parameter<'p>) -> Result<Variant<'p>, ErrorCode> {
    match *parameter {
        Parameter::None => Ok(Variant::default()),
        Parameter::Signature {
            is_prehashed,
            context,
        } => Ok(Variant {
            is_prehashed,
            context,
        }),
        _ => Err(ErrorCode::MechanismParamInvalid),
    }
}

fn sign_with(
    pair: &MlDsaKeyPair,
    context: &[u8],
    content: Content<'_>,
) -> Result<Vec<u8>, ErrorCode> {
    let signed = pair.sign_with(context, content);
    signed.map_err(|InputRejected| ErrorCode::DataLengthRange)
}

/// Verifies a MAC.
///
/// # Errors
/// [`ErrorCode::SignatureInvalid`] if it does not match, and the errors of [`init_mac`].
pub(crate) fn verify(
    mechanism: &Mechanism,
    parameter: &Parameter<'_>,
    material: &Material,
    data: &[u8],
    tag: &[u8],
) -> Result<(), ErrorCode> {
    let mut mac = init_mac(mechanism, parameter, material)?;
    mac.update(data);
    verify_mac(mac, tag)
}

/// Finishes `mac` and compares it with `tag`.
///
/// # Errors
/// [`ErrorCode::SignatureInvalid`] if they differ.
pub(crate) fn verify_mac(mac: Mac, tag: &[u8]) -> Result<(), ErrorCode> {
    mac.verify(tag)
        .map_err(|Unauthentic| ErrorCode::SignatureInvalid)
}

/// Initializes a MAC.
///
/// # Errors
/// [`ErrorCode::KeyTypeInconsistent`] or [`ErrorCode::KeySizeRange`] for an unsuitable key, and
/// [`ErrorCode::MechanismParamInvalid`] for any parameter.
pub(crate) fn init_mac(
    mechanism: &Mechanism,
    parameter: &Parameter<'_>,
    material: &Material,
) -> Result<Mac, ErrorCode> {
    require_none(parameter)?;
    let key = material.secret()?;
    let mac = match (mechanism.family, mechanism.hash) {
        (Family::Hmac, Some(algorithm)) => Mac::hmac(hash(algorithm), key),
        (Family::AesCmac, _) => Mac::cmac(key),
        _ => return Err(ErrorCode::KeyTypeInconsistent),
    };
    mac.map_err(|Unsuitable| ErrorCode::KeySizeRange)
}

fn rsa_padding(
    mechanism: &Mechanism,
    parameter: &Parameter<'_>,
) -> Result<rsa::Signature, ErrorCode> {
    match (mechanism.family, parameter) {
        (Family::RsaPkcs, Parameter::None) => Ok(rsa::Signature::Pkcs1(mechanism.hash.map(hash))),
        (Family::RsaRaw, Parameter::None) => Ok(rsa::Signature::Raw),
        (
            Family::RsaPss,
            Parameter::Pss {
                hash: algorithm,
                mask,
                salt,
            },
        ) => Ok(rsa::Signature::Pss {
            hash: hash(*algorithm),
            mask: hash(*mask),
            salt: *salt,
        }),
        (Family::RsaPkcs | Family::RsaRaw | Family::RsaPss, _) => {
            Err(ErrorCode::MechanismParamInvalid)
        }
        _ => Err(ErrorCode::KeyTypeInconsistent),
    }
}

fn check_digest(mechanism: &Mechanism, data: &[u8]) -> Result<(), ErrorCode> {
    let is_digest = match mechanism.hash {
        Some(hash) => data.len() == hash.bytes(),
        // PKCS#11 3.1 §6.3.12: accept up to the longest digest. It is truncated to the size of the
        // order.
        None => (1..=64).contains(&data.len()),
    };
    if is_digest {
        Ok(())
    } else {
        Err(ErrorCode::DataLengthRange)
    }
}

fn require_none(parameter: &Parameter<'_>) -> Result<(), ErrorCode> {
    match parameter {
        Parameter::None => Ok(()),
        _ => Err(ErrorCode::MechanismParamInvalid),
    }
}
