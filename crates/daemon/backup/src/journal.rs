//! The journal that follows scheduled backups in their target (docs/design/journal.md).

pub(crate) mod archive;
pub(crate) mod choice;
mod clock;
pub(crate) mod doubt;
pub(crate) mod draft;
pub(crate) mod fault;
pub(crate) mod file;
pub(crate) mod follower;
mod held;
pub(crate) mod live;
pub(crate) mod numbering;
pub(crate) mod pulse;
pub(crate) mod relocation;
pub(crate) mod replayed;
pub(crate) mod restoring;
mod rows;
pub(crate) mod standby;
pub(crate) mod status;
pub(crate) mod store_progress;

pub use doubt::Doubt;
pub use follower::{STAGED_FILE, Until};
pub use replayed::{Replayed, apply_intents};
pub use restoring::{Request, Restored, fill, mark_unattended};
pub use rows::{Written, read_rows};
pub use standby::{Lag, StandbyWorker};
pub use status::JournalStatus;
pub use store_progress::note_move;
