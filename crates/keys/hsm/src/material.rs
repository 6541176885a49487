//! Key material: import, serialization and the form used for wrapping. Callers must authorize a use
//! before they open a key.

mod attributes;
mod parameters;

use strongroom_base::Secret;
use strongroom_crypto::ed448::Ed448KeyPair;
use strongroom_crypto::ml_kem::MlKemKeyPair;
use strongroom_crypto::signature::{EcKeyPair, Ed25519KeyPair, KeyRejected, MlDsaKeyPair};
use strongroom_crypto::x25519::X25519KeyPair;
use strongroom_crypto::{ec, rsa};
use strongroom_key_process::keys::cache::{PLACE_BYTES, Weigh};
use strongroom_key_protocol::attribute::{self as cka, Attributes, class, key_type};
use strongroom_key_protocol::error::ErrorCode;

use crate::objects::template::ObjectType;
use parameters::{ml_dsa_number, ml_kem_number, parameter_set};

pub(crate) use attributes::complete_public;
pub(crate) use parameters::{
    EDWARDS448, check_edwards, check_montgomery, curve, ec_point, ml_dsa_level, ml_kem_size,
    point_25519,
};

/// The maximum length of a secret key, in bytes.
pub(crate) const SECRET_BYTES_MAX: usize = 800;

/// A secret or private key in plaintext.
pub(crate) enum Material {
    /// An AES key, HMAC key or generic secret.
    Secret(Secret<Vec<u8>>),
    Rsa(rsa::PrivateKey),
    Ec(EcKeyPair),
    Ed25519(Ed25519KeyPair),
    Ed448(Ed448KeyPair),
    X25519(X25519KeyPair),
    MlDsa(MlDsaKeyPair),
    MlKem(MlKemKeyPair),
}

/// The tag that starts serialized key material. Values are stored, so they must never change.
mod form {
    pub(super) const SECRET: u8 = 1;
    pub(super) const RSA: u8 = 2;
    pub(super) const EC: u8 = 3;
    pub(super) const ED25519: u8 = 4;
    pub(super) const X25519: u8 = 5;
    pub(super) const ED448: u8 = 6;
    /// The base value, to which the parameter set (1 to 3) is added.
    pub(super) const ML_DSA: u8 = 16;
    /// The base value, to which the parameter set (1 to 3) is added.
    pub(super) const ML_KEM: u8 = 24;
}

impl Weigh for Material {
    fn bytes(&self) -> usize {
        match self {
            Self::Secret(bytes) => PLACE_BYTES + bytes.expose().len(),
            Self::Ec(_) | Self::Ed25519(_) | Self::Ed448(_) | Self::X25519(_) => 1 << 10,
            Self::Rsa(key) => key.bits().div_ceil(8) * 28,
            Self::MlKem(_) => 7 << 10,
            Self::MlDsa(_) => 13 << 10,
        }
    }
}

impl Material {
    pub(crate) fn encode(&self) -> Secret<Vec<u8>> {
        let (form, bytes) = match self {
            Self::Secret(bytes) => (form::SECRET, bytes.expose().clone().into()),
            Self::Rsa(key) => (form::RSA, key.to_pkcs8()),
            Self::Ec(pair) => (form::EC, pair.to_pkcs8()),
            Self::Ed25519(pair) => (form::ED25519, pair.to_seed().expose().to_vec().into()),
            Self::Ed448(pair) => (form::ED448, pair.to_seed()),
            Self::X25519(pair) => (form::X25519, pair.scalar().expose().to_vec().into()),
            Self::MlDsa(pair) => (
                form::ML_DSA + ml_dsa_number(pair.level()),
                pair.to_seed().expose().to_vec().into(),
            ),
            Self::MlKem(pair) => (
                form::ML_KEM + ml_kem_number(pair.size()),
                pair.to_seed().expose().to_vec().into(),
            ),
        };
        let bytes: Secret<Vec<u8>> = bytes;
        Secret::new([[form].as_slice(), bytes.expose()].concat())
    }

