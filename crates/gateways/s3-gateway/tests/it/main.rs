//! Tests the gateway over HTTP, against a mock service.
#![allow(
    clippy::unwrap_used,
    clippy::expect_used,
    clippy::panic,
    clippy::indexing_slicing,
    clippy::cast_possible_truncation,
    reason = "tests fail by panicking, and their lengths fit every integer type"
)]

mod bodies;
mod encryption;
mod gateway;
mod listing;
mod objects;
mod service;
mod uploads;
mod versions;
