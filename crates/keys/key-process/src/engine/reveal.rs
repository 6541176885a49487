//! Reveals the keys of an open engine, for the tests that search memory and disks for them. It is
//! compiled only in debug builds, and no command reaches it: a test can reveal only the keys of an
//! engine in its own process.

use strongroom_base::Secret;
use strongroom_key_protocol::Code;

use super::{KeyEngine, Outcome, cipher, token};

/// The keys of a domain.
pub struct DomainKeys {
    /// The root key.
    pub root: Secret<[u8; 32]>,
    /// The key that encrypts the ring of domain keys in the present version of `hsm.seal`.
    pub ring: Secret<[u8; 32]>,
    /// The domain keys of all epochs, oldest first.
    pub epochs: Vec<Secret<[u8; 32]>>,
}

/// The keys that belong to one token: a key in the encrypted form that the service stores.
pub struct TokenKeys {
    /// The key material: raw bytes, a text, a seed, or PKCS#8.
    pub material: Secret<Vec<u8>>,
    /// The key that wraps the material in this token.
    pub wrapping: Secret<[u8; 32]>,
}

impl KeyEngine {
    /// The keys of the open domain.
    ///
    /// # Errors
    /// [`Code::Sealed`] if no domain is open.
    pub fn danger_reveal_domain(&self) -> Result<DomainKeys, Code> {
        let opened = self.unsealed()?;
        let domain = &opened.domain;
        let ring = match &self.control().seal {
            Some(seal) => seal.danger_ring_key(domain),
            None => return Err(Code::Sealed),
        };
        Ok(DomainKeys {
            root: Secret::new(*domain.root().expose()),
            ring,
            epochs: domain
                .danger_keys()
                .map(|key| Secret::new(*key.expose()))
                .collect(),
        })
    }

    /// Returns the key-encryption key that is derived from the bytes of `key_file`.
    ///
    /// # Errors
    /// [`Code::Sealed`] when there is no seal.
    pub fn danger_reveal_key_encryption_key(
        &self,
        key_file: &[u8],
    ) -> Result<Secret<[u8; 32]>, Code> {
        let control = self.control();
        let seal = control.seal.as_ref().ok_or(Code::Sealed)?;
        seal.danger_key_encryption_key(key_file)
    }

    /// Returns the material of `token`, and the key that wraps it.
    ///
    /// # Errors
    /// [`Code::Sealed`] if no domain is open, and [`Code::TokenRefused`] if the token does not
    /// decrypt.
    pub fn danger_reveal_token(&self, token: &[u8]) -> Result<TokenKeys, Code> {
        let opened = self.unsealed()?;
        let (_, material) = token::unwrap(&opened.domain, token)?;
        let wrapping = token::danger_wrapping_key(&opened.domain, token);
        Ok(TokenKeys {
            material,
            wrapping: wrapping.ok_or(Code::TokenRefused)?,
        })
    }

    /// The key that encrypts the message in `ciphertext`, made under the symmetric key of `token`.
    ///
    /// # Errors
    /// The errors of [`Self::danger_reveal_token`], [`Code::UsageRefused`] if the key is not
    /// symmetric, and [`Code::CiphertextRefused`] if `ciphertext` has no valid header.
    pub fn danger_reveal_message_key(
        &self,
        token: &[u8],
        ciphertext: &[u8],
    ) -> Outcome<Secret<[u8; 32]>> {
        let key = Self::key_under(&*self.unsealed()?, token)?;
        let message_key = key.symmetric()?;
        cipher::danger_message_key(message_key, ciphertext).ok_or(Code::CiphertextRefused)
    }
}