    pub(crate) fn decode(bytes: &[u8]) -> Result<Self, KeyRejected> {
        let (form, bytes) = bytes.split_first().ok_or(KeyRejected)?;
        match *form {
            form::SECRET => Ok(Self::Secret(bytes.to_vec().into())),
            form::RSA => rsa::PrivateKey::from_pkcs8(bytes).map(Self::Rsa),
            form::EC => EcKeyPair::from_pkcs8(bytes).map(Self::Ec),
            form::ED25519 => Ok(Self::Ed25519(Ed25519KeyPair::from_seed(exactly(bytes)?))),
            form::ED448 => Ok(Self::Ed448(Ed448KeyPair::from_seed(exactly(bytes)?))),
            form::X25519 => Ok(Self::X25519(X25519KeyPair::from_scalar(exactly(bytes)?))),
            form::ML_DSA..form::ML_KEM => {
                let level = ml_dsa_level(u64::from(*form - form::ML_DSA)).ok_or(KeyRejected)?;
                let pair = MlDsaKeyPair::from_seed(level, exactly(bytes)?);
                Ok(Self::MlDsa(pair))
            }
            form::ML_KEM.. => {
                let size = ml_kem_size(u64::from(*form - form::ML_KEM)).ok_or(KeyRejected)?;
                let pair = MlKemKeyPair::from_seed(size, exactly(bytes)?);
                Ok(Self::MlKem(pair))
            }
            _ => Err(KeyRejected),
        }
    }

    /// Returns the value of a secret key.
    ///
    /// # Errors
    /// [`ErrorCode::KeyTypeInconsistent`] for a private key.
    pub(crate) fn secret(&self) -> Result<&[u8], ErrorCode> {
        match self {
            Self::Secret(bytes) => Ok(bytes.expose()),
            _ => Err(ErrorCode::KeyTypeInconsistent),
        }
    }

    /// Imports and validates the key in an untrusted template (PKCS#11 3.1 §5.7.1).
    ///
    /// # Errors
    /// [`ErrorCode::TemplateIncomplete`] if a component is missing, and
    /// [`ErrorCode::AttributeValueInvalid`] if the key is invalid.
    pub(crate) fn from_template(
        object_type: ObjectType,
        template: Attributes<'_>,
    ) -> Result<Self, ErrorCode> {
        let get = |number| template.get(number).ok_or(ErrorCode::TemplateIncomplete);
        let imported = match (object_type.class, object_type.key_type) {
            (class::SECRET_KEY, _) => {
                return Self::from_secret(object_type.key_type, get(cka::VALUE)?.to_vec().into());
            }
            (_, key_type::RSA) => {
                let numbers = rsa::Numbers {
                    modulus: get(cka::MODULUS)?,
                    public_exponent: get(cka::PUBLIC_EXPONENT)?,
                    private_exponent: get(cka::PRIVATE_EXPONENT)?,
                    prime_1: get(cka::PRIME_1)?,
                    prime_2: get(cka::PRIME_2)?,
                    exponent_1: get(cka::EXPONENT_1)?,
                    exponent_2: get(cka::EXPONENT_2)?,
                    coefficient: get(cka::COEFFICIENT)?,
                };
                rsa::PrivateKey::from_numbers(&numbers).map(Self::Rsa)
            }
            (_, key_type::EC) => {
                let curve = curve(get(cka::EC_PARAMS)?)?;
                ec::from_number(curve, get(cka::VALUE)?).map(Self::Ec)
            }
            (_, key_type::EC_EDWARDS) if EDWARDS448.contains(&get(cka::EC_PARAMS)?) => {
                exactly(get(cka::VALUE)?)
                    .map(Ed448KeyPair::from_seed)
                    .map(Self::Ed448)
            }
            (_, key_type::EC_EDWARDS) => {
                check_edwards(get(cka::EC_PARAMS)?)?;
                let seed = exactly(get(cka::VALUE)?);
                seed.map(|seed| Self::Ed25519(Ed25519KeyPair::from_seed(seed)))
            }
            (_, key_type::EC_MONTGOMERY) => {
                check_montgomery(get(cka::EC_PARAMS)?)?;
                exactly(get(cka::VALUE)?)
                    .map(X25519KeyPair::from_scalar)
                    .map(Self::X25519)
            }
            (_, key_type::ML_DSA) => {
                let level = parameter_set(template)?;
                let level = ml_dsa_level(level).ok_or(ErrorCode::ParameterSetNotSupported)?;
                // The seed is required, because an expanded key alone cannot be validated.
                let seed = exactly(get(cka::SEED)?);
                seed.map(|seed| Self::MlDsa(MlDsaKeyPair::from_seed(level, seed)))
            }
            (_, key_type::ML_KEM) => {
                let size = parameter_set(template)?;
                let size = ml_kem_size(size).ok_or(ErrorCode::ParameterSetNotSupported)?;
                let seed = exactly(get(cka::SEED)?);
                seed.map(|seed| Self::MlKem(MlKemKeyPair::from_seed(size, seed)))
            }
            _ => return Err(ErrorCode::AttributeValueInvalid),
        };
        imported.map_err(|KeyRejected| ErrorCode::AttributeValueInvalid)
    }

