//! Derives key material deterministically from a text. Anyone who knows the text has the key, so
//! this is for development only.

use strongroom_base::Secret;
use strongroom_crypto::der::{INTEGER, OCTET_STRING, element, sequence};
use strongroom_crypto::hmac::HmacSha256;
use strongroom_crypto::kdf::kbkdf;
use strongroom_crypto::ml_kem::{self, MlKemKeyPair, MlKemSize};
use strongroom_crypto::signature::{EcKeyPair, ML_DSA_SEED_BYTES};
use strongroom_crypto::sm2::Sm2KeyPair;

use super::private_keys::as_pkcs8;
use crate::storage::records::{KeyRecord, KeySpec};

const LABEL: &[u8] = b"strongroom seeded material v1";
/// The number of candidate scalars that are tried. The chance that a candidate is not a valid
/// private key on its curve is below one in four billion.
const ATTEMPTS_MAX: u8 = 8;
/// RFC 8410 §3: id-Ed25519.
const ED25519: &[u8] = b"\x06\x03\x2b\x65\x70";
const ED25519_SEED_BYTES: usize = 32;

/// Derives material from `text` for the key that `record` describes, in the key process's import
/// format. Returns `None` for RSA, whose keys are not derived from a short text.
pub(super) fn material(record: &KeyRecord, text: &str) -> Option<Secret<Vec<u8>>> {
    let bytes = |length, attempt| derive(record, text, length, attempt);
    let kem = |size| {
        let seed =
            Secret::<[u8; ml_kem::SEED_BYTES]>::from_slice(bytes(ml_kem::SEED_BYTES, 0).expose())?;
        Some(MlKemKeyPair::from_seed(size, seed.expose()).to_pkcs8())
    };
    match record.spec {
        KeySpec::SymmetricDefault | KeySpec::Hmac256 => Some(bytes(32, 0)),
        KeySpec::Hmac224 => Some(bytes(28, 0)),
        KeySpec::Hmac384 => Some(bytes(48, 0)),
        KeySpec::Hmac512 => Some(bytes(64, 0)),
        KeySpec::MlDsa44 | KeySpec::MlDsa65 | KeySpec::MlDsa87 => Some(bytes(ML_DSA_SEED_BYTES, 0)),
        KeySpec::MlKem512 => kem(MlKemSize::MlKem512),
        KeySpec::MlKem768 => kem(MlKemSize::MlKem768),
        KeySpec::MlKem1024 => kem(MlKemSize::MlKem1024),
        KeySpec::EccNistEdwards25519 => Some(ed25519(bytes(ED25519_SEED_BYTES, 0).expose())),
        KeySpec::EccNistP256 | KeySpec::EccSecgP256k1 | KeySpec::Sm2 => {
            on_curve(record.spec, |attempt| bytes(32, attempt))
        }
        KeySpec::EccNistP384 => on_curve(record.spec, |attempt| bytes(48, attempt)),
        KeySpec::EccNistP521 => on_curve(record.spec, |attempt| {
            let mut number = bytes(66, attempt);
            // Scalars on this curve have 521 bits.
            if let Some(first) = number.expose_mut().first_mut() {
                *first &= 1;
            }
            number
        }),
        KeySpec::Rsa2048 | KeySpec::Rsa3072 | KeySpec::Rsa4096 => None,
    }
}

/// Runs KBKDF with `text` as the key. The context, with lengths in bytes, is spec (2) ‖ attempt (1)
/// ‖ account (12) ‖ key id (36) ‖ Region. It is unambiguous, because only the last field has a
/// variable length.
fn derive(record: &KeyRecord, text: &str, length: usize, attempt: u8) -> Secret<Vec<u8>> {
    let context = [
        &record.spec.token().number().to_be_bytes()[..],
        &[attempt],
        record.account.as_str().as_bytes(),
        record.id.as_str().as_bytes(),
        record.region.as_str().as_bytes(),
    ];
    let mut bytes = Secret::from(vec![0; length]);
    kbkdf(
        &HmacSha256::new(text.as_bytes()),
        LABEL,
        &context,
        bytes.expose_mut(),
    );
    bytes
}

/// RFC 8410 §7: the seed in a PrivateKeyInfo.
fn ed25519(seed: &[u8]) -> Secret<Vec<u8>> {
    let seed = Secret::new(element(OCTET_STRING, &[seed]));
    let key = Secret::new(element(OCTET_STRING, &[seed.expose()]));
    Secret::new(sequence(&[
        &[INTEGER, 1, 0],
        &sequence(&[ED25519]),
        key.expose(),
    ]))
}

/// Returns the first of `numbers` that is a valid private key on the curve, as PKCS#8.
fn on_curve(spec: KeySpec, numbers: impl Fn(u8) -> Secret<Vec<u8>>) -> Option<Secret<Vec<u8>>> {
    let mut keys = (0..ATTEMPTS_MAX).map(|attempt| {
        let number = Secret::new(element(OCTET_STRING, &[numbers(attempt).expose()]));
        // RFC 5915 §3: an ECPrivateKey of version 1. The enclosing PrivateKeyInfo names the curve.
        let key = Secret::new(sequence(&[&[INTEGER, 1, 1], number.expose()]));
        as_pkcs8(spec, key.expose())
    });
    let is_valid_key = |key: &Secret<Vec<u8>>| match spec {
        KeySpec::Sm2 => Sm2KeyPair::from_pkcs8(key.expose()).is_ok(),
        _ => EcKeyPair::from_pkcs8(key.expose()).is_ok(),
    };
    keys.find(is_valid_key)
}
