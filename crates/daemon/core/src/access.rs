//! Authorization: resolves the resources of a request and decides whether its caller may use them.

pub mod attestation;
pub mod authorize;
pub mod grants;
pub mod guardrails;
pub mod key_versions;
pub mod managed_keys;
pub mod needs;
pub mod resolve;
pub mod spelling;
pub mod strictness;
pub mod tables;
