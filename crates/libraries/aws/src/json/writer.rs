//! Compact JSON, written front to back in the order of the calls.

use std::fmt::Display;
use std::io::Write;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;

/// What most values are shorter than: they are written without moving.
const USUAL_BYTES: usize = 512;

/// Writes one JSON value. Commas come by themselves; the caller closes what it opens.
pub struct Writer {
    out: Vec<u8>,
}

impl Default for Writer {
    fn default() -> Self {
        Self {
            out: Vec::with_capacity(USUAL_BYTES),
        }
    }
}

impl Writer {
    /// A writer that has written nothing.
    pub fn new() -> Self {
        Self::default()
    }

    /// The bytes written.
    pub fn into_bytes(self) -> Vec<u8> {
        self.out
    }

    /// Writes an object whose members `write` writes.
    pub fn object(&mut self, write: impl FnOnce(&mut Self)) {
        self.separate();
        self.out.push(b'{');
        write(self);
        self.out.push(b'}');
    }

    /// Writes an array whose items `write` writes.
    pub fn array(&mut self, write: impl FnOnce(&mut Self)) {
        self.separate();
        self.out.push(b'[');
        write(self);
        self.out.push(b']');
    }

    /// Writes the name of a member; its value must follow.
    pub fn name(&mut self, name: &str) {
        self.string(name);
        self.out.push(b':');
    }

    /// Writes a string.
    pub fn string(&mut self, text: &str) {
        self.separate();
        if needs_escapes(text) {
            // Writing to memory does not fail, and every `str` is representable.
            let _ = serde_json::to_writer(&mut self.out, text);
            return;
        }
        self.out.push(b'"');
        self.out.extend_from_slice(text.as_bytes());
        self.out.push(b'"');
    }

    /// Writes a string of `bytes` in padded base64.
    pub fn base64(&mut self, bytes: &[u8]) {
        self.separate();
        self.out.push(b'"');
        let start = self.out.len();
        let length = bytes.len().div_ceil(3).saturating_mul(4);
        self.out.resize(start.saturating_add(length), 0);
        if let Some(place) = self.out.get_mut(start..) {
            // The place is as long as what is written.
            let _ = STANDARD.encode_slice(bytes, place);
        }
        self.out.push(b'"');
    }

    /// Writes `literal`, which must be a JSON number, `true`, `false` or `null`.
    pub fn literal(&mut self, literal: impl Display) {
        self.separate();
        // Writing to memory does not fail.
        let _ = write!(self.out, "{literal}");
    }

    // A string ends with its quote, so the last byte tells whether a value precedes.
    fn separate(&mut self) {
        if !matches!(self.out.last(), None | Some(b'{' | b'[' | b':')) {
            self.out.push(b',');
        }
    }
}

/// RFC 8259 §7: quotation mark, reverse solidus and control characters. It has no branch, not even
/// a `||`, so that the compiler checks many bytes at once.
fn needs_escapes(text: &str) -> bool {
    let is_special = |byte: u8| (byte < b' ') | (byte == b'"') | (byte == b'\\');
    text.bytes()
        .fold(false, |found, byte| found | is_special(byte))
}
