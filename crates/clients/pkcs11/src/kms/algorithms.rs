//! Translates mechanisms to the algorithms of KMS.
//!
//! INVARIANT: a request yields exactly the operation that the mechanism defines, or is not made.

use cryptoki_sys::{
    CK_RV, CKR_DATA_INVALID, CKR_DATA_LEN_RANGE, CKR_KEY_TYPE_INCONSISTENT,
    CKR_MECHANISM_PARAM_INVALID,
};
use strongroom_aws::kms::{
    EncryptionAlgorithmSpec, MessageType, SigningAlgorithmSpec as Algorithm,
};
use strongroom_crypto::signature::Curve;
use strongroom_key_protocol::mechanism::{self, Family, Hash, Oaep, Parameter, uses as flags};

use super::key::Kind;
use crate::error::{Result, Rv};
use crate::log;
use crate::mechanism::{Mechanism, hash};

/// KMS API, Sign: the longest message.
const MESSAGE_BYTES_MAX: usize = 4096;

/// The hashes with which KMS makes RSA signatures.
const RSA: [RsaHash; 3] = [
    RsaHash {
        hash: Hash::Sha256,
        digest_info:
            b"\x30\x31\x30\x0d\x06\x09\x60\x86\x48\x01\x65\x03\x04\x02\x01\x05\x00\x04\x20",
        pkcs1: Algorithm::RsassaPkcs1V15Sha256,
        pss: Algorithm::RsassaPssSha256,
    },
    RsaHash {
        hash: Hash::Sha384,
        digest_info:
            b"\x30\x41\x30\x0d\x06\x09\x60\x86\x48\x01\x65\x03\x04\x02\x02\x05\x00\x04\x30",
        pkcs1: Algorithm::RsassaPkcs1V15Sha384,
        pss: Algorithm::RsassaPssSha384,
    },
    RsaHash {
        hash: Hash::Sha512,
        digest_info:
            b"\x30\x51\x30\x0d\x06\x09\x60\x86\x48\x01\x65\x03\x04\x02\x03\x05\x00\x04\x40",
        pkcs1: Algorithm::RsassaPkcs1V15Sha512,
        pss: Algorithm::RsassaPssSha512,
    },
];

/// The members of a Sign request.
pub(super) struct Signing {
    pub(super) algorithm: Algorithm,
    pub(super) message_type: MessageType,
    pub(super) message: Vec<u8>,
}

struct RsaHash {
    hash: Hash,
    /// RFC 8017 §9.2, note 1: the DigestInfo up to the digest.
    digest_info: &'static [u8],
    pkcs1: Algorithm,
    pss: Algorithm,
}

/// Returns the flags of a mechanism in the KMS slot, or 0 if the slot lacks it.
pub(crate) fn uses(mechanism: &mechanism::Mechanism) -> u32 {
    let has_usable_hash = mechanism.hash.is_none_or(|hash| rsa_hash(hash).is_some());
    let kept = match mechanism.family {
        Family::Digest => flags::DIGEST,
        Family::RsaOaep => flags::ENCRYPT | flags::DECRYPT,
        Family::RsaPkcs | Family::RsaPss | Family::Ecdsa | Family::Eddsa if has_usable_hash => {
            flags::SIGN | flags::VERIFY | flags::MESSAGE_SIGNATURE | flags::CURVES
        }
        _ => 0,
    };
    mechanism.uses & kept
}

/// Refuses, at `C_*Init`, the parameters that KMS cannot honour with a private key.
///
/// # Errors
/// `CKR_MECHANISM_PARAM_INVALID`.
pub(crate) fn check_parameter(mechanism: &Mechanism) -> Result<()> {
    match mechanism.info.family {
        Family::RsaPss => pss(mechanism).map(drop),
        Family::RsaOaep => decryption(mechanism).map(drop),
        Family::Eddsa => is_prehashed(mechanism).map(drop),
        _ => Ok(()),
    }
}

/// Returns the request for a signature over `input`, which is a digest if the mechanism names a hash.
///
/// # Errors
/// `CKR_MECHANISM_PARAM_INVALID`, `CKR_DATA_INVALID` or `CKR_DATA_LEN_RANGE`.
pub(super) fn signing(mechanism: &Mechanism, kind: Kind, input: &[u8]) -> Result<Signing> {
    match (mechanism.info.family, kind) {
        (Family::RsaPkcs, Kind::Rsa { .. }) => pkcs1(mechanism.info.hash, input),
        (Family::RsaPss, Kind::Rsa { .. }) => {
            let row = pss(mechanism)?;
            if input.len() != row.hash.bytes() {
                return Err(Rv(CKR_DATA_LEN_RANGE));
            }
            Ok(of_digest(row.pss, input.to_vec()))
        }
        (Family::Ecdsa, Kind::Ec(curve)) => ecdsa(curve, input),
        (Family::Eddsa, Kind::Ed25519) if is_prehashed(mechanism)? => Ok(Signing {
            algorithm: Algorithm::Ed25519PhSha512,
            message_type: MessageType::PreHash,
            message: hash(Hash::Sha512).digest(input),
        }),
        (Family::Eddsa, Kind::Ed25519) if (1..=MESSAGE_BYTES_MAX).contains(&input.len()) => {
            Ok(Signing {
                algorithm: Algorithm::Ed25519Sha512,
                message_type: MessageType::Raw,
                message: input.to_vec(),
            })
        }
        (Family::Eddsa, Kind::Ed25519) => Err(refuse(
            CKR_DATA_LEN_RANGE,
            "KMS signs 1 to 4,096 bytes with Ed25519; use an ECDSA or RSA key",
        )),
        _ => Err(Rv(CKR_KEY_TYPE_INCONSISTENT)),
    }
}

