//! GetPublicKey.

use strongroom_aws::error::KmsException;
use strongroom_aws::kms::{EchoedKeySpec, GetPublicKeyRequest, PublicKeyType};
use strongroom_aws::transit::versions::{GetPublicKeyResponse, Version, Versions};
use strongroom_core::access::authorize::{Authorized, Operation, Target};
use strongroom_core::access::key_versions;
use strongroom_core::failure::{Failure, refuse};
use strongroom_core::storage::key::Key;
use strongroom_core::storage::records::KeyState;
use strongroom_core::storage::spec::Family;
use strongroom_key_protocol::command;

use super::cryptography::{await_reply, key_arn, material_in_use};
use super::key_stores::token_public_key;
use super::transit::Settings;
use super::versions::{self, retirement};

/// KMS API, GetPublicKey. It also works for a disabled key, because the public key is no secret and
/// others already have it.
pub(super) struct GetPublicKey;

impl Operation for GetPublicKey {
    type Input = GetPublicKeyRequest;
    type Output = GetPublicKeyResponse;

    fn targets(input: &GetPublicKeyRequest) -> Vec<Target<'_>> {
        vec![Target::key_or_alias(&input.key_id)]
    }

    async fn run(request: Authorized<'_, Self>) -> Result<GetPublicKeyResponse, Failure> {
        let key = request.key()?;
        key.require_state(&[KeyState::Enabled, KeyState::Disabled])?;
        match key.record.spec.family() {
            Family::Asymmetric => {}
            Family::Symmetric | Family::Hmac => {
                return Err(refuse(KmsException::UnsupportedOperation));
            }
        }
        let der = if let Some(der) = token_public_key(key) {
            der.to_vec()
        } else {
            let (_, token) = material_in_use(&request, key)?;
            let command = command::GetPublicKey { token };
            await_reply(request.core().key_process.call(&command))
                .await?
                .der
        };
        let key_version = versions::reported(request.call(), key)?;
        let others = key_version.map(|selected| other_versions(&request, key, selected));
        let algorithms = key.algorithms();
        Ok(GetPublicKeyResponse {
            key_id: Some(key_arn(key)),
            public_key: Some(PublicKeyType(der)),
            customer_master_key_spec: Some(EchoedKeySpec(key.record.spec.wire())),
            key_spec: Some(key.record.spec.wire()),
            key_usage: Some(key.record.usage.wire()),
            encryption_algorithms: algorithms.encryption_algorithms,
            signing_algorithms: algorithms.signing_algorithms,
            key_agreement_algorithms: algorithms.key_agreement_algorithms,
            encapsulation_algorithms: algorithms.encapsulation_algorithms,
            key_version,
            other_key_versions: others.transpose()?,
        })
    }
}

/// Returns the versions of `key`, other than `selected`, that may still verify signatures, newest
/// first.
fn other_versions(
    request: &Authorized<'_, GetPublicKey>,
    key: &Key,
    selected: Version,
) -> Result<Versions, Failure> {
    let minimum = retirement::minimum(&request.core().records, key)?;
    let oldest = key_versions::first(key).max(minimum);
    let numbers = (oldest..=Settings::of(key).latest_version).rev();
    let mut others = Vec::from_iter(numbers.map(versions::wire));
    others.retain(|other| *other != selected);
    Ok(Versions(others))
}
