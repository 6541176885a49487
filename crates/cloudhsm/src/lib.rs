//! An HSM for applications: a state machine without I/O that has users, objects and keys, and answers each application
//! through a channel that ends inside. It trusts its service with storing records, and with nothing else.

mod admission;
mod anchors;
mod applications;
mod changes;
mod channel;
mod cluster;
mod commands;
mod disclosure;
mod hsm;
mod material;
mod mechanisms;
mod objects;
mod operations;
mod papers;
mod policies;
pub mod process;
mod quorum;
mod read_set;
mod records;
mod rights;
mod room;
mod sealing;
mod tending;
mod users;

pub use applications::Outlet;
pub use hsm::{Guest, Hsm};
pub use room::Room;
