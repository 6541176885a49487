//! `strongroom_cng.dll`, a key storage provider for Windows's Cryptography API: Next Generation.
//!
//! It presents the RSA and ECDSA keys of one crypto user, with their labels as names. It starts no
//! threads, never prompts, and lets no panic cross the C boundary. Only two modules of `ffi` call
//! Windows, so the function table also runs in tests on Linux.

// Each group of modules uses only the groups after it.
mod ffi;

mod properties;

mod handles;

mod key;

mod store;

mod public_key;
mod reservation;

mod session;

mod algorithm;
mod credentials;
mod trace;

mod error;
mod sync;
mod text;

pub use ffi::GetKeyStorageInterface;

/// The name by which applications select the provider. Certificates store it.
const PROVIDER_NAME: &str = "Strongroom Key Storage Provider";
