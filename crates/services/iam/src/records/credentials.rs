//! What users have beside access keys to prove who they are: passwords, signing certificates, SSH public keys. Of a
//! password only its hash is kept.

use minicbor::{Decode, Encode};
use strongroom_core::storage::records::Millis;

/// What a password is compared with: its Argon2id hash (RFC 9106, version 0x13).
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub(crate) struct PasswordHashRecord {
    /// The salt, of this password alone.
    #[cbor(n(0), with = "minicbor::bytes")]
    pub salt: [u8; 16],
    /// Working memory in KiB.
    #[n(1)]
    pub memory_kib: u32,
    /// Passes over the memory.
    #[n(2)]
    pub iterations: u32,
    /// Lanes.
    #[n(3)]
    pub lanes: u32,
    /// The hash.
    #[cbor(n(4), with = "minicbor::bytes")]
    pub hash: [u8; 32],
}

/// The password of a user.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub(crate) struct LoginProfileRecord {
    /// The unique id of the user.
    #[n(0)]
    pub user: String,
    /// When the user got a first password.
    #[n(1)]
    pub created: Millis,
    /// The password.
    #[n(2)]
    pub password: PasswordHashRecord,
    /// When it was set.
    #[n(3)]
    pub changed: Millis,
    /// Whether the user must set another one at the next sign-in.
    #[n(4)]
    pub reset_required: bool,
    /// Earlier passwords, newest first, as many as a password policy may look at.
    #[n(5)]
    pub earlier: Vec<PasswordHashRecord>,
    /// The longest session of a console, in seconds, if somebody said one.
    #[n(6)]
    pub signin_seconds_max: Option<u32>,
    /// How many wrong passwords came since the last right one.
    #[n(7)]
    pub wrong_passwords: Option<u32>,
    /// Until when none is taken, after too many wrong ones.
    #[n(8)]
    pub paused_until: Option<Millis>,
}

/// A signing certificate.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub(crate) struct SigningCertificateRecord {
    /// The unique id of its user; of a root's, the id of the account.
    #[n(0)]
    pub owner: String,
    /// Its id.
    #[n(1)]
    pub id: String,
    /// The certificate as it was given, in PEM.
    #[n(2)]
    pub body: String,
    /// Whether it is Inactive.
    #[n(3)]
    pub inactive: bool,
    /// When it was uploaded.
    #[n(4)]
    pub uploaded: Millis,
}

/// An SSH public key.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub(crate) struct SshPublicKeyRecord {
    /// The unique id of its user.
    #[n(0)]
    pub user: String,
    /// Its id.
    #[n(1)]
    pub id: String,
    /// The key as it was given, without white space around it.
    #[n(2)]
    pub body: String,
    /// The DER RSAPublicKey (RFC 8017).
    #[cbor(n(3), with = "minicbor::bytes")]
    pub key: Vec<u8>,
    /// Whether it is Inactive.
    #[n(4)]
    pub inactive: bool,
    /// When it was uploaded.
    #[n(5)]
    pub uploaded: Millis,
}

#[cfg(test)]
mod tests;
