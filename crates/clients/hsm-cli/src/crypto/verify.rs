//! `crypto verify`.

use std::path::PathBuf;

use strongroom_crypto::signature::{self, Curve, Input, MlDsaLevel, Scheme};
use strongroom_crypto::{Unauthentic, der, ec, hash, rsa};
use strongroom_key_protocol::attribute::{self as cka, Attributes, class, key_type};
use strongroom_key_protocol::error::ErrorCode;
use strongroom_key_protocol::mechanism::{self as ckm, Family, Hash, Parameter};

use super::{KeyFilter, SignatureRequest};
use crate::response::{CommandError, CommandResult, Response};
use crate::session::Session;
use crate::{files, filter};

/// The arguments of `crypto verify` that all algorithms share.
#[derive(clap::Args)]
pub(crate) struct Verifier {
    #[command(flatten)]
    key: KeyFilter,
    #[command(flatten)]
    signature: Signature,
}

#[derive(clap::Args)]
#[group(required = true, multiple = false)]
struct Signature {
    /// The signature, in base64
    #[arg(long)]
    signature: Option<String>,
    /// A file that contains the signature
    #[arg(long, value_name = "FILE")]
    signature_path: Option<PathBuf>,
}

impl Verifier {
    pub(super) fn run(&self, session: &mut Session, request: &SignatureRequest) -> CommandResult {
        let source = &self.signature;
        let signature = files::read_argument(
            source.signature.as_deref(),
            source.signature_path.as_deref(),
        )?;
        let connection = session.logged_in()?;
        let key = filter::find_one(&connection.hsm, &self.key.key_filter)?;
        check(
            Attributes::from_encoded(&key.attributes),
            request,
            &signature,
        )?;
        Response::message("Signature verified successfully")
    }
}

/// Verifies a signature with a public key that may be used for that.
pub(crate) fn check(
    key: Attributes<'_>,
    request: &SignatureRequest,
    signature: &[u8],
) -> Result<(), CommandError> {
    if key.number(cka::CLASS) != Some(class::PUBLIC_KEY) {
        return Err(CommandError::new("Verification needs a public key"));
    }
    if key.flag(cka::VERIFY) != Some(true) {
        return Err(ErrorCode::KeyFunctionNotPermitted.into());
    }
    let verified = verify(key, request, signature).ok_or(ErrorCode::KeyTypeInconsistent)?;
    verified.map_err(|Unauthentic| ErrorCode::SignatureInvalid.into())
}

/// Verifies a signature. Returns `None` if the mechanism does not match the key type.
fn verify(
    key: Attributes<'_>,
    request: &SignatureRequest,
    signature: &[u8],
) -> Option<Result<(), Unauthentic>> {
    let mechanism = ckm::find(request.mechanism)?;
    let (input, spki) = (request.input.as_slice(), key.get(cka::PUBLIC_KEY_INFO)?);
    Some(match (mechanism.family, key.number(cka::KEY_TYPE)?) {
        (Family::RsaPkcs | Family::RsaPss, key_type::RSA) => {
            let (modulus, exponent) = rsa::public_numbers(spki).ok()?;
            let public = rsa::PublicKey::from_numbers(modulus, exponent).ok()?;
            public.verify(padding(request, mechanism.hash?), input, signature)
        }
        (Family::Ecdsa, key_type::EC) => {
            let curve = Curve::of_parameters(key.get(cka::EC_PARAMS)?)?;
            let point = der::subject_public_key(spki).ok()?;
            ec::verify_fixed(curve, point, input, signature)
        }
        (Family::Eddsa, key_type::EC_EDWARDS) => {
            let scheme = match request.parameter {
                Parameter::None => Scheme::Ed25519,
                _ => Scheme::Ed25519Ph,
            };
            signature::verify(scheme, spki, Input::Message(input), signature)
        }
        (Family::MlDsa, key_type::ML_DSA) => {
            let level = match key.number(cka::PARAMETER_SET)? {
                1 => MlDsaLevel::MlDsa44,
                2 => MlDsaLevel::MlDsa65,
                _ => MlDsaLevel::MlDsa87,
            };
            let input = match request.parameter {
                Parameter::Signature {
                    is_prehashed: true, ..
                } => Input::Digest(input),
                _ => Input::Message(input),
            };
            signature::verify(Scheme::MlDsa(level), spki, input, signature)
        }
        _ => return None,
    })
}

fn padding(request: &SignatureRequest, digest: Hash) -> rsa::Signature {
    match request.parameter {
        Parameter::Pss { hash, mask, salt } => rsa::Signature::Pss {
            hash: crypto_hash(hash),
            mask: crypto_hash(mask),
            salt,
        },
        _ => rsa::Signature::Pkcs1(Some(crypto_hash(digest))),
    }
}

fn crypto_hash(hash: Hash) -> hash::Hash {
    match hash {
        Hash::Sha1 => hash::Hash::Sha1,
        Hash::Sha224 => hash::Hash::Sha224,
        Hash::Sha256 => hash::Hash::Sha256,
        Hash::Sha384 => hash::Hash::Sha384,
        Hash::Sha512 => hash::Hash::Sha512,
        Hash::Sha3_224 => hash::Hash::Sha3_224,
        Hash::Sha3_256 => hash::Hash::Sha3_256,
        Hash::Sha3_384 => hash::Hash::Sha3_384,
        Hash::Sha3_512 => hash::Hash::Sha3_512,
    }
}
