//! Auditing: the records of calls and server events, the log that stores them, and their delivery.

use std::path::{Path, PathBuf};

pub mod copies;
pub mod data_event;
pub mod hsm_progress;
pub mod keys;
pub mod log;
pub mod operator;
pub mod outbox;
pub mod pending_events;
pub mod recorded;
pub mod server_events;

/// The folder of the audit log, in the data folder.
pub const AUDIT_FOLDER: &str = "audit";

/// The folder of the audit log in the data folder `data`.
pub fn audit_folder(data: &Path) -> PathBuf {
    data.join(AUDIT_FOLDER)
}
