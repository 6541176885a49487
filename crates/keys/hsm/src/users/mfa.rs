//! The RSA public key with which a user approves commands and, optionally, logs in.

use strongroom_approval::PublicKey;
use strongroom_key_protocol::error::ErrorCode;
use strongroom_key_protocol::wire::{Field, Malformed, Reader};

/// A user's registered public key.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct MfaKey {
    pub(crate) public: PublicKey,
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
            public: PublicKey::from_spki(public).map_err(|_| ErrorCode::PublicKeyInvalid)?,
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
        let verified = self.public.verify_digest(digest, signature);
        verified.map_err(|_| ErrorCode::SignatureInvalid)
    }
}

impl Field<'_> for MfaKey {
    fn read(reader: &mut Reader<'_>) -> Result<Self, Malformed> {
        Ok(Self {
            public: PublicKey::from_spki(reader.field()?).map_err(|_| Malformed)?,
            is_for_login: reader.field()?,
        })
    }

    fn write(&self, out: &mut Vec<u8>) {
        self.public.spki().write(out);
        self.is_for_login.write(out);
    }
}
