//! The position of a store in its history, and the authenticated statement of that position, which
//! detects rollbacks. Anyone can read a statement, but only the key process can verify it.

use crate::wire::{Field, Malformed, Reader, decode};

/// The length of a statement: the signed bytes, and 32 bytes of HMAC-SHA-256.
pub const STATEMENT_LENGTH: usize = SIGNED_LENGTH + TAG_LENGTH;

const MAGIC: &[u8; 8] = b"SRANCHOR";
const FORMAT: u16 = 1;
const SIGNED_LENGTH: usize = MAGIC.len() + 2 + 16 + 4 + 8 + 32 + 8 + 8;
const TAG_LENGTH: usize = 32;

/// The position of a store in its history of commits.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Position {
    /// The number of times that a store was accepted although it did not match its anchor.
    pub epoch: u32,
    /// The number of commits, including abandoned ones.
    pub sequence: u64,
    /// The root hash of the store's rows.
    pub root: [u8; 32],
    /// The sequence number of the preceding position.
    pub base: u64,
    /// The version of `hsm.seal`.
    pub seal: u64,
}

impl Position {
    /// Orders the positions of a domain: by epoch, then sequence.
    pub fn age(&self) -> (u32, u64) {
        (self.epoch, self.sequence)
    }
}

/// An authenticated position, in its stored form.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Statement {
    /// The ID of the domain that owns the store.
    pub domain: [u8; 16],
    /// The position of the store.
    pub position: Position,
    /// The HMAC-SHA-256 of all preceding bytes, under a key of the key process.
    pub tag: [u8; TAG_LENGTH],
}

impl Statement {
    /// Returns the bytes that the tag covers: `SRANCHOR` ‖ format ‖ domain ‖ epoch ‖ sequence ‖
    /// root ‖ base ‖ seal. Integers are big-endian.
    pub fn signed_bytes(domain: &[u8; 16], position: &Position) -> Vec<u8> {
        let mut out = Vec::with_capacity(STATEMENT_LENGTH);
        out.extend_from_slice(MAGIC);
        FORMAT.write(&mut out);
        domain.write(&mut out);
        position.epoch.write(&mut out);
        position.sequence.write(&mut out);
        position.root.write(&mut out);
        position.base.write(&mut out);
        position.seal.write(&mut out);
        out
    }

    /// Reads a statement that may be followed by zeros, as in a slot of the anchor file.
    ///
    /// # Errors
    /// [`Malformed`] if `bytes` is not a statement that this version can read.
    pub fn read_padded(bytes: &[u8]) -> Result<Self, Malformed> {
        let (statement, rest) = bytes.split_at_checked(STATEMENT_LENGTH).ok_or(Malformed)?;
        if rest.iter().any(|byte| *byte != 0) {
            return Err(Malformed);
        }
        decode(statement)
    }
}

impl Field<'_> for Statement {
    fn read(reader: &mut Reader<'_>) -> Result<Self, Malformed> {
        if reader.take(MAGIC.len())? != MAGIC || reader.field::<u16>()? != FORMAT {
            return Err(Malformed);
        }
        Ok(Self {
            domain: reader.field()?,
            position: Position {
                epoch: reader.field()?,
                sequence: reader.field()?,
                root: reader.field()?,
                base: reader.field()?,
                seal: reader.field()?,
            },
            tag: reader.field()?,
        })
    }

    fn write(&self, out: &mut Vec<u8>) {
        out.extend(Self::signed_bytes(&self.domain, &self.position));
        self.tag.write(out);
    }
}
