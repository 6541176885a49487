//! The PKCS#11 library, `libstrongroom_pkcs11.so`.
//!
//! Sessions, digests, public-key operations, padding and attribute conversion run in the
//! application's process. Everything that needs a secret or private key runs in the HSM. The
//! library starts no threads, and no panic crosses the C boundary.
//!
//! Section numbers refer to PKCS#11 3.1 unless another version is named.

mod ffi;

mod both;
mod crypt;
mod digests;
mod failure;
mod keys;
mod library;
mod logins;
mod messages;
mod object_cache;
mod objects;
mod operations;
mod output;
mod profiles;
mod public_keys;
mod random;
mod reauthentication;
mod recovery;
mod saved_state;
mod sessions;
mod signatures;
mod slots;
mod templates;

pub use ffi::functions::*;
pub use ffi::message_functions::*;
