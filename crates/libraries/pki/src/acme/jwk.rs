//! Account keys as JSON Web Keys (RFC 7517, RFC 7518 §6, RFC 8037).

use der::Decode;
use strongroom_aws::json::Json;
use strongroom_crypto::digest::sha256;
use strongroom_crypto::signature::{self, Curve, Hash, Input, RsaPadding, Scheme, ed25519_spki};
use strongroom_crypto::{Unauthentic, ec, rsa};
use x509_cert::SubjectPublicKeyInfo;

use super::problem::{Problem, ProblemType};
use super::{base64url, object};
use crate::jwk::{self, JwkError, PublicKey};
use crate::public_key::{ACCEPTED_KEYS, KeyType};
use crate::signature::digest;

/// An acceptable public key.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Jwk {
    /// The required members in the form of RFC 7638 §3, which is unique for a key.
    canonical: String,
    /// The DER SubjectPublicKeyInfo.
    spki: Vec<u8>,
    key_type: KeyType,
    /// The uncompressed point of an ECDSA key.
    point: Vec<u8>,
}

/// The canonical form, the SubjectPublicKeyInfo and the point.
type Parts = (String, Vec<u8>, Vec<u8>);

impl Jwk {
    /// Parses a key in JSON.
    ///
    /// # Errors
    /// `malformed`, or `badPublicKey` if the key is weak or unsupported.
    pub fn parse(json: &str) -> Result<Self, Problem> {
        Self::of(&object(json.as_bytes(), "The key")?)
    }

    pub(super) fn of(json: &Json<'_>) -> Result<Self, Problem> {
        Self::new(jwk::parse(json)?)
    }

    /// Returns the key in a DER SubjectPublicKeyInfo, if an account can have it. All encodings of a
    /// key give the same value.
    pub fn of_spki(spki: &[u8]) -> Option<Self> {
        let info = SubjectPublicKeyInfo::from_der(spki).ok()?;
        let public = info.subject_public_key.raw_bytes();
        let key = match KeyType::of(&info)? {
            KeyType::Rsa(_) => {
                let (modulus, exponent) = rsa::public_numbers(spki).ok()?;
                PublicKey::Rsa(modulus.to_vec(), exponent.to_vec())
            }
            KeyType::Ec(curve) => {
                let point = ec::uncompressed_point(curve, public).ok()?;
                let (x, y) = point.get(1..)?.split_at_checked(curve.bytes())?;
                PublicKey::Ec(curve, x.to_vec(), y.to_vec())
            }
            KeyType::Ed25519 => PublicKey::Ed25519(public.try_into().ok()?),
        };
        Self::new(key).ok()
    }

    fn new(key: PublicKey) -> Result<Self, Problem> {
        let (canonical, spki, point) = match key {
            PublicKey::Rsa(modulus, exponent) => rsa_parts(&modulus, &exponent)?,
            PublicKey::Ec(curve, x, y) => ec_parts(curve, &x, &y)?,
            PublicKey::Ed25519(public) => {
                let x = base64url(&public);
                let canonical = format!(r#"{{"crv":"Ed25519","kty":"OKP","x":"{x}"}}"#);
                (canonical, ed25519_spki(&public), Vec::new())
            }
        };
        Ok(Self {
            key_type: KeyType::of_der(&spki).ok_or_else(unacceptable)?,
            canonical,
            spki,
            point,
        })
    }

    /// Returns the key in canonical JSON.
    pub fn as_json(&self) -> &str {
        &self.canonical
    }

    /// Returns the SHA-256 thumbprint (RFC 7638) in base64url.
    pub fn thumbprint(&self) -> String {
        base64url(&sha256(&[self.canonical.as_bytes()]))
    }

    /// Verifies a signature of the JWS algorithm `algorithm`, which must suit the key.
    pub(super) fn verify(
        &self,
        algorithm: &str,
        message: &[u8],
        signature: &[u8],
    ) -> Result<(), Unauthentic> {
        let verify =
            |scheme| signature::verify(scheme, &self.spki, Input::Message(message), signature);
        let ecdsa =
            |curve, hash| ec::verify_fixed(curve, &self.point, &digest(hash, message), signature);
        match (algorithm, self.key_type) {
            ("RS256", KeyType::Rsa(_)) => verify(Scheme::Rsa(RsaPadding::Pkcs1, Hash::Sha256)),
            ("ES256", KeyType::Ec(Curve::P256)) => ecdsa(Curve::P256, Hash::Sha256),
            ("ES384", KeyType::Ec(Curve::P384)) => ecdsa(Curve::P384, Hash::Sha384),
            ("ES512", KeyType::Ec(Curve::P521)) => ecdsa(Curve::P521, Hash::Sha512),
            ("EdDSA", KeyType::Ed25519) => verify(Scheme::Ed25519),
            _ => Err(Unauthentic),
        }
    }
}

impl From<JwkError<'_>> for Problem {
    fn from(error: JwkError<'_>) -> Self {
        Self::malformed(match error {
            JwkError::NotString(name) => format!("\"{name}\" must be a string."),
            JwkError::NotBase64(name) => format!("\"{name}\" must be base64url without padding."),
            JwkError::Unsupported => return unacceptable(),
        })
    }
}

fn rsa_parts(modulus: &[u8], exponent: &[u8]) -> Result<Parts, Problem> {
    let key = rsa::PublicKey::from_numbers(modulus, exponent);
    let spki = key.map_err(|_| unacceptable())?.to_spki();
    // Without leading zeros, which would give one key several thumbprints.
    let (modulus, exponent) = rsa::public_numbers(&spki).map_err(|_| unacceptable())?;
    let (n, e) = (base64url(modulus), base64url(exponent));
    let canonical = format!(r#"{{"e":"{e}","kty":"RSA","n":"{n}"}}"#);
    Ok((canonical, spki, Vec::new()))
}

fn ec_parts(curve: Curve, x: &[u8], y: &[u8]) -> Result<Parts, Problem> {
    let name = match curve {
        Curve::P256 => "P-256",
        Curve::P384 => "P-384",
        Curve::P521 => "P-521",
        _ => return Err(unacceptable()),
    };
    let point = [&[4][..], x, y].concat();
    ec::check_point(curve, &point).map_err(|_| unacceptable())?;
    let (x, y) = (base64url(x), base64url(y));
    let canonical = format!(r#"{{"crv":"{name}","kty":"EC","x":"{x}","y":"{y}"}}"#);
    Ok((canonical, ec::spki_of_point(curve, &point), point))
}

fn unacceptable() -> Problem {
    let detail = format!("The account key is not valid, weak or not supported. {ACCEPTED_KEYS}");
    Problem::new(ProblemType::BadPublicKey, detail)
}
