//! Tests of an HSM through its sockets, with a service that can fail.
#![allow(
    clippy::unwrap_used,
    clippy::indexing_slicing,
    reason = "test helpers may panic like tests"
)]

mod harness;

mod clusters;
mod disclosure;
mod failover;
mod keys;
mod malformed;
mod modes;
mod mtls;
mod nodes;
mod objects;
mod persistence;
mod quorum;
mod replication;
mod sharing;
#[allow(unreachable_pub, reason = "testkit exports it")]
#[path = "../../../../testing/testkit/src/skip.rs"]
mod skip;
mod users;
