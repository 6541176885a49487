//! X25519 key agreement (RFC 7748) with long-lived keys, and their encodings (RFC 8410).

use aws_lc_rs::agreement::{PrivateKey, UnparsedPublicKey, X25519, agree};
use strongroom_base::{Random, Secret};

use crate::der::NotDer;
use crate::random::BackendRandom;
use crate::signature::KeyRejected;
use crate::{InvalidPublicKey, or_abort, rfc8410};

/// The DER OBJECT IDENTIFIER id-X25519.
pub const OID: &[u8] = &[6, 3, 0x2b, 0x65, 0x6e];

/// An X25519 key pair.
pub struct X25519KeyPair {
    scalar: Secret<[u8; 32]>,
    key: PrivateKey,
}

impl X25519KeyPair {
    /// Generates a key pair.
    pub fn generate() -> Self {
        let mut scalar = Secret::zeroed();
        BackendRandom.fill(scalar.expose_mut());
        Self::from_scalar(scalar.expose())
    }

    /// Creates the key pair of a little-endian private scalar.
    pub fn from_scalar(scalar: &[u8; 32]) -> Self {
        Self {
            scalar: Secret::new(*scalar),
            key: or_abort(PrivateKey::from_private_key(&X25519, scalar)),
        }
    }

    /// Parses a DER PrivateKeyInfo. The public key is always computed from the scalar.
    ///
    /// # Errors
    /// [`KeyRejected`] if it does not hold an X25519 key.
    pub fn from_pkcs8(pkcs8: &[u8]) -> Result<Self, KeyRejected> {
        rfc8410::private_key(OID, pkcs8)
            .map(Self::from_scalar)
            .map_err(|NotDer| KeyRejected)
    }

    /// Returns the private scalar.
    pub fn scalar(&self) -> &Secret<[u8; 32]> {
        &self.scalar
    }

    /// Encodes the key as a DER PrivateKeyInfo.
    pub fn to_pkcs8(&self) -> Secret<Vec<u8>> {
        rfc8410::pkcs8(OID, self.scalar.expose())
    }

    /// Encodes the public key as a DER SubjectPublicKeyInfo.
    pub fn public_spki(&self) -> Vec<u8> {
        let public = or_abort(self.key.compute_public_key());
        spki(or_abort(public.as_ref().try_into()))
    }

    /// Computes the secret shared with `peer`.
    ///
    /// # Errors
    /// [`InvalidPublicKey`] for a point of small order (RFC 7748 §6.1).
    pub fn agree(&self, peer: &[u8; 32]) -> Result<Secret<Vec<u8>>, InvalidPublicKey> {
        let peer = UnparsedPublicKey::new(&X25519, peer);
        agree(&self.key, peer, InvalidPublicKey, |shared| {
            Ok(shared.to_vec().into())
        })
    }
}

/// Encodes a public key as a DER SubjectPublicKeyInfo.
pub fn spki(public: &[u8; 32]) -> Vec<u8> {
    rfc8410::spki(OID, public)
}
