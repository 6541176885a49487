//! The keys of approvers: RSA with SHA-256, which AWS CloudHSM prescribes for the keys of its
//! quorums.

use std::fmt;

use strongroom_base::hex;
use strongroom_crypto::digest::sha256;
use strongroom_crypto::hash::Hash;
use strongroom_crypto::rsa::{self, PrivateKey};
use strongroom_crypto::{InvalidPublicKey, Unauthentic};

use crate::Request;

/// The only supported key size.
pub const KEY_BITS: usize = 2048;
/// The padding of AWS's tokens, whose approvers may sign a digest without knowing its source.
const TOKEN_PADDING: rsa::Signature = rsa::Signature::Pkcs1(Some(Hash::Sha256));
/// The padding of requests. It differs, so that no signature of a token approves a request.
const REQUEST_PADDING: rsa::Signature = rsa::Signature::Pss {
    hash: Hash::Sha256,
    mask: Hash::Sha256,
    salt: 32,
};

/// The SHA-256 of a public key's SubjectPublicKeyInfo. It is displayed in hexadecimal.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Fingerprint(pub [u8; 32]);

impl fmt::Display for Fingerprint {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(&hex::encode(&self.0))
    }
}

/// An approver's public key.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PublicKey {
    /// The canonical encoding, so that a key has only one fingerprint.
    spki: Vec<u8>,
}

impl PublicKey {
    /// Reads a DER SubjectPublicKeyInfo.
    ///
    /// # Errors
    /// [`InvalidPublicKey`] unless it is an RSA key of [`KEY_BITS`] bits.
    pub fn from_spki(spki: &[u8]) -> Result<Self, InvalidPublicKey> {
        let spki = read(spki)?.to_spki();
        Ok(Self { spki })
    }

    /// Returns the DER SubjectPublicKeyInfo.
    pub fn spki(&self) -> &[u8] {
        &self.spki
    }

    /// Returns the fingerprint, by which a [`Signature`] names its key.
    pub fn fingerprint(&self) -> Fingerprint {
        Fingerprint(sha256(&[&self.spki]))
    }

    /// Verifies that this key has signed the text of `request`.
    ///
    /// # Errors
    /// [`Unauthentic`] if it has not.
    pub fn verify(&self, request: &Request, signature: &Signature) -> Result<(), Unauthentic> {
        self.verify_text(request.text(), &signature.value)
    }

    /// Verifies a signature over the stored text of a request.
    ///
    /// # Errors
    /// [`Unauthentic`] if it does not match.
    pub fn verify_text(&self, text: &str, signature: &[u8]) -> Result<(), Unauthentic> {
        let key = read(&self.spki).map_err(|_| Unauthentic)?;
        key.verify(REQUEST_PADDING, &sha256(&[text.as_bytes()]), signature)
    }

    /// Verifies a signature over the SHA-256 digest of a token, or over a challenge.
    ///
    /// # Errors
    /// [`Unauthentic`] if it does not match.
    pub fn verify_digest(&self, digest: &[u8; 32], signature: &[u8]) -> Result<(), Unauthentic> {
        let key = read(&self.spki).map_err(|_| Unauthentic)?;
        key.verify(TOKEN_PADDING, digest, signature)
    }
}

/// One approver's signature over a request.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Signature {
    /// The key that claims to have signed.
    pub key: Fingerprint,
    /// The RSA signature.
    pub value: Vec<u8>,
}

impl Signature {
    /// Signs the text of `request`.
    ///
    /// # Errors
    /// The same as [`sign_digest`].
    pub fn new(key: &PrivateKey, request: &Request) -> Result<Self, InvalidPublicKey> {
        Ok(Self {
            key: PublicKey::from_spki(&key.public_spki())?.fingerprint(),
            value: sign(key, REQUEST_PADDING, &request.digest())?,
        })
    }
}

/// Signs the SHA-256 digest of a token. The caller must have computed it, or it could be that of any token.
///
/// # Errors
/// [`InvalidPublicKey`] unless the key has [`KEY_BITS`] bits.
pub fn sign_digest(key: &PrivateKey, digest: &[u8; 32]) -> Result<Vec<u8>, InvalidPublicKey> {
    sign(key, TOKEN_PADDING, digest)
}

fn sign(
    key: &PrivateKey,
    padding: rsa::Signature,
    digest: &[u8; 32],
) -> Result<Vec<u8>, InvalidPublicKey> {
    if key.bits() != KEY_BITS {
        return Err(InvalidPublicKey);
    }
    key.sign(padding, digest).map_err(|_| InvalidPublicKey)
}

fn read(spki: &[u8]) -> Result<rsa::PublicKey, InvalidPublicKey> {
    let (modulus, exponent) = rsa::public_numbers(spki)?;
    let key = rsa::PublicKey::from_numbers(modulus, exponent)?;
    (key.bits() == KEY_BITS)
        .then_some(key)
        .ok_or(InvalidPublicKey)
}
