//! Signatures and MACs of data that fit into a message. Mechanisms of RSA and ECDSA with a hash get the digest. It verifies
//! MACs alone: who has a public key needs no HSM.

use strongroom_base::Secret;
use strongroom_crypto::eddsa::Variant;
use strongroom_crypto::mac::{Mac, Unsuitable};
use strongroom_crypto::signature::{Content, InputRejected, MlDsaKeyPair, NotSigned};
use strongroom_crypto::{Unauthentic, ec, rsa};
use strongroom_hsm_api::error::ErrorCode;
use strongroom_hsm_api::mechanism::{Family, Mechanism, Parameter};

use super::hash;
use crate::material::Material;

/// A signature or MAC.
///
/// # Errors
/// [`ErrorCode`], as the standard has it.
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
            signed.map_err(|refusal| match refusal {
                rsa::Refusal::Length => ErrorCode::DataLengthRange,
                rsa::Refusal::Value => ErrorCode::DataInvalid,
            })?
        }
        (Material::Ec(pair), Family::Ecdsa) => {
            require_none(parameter)?;
            check_digest(mechanism, data)?;
            let signed = ec::sign_fixed(pair, data);
            signed.map_err(|refusal: NotSigned| match refusal {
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
            // FIPS 204 §6.2: the data are μ, which whoever has the public key makes of a message.
            Parameter::Signature {
                is_prehashed: true,
                context: [],
            } => pair.sign_mu(data.try_into().map_err(|_| ErrorCode::DataLengthRange)?),
            _ => return Err(ErrorCode::MechanismParamInvalid),
        },
        (Material::MlDsa(pair), Family::HashMlDsa) => {
            let prehash = mechanism.prehash(parameter);
            let (chosen, context) = prehash.ok_or(ErrorCode::MechanismParamInvalid)?;
            sign_with(pair, context, Content::Digest(hash(chosen), data))?
        }
        (Material::Secret(_), Family::Hmac | Family::AesCmac) => {
            let mut mac = begin_mac(mechanism, parameter, material)?;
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
/// [`ErrorCode::SignatureInvalid`], [`ErrorCode::SignatureLengthRange`], and others as the standard has them.
pub(crate) fn verify(
    mechanism: &Mechanism,
    parameter: &Parameter<'_>,
    material: &Material,
    data: &[u8],
    tag: &[u8],
) -> Result<(), ErrorCode> {
    let mut mac = begin_mac(mechanism, parameter, material)?;
    mac.update(data);
    end_mac(mac, tag)
}

/// Compares what was begun with a MAC.
///
/// # Errors
/// As of [`verify`].
pub(crate) fn end_mac(mac: Mac, tag: &[u8]) -> Result<(), ErrorCode> {
    mac.verify(tag)
        .map_err(|Unauthentic| ErrorCode::SignatureInvalid)
}

/// Begins a MAC.
///
/// # Errors
/// [`ErrorCode::KeyTypeInconsistent`], [`ErrorCode::KeySizeRange`], [`ErrorCode::MechanismParamInvalid`].
pub(crate) fn begin_mac(
    mechanism: &Mechanism,
    parameter: &Parameter<'_>,
    material: &Material,
) -> Result<Mac, ErrorCode> {
    require_none(parameter)?;
    let key = material.secret()?;
    let mac = match (mechanism.family, mechanism.hash) {
        (Family::Hmac, Some(chosen)) => Mac::hmac(hash(chosen), key),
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
                hash: chosen,
                mask,
                salt,
            },
        ) => Ok(rsa::Signature::Pss {
            hash: hash(*chosen),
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
        // §6.3.12: as much as the longest hash gives, though only as many bits count as the order has.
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
