//! The messages of the XKS proxy API, for both the client and the proxy. This crate performs no I/O
//! and reads no clock.
//!
//! Source: AWS KMS External Key Store (XKS) Proxy API Specification, version 1.

mod ciphertext;
mod error;
mod members;
mod names;
mod request;
mod response;

pub use ciphertext::{Ciphertext, IV_BYTES, METADATA_BYTES_MAX, TAG_BYTES};
pub use error::{ErrorName, ErrorResponse, Invalid};
pub use names::{
    API_PATH, Operation, Target, is_access_key_id, is_key_id, is_secret_access_key, is_uri_path,
};
pub use request::{AAD_BYTES_MAX, Action, DATA_BYTES_MAX, Request, RequestMetadata};
pub use response::{
    AES_256, Decrypted, Encrypted, Health, HealthStatus, KeyManager, KeyMetadata, USAGE_DECRYPT,
    USAGE_ENCRYPT,
};

/// The service name in the scope of a signature.
pub const SERVICE: &str = "kms-xks-proxy";
/// The content type of all requests and responses.
pub const CONTENT_TYPE: &str = "application/json";
/// The maximum length of a request or response body. The longest that the specification requires
/// has about 21 KiB.
pub const BODY_BYTES_MAX: usize = 64 << 10;

#[cfg(test)]
mod tests;
