//! The RSA public key with which a user approves quorum tokens and, optionally, logs in.

use strongroom_crypto::hash::Hash;
use strongroom_crypto::rsa::{PublicKey, Signature, public_numbers};
use strongroom_key_protocol::error::ErrorCode;
use strongroom_key_protocol::wire::{Field, Malformed, Reader};

/// The only supported key size.
const BITS: usize = 2048;

/// A user's registered public key.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct MfaKey {
    /// A DER SubjectPublicKeyInfo.
    public: Vec<u8>,
    /// Whether logging in requires a signature.
    pub(crate) is_for_login: bool,
}

impl MfaKey {
    /// Imports `public` after verifying proof of possession: a signature over `digest`.
    ///
    /// # Errors
    /// [`ErrorCode::PublicKeyInvalid`] if it is not a 2,048-bit RSA key, and the errors of
    /// [`Self::verify`].
    pub(crate) fn register(
        public: &[u8],
        is_for_login: bool,
        digest: &[u8; 32],
        signature: &[u8],
    ) -> Result<Self, ErrorCode> {
        let mfa_key = Self {
            public: read(public)?.to_spki(),
            is_for_login,
        };
        mfa_key.verify(digest, signature)?;
        Ok(mfa_key)
    }

    /// Verifies a PKCS #1 v1.5 signature over a SHA-256 digest.
    ///
    /// # Errors
    /// [`ErrorCode::SignatureInvalid`] if it does not match.
    pub(crate) fn verify(&self, digest: &[u8; 32], signature: &[u8]) -> Result<(), ErrorCode> {
        let padding = Signature::Pkcs1(Some(Hash::Sha256));
        let verified = read(&self.public)?.verify(padding, digest, signature);
        verified.map_err(|_| ErrorCode::SignatureInvalid)
    }
}

fn read(spki: &[u8]) -> Result<PublicKey, ErrorCode> {
    let key = public_numbers(spki)
        .and_then(|(modulus, exponent)| PublicKey::from_numbers(modulus, exponent));
    match key {
        Ok(key) if key.bits() == BITS => Ok(key),
        _ => Err(ErrorCode::PublicKeyInvalid),
    }
}

impl Field<'_> for MfaKey {
    fn read(reader: &mut Reader<'_>) -> Result<Self, Malformed> {
        Ok(Self {
            public: reader.field()?,
            is_for_login: reader.field()?,
        })
    }

    fn write(&self, out: &mut Vec<u8>) {
        self.public.write(out);
        self.is_for_login.write(out);
    }
}
