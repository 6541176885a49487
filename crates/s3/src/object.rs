//! An object as it lies in a store: pieces of sealed frames, an index behind several pieces, and an envelope beside them
//! (docs/design/s3.md draws them in bytes). Pure: it reads and writes nothing, and is given its randomness.

mod encoding;
mod envelope;
mod frame;
mod index;
mod open;
mod seal;

pub use envelope::{Envelope, ObjectName, Wrapped, WrappingKey};
pub use frame::{ContentKey, FRAME_BYTES, Piece, SALT_BYTES, aligned, content_bytes, stored_bytes};
pub use index::{FOOTER_BYTES, Footer, Index, ObjectChecksum, Part};
pub use open::{Layout, Opener, ReadPlan, Step, open_bytes};
pub use seal::{Sealer, seal_bytes};

/// What is stored is not what was sealed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Corrupt;

#[cfg(test)]
mod tests;
