//! The PKCS#11 library, `libstrongroom_pkcs11.so` or `strongroom_pkcs11.dll`.
//!
//! Sessions, digests, public-key operations, padding and attribute conversion run in the
//! application's process. Everything that needs a secret or private key runs in the HSM, or for
//! the KMS slot in the server. No thread outlives a call, and no panic crosses the C boundary. The
//! library also holds the native half of the Java provider.
//!
//! Section numbers refer to PKCS#11 3.1 unless another version is named.

#![cfg_attr(
    windows,
    allow(clippy::useless_conversion, reason = "`CK_ULONG` is `u32` only here")
)]

// Each group of modules uses only the groups after it.
mod ffi;

mod java;

mod functions;

mod library;
mod session;

mod operation;

mod public_key;
mod slot;

mod kms;

mod error;
mod handles;
mod host;
mod log;
mod mechanism;
mod output;
mod sync;
mod template;

pub use ffi::exports::*;
