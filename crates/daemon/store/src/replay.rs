//! Updates a copy of a store from a later backup or journal file of the original store.

use std::io::Read;

/// The rows of a backup or journal file, to be applied in one transaction.
pub struct Replay {
    /// The content of the backup or journal file.
    pub source: Box<dyn Read + Send>,
    /// Whether the file holds the whole store, so that every row that it lacks is removed.
    pub is_full: bool,
    /// The [`Root`](crate::Root) that the store must have afterwards. It is checked only if
    /// [`Engine::measure`](crate::Engine::measure) has given the store the key of its root.
    pub root: [u8; 32],
}
