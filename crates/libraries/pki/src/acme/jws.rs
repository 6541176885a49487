//! JSON Web Signatures in the flattened serialization, as RFC 8555 §6.2 restricts them. The payload
//! is available only after verification.

use strongroom_aws::json::Json;
use strongroom_crypto::hmac::{HmacHash, HmacKey};

use super::jwk::Jwk;
use super::problem::{Problem, ProblemType};
use super::{bytes, object, text};

/// A message whose signature has not been verified yet.
#[derive(Clone, Debug)]
pub struct Jws {
    /// The claimed signer.
    pub signer: Signer,
    /// The URL that the message is meant for.
    pub url: String,
    /// The anti-replay nonce. Nested messages have none.
    pub nonce: Option<String>,
    algorithm: String,
    signing_input: String,
    payload: Vec<u8>,
    signature: Vec<u8>,
}

/// The signer that a message names.
#[derive(Clone, Debug)]
pub enum Signer {
    /// The `jwk` header: a public key.
    Key(Jwk),
    /// The `kid` header: an account URL, or the id of an external account binding.
    Id(String),
}

impl Jws {
    /// The supported signature algorithms.
    pub const ALGORITHMS: [&str; 5] = ["RS256", "ES256", "ES384", "ES512", "EdDSA"];

    /// Parses a request body.
    ///
    /// # Errors
    /// `malformed`, `badSignatureAlgorithm` or `badPublicKey`.
    pub fn parse(body: &[u8]) -> Result<Self, Problem> {
        Self::of(&object(body, "The JWS")?)
    }

    pub(super) fn of(json: &Json<'_>) -> Result<Self, Problem> {
        if json.get("header").is_some() || json.get("signatures").is_some() {
            return Err(Problem::malformed(
                "The JWS must have one signature and no unprotected header.",
            ));
        }
        let protected = bytes(json, "protected")?;
        let header = object(&protected, "The protected header")?;
        if header.get("crit").is_some() || header.get("b64").is_some() {
            return Err(Problem::malformed("JWS extensions are not supported."));
        }
        let signer = match (header.get("jwk"), header.get("kid")) {
            (Some(key), None) => {
                // §6.2: the key of an unsupported algorithm is not judged.
                require_algorithm(text(&header, "alg")?)?;
                Signer::Key(Jwk::of(key)?)
            }
            (None, Some(_)) => Signer::Id(text(&header, "kid")?.to_owned()),
            _ => {
                return Err(Problem::malformed(
                    "The JWS must have either \"jwk\" or \"kid\".",
                ));
            }
        };
        // §6.5.2: a nonce that is not base64url is malformed, not merely unknown.
        let nonce = header
            .get("nonce")
            .map(|_| bytes(&header, "nonce").and_then(|_| text(&header, "nonce")));
        Ok(Self {
            signer,
            url: text(&header, "url")?.to_owned(),
            nonce: nonce.transpose()?.map(str::to_owned),
            algorithm: text(&header, "alg")?.to_owned(),
            signing_input: format!("{}.{}", text(json, "protected")?, text(json, "payload")?),
            payload: bytes(json, "payload")?,
            signature: bytes(json, "signature")?,
        })
    }

    /// Returns the payload if `key` signed the message.
    ///
    /// # Errors
    /// `badSignatureAlgorithm`, or `malformed` if the signature is not valid.
    pub fn verify(&self, key: &Jwk) -> Result<&[u8], Problem> {
        require_algorithm(&self.algorithm)?;
        key.verify(
            &self.algorithm,
            self.signing_input.as_bytes(),
            &self.signature,
        )
        .map_err(|_| Problem::malformed("The JWS signature is not valid."))?;
        Ok(&self.payload)
    }

    /// Returns whether this is an external account binding of `account_key` under `mac_key`, for a
    /// request to `url` (RFC 8555 §7.3.4).
    pub fn binds(&self, mac_key: &[u8], account_key: &Jwk, url: &str) -> bool {
        let hash = match self.algorithm.as_str() {
            "HS256" => HmacHash::Sha256,
            "HS384" => HmacHash::Sha384,
            "HS512" => HmacHash::Sha512,
            _ => return false,
        };
        let verified =
            HmacKey::new(hash, mac_key).verify(self.signing_input.as_bytes(), &self.signature);
        let bound = object(&self.payload, "The key").and_then(|json| Jwk::of(&json));
        verified.is_ok()
            && self.nonce.is_none()
            && self.url == url
            && bound.as_ref() == Ok(account_key)
    }
}

fn require_algorithm(algorithm: &str) -> Result<(), Problem> {
    if Jws::ALGORITHMS.contains(&algorithm) {
        return Ok(());
    }
    let detail = format!("Sign with one of {}.", Jws::ALGORITHMS.join(", "));
    Err(Problem::new(ProblemType::BadSignatureAlgorithm, detail))
}
