//! JSON Web Tokens (RFC 7519, RFC 7515 §3.1). No claim may be trusted before the signature is
//! verified.

use std::borrow::Cow;

use strongroom_aws::json::{self, Json};
use strongroom_crypto::Unauthentic;
use strongroom_crypto::der;
use strongroom_crypto::signature::{self, Input};

use super::decode;
use super::jwk::{Algorithm, Key};

/// A token, read but not verified.
pub(super) struct Token<'t> {
    signed: &'t str,
    algorithm: Algorithm,
    key_id: Option<String>,
    claims: Json<'static>,
    signature: Vec<u8>,
}

impl<'t> Token<'t> {
    /// Parses the compact serialization. Returns `None` for a malformed token, an unknown algorithm
    /// or critical extensions (RFC 7515 §4.1.11).
    pub(super) fn parse(text: &'t str) -> Option<Self> {
        let (signed, signature) = text.rsplit_once('.')?;
        let (header, claims) = signed.split_once('.')?;
        let (header, claims) = (object(header)?, object(claims)?);
        if header.get("crit").is_some() {
            return None;
        }
        let key_id = match header.get("kid") {
            None => None,
            Some(id) => Some(as_text(id)?.to_owned()),
        };
        Some(Self {
            signed,
            algorithm: Algorithm::named(as_text(header.get("alg")?)?)?,
            key_id,
            claims,
            signature: decode(signature)?,
        })
    }

    /// Selects the verification key by `kid`, or without one, the only key for the token's
    /// algorithm. A provider's sole key needs no `kid`.
    pub(super) fn key_among<'k>(&self, keys: &'k [Key]) -> Option<&'k Key> {
        let mut fitting = keys.iter().filter(|key| {
            let is_only = keys.len() == 1 && key.id.is_none();
            let is_meant = self.key_id.is_none() || key.id == self.key_id || is_only;
            is_meant && key.algorithms.contains(&self.algorithm)
        });
        let first = fitting.next()?;
        fitting.next().is_none().then_some(first)
    }

    /// Verifies the signature under `key`.
    pub(super) fn verify(&self, key: &Key) -> Result<(), Unauthentic> {
        let input = Input::Message(self.signed.as_bytes());
        let scheme = self.algorithm.scheme();
        let signature = match self.algorithm.half_bytes() {
            Some(half) => ecdsa_der(&self.signature, half).ok_or(Unauthentic)?,
            None => self.signature.clone(),
        };
        signature::verify(scheme, &key.spki, input, &signature)
    }

    /// The claim `name`.
    pub(super) fn claim(&self, name: &str) -> Option<&Json<'_>> {
        self.claims.get(name)
    }

    /// Returns the claim `name` if it is a string.
    pub(super) fn claim_text(&self, name: &str) -> Option<&str> {
        as_text(self.claim(name)?)
    }

    /// Returns the claim `name` in whole seconds if it is a NumericDate (RFC 7519 §2).
    pub(super) fn claim_time(&self, name: &str) -> Option<i64> {
        let Json::Number(number) = self.claim(name)? else {
            return None;
        };
        let (whole, _) = number.split_once('.').unwrap_or((number.as_ref(), ""));
        whole.parse().ok()
    }

    /// Returns the `aud` claim, which must be a string or a non-empty list of strings.
    pub(super) fn audiences(&self) -> Option<Vec<&str>> {
        match self.claim("aud")? {
            Json::String(only) => Some(vec![only]),
            Json::Array(items) if !items.is_empty() => items.iter().map(as_text).collect(),
            _ => None,
        }
    }

    /// All claims.
    pub(super) fn into_claims(self) -> Vec<(Cow<'static, str>, Json<'static>)> {
        match self.claims {
            Json::Object(claims) => claims,
            _ => Vec::new(),
        }
    }
}

fn as_text<'j>(json: &'j Json<'_>) -> Option<&'j str> {
    match json {
        Json::String(text) => Some(text),
        _ => None,
    }
}

fn object(part: &str) -> Option<Json<'static>> {
    let bytes = decode(part).filter(|bytes| !bytes.is_empty())?;
    json::parse(&bytes).ok().map(Json::into_owned)
}

/// Converts the concatenated r and s of RFC 7518 §3.4 to the ECDSA-Sig-Value of RFC 3279 §2.2.3.
fn ecdsa_der(fixed: &[u8], half: usize) -> Option<Vec<u8>> {
    let (r, s) = fixed.split_at_checked(half)?;
    (s.len() == half).then(|| der::sequence(&[&der::unsigned(r), &der::unsigned(s)]))
}