    /// Imports a secret key of the given type.
    ///
    /// # Errors
    /// [`ErrorCode::AttributeValueInvalid`] if the type is unknown or does not allow this length.
    pub(crate) fn from_secret(key_type: u64, bytes: Secret<Vec<u8>>) -> Result<Self, ErrorCode> {
        let length = bytes.expose().len();
        let is_valid = match key_type {
            key_type::AES => matches!(length, 16 | 24 | 32),
            _ if key_type::is_plain_secret(key_type) => (1..=SECRET_BYTES_MAX).contains(&length),
            _ => false,
        };
        if is_valid {
            Ok(Self::Secret(bytes))
        } else {
            Err(ErrorCode::AttributeValueInvalid)
        }
    }

    /// Imports and validates an untrusted DER PrivateKeyInfo (RFC 5958).
    ///
    /// # Errors
    /// [`KeyRejected`] if it is not a valid key of this type.
    pub(crate) fn from_pkcs8(key_type: u64, der: &[u8]) -> Result<Self, KeyRejected> {
        match key_type {
            key_type::RSA => rsa::PrivateKey::from_foreign_pkcs8(der).map(Self::Rsa),
            key_type::EC => EcKeyPair::from_pkcs8(der).map(Self::Ec),
            key_type::EC_EDWARDS => Ed25519KeyPair::from_pkcs8(der)
                .map(Self::Ed25519)
                .or_else(|KeyRejected| Ed448KeyPair::from_pkcs8(der).map(Self::Ed448)),
            key_type::EC_MONTGOMERY => X25519KeyPair::from_pkcs8(der).map(Self::X25519),
            key_type::ML_KEM => MlKemKeyPair::from_pkcs8(der).map(Self::MlKem),
            _ => Err(KeyRejected),
        }
    }

    /// Returns the plaintext for key wrapping: the value of a secret key, or a PrivateKeyInfo.
    ///
    /// # Errors
    /// [`ErrorCode::KeyNotWrappable`] for ML-DSA keys, whose encoding is not settled.
    pub(crate) fn wrapping_plaintext(&self) -> Result<Secret<Vec<u8>>, ErrorCode> {
        match self {
            Self::Secret(bytes) => Ok(bytes.expose().clone().into()),
            Self::Rsa(key) => Ok(key.to_pkcs8()),
            Self::Ec(pair) => Ok(pair.to_pkcs8()),
            Self::Ed25519(pair) => Ok(pair.to_pkcs8()),
            Self::Ed448(pair) => Ok(pair.to_pkcs8()),
            Self::X25519(pair) => Ok(pair.to_pkcs8()),
            Self::MlKem(pair) => Ok(pair.to_pkcs8()),
            Self::MlDsa(_) => Err(ErrorCode::KeyNotWrappable),
        }
    }
}

fn exactly<const N: usize>(bytes: &[u8]) -> Result<&[u8; N], KeyRejected> {
    bytes.try_into().map_err(|_| KeyRejected)
}