/// Returns the algorithm of an RSAES-OAEP decryption.
///
/// # Errors
/// `CKR_MECHANISM_PARAM_INVALID`.
pub(super) fn decryption(mechanism: &Mechanism) -> Result<EncryptionAlgorithmSpec> {
    match mechanism.parameter()? {
        Parameter::Oaep(Oaep {
            hash: Hash::Sha1,
            mask: Hash::Sha1,
            label: [],
        }) => Ok(EncryptionAlgorithmSpec::RsaesOaepSha1),
        Parameter::Oaep(Oaep {
            hash: Hash::Sha256,
            mask: Hash::Sha256,
            label: [],
        }) => Ok(EncryptionAlgorithmSpec::RsaesOaepSha256),
        _ => Err(refuse(
            CKR_MECHANISM_PARAM_INVALID,
            "KMS decrypts OAEP only with SHA-1 or SHA-256, the same hash for MGF1, and no label",
        )),
    }
}

fn pkcs1(hash: Option<Hash>, input: &[u8]) -> Result<Signing> {
    let signing = RSA.iter().find_map(|row| {
        let digest = match hash {
            Some(hash) => (hash == row.hash).then_some(input)?,
            None => input.strip_prefix(row.digest_info)?,
        };
        (digest.len() == row.hash.bytes()).then(|| of_digest(row.pkcs1, digest.to_vec()))
    });
    signing.ok_or_else(|| {
        refuse(
            CKR_DATA_INVALID,
            "KMS makes RSA signatures only over a SHA-256, SHA-384 or SHA-512 digest",
        )
    })
}

fn pss(mechanism: &Mechanism) -> Result<&'static RsaHash> {
    let row = match mechanism.parameter()? {
        Parameter::Pss { hash, mask, salt }
            if mask == hash && usize::from(salt) == hash.bytes() =>
        {
            rsa_hash(hash)
        }
        _ => None,
    };
    row.ok_or_else(|| {
        refuse(
            CKR_MECHANISM_PARAM_INVALID,
            "KMS makes PSS signatures only with SHA-256, SHA-384 or SHA-512, the same hash for \
             MGF1, and a salt as long as the digest",
        )
    })
}

/// KMS takes one digest length for each curve. ECDSA signs the number in the leftmost bits of a
/// digest (FIPS 186-5 §6.4.1), which neither leading zeros nor dropping the other bits change.
fn ecdsa(curve: Curve, digest: &[u8]) -> Result<Signing> {
    let (algorithm, length) = match curve {
        Curve::P256 | Curve::Secp256k1 => (Algorithm::EcdsaSha256, 32),
        Curve::P384 => (Algorithm::EcdsaSha384, 48),
        Curve::P521 => (Algorithm::EcdsaSha512, 64),
        Curve::P224 => return Err(Rv(CKR_KEY_TYPE_INCONSISTENT)),
    };
    let used = digest.get(..curve.bytes()).unwrap_or(digest);
    if used.is_empty() || used.len() > length {
        return Err(Rv(CKR_DATA_LEN_RANGE));
    }
    let padding = vec![0; length - used.len()];
    Ok(of_digest(algorithm, [&padding, used].concat()))
}

fn is_prehashed(mechanism: &Mechanism) -> Result<bool> {
    match mechanism.parameter()? {
        Parameter::None => Ok(false),
        Parameter::Signature {
            is_prehashed,
            context: [],
        } => Ok(is_prehashed),
        _ => Err(refuse(
            CKR_MECHANISM_PARAM_INVALID,
            "KMS makes Ed25519 signatures only without a context",
        )),
    }
}

fn rsa_hash(hash: Hash) -> Option<&'static RsaHash> {
    RSA.iter().find(|row| row.hash == hash)
}

fn of_digest(algorithm: Algorithm, message: Vec<u8>) -> Signing {
    Signing {
        algorithm,
        message_type: MessageType::Digest,
        message,
    }
}

fn refuse(value: CK_RV, reason: &str) -> Rv {
    log::write(reason);
    Rv(value)
}
