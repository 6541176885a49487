//! Boxes under keys of the cluster. Each has a salt, which gives a key of its own that is used once: so the nonce need not
//! vary, and salt and format stand for one content.

use strongroom_base::{Random, Secret};
use strongroom_crypto::hmac::HmacSha256;
use strongroom_crypto::{Unauthentic, aead, kdf};
use strongroom_hsm_api::key::SALT_LENGTH;

/// The format that this version writes and reads.
const FORMAT: u8 = 1;
const NONCE: [u8; aead::NONCE_BYTES] = [0; aead::NONCE_BYTES];
const LABEL: &[u8] = b"strongroom hsm box v1";

/// What a box begins with: format and salt.
pub(crate) const IDENTITY_LENGTH: usize = 1 + SALT_LENGTH;

/// A key that boxes are sealed with.
pub(crate) struct SealingKey(HmacSha256);

impl SealingKey {
    /// The key with these bytes.
    pub(crate) fn new(key: &Secret<[u8; 32]>) -> Self {
        Self(HmacSha256::new(key.expose()))
    }

    /// A box of `plaintext`, bound to `bound`: format ‖ salt ‖ AES-256-GCM.
    pub(crate) fn seal(&self, random: &dyn Random, bound: &[u8], plaintext: &[u8]) -> Vec<u8> {
        let mut salt = [0; SALT_LENGTH];
        random.fill(&mut salt);
        let mut sealed = Vec::with_capacity(IDENTITY_LENGTH + plaintext.len() + aead::TAG_BYTES);
        sealed.push(FORMAT);
        sealed.extend_from_slice(&salt);
        let key = self.key_of(&salt);
        aead::seal(key.expose(), &NONCE, bound, plaintext, &mut sealed);
        sealed
    }

    /// The content of a box.
    ///
    /// # Errors
    /// [`Unauthentic`] when it was not sealed with this key, or is bound to something else.
    pub(crate) fn open(&self, bound: &[u8], sealed: &[u8]) -> Result<Secret<Vec<u8>>, Unauthentic> {
        let (salt, content) = split(sealed).ok_or(Unauthentic)?;
        aead::open(self.key_of(salt).expose(), &NONCE, bound, content)
    }

    fn key_of(&self, salt: &[u8; SALT_LENGTH]) -> Secret<[u8; 32]> {
        let mut key = Secret::zeroed();
        kdf::kbkdf(&self.0, LABEL, &[salt], key.expose_mut());
        key
    }
}

/// The salt of a box, and what it holds.
pub(crate) fn split(sealed: &[u8]) -> Option<(&[u8; SALT_LENGTH], &[u8])> {
    sealed.strip_prefix(&[FORMAT])?.split_first_chunk()
}
