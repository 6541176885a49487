//! What operators do with a server: over its socket, and before it runs.

pub mod accounts;
pub mod admin;
pub mod bootstrap;
pub mod clock;
mod go_back;
pub mod hsms;
pub mod key_check;
pub(crate) mod listening;
mod node_conditions;
mod nodes;
pub mod processes;
pub mod proof;
pub mod read_only;
pub mod recovery;
pub mod resume;
mod slots;
pub mod trial;
pub mod upgrade;
pub mod usage_report;
