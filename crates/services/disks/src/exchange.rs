//! The recovery request, which unlocks a disk. It is authorized and audited as DeriveSharedSecret,
//! and needs only the machine's own key.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use strongroom_aws::error::KmsException;
use strongroom_aws::kms::{DeriveSharedSecretRequest, DeriveSharedSecretResponse, PlaintextType};
use strongroom_aws::shape;
use strongroom_core::access::authorize::{Authorized, Keys, Operation, Target};
use strongroom_core::call::Call;
use strongroom_core::failure::{Cause, Failure, refuse_with};
use strongroom_core::request::json;
use strongroom_core::storage::key::USABLE;
use strongroom_key_protocol::command;

use crate::Document;
use crate::calls::{Request, audited};
use crate::jwk::Point;
use crate::machine::{Machine, public_key};

/// Multiplies `point` by the machine's private key.
pub(crate) async fn recover(
    request: &Request<'_>,
    machine: &Machine,
    thumbprint: &str,
    point: &Point,
) -> Result<Document, Failure> {
    let members = [
        ("KeyAgreementAlgorithm", "ECDH".to_owned()),
        ("PublicKey", STANDARD.encode(point.spki())),
    ];
    let row = request.operation("DeriveSharedSecret")?;
    let call = request.call(row, &machine.key, members);
    let result = attempt(&call, machine, thumbprint).await;
    let output = audited(&call, &machine.key, result).await?;
    let product = product(&output).ok_or(Cause::Encoding("the product of an exchange"))?;
    Ok(Document {
        content_type: "application/jwk+json",
        body: product.exchange_jwk(),
    })
}

async fn attempt(call: &Call<'_>, machine: &Machine, thumbprint: &str) -> Result<Vec<u8>, Failure> {
    machine.require_network(call.source.address)?;
    let public = public_key(call.core, &machine.key).await?;
    if !public.has_thumbprint(thumbprint) {
        let message = "The disk is bound to another key.";
        return Err(refuse_with(KmsException::IncorrectKey, message));
    }
    json::<Exchange>(call).await
}

fn product(output: &[u8]) -> Option<Point> {
    let response: DeriveSharedSecretResponse = shape::decode(output).ok()?;
    Point::from_encoded(response.shared_secret?.0.expose())
}

/// DeriveSharedSecret with both coordinates as its result. No table of operations lists it.
struct Exchange;

impl Operation for Exchange {
    type Input = DeriveSharedSecretRequest;
    type Output = DeriveSharedSecretResponse;

    fn targets(input: &DeriveSharedSecretRequest) -> Vec<Target<'_>> {
        vec![Target::key(&input.key_id)]
    }

    fn condition_keys<'i>(input: &'i Self::Input, _: usize, keys: &mut Keys<'i>) {
        let algorithm = input.key_agreement_algorithm;
        keys.one("kms:keyagreementalgorithm", algorithm.as_str());
    }

    async fn run(request: Authorized<'_, Self>) -> Result<DeriveSharedSecretResponse, Failure> {
        let key = request.key()?;
        key.require_state(USABLE)?;
        let (_, token) = key.material_in_use()?;
        let command = command::MultiplyPoint {
            token,
            public: &request.input().public_key.0,
        };
        let product = request.core().key_process.call(&command).await?;
        Ok(DeriveSharedSecretResponse {
            shared_secret: Some(PlaintextType(product.plaintext)),
            ..DeriveSharedSecretResponse::default()
        })
    }
}
