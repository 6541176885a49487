//! The key that a user signs with: to approve things, and perhaps to log in. The HSM has its public half.

use strongroom_crypto::hash::Hash;
use strongroom_crypto::rsa::{PublicKey, Signature, public_numbers};
use strongroom_hsm_api::error::ErrorCode;
use strongroom_hsm_api::wire::{Field, Malformed, Reader};

/// The only size there is.
const BITS: usize = 2048;

/// A user's key for signatures.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Factor {
    /// A DER SubjectPublicKeyInfo.
    public: Vec<u8>,
    /// Whether the user must sign when it logs in.
    pub(crate) is_for_login: bool,
}

impl Factor {
    /// The key in `public`, whose owner signed `digest`.
    ///
    /// # Errors
    /// [`ErrorCode::PublicKeyInvalid`] when it is no RSA key of 2,048 bits, and those of [`Factor::verify`].
    pub(crate) fn proven(
        public: &[u8],
        is_for_login: bool,
        digest: &[u8; 32],
        signature: &[u8],
    ) -> Result<Self, ErrorCode> {
        let factor = Self {
            public: read(public)?.to_spki(),
            is_for_login,
        };
        factor.verify(digest, signature)?;
        Ok(factor)
    }

    /// Whether `signature` was made over `digest` with this key.
    ///
    /// # Errors
    /// [`ErrorCode::SignatureInvalid`] when not.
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

impl Field<'_> for Factor {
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
