//! Public keys as JWK (RFC 7517, RFC 7518 §6, RFC 8037 §2). A file with a private key in it is refused.

use strongroom_aws::json::{self, Json};
use strongroom_crypto::rsa_public_key::spki_of_pkcs1;
use strongroom_crypto::signature::{Curve, Hash, RsaPadding, Scheme, ed25519_spki};
use strongroom_crypto::{der, ec};
use strongroom_pki::jwk::{self, PublicKey, text};

use super::InvalidProvider;

/// The most keys of a provider.
const KEYS_MAX: usize = 64;

/// A way to sign tokens (RFC 7518 §3.1, RFC 8037 §3.1).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Algorithm {
    Rs256,
    Rs384,
    Rs512,
    Ps256,
    Es256,
    Es384,
    Es512,
    EdDsa,
}

/// The algorithms of an RSA key, unless its `alg` restricts them.
const OF_RSA: &[Algorithm] = &[
    Algorithm::Rs256,
    Algorithm::Rs384,
    Algorithm::Rs512,
    Algorithm::Ps256,
];

impl Algorithm {
    pub(super) fn named(name: &str) -> Option<Self> {
        Some(match name {
            "RS256" => Self::Rs256,
            "RS384" => Self::Rs384,
            "RS512" => Self::Rs512,
            "PS256" => Self::Ps256,
            "ES256" => Self::Es256,
            "ES384" => Self::Es384,
            "ES512" => Self::Es512,
            "EdDSA" => Self::EdDsa,
            _ => return None,
        })
    }

    pub(super) fn scheme(self) -> Scheme {
        match self {
            Self::Rs256 => Scheme::Rsa(RsaPadding::Pkcs1, Hash::Sha256),
            Self::Rs384 => Scheme::Rsa(RsaPadding::Pkcs1, Hash::Sha384),
            Self::Rs512 => Scheme::Rsa(RsaPadding::Pkcs1, Hash::Sha512),
            Self::Ps256 => Scheme::Rsa(RsaPadding::Pss, Hash::Sha256),
            Self::Es256 => Scheme::Ecdsa(Curve::P256, Hash::Sha256),
            Self::Es384 => Scheme::Ecdsa(Curve::P384, Hash::Sha384),
            Self::Es512 => Scheme::Ecdsa(Curve::P521, Hash::Sha512),
            Self::EdDsa => Scheme::Ed25519,
        }
    }

    /// The length in bytes of each half of an ECDSA signature (RFC 7518 §3.4).
    pub(super) fn half_bytes(self) -> Option<usize> {
        match self {
            Self::Es256 => Some(32),
            Self::Es384 => Some(48),
            Self::Es512 => Some(66),
            Self::Rs256 | Self::Rs384 | Self::Rs512 | Self::Ps256 | Self::EdDsa => None,
        }
    }
}

/// A public key.
#[derive(Clone, PartialEq)]
pub(super) struct Key {
    /// Its kid.
    pub id: Option<String>,
    /// The algorithms that it may verify.
    pub algorithms: Vec<Algorithm>,
    /// The SubjectPublicKeyInfo.
    pub spki: Vec<u8>,
}

/// Parses a JWK set, ignoring unsupported keys (RFC 7517 §5).
pub(super) fn read_set(bytes: &[u8]) -> Result<Vec<Key>, InvalidProvider> {
    let not_a_set = InvalidProvider("the keys are not a JWK set");
    let set = json::parse(bytes).map_err(|_| not_a_set)?;
    let Some(Json::Array(items)) = set.get("keys") else {
        return Err(not_a_set);
    };
    if items.len() > KEYS_MAX {
        return Err(InvalidProvider("there are more than 64 keys"));
    }
    if items.iter().any(is_private) {
        return Err(InvalidProvider("the keys contain a private or secret key"));
    }
    let mut keys = Vec::new();
    for key in items.iter().filter_map(read) {
        // Duplicates are dropped, because a token that matches two entries is refused as ambiguous.
        if !keys.contains(&key) {
            keys.push(key);
        }
    }
    if keys.is_empty() {
        return Err(InvalidProvider(
            "there is no key for RSA signatures, PS256, ES256, ES384, ES512 or EdDSA",
        ));
    }
    Ok(keys)
}

/// Returns whether `key` contains private or secret material (RFC 7518 §6.2.2, §6.3.2, §6.4.1).
fn is_private(key: &Json<'_>) -> bool {
    key.get("d").is_some() || key.get("k").is_some()
}

fn read(key: &Json<'_>) -> Option<Key> {
    let is_meant_otherwise = text(key, "use").is_ok_and(|usage| usage != "sig");
    let (mut algorithms, spki) = match jwk::parse(key).ok()? {
        PublicKey::Rsa(modulus, exponent) => {
            let numbers = der::sequence(&[&der::unsigned(&modulus), &der::unsigned(&exponent)]);
            (OF_RSA.to_vec(), spki_of_pkcs1(&numbers))
        }
        PublicKey::Ec(curve, x, y) => {
            let algorithm = match curve {
                Curve::P256 => Algorithm::Es256,
                Curve::P384 => Algorithm::Es384,
                Curve::P521 => Algorithm::Es512,
                Curve::P224 | Curve::Secp256k1 => return None,
            };
            let point = [&[0x04][..], &x, &y].concat();
            (vec![algorithm], ec::spki_of_point(curve, &point))
        }
        PublicKey::Ed25519(public) => (vec![Algorithm::EdDsa], ed25519_spki(&public)),
    };
    if let Some(only) = key.get("alg") {
        let only = match only {
            Json::String(name) => Algorithm::named(name),
            _ => None,
        };
        algorithms.retain(|algorithm| Some(*algorithm) == only);
    }
    if is_meant_otherwise || algorithms.is_empty() {
        return None;
    }
    Some(Key {
        id: text(key, "kid").ok().map(str::to_owned),
        algorithms,
        spki,
    })
}
