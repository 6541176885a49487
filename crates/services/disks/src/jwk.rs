//! Points on P-521 as JSON Web Keys (RFC 7518 §6.2), and their thumbprints (RFC 7638).

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use strongroom_aws::json::{self, Json};
use strongroom_crypto::digest::sha256;
use strongroom_crypto::ec::{check_point, spki_of_point};
use strongroom_crypto::legacy_digest::Sha1;
use strongroom_crypto::signature::Curve;
use strongroom_pki::acme::base64url;

const COORDINATE_BYTES: usize = 66;
/// SEC 1 §2.3.3.
const UNCOMPRESSED: u8 = 4;

/// A point on P-521.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Point {
    x: [u8; COORDINATE_BYTES],
    y: [u8; COORDINATE_BYTES],
}

impl Point {
    /// Parses the JWK of a recovery request. Returns `None` unless it is a point on the curve.
    pub fn parse(jwk: &[u8]) -> Option<Self> {
        let jwk = json::parse(jwk).ok()?;
        let is_exchange = jwk.get("alg").is_none() || text(&jwk, "alg") == Some("ECMR");
        if !is_exchange || text(&jwk, "kty") != Some("EC") || text(&jwk, "crv") != Some("P-521") {
            return None;
        }
        let point = Self {
            x: coordinate(&jwk, "x")?,
            y: coordinate(&jwk, "y")?,
        };
        check_point(Curve::P521, &point.encoded()).ok()?;
        Some(point)
    }

    /// Reads a DER SubjectPublicKeyInfo of KMS. Returns `None` for a key of another spec.
    pub fn from_spki(spki: &[u8]) -> Option<Self> {
        let start = spki.len().checked_sub(1 + 2 * COORDINATE_BYTES)?;
        Self::from_encoded(spki.get(start..)?).filter(|point| point.spki() == spki)
    }

    /// Reads an uncompressed point from the key process.
    pub(crate) fn from_encoded(encoded: &[u8]) -> Option<Self> {
        let coordinates = encoded.strip_prefix(&[UNCOMPRESSED])?;
        let (x, y) = coordinates.split_at_checked(COORDINATE_BYTES)?;
        Some(Self {
            x: x.try_into().ok()?,
            y: y.try_into().ok()?,
        })
    }

    /// Returns its DER SubjectPublicKeyInfo.
    pub fn spki(&self) -> Vec<u8> {
        spki_of_point(Curve::P521, &self.encoded())
    }

    /// Returns its SHA-256 thumbprint.
    pub fn thumbprint(&self) -> String {
        base64url(&sha256(&[self.canonical().as_bytes()]))
    }

    /// Also accepts a SHA-1 thumbprint, which older versions of clevis stored with a disk.
    pub(crate) fn has_thumbprint(&self, thumbprint: &str) -> bool {
        let mut legacy = Sha1::new();
        legacy.update(self.canonical().as_bytes());
        thumbprint == self.thumbprint() || thumbprint == base64url(&legacy.finish())
    }

    /// Returns its JWK for the exchange.
    pub fn exchange_jwk(&self) -> String {
        self.jwk("ECMR", "deriveKey")
    }

    pub(crate) fn verification_jwk(&self) -> String {
        self.jwk("ES512", "verify")
    }

    fn jwk(&self, algorithm: &str, operation: &str) -> String {
        let (x, y) = (base64url(&self.x), base64url(&self.y));
        format!(
            r#"{{"alg":"{algorithm}","crv":"P-521","key_ops":["{operation}"],"kty":"EC","x":"{x}","y":"{y}"}}"#
        )
    }

    /// RFC 7638 §3.2.
    fn canonical(&self) -> String {
        let (x, y) = (base64url(&self.x), base64url(&self.y));
        format!(r#"{{"crv":"P-521","kty":"EC","x":"{x}","y":"{y}"}}"#)
    }

    fn encoded(&self) -> Vec<u8> {
        let parts: [&[u8]; 3] = [&[UNCOMPRESSED], &self.x, &self.y];
        parts.concat()
    }
}

fn text<'j>(jwk: &'j Json<'_>, name: &str) -> Option<&'j str> {
    match jwk.get(name)? {
        Json::String(text) => Some(&**text),
        _ => None,
    }
}

fn coordinate(jwk: &Json<'_>, name: &str) -> Option<[u8; COORDINATE_BYTES]> {
    let bytes = URL_SAFE_NO_PAD.decode(text(jwk, name)?).ok()?;
    bytes.try_into().ok()
}
