//! `sign` and `verify`. The input is hashed here, so only Ed25519 has the size limit of KMS.

use base64::Engine as _;
use base64::engine::general_purpose::{STANDARD, URL_SAFE_NO_PAD};
use strongroom_aws::error::KmsException;
use strongroom_aws::json::Json;
use strongroom_core::failure::{Cause, Failure};
use strongroom_core::request::{Run, json};
use strongroom_core::storage::records::KeySpec;
use strongroom_crypto::hash::Hash;
use strongroom_crypto::signature::Curve;
use strongroom_crypto::{der, ec};
use strongroom_service_kms::transit::{SALT_LENGTH, VerifyPss};

use super::key::{TransitKey, join, split};
use crate::client::{Client, Members, Output, member, number, parse, text};
use crate::error::{Error, is};
use crate::parameters::{Base64, Parameters};

/// KMS API, Sign: the longest raw message.
const MESSAGE_BYTES_MAX: usize = 4096;

/// A message as KMS signs it.
struct Message {
    algorithm: String,
    /// RAW or DIGEST.
    kind: &'static str,
    bytes: Vec<u8>,
    /// The curve, with ECDSA.
    curve: Option<Curve>,
    /// The length of the salt, with RSA-PSS.
    salt: Option<Salt>,
}

#[derive(Clone, Copy)]
enum Salt {
    Any,
    /// That of the hash, which KMS uses.
    Hash,
    /// Another number of bytes.
    Other(u32),
}

pub(super) async fn sign(
    client: &Client<'_>,
    key: &TransitKey<'_>,
    hash_in_path: &str,
    request: Parameters<'_>,
    item: Parameters<'_>,
) -> Result<Members<'static>, Error> {
    let (version, is_jws) = (requested_version(key, request)?, is_jws(request)?);
    let message = Message::of(key, hash(hash_in_path, request)?, request, item)?;
    if let Some(Salt::Other(_)) = message.salt {
        return Err(Error::invalid(
            "the salt of a new signature is as long as the hash; set salt_length to auto or hash",
        ));
    }
    let (input, version) = (message.input(key.alias), key.existing(version)?);
    let output = client.call_version("Sign", None, input, version).await?;
    let unreadable = Cause::Encoding("the response of Sign");
    let signature = member(&parse(&output)?, "Signature")
        .and_then(|signature| STANDARD.decode(signature).ok())
        .ok_or(unreadable)?;
    let signature = match (is_jws, message.curve) {
        (false, _) => STANDARD.encode(signature),
        (true, None) => URL_SAFE_NO_PAD.encode(signature),
        // RFC 7518 §3.4
        (true, Some(curve)) => {
            URL_SAFE_NO_PAD.encode(ec::fixed_of_der(curve, &signature).map_err(|_| unreadable)?)
        }
    };
    Ok(vec![
        ("signature", Json::String(join(version, &signature).into())),
        ("key_version", number(version)),
    ])
}

pub(super) async fn verify(
    client: &Client<'_>,
    key: &TransitKey<'_>,
    hash_in_path: &str,
    request: Parameters<'_>,
    item: Parameters<'_>,
) -> Result<Members<'static>, Error> {
    let (version, signature) = split("signature", item.required("signature")?)?;
    let message = Message::of(key, hash(hash_in_path, request)?, request, item)?;
    let signature = match is_jws(request)? {
        true => decode_jws(signature, message.curve)
            .ok_or_else(|| Error::invalid("the signature does not have the form of JWS"))?,
        false => Base64::decode("signature", signature)?.bytes().to_vec(),
    };
    let (mut input, version) = (message.input(key.alias), key.existing(version)?);
    input.push(("Signature", Json::String(STANDARD.encode(signature).into())));
    let run: Option<Run> = match message.salt {
        None | Some(Salt::Hash) => None,
        Some(Salt::Any) => Some(json::<VerifyPss>),
        Some(Salt::Other(length)) => {
            input.push((SALT_LENGTH, number(length)));
            Some(json::<VerifyPss>)
        }
    };
    let result = client.call_version("Verify", run, input, version).await;
    verdict(result, KmsException::KmsInvalidSignature)
}

/// Returns the result of a verification that KMS refuses with `mismatch`.
pub(super) fn verdict(
    result: Result<Output, Failure>,
    mismatch: KmsException,
) -> Result<Members<'static>, Error> {
    match result {
        Err(failure) if !is(&failure, mismatch) => Err(failure.into()),
        result => Ok(vec![("valid", Json::Bool(result.is_ok()))]),
    }
}

/// Returns the version that a request selects. 0 means the current one.
pub(super) fn requested_version(
    key: &TransitKey<'_>,
    request: Parameters<'_>,
) -> Result<u32, Error> {
    let version = request
        .number("key_version")?
        .filter(|version| *version != 0);
    Ok(version.unwrap_or(key.settings.current_version))
}

/// Returns the hash that a request selects. As in Vault, its path comes before its body.
pub(super) fn hash(in_path: &str, request: Parameters<'_>) -> Result<Hash, Error> {
    let in_body = request
        .option("hash_algorithm")?
        .or(request.option("algorithm")?);
    let name = Some(in_path).filter(|name| !name.is_empty()).or(in_body);
    Ok(match name.unwrap_or("sha2-256") {
        "sha2-224" => Hash::Sha224,
        "sha2-256" => Hash::Sha256,
        "sha2-384" => Hash::Sha384,
        "sha2-512" => Hash::Sha512,
        _ => {
            return Err(Error::invalid(
                "the hash must be sha2-224, sha2-256, sha2-384 or sha2-512",
            ));
        }
    })
}

