//! An HSM for applications: users, objects and keys in a state machine without I/O. Each
//! application connects through a TLS channel that terminates inside the HSM. The service is
//! trusted only to store records.

mod admission;
mod applications;
mod attempts;
mod authorization;
mod changes;
mod channel;
mod cluster;
mod cluster_certificates;
mod commands;
mod connection;
mod control;
mod disclosure;
mod dispatch;
mod hsm;
mod inventory;
mod jobs;
mod lease;
mod lockouts;
mod material;
mod mechanisms;
mod memory;
mod objects;
mod operations;
mod policies;
pub mod process;
mod quorum;
mod read_set;
mod records;
mod sealing;
mod source;
mod ticket;
mod ticket_logins;
mod trust_anchors;
mod used_requests;
mod users;
mod uses;
mod vault;

pub use connection::{Connection, Transport};
pub use hsm::Hsm;
pub use memory::MemoryBudget;
pub use source::Origin;
