//! The head: an authenticated summary of all records, stored with every transaction.

use strongroom_crypto::hmac::HmacSha256;
use strongroom_hsm_api::wire::{Field, Malformed, Reader};

use crate::records::Root;

const HEAD_FORMAT: u8 = 1;

/// How far the records are.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Head {
    pub(super) sequence: u64,
    pub(super) root: Root,
    /// How many events there were.
    pub(super) events: u64,
}

impl Head {
    /// What is stored: format ‖ sequence ‖ root ‖ events ‖ HMAC-SHA-256.
    pub(super) fn encode(&self, key: &HmacSha256) -> Vec<u8> {
        let mut out = vec![HEAD_FORMAT];
        self.sequence.write(&mut out);
        self.root.bytes().write(&mut out);
        self.events.write(&mut out);
        let tag = key.sign(&[b"head", &out]);
        tag.write(&mut out);
        out
    }

    /// The head that was stored, if it is the one of these records.
    ///
    /// # Errors
    /// [`Malformed`] when it is not genuine, or another root.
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
        let is_genuine = head.encode(key) == bytes;
        if format == HEAD_FORMAT && stored == root.bytes() && is_genuine {
            Ok(head)
        } else {
            Err(Malformed)
        }
    }
}
