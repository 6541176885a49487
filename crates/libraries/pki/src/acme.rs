//! The parts of ACME (RFC 8555) that need no stored state: signed requests, account keys, nonces,
//! identifiers, request payloads, renewal information and problem documents.

mod identifier;
mod jwk;
mod jws;
mod nonce;
pub mod payload;
mod problem;
pub mod renewal;

pub use identifier::{identifier_type, is_host_name};
pub use jwk::Jwk;
pub use jws::{Jws, Signer};
pub use nonce::Nonces;
pub use problem::{Problem, ProblemType};

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use strongroom_aws::json::{self, Json};

use crate::jwk::{bytes, text};

/// Encodes in base64url without padding (RFC 7515 §2).
pub fn base64url(bytes: &[u8]) -> String {
    URL_SAFE_NO_PAD.encode(bytes)
}

/// Parses a JSON object. Duplicate members are rejected.
fn object<'j>(bytes: &'j [u8], what: &str) -> Result<Json<'j>, Problem> {
    match json::parse(bytes) {
        Ok(object @ Json::Object(_)) => Ok(object),
        _ => Err(Problem::malformed(format!("{what} is not a JSON object."))),
    }
}
