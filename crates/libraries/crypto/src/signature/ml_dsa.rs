//! ML-DSA key pairs (FIPS 204), which sign hedged: with fresh randomness (§3.4).

use strongroom_base::{Random, Secret};

use super::{Input, InputRejected};
use crate::ffi::digest::{Shake256, shake256};
use crate::ffi::pkey::{Mode, PKey};
use crate::hash::Hash;
use crate::random::BackendRandom;
use crate::{Unauthentic, der, or_abort};

/// The length of the seed ξ in bytes.
pub const ML_DSA_SEED_BYTES: usize = 32;
/// The length of the message representative μ in bytes.
pub const ML_DSA_MU_BYTES: usize = 64;

/// The greatest length of a context in bytes.
pub const ML_DSA_CONTEXT_BYTES_MAX: usize = 255;

/// A parameter set (FIPS 204 §4).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum MlDsaLevel {
    /// ML-DSA-44.
    MlDsa44,
    /// ML-DSA-65.
    MlDsa65,
    /// ML-DSA-87.
    MlDsa87,
}

impl MlDsaLevel {
    /// Every parameter set.
    pub const ALL: [Self; 3] = [Self::MlDsa44, Self::MlDsa65, Self::MlDsa87];

    /// The length of a signature in bytes.
    pub fn signature_bytes(self) -> usize {
        match self {
            Self::MlDsa44 => 2420,
            Self::MlDsa65 => 3309,
            Self::MlDsa87 => 4627,
        }
    }

    /// The length of an encoded public key in bytes.
    fn public_bytes(self) -> usize {
        match self {
            Self::MlDsa44 => 1312,
            Self::MlDsa65 => 1952,
            Self::MlDsa87 => 2592,
        }
    }
}

