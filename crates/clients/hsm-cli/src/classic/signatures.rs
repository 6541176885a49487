//! `sign` and `verify`. Signature files have the format of OpenSSL, which for ECDSA is DER.

use strongroom_crypto::signature::Curve;
use strongroom_crypto::{der, ec, hash};
use strongroom_key_protocol::application as api;
use strongroom_key_protocol::attribute::{self as cka, Attributes};
use strongroom_key_protocol::error::ErrorCode;
use strongroom_key_protocol::mechanism::Parameter;

use super::context::{self, Context};
use super::options::Options;
use super::status::{Failure, Outcome};
use crate::crypto::{self, SignatureRequest};
use crate::files;
use crate::hashes::Hash;

#[derive(Clone, Copy, PartialEq, Eq)]
enum Scheme {
    Pkcs1,
    Pss,
    Ecdsa,
}

pub(super) fn sign(context: &mut Context, options: &Options<'_>) -> Outcome {
    let (scheme, request) = read_request(options)?;
    let signature = context.session.crypto_user()?.call(&api::Sign {
        mechanism: request.mechanism,
        parameter: request.parameter.clone(),
        key: options.number("-k")?,
        data: &request.input,
    })?;
    let mut signature = signature.data.expose().clone();
    if scheme == Scheme::Ecdsa {
        // RFC 3279 §2.2.3.
        let (r, s) = signature.split_at(signature.len() / 2);
        signature = der::sequence(&[&der::unsigned(r), &der::unsigned(s)]);
    }
    let path = options.path("-out")?;
    context::write_file(path, &signature)?;
    Ok(format!(
        "\tSignature creation successful\n\n\tsignature is written to file {}\n",
        path.display()
    ))
}

pub(super) fn verify(context: &mut Context, options: &Options<'_>) -> Outcome {
    let (scheme, request) = read_request(options)?;
    let mut signature = files::read(options.path("-s")?)?;
    let key = context::key(context.session.crypto_user()?, options.number("-k")?)?;
    let key = Attributes::from_encoded(&key.attributes);
    if scheme == Scheme::Ecdsa {
        let curve = key.get(cka::EC_PARAMS).and_then(Curve::of_parameters);
        let curve = curve.ok_or(ErrorCode::KeyTypeInconsistent)?;
        signature = ec::fixed_of_der(curve, &signature).map_err(|_| ErrorCode::SignatureInvalid)?;
    }
    crypto::verify::check(key, &request, &signature)?;
    Ok("\tSignature verification successful\n".to_owned())
}

/// Hashes the file in `-f` for the mechanism in `-m`.
fn read_request(options: &Options<'_>) -> Result<(Scheme, SignatureRequest), Failure> {
    let number = options.number("-m")?;
    let scheme = match number {
        0..=4 => Scheme::Pkcs1,
        5..=9 => Scheme::Pss,
        15..=19 => Scheme::Ecdsa,
        _ => {
            return Err(Failure::new(
                "-m must be 0 to 4 (RSA PKCS #1), 5 to 9 (RSA-PSS) or 15 to 19 (ECDSA)",
            ));
        }
    };
    let hash = match number {
        0 | 5 | 15 => Hash::Sha1,
        4 | 9 | 16 => Hash::Sha224,
        1 | 6 | 17 => Hash::Sha256,
        2 | 7 | 18 => Hash::Sha384,
        _ => Hash::Sha512,
    };
    let input = hash::Hash::from(hash).digest(&files::read(options.path("-f")?)?);
    let (mechanism, parameter) = match scheme {
        Scheme::Pkcs1 => (crypto::rsa_pkcs(hash), Parameter::None),
        Scheme::Ecdsa => (crypto::ecdsa(hash), Parameter::None),
        Scheme::Pss => {
            let parameter = Parameter::Pss {
                hash: hash.into(),
                mask: hash.into(),
                salt: u16::try_from(input.len()).map_err(|_| ErrorCode::DataLengthRange)?,
            };
            (crypto::rsa_pss(hash), parameter)
        }
    };
    let request = SignatureRequest {
        mechanism,
        parameter,
        input,
    };
    Ok((scheme, request))
}
