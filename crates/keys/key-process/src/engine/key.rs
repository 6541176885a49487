//! A key that is ready for use: its decrypted material, parsed once. The commands check the key's
//! state and usage.

use strongroom_base::Secret;
use strongroom_crypto::hmac::HmacKey;
use strongroom_crypto::ml_kem::MlKemKeyPair;
use strongroom_crypto::one_time_codes::OneTimeCodes;
use strongroom_crypto::rsa_encryption::RsaDecryptingKey;
use strongroom_crypto::signature::{
    EcKeyPair, Ed25519KeyPair, KeyRejected, MlDsaKeyPair, RsaKeyPair,
};
use strongroom_crypto::sm2::Sm2KeyPair;
use strongroom_key_protocol::Code;
use strongroom_key_protocol::key::{Attributes, State, Usage};

use super::cipher::MessageKey;
use super::kind::Kind;
use crate::keys::cache::{PLACE_BYTES, Weigh};

/// An unwrapped key.
pub(super) struct Key {
    pub(super) state: State,
    pub(super) usage: Usage,
    pub(super) form: Form,
}

/// The parsed key, by algorithm. RSA has two variants, because the crypto library has separate
/// types for signing and decryption, and a key has only one usage.
pub(super) enum Form {
    Symmetric(MessageKey),
    SigningSecret(Secret<Vec<u8>>),
    Codes(OneTimeCodes),
    Hmac(HmacKey),
    RsaSigning(RsaKeyPair),
    RsaDecrypting(RsaDecryptingKey),
    Ec(EcKeyPair),
    // Boxed, because the pair holds its numbers inline, and moving it would leave copies of the
    // private key behind.
    Sm2(Box<Sm2KeyPair>),
    Ed25519(Ed25519KeyPair),
    MlDsa(MlDsaKeyPair),
    MlKem(MlKemKeyPair),
}

impl Key {
    /// Parses unwrapped material. Material that is invalid for its spec fails with `TokenRefused`,
    /// like a key that does not decrypt.
    pub(super) fn load(
        attributes: &Attributes<'_>,
        material: &Secret<Vec<u8>>,
    ) -> Result<Self, Code> {
        Ok(Self {
            state: attributes.state,
            usage: attributes.usage,
            form: Form::load(attributes, material.expose()).map_err(|_| Code::TokenRefused)?,
        })
    }

    /// The public half, as DER SubjectPublicKeyInfo.
    pub(super) fn public_key(&self) -> Option<Vec<u8>> {
        match &self.form {
            Form::RsaSigning(pair) => Some(pair.public_spki()),
            Form::RsaDecrypting(pair) => Some(pair.public_spki()),
            Form::Ec(pair) => Some(pair.public_spki()),
            Form::Sm2(pair) => Some(pair.public_spki()),
            Form::Ed25519(pair) => Some(pair.public_spki()),
            Form::MlDsa(pair) => Some(pair.public_spki()),
            Form::MlKem(pair) => Some(pair.public_spki()),
            Form::Symmetric(_) | Form::SigningSecret(_) | Form::Codes(_) | Form::Hmac(_) => None,
        }
    }

    /// Returns the symmetric encryption key, or fails if this is another kind of key.
    pub(super) fn symmetric(&self) -> Result<&MessageKey, Code> {
        match &self.form {
            Form::Symmetric(key) => Ok(key),
            _ => Err(Code::UsageRefused),
        }
    }
}

impl Weigh for Key {
    /// Returns an estimate of the key's memory. The figures were measured with `tests/cache.rs`,
    /// and include a small margin.
    fn bytes(&self) -> usize {
        match &self.form {
            Form::Symmetric(_) | Form::SigningSecret(_) => PLACE_BYTES,
            Form::Ec(_) | Form::Sm2(_) | Form::Ed25519(_) => 1 << 10,
            Form::Hmac(_) | Form::Codes(_) => 1600,
            // 28 bytes for each byte of the modulus cover the private key's numbers, and the
            // library's Montgomery and blinding state.
            Form::RsaSigning(pair) => pair.size().bytes() * 28,
            Form::RsaDecrypting(pair) => pair.size().bytes() * 28,
            // The expanded keys of FIPS 204 table 2 and FIPS 203 table 3, public and private.
            Form::MlKem(_) => 7 << 10,
            Form::MlDsa(_) => 13 << 10,
        }
    }
}

impl Form {
    fn load(attributes: &Attributes<'_>, bytes: &[u8]) -> Result<Self, KeyRejected> {
        Ok(match Kind::of(attributes.spec) {
            Kind::Symmetric => Self::Symmetric(MessageKey::new(bytes, attributes.identity)),
            Kind::SigningSecret => Self::SigningSecret(bytes.to_vec().into()),
            Kind::CodeSeed => Self::Codes(OneTimeCodes::new(bytes)),
            Kind::Hmac(hash) => Self::Hmac(HmacKey::new(hash, bytes)),
            Kind::Rsa(_) if signs(attributes.usage) => {
                Self::RsaSigning(RsaKeyPair::from_pkcs8(bytes)?)
            }
            Kind::Rsa(_) => Self::RsaDecrypting(RsaDecryptingKey::from_pkcs8(bytes)?),
            Kind::Ec(_) => Self::Ec(EcKeyPair::from_pkcs8(bytes)?),
            Kind::Sm2 => Self::Sm2(Box::new(Sm2KeyPair::from_pkcs8(bytes)?)),
            Kind::Ed25519 => Self::Ed25519(Ed25519KeyPair::from_pkcs8(bytes)?),
            Kind::MlDsa(level) => Self::MlDsa(MlDsaKeyPair::from_seed(level, seed(bytes)?)),
            Kind::MlKem(size) => Self::MlKem(MlKemKeyPair::from_seed(size, seed(bytes)?)),
        })
    }
}

fn signs(usage: Usage) -> bool {
    matches!(usage, Usage::SignVerify | Usage::SignAudit)
}

fn seed<const N: usize>(bytes: &[u8]) -> Result<&[u8; N], KeyRejected> {
    bytes.try_into().map_err(|_| KeyRejected)
}
