//! The advertisement that a disk is bound to: the machine's public key in a JWS (RFC 7515 §7.2.2).

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use strongroom_aws::error::KmsException;
use strongroom_aws::kms::SignResponse;
use strongroom_aws::shape;
use strongroom_core::failure::{Cause, Failure, refuse};
use strongroom_core::storage::records::KeyUsage;
use strongroom_crypto::ec::fixed_of_der;
use strongroom_crypto::signature::Curve;
use strongroom_pki::acme::base64url;

use crate::calls::{Request, audited};
use crate::machine::{Machine, find_key, public_key};
use crate::{Document, SIGNING_ALIAS};

const HEADER: &str = r#"{"alg":"ES512","cty":"jwk-set+json"}"#;

/// Signs the machine's advertisement. The signing key must have `thumbprint`, if there is one.
pub(crate) async fn advertise(
    request: &Request<'_>,
    machine: &Machine,
    thumbprint: Option<&str>,
) -> Result<Document, Failure> {
    let core = request.core;
    machine.require_network(request.source.address)?;
    let exchange = public_key(core, &machine.key).await?.exchange_jwk();
    let alias = SIGNING_ALIAS.to_owned();
    let key = find_key(core, request.route, alias, KeyUsage::SignVerify)?;
    let signer = public_key(core, &key).await?;
    if thumbprint.is_some_and(|thumbprint| !signer.has_thumbprint(thumbprint)) {
        return Err(refuse(KmsException::NotFound));
    }
    let keys = format!(r#"{{"keys":[{},{exchange}]}}"#, signer.verification_jwk());
    let (header, payload) = (base64url(HEADER.as_bytes()), base64url(keys.as_bytes()));
    let members = [
        ("SigningAlgorithm", "ECDSA_SHA_512".to_owned()),
        ("Message", STANDARD.encode(format!("{header}.{payload}"))),
    ];
    let row = request.operation("Sign")?;
    let call = request.call(row, &key, members);
    let result = (row.run)(&call).await;
    let output = audited(&call, &key, result).await?;
    let signature = signature(&output).ok_or(Cause::Encoding("an advertisement's signature"))?;
    Ok(Document {
        content_type: "application/jose+json",
        body: format!(
            r#"{{"payload":"{payload}","protected":"{header}","signature":"{signature}"}}"#
        ),
    })
}

/// RFC 7518 §3.4.
fn signature(output: &[u8]) -> Option<String> {
    let response: SignResponse = shape::decode(output).ok()?;
    let fixed = fixed_of_der(Curve::P521, &response.signature?.0).ok()?;
    Some(base64url(&fixed))
}
