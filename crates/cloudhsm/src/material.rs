//! Key material: taken in, sealed into tokens, ready for use, and shown as attributes. What a key may do is decided in
//! `rights`, before any of this is opened.

use std::sync::Arc;

use strongroom_base::{Random, Secret};
use strongroom_crypto::cipher::{Cipher, Direction, Mode};
use strongroom_crypto::ed448::{self, Ed448KeyPair};
use strongroom_crypto::hash::Hash;
use strongroom_crypto::ml_kem::{self, MlKemKeyPair, MlKemSize};
use strongroom_crypto::signature::{
    Curve, EcKeyPair, Ed25519KeyPair, KeyRejected, MlDsaKeyPair, MlDsaLevel,
};
use strongroom_crypto::x25519::{self, X25519KeyPair};
use strongroom_crypto::{Unauthentic, der, ec, rsa};
use strongroom_hsm::keys::cache::{KeyCache, PLACE_BYTES, Weigh};
use strongroom_hsm_api::attribute::{self as cka, AttributeSet, Attributes, class, key_type};
use strongroom_hsm_api::error::ErrorCode;

use crate::objects::template::Sort;
use crate::rights::Allowed;
use crate::room::Room;
use crate::sealing::{self, SealingKey};

/// The longest secret key in bytes.
pub(crate) const SECRET_BYTES_MAX: usize = 800;
/// How Ed25519 is named: as a text, and as an OBJECT IDENTIFIER (RFC 8410 §3).
const EDWARDS25519: [&[u8]; 2] = [b"\x13\x0cedwards25519", &[6, 3, 0x2b, 0x65, 0x70]];
/// The names of X25519, in the same two forms.
const CURVE25519: [&[u8]; 2] = [b"\x13\x0acurve25519", x25519::OID];
/// The name that pkcs11-tool 0.23 sends, with a wrong length.
const CURVE25519_OF_OPENSC: &[u8] = b"\x13\x0bcurve25519";
/// The names of Ed448.
pub(crate) const EDWARDS448: [&[u8]; 2] = [b"\x13\x0aedwards448", ed448::OID];

/// A key ready for use.
pub(crate) enum Material {
    /// Of AES, HMAC and all that is made of it.
    Secret(Secret<Vec<u8>>),
    Rsa(rsa::PrivateKey),
    Ec(EcKeyPair),
    Ed25519(Ed25519KeyPair),
    Ed448(Ed448KeyPair),
    X25519(X25519KeyPair),
    MlDsa(MlDsaKeyPair),
    MlKem(MlKemKeyPair),
}

/// What sealed material begins with. A number never changes its meaning.
mod form {
    pub(super) const SECRET: u8 = 1;
    pub(super) const RSA: u8 = 2;
    pub(super) const EC: u8 = 3;
    pub(super) const ED25519: u8 = 4;
    pub(super) const X25519: u8 = 5;
    pub(super) const ED448: u8 = 6;
    /// And the next two, by parameter set.
    pub(super) const ML_DSA: u8 = 16;
    /// And the next two, by parameter set.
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

/// The sealed keys of a cluster, and those that are open.
pub(crate) struct Vault {
    opened: KeyCache<Material>,
    room: Arc<Room>,
}

impl Vault {
    /// One whose open keys take at most about `bytes_max`.
    pub(crate) fn new(bytes_max: usize, room: Arc<Room>) -> Self {
        Self {
            opened: KeyCache::new(bytes_max),
            room,
        }
    }

    /// The token of `material`, for the object with this handle alone.
    pub(crate) fn seal(
        key: &SealingKey,
        random: &dyn Random,
        handle: u64,
        material: &Material,
    ) -> Vec<u8> {
        key.seal(random, &handle.to_be_bytes(), material.encode().expose())
    }