impl Message {
    fn of(
        key: &TransitKey<'_>,
        hash: Hash,
        request: Parameters<'_>,
        item: Parameters<'_>,
    ) -> Result<Self, Error> {
        let input = Base64::decode("input", item.required("input")?)?;
        let input = input.bytes();
        let digest = || match request.flag("prehashed")? {
            Some(true) if input.len() == hash.bytes() => Ok(input.to_vec()),
            Some(true) => Err(Error::invalid(
                "a prehashed input must be as long as the digest of hash_algorithm",
            )),
            _ => Ok(hash.digest(input)),
        };
        match key.key.record.spec {
            KeySpec::EccNistP256 => Ok(Self::ecdsa(Curve::P256, Hash::Sha256, digest()?)),
            KeySpec::EccNistP384 => Ok(Self::ecdsa(Curve::P384, Hash::Sha384, digest()?)),
            KeySpec::EccNistP521 => Ok(Self::ecdsa(Curve::P521, Hash::Sha512, digest()?)),
            KeySpec::Rsa2048 | KeySpec::Rsa3072 | KeySpec::Rsa4096 => {
                let salt = pss_salt(request, hash)?;
                let padding = salt.map_or("PKCS1_V1_5", |_| "PSS");
                Ok(Self {
                    algorithm: format!("RSASSA_{padding}_SHA_{}", hash.bytes() * 8),
                    kind: "DIGEST",
                    bytes: digest()?,
                    curve: None,
                    salt,
                })
            }
            KeySpec::EccNistEdwards25519 if (1..=MESSAGE_BYTES_MAX).contains(&input.len()) => {
                Ok(Self {
                    algorithm: "ED25519_SHA_512".to_owned(),
                    kind: "RAW",
                    bytes: input.to_vec(),
                    curve: None,
                    salt: None,
                })
            }
            KeySpec::EccNistEdwards25519 => Err(Error::invalid(
                "the input of ed25519 must have 1 to 4,096 bytes",
            )),
            _ => Err(Error::invalid("the key's type does not support signing")),
        }
    }

    /// KMS takes only a digest as long as the curve's `own` hash. ECDSA reads the leftmost bits of
    /// a digest as a number (FIPS 186-5 §6.4.1), so cutting or padding one changes no signature.
    fn ecdsa(curve: Curve, own: Hash, mut digest: Vec<u8>) -> Self {
        digest.truncate(own.bytes());
        let mut bytes = vec![0; own.bytes() - digest.len()];
        bytes.append(&mut digest);
        Self {
            algorithm: format!("ECDSA_SHA_{}", own.bytes() * 8),
            kind: "DIGEST",
            bytes,
            curve: Some(curve),
            salt: None,
        }
    }

    fn input<'i>(&'i self, alias: &'i str) -> Members<'i> {
        vec![
            ("KeyId", text(alias)),
            ("SigningAlgorithm", text(&self.algorithm)),
            ("MessageType", text(self.kind)),
            ("Message", Json::String(STANDARD.encode(&self.bytes).into())),
        ]
    }
}

/// Returns the salt of RSA-PSS, or `None` if the request selects PKCS #1 v1.5.
fn pss_salt(request: Parameters<'_>, hash: Hash) -> Result<Option<Salt>, Error> {
    let invalid = || Error::invalid("salt_length must be auto, hash or a number of bytes");
    let length = match request.get("salt_length") {
        None => "auto",
        Some(Json::String(length) | Json::Number(length)) => length,
        Some(_) => return Err(invalid()),
    };
    // The numbers 0 and -1 are Go's names for the two words.
    let salt = match length.to_ascii_lowercase().as_str() {
        "" | "auto" | "0" => Salt::Any,
        "hash" | "-1" => Salt::Hash,
        length if length == hash.bytes().to_string() => Salt::Hash,
        length => Salt::Other(length.parse().map_err(|_| invalid())?),
    };
    match request.option("signature_algorithm")? {
        None | Some("pss") => Ok(Some(salt)),
        Some("pkcs1v15") => Ok(None),
        Some(_) => Err(Error::invalid(
            "signature_algorithm must be pss or pkcs1v15",
        )),
    }
}

fn is_jws(request: Parameters<'_>) -> Result<bool, Error> {
    match request.option("marshaling_algorithm")? {
        None | Some("asn1") => Ok(false),
        Some("jws") => Ok(true),
        Some(_) => Err(Error::invalid("marshaling_algorithm must be asn1 or jws")),
    }
}

fn decode_jws(signature: &str, curve: Option<Curve>) -> Option<Vec<u8>> {
    let signature = URL_SAFE_NO_PAD.decode(signature).ok()?;
    let Some(curve) = curve else {
        return Some(signature);
    };
    let (r, s) = signature.split_at_checked(curve.bytes())?;
    (r.len() == s.len()).then(|| der::sequence(&[&der::unsigned(r), &der::unsigned(s)]))
}
