//! Signs digests, and converts signatures and public keys to the encodings of X.509.

use cryptoki::mechanism::rsa::{PkcsMgfType, PkcsPssParams};
use cryptoki::mechanism::{Mechanism, MechanismType};
use cryptoki::object::{Attribute, AttributeType, ObjectHandle};
use strongroom_crypto::signature::{self, Curve, Hash, Input, RsaPadding, Scheme};
use strongroom_crypto::{der, ec};
use strongroom_key_protocol::scheme::SignatureScheme;
use strongroom_token_api::refusal::Code;

use crate::fault::{Fault, Result, first_accepted};
use crate::generation::Kind;
use crate::objects;
use crate::token::Context;

/// The arc of NIST's hash algorithms, 2.16.840.1.101.3.4.2, with room for one more number.
const NIST_HASH_OID: &[u8] = &[6, 9, 0x60, 0x86, 0x48, 1, 0x65, 3, 4, 2];
const NULL: &[u8] = &[5, 0];

/// A signing algorithm of KMS.
#[derive(Clone, Copy)]
pub(crate) struct Algorithm {
    pub scheme: SignatureScheme,
    pub name: &'static str,
    hash: Hash,
    verification: Scheme,
}

impl Algorithm {
    /// Returns the digest of no known message, so that its signature vouches for nothing.
    pub(crate) fn test_digest(self) -> Vec<u8> {
        vec![0x5a; self.hash.bytes()]
    }

    pub(crate) fn verifies_test(self, spki: &[u8], signature: &[u8]) -> bool {
        let digest = self.test_digest();
        signature::verify(self.verification, spki, Input::Digest(&digest), signature).is_ok()
    }
}

/// Uses only mechanisms that take a digest, which even smart cards have.
pub(crate) fn sign(
    context: &Context<'_>,
    key: ObjectHandle,
    scheme: SignatureScheme,
    digest: &[u8],
) -> Result<Vec<u8>> {
    use SignatureScheme::*;
    let (hash, mechanism, mgf, oid_end) = match scheme {
        RsaPkcs1Sha256 | RsaPssSha256 | EcdsaSha256 => (
            Hash::Sha256,
            MechanismType::SHA256,
            PkcsMgfType::MGF1_SHA256,
            1,
        ),
        RsaPkcs1Sha384 | RsaPssSha384 | EcdsaSha384 => (
            Hash::Sha384,
            MechanismType::SHA384,
            PkcsMgfType::MGF1_SHA384,
            2,
        ),
        RsaPkcs1Sha512 | RsaPssSha512 | EcdsaSha512 => (
            Hash::Sha512,
            MechanismType::SHA512,
            PkcsMgfType::MGF1_SHA512,
            3,
        ),
        Ed25519 | Ed25519Prehashed | MlDsa | Sm2 => return Err(Code::BadRequest.into()),
    };
    if digest.len() != hash.bytes() {
        return Err(Code::BadRequest.into());
    }
    let sign = |mechanism, data: &[u8]| context.session.sign(&mechanism, key, data);
    Ok(match scheme {
        RsaPkcs1Sha256 | RsaPkcs1Sha384 | RsaPkcs1Sha512 => {
            // RFC 8017 §9.2: DigestInfo.
            let algorithm = der::sequence(&[NIST_HASH_OID, &[oid_end], NULL]);
            let digest = der::element(der::OCTET_STRING, &[digest]);
            sign(Mechanism::RsaPkcs, &der::sequence(&[&algorithm, &digest]))?
        }
        RsaPssSha256 | RsaPssSha384 | RsaPssSha512 => {
            let parameters = PkcsPssParams {
                hash_alg: mechanism,
                mgf,
                s_len: digest.len().try_into()?,
            };
            sign(Mechanism::RsaPkcsPss(parameters), digest)?
        }
        _ => {
            let signature = sign(Mechanism::Ecdsa, digest)?;
            let (r, s) = signature.split_at(signature.len() / 2);
            der::sequence(&[&der::unsigned(r), &der::unsigned(s)])
        }
    })
}

