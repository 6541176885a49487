//! Tests of the store: the properties that every storage engine must have (`contract`), and what
//! each layer promises beyond them.

#![allow(
    clippy::unwrap_used,
    clippy::expect_used,
    clippy::panic,
    clippy::indexing_slicing,
    clippy::print_stdout,
    reason = "a test fails by panicking, and its output is for people"
)]

mod anchor;
mod backup;
mod contract;
mod crash;
mod damage;
mod durable;
mod folder;
mod full;
mod histories;
mod manifest;
mod replay;
mod replica;
mod scratch;
mod sealed;
#[allow(unreachable_pub, reason = "testkit exports it")]
#[path = "../../../../testing/testkit/src/skip.rs"]
mod skip;
mod sqlite;
mod version;
