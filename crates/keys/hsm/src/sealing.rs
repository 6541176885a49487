//! Authenticated encryption under a cluster key. Each sealed value has a random salt that derives a
//! single-use key, so the nonce can be constant and the salt identifies the value.

use strongroom_base::{Random, Secret};
use strongroom_crypto::hmac::HmacSha256;
use strongroom_crypto::{Unauthentic, aead, kdf};
use strongroom_key_protocol::key::SALT_LENGTH;

/// The format that this version writes and reads.
const FORMAT: u8 = 1;
const NONCE: [u8; aead::NONCE_BYTES] = [0; aead::NONCE_BYTES];
const LABEL: &[u8] = b"strongroom hsm box v1";

/// The length of the format and salt that start a sealed value.
pub(crate) const IDENTITY_LENGTH: usize = 1 + SALT_LENGTH;

/// A key that seals and opens values.
pub(crate) struct SealingKey(HmacSha256);

impl SealingKey {
    pub(crate) fn new(key: &Secret<[u8; 32]>) -> Self {
        Self(HmacSha256::new(key.expose()))
    }

    /// Seals `plaintext` with the additional data `aad`, as format ‖ salt ‖ AES-256-GCM output.
    pub(crate) fn seal(&self, random: &dyn Random, aad: &[u8], plaintext: &[u8]) -> Vec<u8> {
        let mut salt = [0; SALT_LENGTH];
        random.fill(&mut salt);
        let mut sealed = Vec::with_capacity(IDENTITY_LENGTH + plaintext.len() + aead::TAG_BYTES);
        sealed.push(FORMAT);
        sealed.extend_from_slice(&salt);
        let key = self.derive_key(&salt);
        aead::seal(key.expose(), &NONCE, aad, plaintext, &mut sealed);
        sealed
    }

    /// Opens a sealed value.
    ///
    /// # Errors
    /// [`Unauthentic`] if it was altered, or sealed with another key or other additional data.
    pub(crate) fn open(&self, aad: &[u8], sealed: &[u8]) -> Result<Secret<Vec<u8>>, Unauthentic> {
        let (salt, content) = split(sealed).ok_or(Unauthentic)?;
        aead::open(self.derive_key(salt).expose(), &NONCE, aad, content)
    }

    fn derive_key(&self, salt: &[u8; SALT_LENGTH]) -> Secret<[u8; 32]> {
        kdf::derive_key(&self.0, LABEL, &[salt])
    }
}

/// Splits a sealed value into its salt and ciphertext.
pub(crate) fn split(sealed: &[u8]) -> Option<(&[u8; SALT_LENGTH], &[u8])> {
    sealed.strip_prefix(&[FORMAT])?.split_first_chunk()
}
