//! Bearer tokens for the Vault listener, derived from an access key. A token does not reveal the
//! secret access key and cannot sign requests.
//!
//! The tag is an HMAC-SHA1, because that is the MAC that the key process verifies without disclosing
//! a key. The service can therefore check tokens, but not create them.

use strongroom_base::id::Region;
use strongroom_base::{Secret, hex};
use strongroom_crypto::hmac;

/// A token, written `ACCESS_KEY_ID.REGION.TAG` with a tag of 40 lowercase hexadecimal digits.
pub struct BearerToken<'t> {
    /// The access key that it was derived from.
    pub access_key_id: &'t str,
    /// The only Region in which it is valid.
    pub region: Region,
    /// The MAC of [`BearerToken::message`] under the secret access key.
    pub tag: Secret<[u8; 20]>,
}

impl<'t> BearerToken<'t> {
    /// Returns the token of an access key for `region`.
    pub fn issue(access_key_id: &str, secret_access_key: &[u8], region: &Region) -> Secret<String> {
        let tag = Secret::from(hmac::sha1(
            secret_access_key,
            Self::message(region).as_bytes(),
        ));
        let tag = Secret::new(hex::encode(tag.expose()));
        Secret::new([access_key_id, region.as_str(), tag.expose()].join("."))
    }

    /// Parses a token without verifying it.
    pub fn parse(text: &'t str) -> Option<Self> {
        let (access_key_id, rest) = text.split_once('.')?;
        let (region, tag) = rest.split_once('.')?;
        Some(Self {
            access_key_id,
            region: region.parse().ok()?,
            tag: Secret::new(hex::decode_lower(tag)?),
        })
    }

    /// Returns what the tag authenticates. Unlike every string that Signature Version 2 signs, it has
    /// no line break.
    pub fn message(region: &Region) -> String {
        format!("strongroom vault token v1 {region}")
    }
}
