//! The administration of a server: its admin socket, and the work that precedes its first start or
//! follows a restore. No request of a client runs this code, so it is compiled apart from the server.

pub mod bootstrap;
pub mod clock;
pub mod custodians;
mod go_back;
pub mod hsms;
pub mod key_check;
mod node_conditions;
mod nodes;
pub mod processes;
pub mod proof;
pub mod providers;
pub mod read_only;
pub mod recovery;
mod refusal;
pub mod resume;
mod slots;
pub mod socket;
pub mod trial;
pub mod upgrade;
pub mod usage_report;
