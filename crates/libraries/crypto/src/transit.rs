//! One version of a symmetric key of Vault's transit engine, in the form in which KMS imports it.
//!
//! The form is itself the mark that a key may open Vault's ciphertexts, so nobody can give that mark
//! to another key. KMS derives its own keys from all of these bytes, and nothing here encrypts.

use aws_lc_rs::aead::{AES_256_GCM, Aad, CHACHA20_POLY1305, LessSafeKey, Nonce, UnboundKey};
use strongroom_base::Secret;

use crate::kdf::hkdf_sha256;
use crate::{Unauthentic, or_abort};

const PREFIX: &[u8] = b"strongroom transit key v1";

/// The cipher of a transit key.
#[derive(Clone, Copy)]
pub enum Cipher {
    /// `aes256-gcm96`.
    Aes256Gcm = 1,
    /// `chacha20-poly1305`.
    ChaCha20Poly1305 = 2,
}

/// The keys of one version.
pub struct Material<'m> {
    /// The cipher of its ciphertexts.
    pub cipher: Cipher,
    /// The key of its ciphertexts.
    pub encryption_key: &'m [u8; 32],
    /// The key of its HMACs.
    pub mac_key: &'m [u8; 32],
}

impl<'m> Material<'m> {
    /// Reads what [`Self::encode`] wrote. The 32 bytes of any other symmetric key give `None`.
    pub fn parse(bytes: &'m [u8]) -> Option<Self> {
        let (cipher, keys) = bytes.strip_prefix(PREFIX)?.split_first()?;
        let (encryption_key, mac_key) = keys.split_first_chunk()?;
        Some(Self {
            cipher: match cipher {
                1 => Cipher::Aes256Gcm,
                2 => Cipher::ChaCha20Poly1305,
                _ => return None,
            },
            encryption_key,
            mac_key: mac_key.try_into().ok()?,
        })
    }

    /// Returns the key material for ImportKeyMaterial.
    pub fn encode(&self) -> Secret<Vec<u8>> {
        let parts: [&[u8]; 4] = [
            PREFIX,
            &[self.cipher as u8],
            self.encryption_key,
            self.mac_key,
        ];
        Secret::new(parts.concat())
    }

    /// Decrypts `nonce ‖ ciphertext ‖ tag`. The `context` is empty unless the key is derived.
    ///
    /// # Errors
    /// [`Unauthentic`] if Vault did not make it with this key, context and associated data.
    pub fn open(
        &self,
        context: &[u8],
        associated_data: &[u8],
        ciphertext: &[u8],
    ) -> Result<Secret<Vec<u8>>, Unauthentic> {
        let (nonce, sealed) = ciphertext.split_first_chunk::<12>().ok_or(Unauthentic)?;
        let derived =
            (!context.is_empty()).then(|| hkdf_sha256(&[], self.encryption_key, &[context]));
        let key = derived.as_ref().map_or(self.encryption_key, Secret::expose);
        let algorithm = match self.cipher {
            Cipher::Aes256Gcm => &AES_256_GCM,
            Cipher::ChaCha20Poly1305 => &CHACHA20_POLY1305,
        };
        let mut buffer = Secret::new(sealed.to_vec());
        let length = LessSafeKey::new(or_abort(UnboundKey::new(algorithm, key)))
            .open_in_place(
                Nonce::assume_unique_for_key(*nonce),
                Aad::from(associated_data),
                buffer.expose_mut(),
            )
            .map_err(|_| Unauthentic)?
            .len();
        buffer.expose_mut().truncate(length);
        Ok(buffer)
    }
}

#[cfg(test)]
mod tests;
