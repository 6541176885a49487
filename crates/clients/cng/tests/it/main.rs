//! Calls the function table as Windows would, against an HSM in its own sandboxed process.
//! `conformance/windows` checks the DLL with .NET, and its signatures with OpenSSL.
#![allow(
    clippy::unwrap_used,
    clippy::indexing_slicing,
    clippy::undocumented_unsafe_blocks,
    clippy::multiple_unsafe_ops_per_block,
    reason = "these tests act as a C caller, and every argument outlives its call"
)]

#[macro_use]
mod caller;
mod service;

mod arguments;
mod keys;
mod logins;
