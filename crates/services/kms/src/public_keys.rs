//! GetPublicKey.

use strongroom_aws::error::KmsException;
use strongroom_aws::kms::{
    EchoedKeySpec, EncapsulationAlgorithmSpecList, EncryptionAlgorithmSpecList,
    GetPublicKeyRequest, KeyAgreementAlgorithmSpecList, KeyIdType, KeySpec, KeyUsageType,
    PublicKeyType, SigningAlgorithmSpecList,
};
use strongroom_aws::{integer, list, structure};
use strongroom_core::access::authorize::{Authorized, Operation, Target};
use strongroom_core::access::key_versions;
use strongroom_core::failure::{Failure, refuse};
use strongroom_core::storage::key::Key;
use strongroom_core::storage::records::{KeyState, MaterialRecord};
use strongroom_core::storage::spec::Family;
use strongroom_hsm_api::command as hsm;

use super::cryptography::{carried_out, key_arn, material_in_use};
use super::key_stores::token_public_key;
use super::versions::{self, retirement};

integer!(Version);
list!(Versions of Version);

structure! {
    GetPublicKeyResponse {
        key_id: KeyIdType = "KeyId";
        public_key: PublicKeyType = "PublicKey";
        customer_master_key_spec: EchoedKeySpec = "CustomerMasterKeySpec";
        key_spec: KeySpec = "KeySpec";
        key_usage: KeyUsageType = "KeyUsage";
        encryption_algorithms: EncryptionAlgorithmSpecList = "EncryptionAlgorithms";
        signing_algorithms: SigningAlgorithmSpecList = "SigningAlgorithms";
        key_agreement_algorithms: KeyAgreementAlgorithmSpecList = "KeyAgreementAlgorithms";
        encapsulation_algorithms: EncapsulationAlgorithmSpecList = "EncapsulationAlgorithms";
        // AWS lacks these two. They appear only if the call selects a version of a rotated key.
        key_version: Version = "KeyVersion";
        other_key_versions: Versions = "OtherKeyVersions";
    }
}

/// KMS API, GetPublicKey. A disabled key's public half may be read: it is no secret, and others have it.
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
            let command = hsm::GetPublicKey { token };
            carried_out(request.kms().key_process.call(&command))
                .await?
                .der
        };
        let selected = versions::selected(request.call(), key)?;
        let selected = selected.filter(|_| versions::is_rotated(key));
        let others = selected.map(|selected| other_versions(&request, key, selected));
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
            key_version: selected
                .and_then(|selected| wire(versions::number_of(key, &selected.id)?)),
            other_key_versions: others.transpose()?,
        })
    }
}

/// Returns the versions of `key` that verify besides `selected`, newest first.
fn other_versions(
    request: &Authorized<'_, GetPublicKey>,
    key: &Key,
    selected: &MaterialRecord,
) -> Result<Versions, Failure> {
    let minimum = retirement::minimum(&request.kms().records, key)?;
    let numbered = (key_versions::first(key)..).zip(versions::versions(key));
    let others = numbered.filter(|(number, other)| *number >= minimum && other.id != selected.id);
    let mut others = Vec::from_iter(others.filter_map(|(number, _)| wire(number)));
    others.reverse();
    Ok(Versions(others))
}

fn wire(version: u32) -> Option<Version> {
    i32::try_from(version).ok().map(Version)
}
