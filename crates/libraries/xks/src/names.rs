//! URI paths, key IDs and credentials, and the characters that they may contain.

use std::ops::RangeInclusive;

/// The end of every `XksProxyUriPath`.
pub const API_PATH: &str = "/kms/xks/v1";

/// An operation of the API.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Operation {
    /// Returns the type, usage and status of a key.
    GetKeyMetadata,
    /// Encrypts with AES-GCM.
    Encrypt,
    /// Decrypts with AES-GCM.
    Decrypt,
    /// Checks that the key manager can perform cryptographic operations.
    GetHealthStatus,
}

/// The parts of a request's URI path.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Target<'p> {
    /// The `XksProxyUriPath`, which ends with [`API_PATH`].
    pub uri_path: &'p str,
    /// The operation.
    pub operation: Operation,
    /// The external key ID, or empty for [`Operation::GetHealthStatus`].
    pub key_id: &'p str,
}

impl Operation {
    /// Returns the name in the specification.
    pub fn name(self) -> &'static str {
        match self {
            Self::GetKeyMetadata => "GetKeyMetadata",
            Self::Encrypt => "Encrypt",
            Self::Decrypt => "Decrypt",
            Self::GetHealthStatus => "GetHealthStatus",
        }
    }

    /// Returns the path of a request. The health check has no `key_id`.
    pub fn path(self, uri_path: &str, key_id: &str) -> String {
        match self {
            Self::GetKeyMetadata => format!("{uri_path}/keys/{key_id}/metadata"),
            Self::Encrypt => format!("{uri_path}/keys/{key_id}/encrypt"),
            Self::Decrypt => format!("{uri_path}/keys/{key_id}/decrypt"),
            Self::GetHealthStatus => format!("{uri_path}/health"),
        }
    }
}

impl<'p> Target<'p> {
    /// Splits the path of a request, or returns `None` if it names no operation.
    pub fn parse(path: &'p str) -> Option<Self> {
        let (rest, last) = path.rsplit_once('/')?;
        let operation = match last {
            "metadata" => Operation::GetKeyMetadata,
            "encrypt" => Operation::Encrypt,
            "decrypt" => Operation::Decrypt,
            "health" => Operation::GetHealthStatus,
            _ => return None,
        };
        let (uri_path, key_id) = match operation {
            Operation::GetHealthStatus => (rest, ""),
            _ => {
                let (keys, key_id) = rest.rsplit_once('/').filter(|(_, id)| is_key_id(id))?;
                (keys.strip_suffix("/keys")?, key_id)
            }
        };
        is_uri_path(uri_path).then_some(Self {
            uri_path,
            operation,
            key_id,
        })
    }
}

/// Whether `text` is an `XksProxyUriPath` of version 1: `[/PREFIX]/kms/xks/v1`, at most 128
/// characters.
pub fn is_uri_path(text: &str) -> bool {
    let is_allowed = |byte: u8| byte.is_ascii_alphanumeric() || b"/-_".contains(&byte);
    consists_of(text, 1..=128, is_allowed) && text.starts_with('/') && text.ends_with(API_PATH)
}

/// Whether `text` is an external key ID: 1 to 128 letters, digits, `-`, `.` and `_`.
pub fn is_key_id(text: &str) -> bool {
    let is_allowed = |byte: u8| byte.is_ascii_alphanumeric() || b"-._".contains(&byte);
    consists_of(text, 1..=128, is_allowed)
}

/// Whether `text` is an access key ID: 20 to 30 characters from `A-Z` and `2-7`.
pub fn is_access_key_id(text: &str) -> bool {
    let is_allowed = |byte| matches!(byte, b'A'..=b'Z' | b'2'..=b'7');
    consists_of(text, 20..=30, is_allowed)
}

/// Whether `text` is a secret access key: 43 to 64 letters, digits, `/`, `+` and `=`.
pub fn is_secret_access_key(text: &str) -> bool {
    let is_allowed = |byte: u8| byte.is_ascii_alphanumeric() || b"/+=".contains(&byte);
    consists_of(text, 43..=64, is_allowed)
}

fn consists_of(text: &str, lengths: RangeInclusive<usize>, is_allowed: fn(u8) -> bool) -> bool {
    lengths.contains(&text.len()) && text.bytes().all(is_allowed)
}
