//! Signs digests, and converts signatures and public keys to the encodings of X.509.

use cryptoki::mechanism::rsa::{PkcsMgfType, PkcsPssParams};
use cryptoki::mechanism::{Mechanism, MechanismType};
use cryptoki::object::{Attribute, AttributeType, ObjectHandle};
use strongroom_crypto::signature::{self, Curve, Hash, Input, RsaPadding, Scheme};
use strongroom_crypto::{der, ec};
use strongroom_hsm_api::scheme::SignatureScheme;
use strongroom_token_api::refusal::Code;

use crate::fault::Result;
use crate::objects::{self, Generated, Kind};
use crate::token::Context;

/// The arc of NIST's hash algorithms, 2.16.840.1.101.3.4.2, with room for one more number.
const NIST_HASH_OID: &[u8] = &[6, 9, 0x60, 0x86, 0x48, 1, 0x65, 3, 4, 2];
const NULL: &[u8] = &[5, 0];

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

/// Returns the SubjectPublicKeyInfo of a new key pair, after it has verified a signature.
pub(crate) fn test(context: &Context<'_>, kind: Kind, pair: &Generated) -> Result<Vec<u8>> {
    let failed = |detail: &str| Code::TokenFailed.because(detail);
    let public = pair.public.ok_or(Code::BadRequest)?;
    let (spki, scheme, verification) = match kind {
        Kind::EcSigning(curve) => (
            ec_spki(context, curve, public)?,
            SignatureScheme::EcdsaSha256,
            Scheme::Ecdsa(curve, Hash::Sha256),
        ),
        Kind::RsaSigning(bits) => {
            let public = objects::rsa_public_key(context, public)?;
            if public.bits() != usize::from(bits) {
                return Err(failed("it generated a key of another size").into());
            }
            let verification = Scheme::Rsa(RsaPadding::Pkcs1, Hash::Sha256);
            (
                public.to_spki(),
                SignatureScheme::RsaPkcs1Sha256,
                verification,
            )
        }
        Kind::Aes256 | Kind::RsaDecryption(_) => return Err(Code::BadRequest.into()),
    };
    let digest = strongroom_crypto::digest::sha256(&[b"self-test"]);
    let signature = sign(context, pair.key, scheme, &digest)?;
    signature::verify(verification, &spki, Input::Digest(&digest), &signature)
        .map_err(|_| failed("the signature of a new key does not verify"))?;
    Ok(spki)
}

fn ec_spki(context: &Context<'_>, curve: Curve, public: ObjectHandle) -> Result<Vec<u8>> {
    let Some(Attribute::EcPoint(value)) = objects::read(context, public, AttributeType::EcPoint)?
    else {
        return Err(Code::TokenFailed
            .because("a new key has no CKA_EC_POINT")
            .into());
    };
    // The standard wraps the point in an OCTET STRING, but some modules return it bare.
    let point = match value.len() == 1 + 2 * curve.bytes() {
        true => &value,
        false => der::read_one(der::OCTET_STRING, &value).unwrap_or(&value),
    };
    Ok(ec::spki_of_point(curve, point))
}
