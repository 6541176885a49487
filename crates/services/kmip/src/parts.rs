//! The stored ciphertext of an object. KMS encrypts at most 4 KiB, so longer material is encrypted in
//! parts, which are stored as [`MAGIC`] and then each with a length of two bytes.
//!
//! The record's own authentication protects their order.

use strongroom_core::failure::Cause;
use strongroom_key_protocol::wire::{Field, Reader};

/// Ends with the version of the format. No ciphertext of KMS begins like this.
const MAGIC: &[u8] = b"\0KMIP parts\x01";

/// Returns the stored form of KMS ciphertexts. A single one is stored as it is.
pub(crate) fn join(parts: &[Vec<u8>]) -> Vec<u8> {
    if let [only] = parts {
        return only.clone();
    }
    let mut stored = MAGIC.to_vec();
    for part in parts {
        part.as_slice().write(&mut stored);
    }
    stored
}

/// Returns the KMS ciphertexts of [`join`].
pub(crate) fn split(stored: &[u8]) -> Result<Vec<&[u8]>, Cause> {
    let Some(rest) = stored.strip_prefix(MAGIC) else {
        return Ok(vec![stored]);
    };
    let (mut reader, mut parts) = (Reader::new(rest), Vec::new());
    while reader.end().is_err() {
        let part = reader.field();
        parts.push(part.map_err(|_| Cause::Encoding("the parts of a KMIP object"))?);
    }
    Ok(parts)
}

pub(crate) fn has_several(stored: &[u8]) -> bool {
    stored.starts_with(MAGIC)
}
