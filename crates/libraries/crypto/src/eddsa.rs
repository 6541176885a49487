//! Ed25519, Ed25519ctx and Ed25519ph (RFC 8032 §5.1), selected by a signature's parameters.

use crate::Unauthentic;
use crate::ffi::eddsa as ffi;
use crate::signature::{self, Ed25519KeyPair, Input, InputRejected, Scheme};

/// Selects the variant, also of Ed448. The default is pure EdDSA without a context.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Variant<'c> {
    /// Whether the message is hashed with SHA-512 first.
    pub is_prehashed: bool,
    /// The context, at most 255 bytes.
    pub context: &'c [u8],
}

impl Variant<'_> {
    /// Signs `message`.
    ///
    /// # Errors
    /// [`InputRejected`] if the context is too long.
    pub fn sign(self, pair: &Ed25519KeyPair, message: &[u8]) -> Result<[u8; 64], InputRejected> {
        let functions = match (self.is_prehashed, self.context) {
            (false, []) => return Ok(pair.sign(message)),
            (true, []) => return Ok(pair.sign_prehashed(message)),
            (false, _) => ffi::ED25519_CTX,
            (true, _) => ffi::ED25519_PH,
        };
        functions
            .sign(pair.to_seed().expose(), self.context, message)
            .ok_or(InputRejected)
    }

    /// Verifies a signature over `message`.
    ///
    /// # Errors
    /// [`Unauthentic`] if it is invalid.
    pub fn verify(
        self,
        public: &[u8; 32],
        message: &[u8],
        signature: &[u8],
    ) -> Result<(), Unauthentic> {
        let (scheme, functions) = match self.is_prehashed {
            true => (Scheme::Ed25519Ph, ffi::ED25519_PH),
            false => (Scheme::Ed25519, ffi::ED25519_CTX),
        };
        if self.context.is_empty() {
            let spki = signature::ed25519_spki(public);
            return signature::verify(scheme, &spki, Input::Message(message), signature);
        }
        let signature = signature.try_into().map_err(|_| Unauthentic)?;
        functions.verify(public, self.context, message, signature)
    }
}