/// Returns the algorithms that KMS offers for a key.
pub(crate) fn algorithms(kind: Kind) -> Vec<Algorithm> {
    use Hash::{Sha256, Sha384, Sha512};
    use RsaPadding::{Pkcs1, Pss};
    use SignatureScheme::*;
    let rsa = |scheme, padding, hash, name| Algorithm {
        scheme,
        name,
        hash,
        verification: Scheme::Rsa(padding, hash),
    };
    match kind {
        Kind::Aes256 | Kind::RsaDecryption(_) => Vec::new(),
        Kind::RsaSigning(_) => vec![
            rsa(RsaPkcs1Sha256, Pkcs1, Sha256, "RSASSA_PKCS1_V1_5_SHA_256"),
            rsa(RsaPkcs1Sha384, Pkcs1, Sha384, "RSASSA_PKCS1_V1_5_SHA_384"),
            rsa(RsaPkcs1Sha512, Pkcs1, Sha512, "RSASSA_PKCS1_V1_5_SHA_512"),
            rsa(RsaPssSha256, Pss, Sha256, "RSASSA_PSS_SHA_256"),
            rsa(RsaPssSha384, Pss, Sha384, "RSASSA_PSS_SHA_384"),
            rsa(RsaPssSha512, Pss, Sha512, "RSASSA_PSS_SHA_512"),
        ],
        Kind::EcSigning(curve) => {
            let (scheme, hash, name) = match curve {
                Curve::P384 => (EcdsaSha384, Sha384, "ECDSA_SHA_384"),
                Curve::P521 => (EcdsaSha512, Sha512, "ECDSA_SHA_512"),
                _ => (EcdsaSha256, Sha256, "ECDSA_SHA_256"),
            };
            vec![Algorithm {
                scheme,
                name,
                hash,
                verification: Scheme::Ecdsa(curve, hash),
            }]
        }
    }
}

/// Has `key` sign, and returns the one of `candidates` that verifies the signature.
pub(crate) fn test(
    context: &Context<'_>,
    kind: Kind,
    key: ObjectHandle,
    candidates: Vec<Vec<u8>>,
) -> Result<Vec<u8>> {
    // A key may be limited to one padding.
    let (algorithm, signature) = first_accepted(&algorithms(kind), |algorithm| {
        let signature = sign(context, key, algorithm.scheme, &algorithm.test_digest())?;
        Ok((algorithm, signature))
    })?;
    candidates
        .into_iter()
        .find(|spki| algorithm.verifies_test(spki, &signature))
        .ok_or_else(|| objects::unsuitable("no public key with its ID verifies its signature"))
}

/// Returns the SubjectPublicKeyInfo in the attributes of `object`, if they describe such a key.
pub(crate) fn public_key(
    context: &Context<'_>,
    kind: Kind,
    object: ObjectHandle,
) -> Result<Option<Vec<u8>>> {
    match kind {
        Kind::Aes256 => Ok(None),
        Kind::RsaDecryption(bits) | Kind::RsaSigning(bits) => {
            match objects::rsa_public_key(context, object) {
                Ok(public) => Ok((public.bits() == usize::from(bits)).then(|| public.to_spki())),
                Err(Fault::Refused(_)) => Ok(None),
                Err(fault) => Err(fault),
            }
        }
        Kind::EcSigning(curve) => {
            let Some(Attribute::EcPoint(value)) =
                objects::read(context, object, AttributeType::EcPoint)?
            else {
                return Ok(None);
            };
            // The standard wraps the point in an OCTET STRING, but some modules return it bare.
            let point = value.rchunks_exact(1 + 2 * curve.bytes()).next();
            Ok(point.map(|point| ec::spki_of_point(curve, point)))
        }
    }
}
