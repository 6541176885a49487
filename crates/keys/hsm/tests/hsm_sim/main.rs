//! The HSM simulator: real HSMs on one thread, with a simulated service, disk and clock. A seed
//! decides the order of all requests, jobs, commits and faults (docs/design/proof.md).
#![allow(
    clippy::unwrap_used,
    clippy::indexing_slicing,
    clippy::panic,
    clippy::print_stdout,
    reason = "test helpers may panic like tests"
)]

#[allow(dead_code, reason = "the simulator needs no sockets or threads")]
#[path = "../it/harness.rs"]
mod harness;

mod client;
mod cluster;
mod env;
mod fixture;
mod model;

mod connections;
mod dual_control;
mod exports;
mod guards;
mod histories;
mod logins;
mod protection;
mod races;
mod requests;
mod uses;
