//! Calls the library as a C program would, against an HSM in its own sandboxed process.
#![allow(
    clippy::unwrap_used,
    clippy::indexing_slicing,
    clippy::undocumented_unsafe_blocks,
    clippy::multiple_unsafe_ops_per_block,
    reason = "these tests act as a C caller, and every argument outlives its call"
)]

mod support;

mod errors;
mod functions;
mod mechanisms;
mod messages;
mod state;
