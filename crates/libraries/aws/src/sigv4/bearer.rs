//! Bearer tokens for the Vault listener, derived from an access key. A token does not reveal the
//! secret access key and cannot sign requests.
//!
//! The tag is an HMAC-SHA1, because that is the MAC that the key process verifies without disclosing
//! a key. The service can therefore check tokens, but not create them.

use strongroom_base::id::Region;
use strongroom_base::{Secret, hex};
use strongroom_crypto::hmac;

const FULL_PREFIX: &str = "v2.";

/// The part of its principal's permissions that a token can use. The tag covers it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum BearerScope {
    /// Reading, writing and listing secrets.
    Kv,
    /// Everything that the Vault listener serves.
    Full,
}

/// A token, written `[v2.]ACCESS_KEY_ID.REGION.TAG` with a tag of 40 lowercase hexadecimal digits.
/// That of a session has the prefix, and ends with `.SESSION_TOKEN`.
pub struct BearerToken<'t> {
    /// [`BearerScope::Full`] if it has the prefix.
    pub scope: BearerScope,
    /// The access key that it was derived from.
    pub access_key_id: &'t str,
    /// The only Region in which it is valid.
    pub region: Region,
    /// The MAC of [`BearerToken::message`] under the secret access key.
    pub tag: Secret<[u8; 20]>,
    /// The session token, if the access key is temporary.
    pub session_token: Option<&'t str>,
}

impl<'t> BearerToken<'t> {
    /// Derives the token of an access key for `region`.
    pub fn issue(
        scope: BearerScope,
        access_key_id: &'t str,
        secret_access_key: &[u8],
        region: &Region,
    ) -> Self {
        let mut token = Self {
            scope,
            access_key_id,
            region: region.clone(),
            tag: Secret::zeroed(),
            session_token: None,
        };
        let tag = Secret::from(hmac::sha1(secret_access_key, token.message().as_bytes()));
        token.tag.expose_mut().copy_from_slice(tag.expose());
        token
    }

    /// Parses a token without verifying it.
    pub fn parse(text: &'t str) -> Option<Self> {
        let (scope, text) = match text.strip_prefix(FULL_PREFIX) {
            Some(rest) => (BearerScope::Full, rest),
            None => (BearerScope::Kv, text),
        };
        let (access_key_id, rest) = text.split_once('.')?;
        let (region, rest) = rest.split_once('.')?;
        let (tag, session_token) = match (rest.split_once('.'), scope) {
            (Some((tag, session_token)), BearerScope::Full) => (tag, Some(session_token)),
            _ => (rest, None),
        };
        Some(Self {
            scope,
            access_key_id,
            region: region.parse().ok()?,
            tag: Secret::new(hex::decode_lower(tag)?),
            session_token,
        })
    }

    /// Returns the text that a client presents.
    pub fn encode(&self) -> Secret<String> {
        let prefix = match self.scope {
            BearerScope::Kv => "",
            BearerScope::Full => FULL_PREFIX,
        };
        let (id, region) = (self.access_key_id, self.region.as_str());
        let tag = Secret::new(hex::encode(self.tag.expose()));
        let mut parts = vec![prefix, id, ".", region, ".", tag.expose().as_str()];
        parts.extend(
            self.session_token
                .into_iter()
                .flat_map(|token| [".", token]),
        );
        Secret::new(parts.concat())
    }

    /// Returns what the tag authenticates. Unlike every string that Signature Version 2 signs, it has
    /// no line break.
    pub fn message(&self) -> String {
        let version = match self.scope {
            BearerScope::Kv => "v1 ",
            BearerScope::Full => "v2 ",
        };
        ["strongroom vault token ", version, self.region.as_str()].concat()
    }
}
