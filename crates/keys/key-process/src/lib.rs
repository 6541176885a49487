//! The key process: the only place where plaintext key material exists.
//!
//! `engine` is a state machine without I/O. `serve` connects it to sockets, and both run inside the
//! secret memory of `arena` and the sandbox of `jail`. The crate `strongroom-hsm` runs another
//! state machine, the HSM for applications, on the same foundation.
//!
//! In this crate, a *token* is not a PKCS#11 device. It is a key's material and attributes,
//! encrypted under a domain key. The service stores the token, and sends it with each command that
//! uses the key.

pub mod arena;
pub mod channels;
pub mod engine;
pub mod jail;
pub mod keys;
pub mod process;
pub mod proof;
mod random;
pub mod serve;
pub mod share;
pub mod threads;
