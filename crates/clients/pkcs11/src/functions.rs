//! Safe implementations of the PKCS#11 functions, one module per group of the standard (§5).
//!
//! The `# Errors` sections name the return values that are specific to a function. Any function
//! that calls the HSM also passes on its errors, such as `CKR_USER_NOT_LOGGED_IN`, and returns
//! `CKR_DEVICE_ERROR` if the HSM is unreachable.

mod context_login;
pub(crate) mod digests;
pub(crate) mod dual_function;
pub(crate) mod encryption;
pub(crate) mod keys;
pub(crate) mod login;
pub(crate) mod message_encryption;
pub(crate) mod message_signatures;
pub(crate) mod objects;
pub(crate) mod operation_state;
pub(crate) mod random;
pub(crate) mod recovery;
pub(crate) mod search;
pub(crate) mod sessions;
pub(crate) mod signatures;
pub(crate) mod slots;
pub(crate) mod verify_signature;
