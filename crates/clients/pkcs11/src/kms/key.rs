//! A KMS key, and the public and private key objects that stand for it.

use std::sync::Arc;

use cryptoki_sys::CKR_DEVICE_ERROR;
use strongroom_aws::kms::{KeySpec, KeyUsageType};
use strongroom_aws::transit::versions::{GetPublicKeyRequest, GetPublicKeyResponse, Version};
use strongroom_base::id::KeyId;
use strongroom_crypto::digest::sha256;
use strongroom_crypto::signature::Curve;
use strongroom_crypto::{der, rsa};
use strongroom_http_client::Service;
use strongroom_key_protocol::attribute::{self as cka, AttributeSet, Attributes, class, key_type};
use strongroom_key_protocol::mechanism::{self, uses};

use super::algorithms;
use super::api::Api;
use crate::error::{Result, Rv};
use crate::log;

pub(super) const ALIAS_PREFIX: &str = "alias/";
/// id-Ed25519 (RFC 8410 §3).
const ED25519: &[u8] = &[6, 3, 0x2b, 0x65, 0x70];

/// The public facts about a key, under one of its names.
#[derive(Clone)]
pub(super) struct Key {
    pub(super) arn: String,
    /// The version that `spki` belongs to, if the key has several.
    pub(super) version: Option<Version>,
    pub(super) label: String,
    /// The `CKA_ID` of its objects: the key ID, or `KEY-ID/LABEL` under a further label.
    pub(super) id: String,
    pub(super) kind: Kind,
    /// The DER SubjectPublicKeyInfo.
    pub(super) spki: Vec<u8>,
    /// If not, it decrypts.
    signs: bool,
}

#[derive(Clone, Copy)]
pub(super) enum Kind {
    Rsa {
        /// The length of the modulus.
        bytes: usize,
    },
    Ec(Curve),
    Ed25519,
}

/// An object of the slot.
#[derive(Clone)]
pub(super) struct Object {
    pub(super) handle: u64,
    pub(super) attributes: Arc<[u8]>,
    pub(super) private_key: Option<Arc<Key>>,
}

/// Returns whether `label` has the form of an alias, a key ID or an ARN.
pub(super) fn is_name(label: &str) -> bool {
    let is_allowed = |byte: u8| byte.is_ascii_alphanumeric() || b"/_-:".contains(&byte);
    !label.is_empty() && label.bytes().all(is_allowed)
}

/// Returns the KeyId parameter for a label. An alias may lack its prefix.
pub(super) fn reference(label: &str) -> String {
    match label.parse::<KeyId>().is_ok() || label.contains(':') || label.starts_with(ALIAS_PREFIX) {
        true => label.to_owned(),
        false => format!("{ALIAS_PREFIX}{label}"),
    }
}

impl Key {
    /// Fetches the current version of a key. If it is missing, withheld or unsuitable, logs why and
    /// returns `None`.
    ///
    /// # Errors
    /// `CKR_DEVICE_ERROR` if the server cannot be called.
    pub(super) fn fetch(api: &Api, reference: &str, label: &str) -> Result<Option<Arc<Self>>> {
        let request = GetPublicKeyRequest {
            key_id: reference.into(),
            key_version: Version::CURRENT,
        };
        match api.call(Service::KMS, "GetPublicKey", Some(reference), &request) {
            Ok(response) => {
                let key = Self::new(response, label);
                if key.is_none() {
                    log::write(format_args!(
                        "cannot show the key {label}: the slot has only RSA, ECDSA and Ed25519 \
                         keys that sign or decrypt"
                    ));
                }
                Ok(key.map(Arc::new))
            }
            Err(failure) => {
                failure.report(format_args!("cannot show the key {label}"));
                match failure.is_about_resource() {
                    true => Ok(None),
                    false => Err(Rv(CKR_DEVICE_ERROR)),
                }
            }
        }
    }

    /// Returns a fetched key under a further label. Java pairs a key with its certificate by
    /// `CKA_ID`, and would show only one of the labels that share an ID.
    pub(super) fn with_further_label(&self, label: &str) -> Arc<Self> {
        Arc::new(Self {
            id: format!("{}/{label}", self.id),
            label: label.to_owned(),
            ..self.clone()
        })
    }

    /// Returns the private and the public key.
    pub(super) fn objects(self: &Arc<Self>) -> [Object; 2] {
        let mut private = self.attributes(class::PRIVATE_KEY);
        private.set_flag(cka::SIGN, self.signs);
        private.set_flag(cka::DECRYPT, !self.signs);
        private.set_flag(cka::SENSITIVE, true);
        // GetPublicKey does not tell whether a key was imported, so no history is claimed.
        for attribute in [
            cka::ALWAYS_AUTHENTICATE,
            cka::ALWAYS_SENSITIVE,
            cka::EXTRACTABLE,
            cka::NEVER_EXTRACTABLE,
            cka::SIGN_RECOVER,
            cka::UNWRAP,
            cka::WRAP_WITH_TRUSTED,
        ] {
            private.set_flag(attribute, false);
        }
        let mut public = self.attributes(class::PUBLIC_KEY);
        public.set_flag(cka::VERIFY, self.signs);
        public.set_flag(cka::ENCRYPT, !self.signs);
        for attribute in [cka::TRUSTED, cka::VERIFY_RECOVER, cka::WRAP] {
            public.set_flag(attribute, false);
        }
        let private = Object {
            private_key: Some(Arc::clone(self)),
            ..Object::new(private, &self.arn)
        };
        [private, Object::new(public, &self.arn)]
    }

