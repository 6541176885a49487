//! An HSM as applications meet it: through its sockets, with a service that can fail.
#![allow(
    clippy::unwrap_used,
    clippy::indexing_slicing,
    reason = "helpers of tests fail as tests do"
)]

mod bench;

mod approvals;
mod certificates;
mod clusters;
mod disclosure;
mod hostile;
mod keys;
mod objects;
mod persistence;
mod places;
mod replicas;
mod sharing;
mod users;
