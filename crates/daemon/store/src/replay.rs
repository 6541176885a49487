//! Brings a copy of a store to a later snapshot of its original.

use std::io::Read;

/// The rows of a backup or journal file, to be applied in one transaction.
pub struct Replay {
    /// The file.
    pub source: Box<dyn Read + Send>,
    /// Whether all rows that the file lacks are removed.
    pub is_full: bool,
    /// The root that must result. Only a store that was measured can check it.
    pub root: [u8; 32],
}