    fn new(response: GetPublicKeyResponse, label: &str) -> Option<Self> {
        let spki = response.public_key?.0;
        let kind = match response.key_spec? {
            KeySpec::Rsa2048 | KeySpec::Rsa3072 | KeySpec::Rsa4096 => Kind::Rsa {
                bytes: rsa::public_numbers(&spki).ok()?.0.len(),
            },
            KeySpec::EccNistP256 => Kind::Ec(Curve::P256),
            KeySpec::EccNistP384 => Kind::Ec(Curve::P384),
            KeySpec::EccNistP521 => Kind::Ec(Curve::P521),
            KeySpec::EccSecgP256k1 => Kind::Ec(Curve::Secp256k1),
            KeySpec::EccNistEdwards25519 => Kind::Ed25519,
            _ => return None,
        };
        let arn = response.key_id?.as_str().to_owned();
        Some(Self {
            id: arn.rsplit('/').next()?.to_owned(),
            arn,
            version: response.key_version,
            label: label.to_owned(),
            kind,
            spki,
            signs: match response.key_usage? {
                KeyUsageType::SignVerify => true,
                KeyUsageType::EncryptDecrypt => false,
                _ => return None,
            },
        })
    }

    /// Returns the attributes that both halves have.
    fn attributes(&self, class: u64) -> AttributeSet {
        let mut set = AttributeSet::default();
        set.set_number(cka::CLASS, class);
        set.set(cka::ID, self.id.as_str());
        set.set(cka::LABEL, self.label.as_str());
        set.set(cka::PUBLIC_KEY_INFO, self.spki.as_slice());
        set.set_number(cka::KEY_GEN_MECHANISM, cka::UNAVAILABLE);
        set.set_flag(cka::DERIVE, false);
        set.set_flag(cka::LOCAL, false);
        set.set(cka::SUBJECT, []);
        let mut set_point = |parameters: &[u8]| {
            let point = der::subject_public_key(&self.spki).unwrap_or_default();
            set.set(cka::EC_PARAMS, parameters);
            set.set(cka::EC_POINT, der::element(der::OCTET_STRING, &[point]));
        };
        let key_type = match self.kind {
            Kind::Ec(curve) => {
                set_point(curve.parameters());
                key_type::EC
            }
            Kind::Ed25519 => {
                set_point(ED25519);
                key_type::EC_EDWARDS
            }
            Kind::Rsa { bytes } => {
                let (modulus, exponent) = rsa::public_numbers(&self.spki).unwrap_or_default();
                set.set(cka::MODULUS, modulus);
                set.set(cka::PUBLIC_EXPONENT, exponent);
                set.set_number(cka::MODULUS_BITS, 8 * bytes as u64);
                key_type::RSA
            }
        };
        set.set_number(cka::KEY_TYPE, key_type);
        let usage = if self.signs {
            uses::SIGN
        } else {
            uses::DECRYPT
        };
        let allowed = mechanism::TABLE
            .iter()
            .filter(|row| algorithms::uses(row) & usage != 0)
            .filter(|row| row.check_key_type(key_type).is_ok())
            .flat_map(|row| u64::from(row.number).to_be_bytes());
        set.set(cka::ALLOWED_MECHANISMS, Vec::from_iter(allowed));
        set
    }
}

impl Object {
    /// Makes a read-only token object of the key with this ARN. The handle is a digest, so in any
    /// process it selects this object or none.
    pub(super) fn new(mut set: AttributeSet, arn: &str) -> Self {
        set.set_flag(cka::TOKEN, true);
        set.set(cka::START_DATE, []);
        set.set(cka::END_DATE, []);
        for attribute in [
            cka::COPYABLE,
            cka::DESTROYABLE,
            cka::MODIFIABLE,
            cka::PRIVATE,
        ] {
            set.set_flag(attribute, false);
        }
        let attributes = set.encode();
        let digest = sha256(&[&attributes, arn.as_bytes()]);
        let number = digest.first_chunk().copied().map_or(0, u64::from_be_bytes);
        Self {
            // Above the invalid handle, and below those of the profile objects.
            handle: (number >> 3) + 1,
            attributes: attributes.into(),
            private_key: None,
        }
    }

    pub(super) fn matches(&self, template: Attributes<'_>) -> bool {
        let own = Attributes::from_encoded(&self.attributes);
        template
            .iter()
            .all(|(number, value)| match own.get(number) {
                Some(own) => own == value,
                None => own.default_of(self.handle, number).as_deref() == Some(value),
            })
    }
}
