//! An HSM for applications: a state machine without I/O that has users, objects and keys, and answers each application
//! through a channel that ends inside. It trusts its service with storing records, and with nothing else.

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
mod jobs;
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
mod ticket;
mod trust_anchors;
mod users;
mod vault;

pub use connection::{Guest, Outlet};
pub use hsm::Hsm;
pub use memory::Room;
