//! The head: an authenticated summary of all records, stored with every transaction.

use strongroom_crypto::hmac::HmacSha256;
use strongroom_key_protocol::wire::{Field, Malformed, Reader};

use crate::records::Root;

const HEAD_FORMAT: u8 = 1;

/// The state of the records after a transaction.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Head {
    pub(super) sequence: u64,
    pub(super) root: Root,
    /// The number of audit events so far.
    pub(super) events: u64,
}

impl Head {
    /// Encodes the head as format ‖ sequence ‖ root ‖ events ‖ HMAC-SHA-256.
    pub(super) fn encode(&self, key: &HmacSha256) -> Vec<u8> {
        let mut out = vec![HEAD_FORMAT];
        self.sequence.write(&mut out);
        self.root.bytes().write(&mut out);
        self.events.write(&mut out);
        let tag = key.sign(&[b"head", &out]);
        tag.write(&mut out);
        out
    }

    /// Decodes a stored head and checks it against the `root` of the records.
    ///
    /// # Errors
    /// [`Malformed`] if the head is not authentic or has another root.
    pub(crate) fn read(bytes: &[u8], key: &HmacSha256, root: Root) -> Result<Self, Malformed> {
        let mut reader = Reader::new(bytes);
        let format: u8 = reader.field()?;
        let sequence = reader.field()?;
        let stored: [u8; 32] = reader.field()?;
        let head = Self {
            sequence,
            root,
            events: reader.field()?,
        };
        let is_authentic = head.encode(key) == bytes;
        if format == HEAD_FORMAT && stored == root.bytes() && is_authentic {
            Ok(head)
        } else {
            Err(Malformed)
        }
    }
}
