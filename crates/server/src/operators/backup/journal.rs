//! The journal that follows scheduled backups in their target (docs/design/journal.md).

pub(super) mod archive;
mod clock;
mod draft;
mod fault;
mod file;
mod follower;
mod ownership;
pub(super) mod relocation;
mod restoring;
pub mod standby;
pub(super) mod writer;

pub use follower::{STAGED_FILE, Until};
pub use restoring::{Request, Restored, restore};
