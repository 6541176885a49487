//! The key members of a JSON Web Key (RFC 7517, RFC 7518 §6, RFC 8037 §2). Only their syntax is
//! checked: the caller judges the strength of a key, and members such as `use`, `alg` and `d`.

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use strongroom_aws::json::Json;
use strongroom_crypto::signature::Curve;

/// The numbers of a public key.
pub enum PublicKey {
    /// The modulus and the exponent, big-endian, possibly with leading zeros.
    Rsa(Vec<u8>, Vec<u8>),
    /// P-256, P-384 or P-521, and coordinates x and y of its length. They may be off the curve.
    Ec(Curve, Vec<u8>, Vec<u8>),
    /// An Ed25519 key.
    Ed25519([u8; 32]),
}

/// The reason why a key or a member cannot be read.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum JwkError<'n> {
    /// The member with this name is missing or is not a string.
    NotString(&'n str),
    /// The member with this name is not base64url without padding.
    NotBase64(&'n str),
    /// The key type or curve is unknown, or a coordinate has the wrong length.
    Unsupported,
}

/// Parses a key.
pub fn parse(key: &Json<'_>) -> Result<PublicKey, JwkError<'static>> {
    match text(key, "kty")? {
        "RSA" => Ok(PublicKey::Rsa(bytes(key, "n")?, bytes(key, "e")?)),
        "EC" => {
            let curve = match text(key, "crv")? {
                "P-256" => Curve::P256,
                "P-384" => Curve::P384,
                "P-521" => Curve::P521,
                _ => return Err(JwkError::Unsupported),
            };
            let (x, y) = (bytes(key, "x")?, bytes(key, "y")?);
            if x.len() != curve.bytes() || y.len() != curve.bytes() {
                return Err(JwkError::Unsupported);
            }
            Ok(PublicKey::Ec(curve, x, y))
        }
        "OKP" if text(key, "crv")? == "Ed25519" => <[u8; 32]>::try_from(bytes(key, "x")?)
            .map(PublicKey::Ed25519)
            .map_err(|_| JwkError::Unsupported),
        _ => Err(JwkError::Unsupported),
    }
}

/// Returns the string member `name`.
pub fn text<'j, 'n>(object: &'j Json<'_>, name: &'n str) -> Result<&'j str, JwkError<'n>> {
    match object.get(name) {
        Some(Json::String(text)) => Ok(text),
        _ => Err(JwkError::NotString(name)),
    }
}

/// Decodes the base64url member `name`.
pub(crate) fn bytes<'n>(object: &Json<'_>, name: &'n str) -> Result<Vec<u8>, JwkError<'n>> {
    let decoded = URL_SAFE_NO_PAD.decode(text(object, name)?);
    decoded.map_err(|_| JwkError::NotBase64(name))
}
