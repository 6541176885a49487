//! Key derivation: KBKDF and HKDF from keys, Argon2id from what people type. It never keeps what it derived.

mod argon2id;
mod chosen;
mod hkdf;
mod kbkdf;

pub use argon2id::{Argon2Block, Argon2Costs, Argon2Error, argon2id};
pub use chosen::{Prf, expand, extract, x963};
pub use hkdf::hkdf_sha512;
pub use kbkdf::{Kbkdf512, derive_key, kbkdf};

#[cfg(test)]
mod tests;

pub(crate) use argon2id::{Argon2Input, argon2id_of};
pub(crate) use hkdf::hkdf_sha256;
pub(crate) use kbkdf::counter_mode;
