//! The key process as a whole, in child processes.
#![allow(
    clippy::unwrap_used,
    clippy::expect_used,
    clippy::indexing_slicing,
    reason = "helpers of tests fail as tests do"
)]

mod jail;
mod memory;
mod prisoner;
#[allow(unreachable_pub, reason = "testkit exports it")]
#[path = "../../../../testing/testkit/src/skip.rs"]
mod skip;
mod threads;
