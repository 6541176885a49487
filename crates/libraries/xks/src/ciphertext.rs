//! The output of AES-GCM, which Encrypt returns and Decrypt takes.

use strongroom_crypto::digest::sha256;

use crate::error::Invalid;
use crate::members::{Members, Output};

/// The permitted lengths of an initialization vector.
pub const IV_BYTES: [usize; 2] = [12, 16];
/// The length of an authentication tag.
pub const TAG_BYTES: usize = 16;
/// The maximum length of `ciphertextMetadata`.
pub const METADATA_BYTES_MAX: usize = 20;

pub(crate) const DATA: &str = "ciphertext";
pub(crate) const METADATA: &str = "ciphertextMetadata";
pub(crate) const IV: &str = "initializationVector";
pub(crate) const TAG: &str = "authenticationTag";

/// A ciphertext with everything that is needed to decrypt it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Ciphertext {
    /// The encrypted data, as long as the plaintext.
    pub data: Vec<u8>,
    /// Data that the proxy defines, at most [`METADATA_BYTES_MAX`] bytes; empty if absent.
    pub metadata: Vec<u8>,
    /// The initialization vector, of one of the lengths in [`IV_BYTES`].
    pub iv: Vec<u8>,
    /// The authentication tag, of [`TAG_BYTES`] bytes.
    pub tag: Vec<u8>,
}

impl Ciphertext {
    /// Computes the ciphertext data integrity value (XKS specification, Appendix C).
    pub fn integrity_value(&self, aad: &[u8]) -> [u8; 32] {
        sha256(&[aad, &self.metadata, &self.iv, &self.data, &self.tag])
    }

    pub(crate) fn read(members: Members<'_>) -> Result<Self, Invalid> {
        let ciphertext = Self {
            data: members.bytes(DATA)?,
            metadata: members.optional_bytes(METADATA)?.unwrap_or_default(),
            iv: members.bytes(IV)?,
            tag: members.bytes(TAG)?,
        };
        if ciphertext.metadata.len() > METADATA_BYTES_MAX {
            return Err(Invalid::Malformed(METADATA, "at most 20 bytes long"));
        }
        if !IV_BYTES.contains(&ciphertext.iv.len()) {
            return Err(Invalid::Malformed(IV, "12 or 16 bytes long"));
        }
        if ciphertext.tag.len() != TAG_BYTES {
            return Err(Invalid::Malformed(TAG, "16 bytes long"));
        }
        Ok(ciphertext)
    }

    pub(crate) fn write(&self, out: &mut Output<'_>) {
        out.bytes(DATA, &self.data);
        out.optional_bytes(METADATA, &self.metadata);
        out.bytes(IV, &self.iv);
        out.bytes(TAG, &self.tag);
    }
}
