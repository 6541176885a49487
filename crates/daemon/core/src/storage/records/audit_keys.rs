//! The stored form of keys that sign the audit log.

use minicbor::{Decode, Encode};

use super::Millis;

/// A key that signs the audit log.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct AuditKeyRecord {
    /// The first 16 bytes of SHA-256 of `public`.
    #[cbor(n(0), with = "minicbor::bytes")]
    pub id: [u8; 16],
    /// The purpose of the key.
    #[n(1)]
    pub signs: AuditKeyUse,
    /// Its key token: the private key, encrypted by the key process. Absent once the private key
    /// has been discarded.
    #[cbor(n(2), with = "minicbor::bytes")]
    pub token: Option<Vec<u8>>,
    /// The public key, as a DER SubjectPublicKeyInfo.
    #[cbor(n(3), with = "minicbor::bytes")]
    pub public: Vec<u8>,
    /// The creation time, which is also the start of its validity.
    #[n(4)]
    pub created: Millis,
    /// For a digest key, the end of its validity.
    #[n(5)]
    pub expires: Option<Millis>,
}

/// The purpose of an audit signing key.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Encode, Decode)]
#[cbor(index_only)]
pub enum AuditKeyUse {
    /// Signs checkpoints, with Ed25519.
    #[n(1)]
    Checkpoints,
    /// Signs digest files, with RSA-2048.
    #[n(2)]
    Digests,
}