/// What is signed together with a context.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Content<'a> {
    /// A message.
    Message(&'a [u8]),
    /// The digest of a message with this hash: HashML-DSA.
    Digest(Hash, &'a [u8]),
}

/// The representative μ of `content` with a context, under an encoded public key (FIPS 204 §5.2, §5.4 and §6.2).
///
/// # Errors
/// [`InputRejected`] for a context that is too long, a digest of another length, and SHA-1.
pub fn ml_dsa_mu(
    public: &[u8],
    context: &[u8],
    content: Content<'_>,
) -> Result<[u8; ML_DSA_MU_BYTES], InputRejected> {
    let length = u8::try_from(context.len()).map_err(|_| InputRejected)?;
    let (domain, hash, data) = match content {
        Content::Message(message) => (0, Vec::new(), message),
        Content::Digest(hash, digest) if digest.len() == hash.bytes() => {
            (1, identifier(hash)?.to_vec(), digest)
        }
        Content::Digest(..) => return Err(InputRejected),
    };
    let (key, start) = (or_abort(shake256(&[public])), [domain, length]);
    Ok(or_abort(shake256(&[&key, &start, context, &hash, data])))
}

/// Computes [`ml_dsa_mu`] for a message of any length, with an empty context.
pub struct MlDsaHasher(Shake256);

impl MlDsaHasher {
    /// Begins a message for an encoded public key.
    pub fn new(public: &[u8]) -> Self {
        let key = or_abort(shake256(&[public]));
        Self(or_abort(Shake256::new(&[&key, &[0, 0]])))
    }

    /// Appends `data` to the message.
    pub fn update(&mut self, data: &[u8]) {
        self.0.update(data);
    }

    /// Returns μ.
    pub fn finish(self) -> [u8; ML_DSA_MU_BYTES] {
        or_abort(self.0.finish())
    }
}

/// The DER OBJECT IDENTIFIER of a hash.
fn identifier(hash: Hash) -> Result<[u8; 11], InputRejected> {
    let last = match hash {
        Hash::Sha1 => return Err(InputRejected),
        Hash::Sha256 => 1,
        Hash::Sha384 => 2,
        Hash::Sha512 => 3,
        Hash::Sha224 => 4,
        Hash::Sha3_224 => 7,
        Hash::Sha3_256 => 8,
        Hash::Sha3_384 => 9,
        Hash::Sha3_512 => 10,
    };
    // 2.16.840.1.101.3.4.2.
    Ok([6, 9, 0x60, 0x86, 0x48, 1, 0x65, 3, 4, 2, last])
}

/// The DER SubjectPublicKeyInfo (RFC 9881 §4) of an encoded public key (FIPS 204 algorithm 22).
pub fn ml_dsa_spki(level: MlDsaLevel, public: &[u8]) -> Vec<u8> {
    der::sequence(&[&algorithm_identifier(level), &der::bit_string(public)])
}

fn algorithm_identifier(level: MlDsaLevel) -> [u8; 13] {
    // 2.16.840.1.101.3.4.3.17, .18 and .19, without parameters.
    let last = match level {
        MlDsaLevel::MlDsa44 => 17,
        MlDsaLevel::MlDsa65 => 18,
        MlDsaLevel::MlDsa87 => 19,
    };
    [0x30, 11, 6, 9, 0x60, 0x86, 0x48, 1, 0x65, 3, 4, 3, last]
}

/// An ML-DSA key pair.
pub struct MlDsaKeyPair {
    key: PKey,
    level: MlDsaLevel,
}

impl MlDsaKeyPair {
    /// A fresh key pair.
    pub fn generate(level: MlDsaLevel) -> Self {
        let mut seed = Secret::zeroed();
        BackendRandom.fill(seed.expose_mut());
        Self::from_seed(level, seed.expose())
    }

    /// The key pair of this seed (FIPS 204 §6.1, ξ).
    pub fn from_seed(level: MlDsaLevel, seed: &[u8; ML_DSA_SEED_BYTES]) -> Self {
        let key = or_abort(PKey::ml_dsa(level, seed));
        Self { key, level }
    }

    /// The seed of the key pair, to be given to [`Self::from_seed`].
    pub fn to_seed(&self) -> Secret<[u8; ML_DSA_SEED_BYTES]> {
        or_abort(self.key.seed())
    }

    /// Returns the key pair as an unencrypted DER PrivateKeyInfo in seed format (RFC 9881 §6).
    pub fn to_pkcs8(&self) -> Secret<Vec<u8>> {
        // SEQUENCE { version 0, algorithm, OCTET STRING { [0] seed } }
        let (algorithm, seed) = (algorithm_identifier(self.level), self.to_seed());
        let parts: [&[u8]; 4] = [
            &[0x30, 52, 2, 1, 0],
            &algorithm,
            &[4, 34, 0x80, 32],
            seed.expose(),
        ];
        Secret::new(parts.concat())
    }

    /// The public key as a DER SubjectPublicKeyInfo (RFC 9881 §4).
    pub fn public_spki(&self) -> Vec<u8> {
        or_abort(self.key.to_spki())
    }

    /// The parameter set.
    pub fn level(&self) -> MlDsaLevel {
        self.level
    }

    /// A signature over `content` with a context (FIPS 204 §5.2 and §5.4).
    ///
    /// # Errors
    /// As of [`ml_dsa_mu`].
    pub fn sign_with(
        &self,
        context: &[u8],
        content: Content<'_>,
    ) -> Result<Vec<u8>, InputRejected> {
        let spki = self.public_spki();
        // The encoded key is the end of it.
        let start = spki.len().saturating_sub(self.level.public_bytes());
        let public = spki.get(start..).unwrap_or_default();
        Ok(self.sign_mu(&ml_dsa_mu(public, context, content)?))
    }

    /// A signature over `message` with an empty context (FIPS 204 §5.2).
    pub fn sign(&self, message: &[u8]) -> Vec<u8> {
        or_abort(self.key.sign_message(Mode::Plain, message))
    }

    /// A signature over the message with the representative `mu`, which contains the context and the
    /// public key's hash (FIPS 204 §6.2); that they belong to it goes unchecked.
    pub fn sign_mu(&self, mu: &[u8; ML_DSA_MU_BYTES]) -> Vec<u8> {
        or_abort(self.key.sign_digest(Mode::Plain, mu))
    }

    /// Verifies `signature` over `message` under the public key of this pair (FIPS 204 §5.3).
    ///
    /// # Errors
    /// [`Unauthentic`] when it is not valid.
    pub fn verify(&self, message: &[u8], signature: &[u8]) -> Result<(), Unauthentic> {
        verify(&self.key, Input::Message(message), signature)
    }

    /// Verifies `signature` over the message with the representative `mu`; see [`Self::sign_mu`].
    ///
    /// # Errors
    /// [`Unauthentic`] when it is not valid.
    pub fn verify_mu(
        &self,
        mu: &[u8; ML_DSA_MU_BYTES],
        signature: &[u8],
    ) -> Result<(), Unauthentic> {
        verify(&self.key, Input::Digest(mu), signature)
    }
}

pub(super) fn verify(key: &PKey, input: Input<'_>, signature: &[u8]) -> Result<(), Unauthentic> {
    Ok(match input {
        Input::Message(message) => key.verify_message(Mode::Plain, message, signature),
        Input::Digest(mu) => key.verify_digest(Mode::Plain, mu, signature),
    }?)
}
