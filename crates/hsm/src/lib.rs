//! The key process: the only place where plaintext key material exists. A state machine without
//! I/O (`core`), around it loops over sockets (`serve`), and around that the arena and the jail.
//! An HSM for applications is another state machine in the same place: the crate `cloudhsm`.

pub mod arena;
pub mod channels;
pub mod core;
pub mod jail;
pub mod keys;
pub mod process;
pub mod proof;
mod random;
pub mod serve;
pub mod share;
pub mod threads;
