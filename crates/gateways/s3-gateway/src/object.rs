//! The stored format of an object: pieces of encrypted frames, an index after the pieces of a
//! multipart object, and a separate envelope. `docs/reference/formats.md` specifies the bytes.
//!
//! This module performs no I/O, and callers supply all randomness.

mod encoding;
mod envelope;
mod frame;
mod index;
mod open;
mod seal;

pub use envelope::{Envelope, ObjectName, Wrapped, WrappingKey};
pub use frame::{ContentKey, FRAME_BYTES, Piece, SALT_BYTES, aligned, content_bytes, stored_bytes};
pub use index::{FOOTER_BYTES, Footer, Index, ObjectChecksum, Part, index_key};
pub use open::{Layout, Opener, ReadPlan, Step, open_bytes};
pub use seal::{Sealer, seal_bytes};

/// Stored data is malformed or fails authentication.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Corrupt;

#[cfg(test)]
mod tests;
