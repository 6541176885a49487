//! Encoded messages of denied calls: sealed, of one length whatever they say, and nowhere stored.

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;

use super::Repository;
use crate::storage::records::{DenialRecord, Record};

/// What messages are sealed for.
const PURPOSE: &[u8] = b"authorization message";
/// How long what is sealed is. Proxies take 4 KiB of headers in all.
const MESSAGE_BYTES: usize = 1800;

impl Repository {
    /// The encoded message that says this, as far as there is room: conditions are left out first, then the statement. `None` when
    /// not even names fit.
    pub(crate) fn encode_denial(&self, denial: DenialRecord) -> Option<String> {
        let mut bytes = fitting(denial)?;
        // Its length must tell nothing.
        bytes.resize(MESSAGE_BYTES, 0);
        Some(URL_SAFE_NO_PAD.encode(self.store.seal_value(PURPOSE, &bytes)))
    }

    /// What an encoded message says; `None` of any other text.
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