    /// The key that somebody may use.
    ///
    /// # Errors
    /// [`ErrorCode::KeyTypeInconsistent`] of a public key, which has no material.
    pub(crate) fn open(
        &self,
        key: &SealingKey,
        allowed: &Allowed<'_>,
    ) -> Result<Arc<Material>, ErrorCode> {
        if !allowed.takes_key() {
            return Err(ErrorCode::GeneralError);
        }
        let object = allowed.object();
        let (salt, _) = sealing::split(&object.token).ok_or(ErrorCode::KeyTypeInconsistent)?;
        if let Some(material) = self.opened.get(salt, &object.token) {
            return Ok(material);
        }
        let bytes = key
            .open(&object.handle.to_be_bytes(), &object.token)
            .map_err(|Unauthentic| ErrorCode::GeneralError)?;
        let material = Material::decode(bytes.expose()).map_err(|_| ErrorCode::GeneralError)?;
        let material = Arc::new(material);
        // Where there is little, it is opened again the next time.
        if self.room.check_for_user().is_ok() {
            self.opened.insert(*salt, &object.token, &material);
        }
        Ok(material)
    }
}

impl Material {
    fn encode(&self) -> Secret<Vec<u8>> {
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

    fn decode(bytes: &[u8]) -> Result<Self, KeyRejected> {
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

    /// The bytes of a secret key.
    ///
    /// # Errors
    /// [`ErrorCode::KeyTypeInconsistent`] of others.
    pub(crate) fn secret(&self) -> Result<&[u8], ErrorCode> {
        match self {
            Self::Secret(bytes) => Ok(bytes.expose()),
            _ => Err(ErrorCode::KeyTypeInconsistent),
        }
    }

    /// The key of a template (PKCS#11 3.1 §5.7.1), from somebody who is not trusted.
    ///
    /// # Errors
    /// [`ErrorCode::TemplateIncomplete`] without what the type needs, [`ErrorCode::AttributeValueInvalid`] when it is none.
    pub(crate) fn of_template(sort: Sort, template: Attributes<'_>) -> Result<Self, ErrorCode> {
        let get = |number| template.get(number).ok_or(ErrorCode::TemplateIncomplete);
        let made = match (sort.class, sort.key_type) {
            (class::SECRET_KEY, _) => {
                return Self::of_secret(sort.key_type, get(cka::VALUE)?.to_vec().into());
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
                // An expanded key alone cannot be checked.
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
        made.map_err(|KeyRejected| ErrorCode::AttributeValueInvalid)
    }

    /// A secret key of this type.
    ///
    /// # Errors
    /// [`ErrorCode::AttributeValueInvalid`] when keys of the type are not as long, or there is no such type.
    pub(crate) fn of_secret(key_type: u64, bytes: Secret<Vec<u8>>) -> Result<Self, ErrorCode> {
        let length = bytes.expose().len();
        let suits = match key_type {
            key_type::AES => matches!(length, 16 | 24 | 32),
            _ if key_type::is_plain_secret(key_type) => (1..=SECRET_BYTES_MAX).contains(&length),
            _ => false,
        };
        if suits {
            Ok(Self::Secret(bytes))
        } else {
            Err(ErrorCode::AttributeValueInvalid)
        }
    }

    /// The private key in a PrivateKeyInfo (RFC 5958), in DER, from somebody who is not trusted.
    ///
    /// # Errors
    /// [`KeyRejected`] when it is none of this type.
    pub(crate) fn of_pkcs8(key_type: u64, der: &[u8]) -> Result<Self, KeyRejected> {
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

    /// What a wrapping mechanism wraps: the bytes of a secret key, or a PrivateKeyInfo.
    ///
    /// # Errors
    /// [`ErrorCode::KeyNotWrappable`] of ML-DSA keys, which have no settled form yet.
    pub(crate) fn to_wrap(&self) -> Result<Secret<Vec<u8>>, ErrorCode> {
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

    /// Sets the attributes of a private or secret key that follow from its material.
    pub(crate) fn describe(&self, set: &mut AttributeSet) -> Result<(), ErrorCode> {
        if let Self::Secret(bytes) = self {
            let length = u64::try_from(bytes.expose().len()).unwrap_or(0);
            agree(set, cka::VALUE_LEN, length.to_be_bytes().to_vec())?;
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
        set_public_key_info(set, spki)
    }

    /// Sets the attributes of the public key that belongs to this private one.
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

    /// §4.10.2: the first three bytes of an encrypted block of zeros, or of the SHA-1 of other secrets. Who gives an empty one
    /// wants none.
    fn describe_check_value(&self, set: &mut AttributeSet, bytes: &[u8]) -> Result<(), ErrorCode> {
        let whole = match set.number(cka::KEY_TYPE) {
            Some(key_type::AES) => Cipher::new(Mode::Ecb, Direction::Encrypt, bytes, &[])
                .and_then(|mut cipher| cipher.update(&[0; 16]))
                .map_err(|_| ErrorCode::GeneralError)?
                .expose()
                .clone(),
            _ => Hash::Sha1.digest(bytes),
        };
        if set.get(cka::CHECK_VALUE).is_some_and(<[u8]>::is_empty) {
            return Ok(());
        }
        agree(set, cka::CHECK_VALUE, whole.into_iter().take(3).collect())
    }

    /// The attributes that are key material, for an owner who may see them.
    pub(crate) fn reveal(&self) -> Result<AttributeSet, ErrorCode> {
        let mut set = AttributeSet::default();
        let pkcs8 = self.to_wrap();
        let broken = |KeyRejected| ErrorCode::GeneralError;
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
            .map_err(broken)?,
            Self::Ec(_) => {
                let number = ec::number_of(pkcs8?.expose()).map_err(broken)?;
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

/// SEC 1 §2.3.3: the x-coordinate after the parity of y.
fn compresses_to(point: &[u8], compressed: &[u8]) -> bool {
    match (point, compressed) {
        ([4, rest @ .., last], [form, x @ ..]) => {
            *form == 2 + (*last & 1) && rest.len() + 1 == 2 * x.len() && rest.starts_with(x)
        }
        _ => false,
    }
}

/// Sets what follows from the material; who said something else was wrong.
fn agree(set: &mut AttributeSet, number: u32, value: Vec<u8>) -> Result<(), ErrorCode> {
    if set.get(number).is_some_and(|said| said != value) {
        return Err(ErrorCode::TemplateInconsistent);
    }
    set.set(number, value);
    Ok(())
}

/// Checks a public key of a template, and sets the attributes that follow from others.
///
/// # Errors
/// As of [`Material::of_template`].
pub(crate) fn complete_public(sort: Sort, set: &mut AttributeSet) -> Result<(), ErrorCode> {
    let get = |number| set.get(number).ok_or(ErrorCode::TemplateIncomplete);
    let spki = match sort.key_type {
        key_type::RSA => {
            let key = rsa::PublicKey::from_numbers(get(cka::MODULUS)?, get(cka::PUBLIC_EXPONENT)?)
                .map_err(|_| ErrorCode::AttributeValueInvalid)?;
            let bits = u64::try_from(key.bits()).unwrap_or(0);
            agree(set, cka::MODULUS_BITS, bits.to_be_bytes().to_vec())?;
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
            let (key, is_dsa) = (get(cka::VALUE)?, sort.key_type == key_type::ML_DSA);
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

/// The curve that `CKA_EC_PARAMS` names.
///
/// # Errors
/// [`ErrorCode::CurveNotSupported`] for others, and for those that are spelled out.
pub(crate) fn curve(parameters: &[u8]) -> Result<Curve, ErrorCode> {
    Curve::of_parameters(parameters).ok_or(ErrorCode::CurveNotSupported)
}

/// Refuses other Edwards curves than that of Ed25519.
///
/// # Errors
/// As of [`curve`].
pub(crate) fn check_edwards(parameters: &[u8]) -> Result<(), ErrorCode> {
    if EDWARDS25519.contains(&parameters) {
        Ok(())
    } else {
        Err(ErrorCode::CurveNotSupported)
    }
}

/// Checks that `CKA_EC_PARAMS` names X25519.
///
/// # Errors
/// [`ErrorCode::CurveNotSupported`] for other curves.
pub(crate) fn check_montgomery(parameters: &[u8]) -> Result<(), ErrorCode> {
    (CURVE25519.contains(&parameters) || parameters == CURVE25519_OF_OPENSC)
        .then_some(())
        .ok_or(ErrorCode::CurveNotSupported)
}

/// Returns a point on `curve` that is given raw or in an OCTET STRING.
pub(crate) fn ec_point(curve: Curve, value: &[u8]) -> &[u8] {
    raw_point(value, 1 + 2 * curve.bytes())
}

/// Returns an Ed25519 or X25519 public key that is given raw or in an OCTET STRING.
pub(crate) fn point_25519(value: &[u8]) -> Option<&[u8; 32]> {
    raw_point(value, 32).try_into().ok()
}

/// The length decides, because one uncompressed point in 256 is also a valid OCTET STRING.
fn raw_point(value: &[u8], raw_bytes: usize) -> &[u8] {
    if value.len() == raw_bytes {
        return value;
    }
    der::read_one(der::OCTET_STRING, value).unwrap_or(value)
}

fn parameter_set(template: Attributes<'_>) -> Result<u64, ErrorCode> {
    template
        .number(cka::PARAMETER_SET)
        .ok_or(ErrorCode::TemplateIncomplete)
}

/// `CKP_ML_DSA_44`, `_65` and `_87`.
pub(crate) fn ml_dsa_level(number: u64) -> Option<MlDsaLevel> {
    MlDsaLevel::ALL
        .into_iter()
        .find(|level| u64::from(ml_dsa_number(*level)) == number)
}

fn ml_dsa_number(level: MlDsaLevel) -> u8 {
    match level {
        MlDsaLevel::MlDsa44 => 1,
        MlDsaLevel::MlDsa65 => 2,
        MlDsaLevel::MlDsa87 => 3,
    }
}

/// `CKP_ML_KEM_512`, `_768` and `_1024`.
pub(crate) fn ml_kem_size(number: u64) -> Option<MlKemSize> {
    MlKemSize::ALL
        .into_iter()
        .find(|size| u64::from(ml_kem_number(*size)) == number)
}

fn ml_kem_number(size: MlKemSize) -> u8 {
    match size {
        MlKemSize::MlKem512 => 1,
        MlKemSize::MlKem768 => 2,
        MlKemSize::MlKem1024 => 3,
    }
}

fn exactly<const N: usize>(bytes: &[u8]) -> Result<&[u8; N], KeyRejected> {
    bytes.try_into().map_err(|_| KeyRejected)
}
