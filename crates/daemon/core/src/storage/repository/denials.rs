//! Encodes the *authorization message* of a denied call: an opaque text that tells why the call was
//! denied. Messages are encrypted, have a fixed length, and are not stored.

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;

use super::Repository;
use crate::storage::records::{DenialRecord, Record};

/// The purpose label that the encryption is bound to.
const PURPOSE: &[u8] = b"authorization message";
/// The padded length of the plaintext. It keeps the encoded message within the 4 KiB of headers
/// that proxies accept in total.
const MESSAGE_BYTES: usize = 1800;

impl Repository {
    /// Encodes `denial`. If it is too large, the conditions are omitted first, and then the
    /// statement. Returns `None` if it still does not fit.
    pub(crate) fn encode_denial(&self, denial: DenialRecord) -> Option<String> {
        let mut bytes = fitting(denial)?;
        // Pad the message, so that its length reveals nothing.
        bytes.resize(MESSAGE_BYTES, 0);
        Some(URL_SAFE_NO_PAD.encode(self.store.seal_value(PURPOSE, &bytes)))
    }

    /// Decodes a message, or returns `None` if it is not a valid one.
    pub fn decode_denial(&self, message: &str) -> Option<DenialRecord> {
        let sealed = URL_SAFE_NO_PAD.decode(message).ok()?;
        let bytes = self.store.open_value(PURPOSE, &sealed)?;
        DenialRecord::from_bytes(&bytes).ok()
    }
}

fn fitting(mut denial: DenialRecord) -> Option<Vec<u8>> {
    let fits = |denial: &DenialRecord| {
        let bytes = denial.to_bytes();
        (bytes.len() <= MESSAGE_BYTES).then_some(bytes)
    };
    fits(&denial)
        .or_else(|| {
            denial.conditions.clear();
            fits(&denial)
        })
        .or_else(|| {
            denial.statement = None;
            fits(&denial)
        })
}
