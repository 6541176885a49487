//! The checks and errors that most operations share.

use std::sync::Arc;

use strongroom_aws::error::SecretsException;
use strongroom_aws::secretsmanager::SecretIdType;
use strongroom_aws::text::secretsmanager as text;
use strongroom_core::access::authorize::{Authorized, Operation, Target};
use strongroom_core::failure::{Failure, refuse_with};
use strongroom_core::storage::secrets::SecretName;
use strongroom_core::unsealed::Core;

use crate::records::secrets::SecretRecord;
use crate::repository::SecretRecords;
use crate::secret::Secret;

/// The maximum number of tags of a secret.
pub(super) const TAGS_MAX: usize = 50;

/// Returns whether a secret can have this name.
pub fn is_valid_name(name: &str) -> bool {
    let is_allowed = |byte: u8| byte.is_ascii_alphanumeric() || b"/_+=.@-".contains(&byte);
    (1..=512).contains(&name.len()) && name.bytes().all(is_allowed)
}

/// Returns the targets of an operation on one secret.
pub(super) fn targets(id: &SecretIdType) -> Vec<Target<'_>> {
    vec![Target::Secret(id.as_str())]
}

/// Returns the secret of the request. Errors: ResourceNotFoundException.
pub(super) fn existing<O: Operation>(request: &Authorized<'_, O>) -> Result<Arc<Secret>, Failure> {
    let secret = request.secret()?.cloned();
    Secret::downcast(secret.ok_or_else(|| not_found(text::NOT_FOUND))?)
}

/// Refuses a secret that has replicas, and a replica that still receives changes.
pub(super) fn require_unreplicated(core: &Core, secret: &Secret) -> Result<(), Failure> {
    let record = &secret.record;
    if let Some(link) = &record.primary {
        let primary = core.records.secret_with_arn(&link.arn)?;
        let mut replicas = primary.iter().flat_map(|primary| &primary.record.replicas);
        if is_regional_replica(record) || replicas.any(|replica| replica.arn == secret.arn) {
            return Err(invalid_parameter(text::ON_REPLICA));
        }
    }
    let names = record
        .replicas
        .iter()
        .map(|replica| match SecretName::of_arn(&replica.arn) {
            Some(name) if name.account == record.account => name.region.to_string(),
            _ => replica.arn.clone(),
        });
    match names.collect::<Vec<_>>().join(", ").as_str() {
        "" => Ok(()),
        names => Err(invalid_parameter(text::has_replicas(&secret.arn, names))),
    }
}

/// Refuses a secret that is scheduled for deletion.
pub(super) fn require_active(record: &SecretRecord) -> Result<(), Failure> {
    match record.deletion {
        Some(_) => Err(invalid_request(text::MARKED_FOR_DELETION)),
        None => Ok(()),
    }
}

/// Refuses a replica, and a secret that is scheduled for deletion.
pub(super) fn require_writable(record: &SecretRecord) -> Result<(), Failure> {
    match record.primary {
        Some(_) => Err(invalid_parameter(text::ON_REPLICA)),
        None => require_active(record),
    }
}

/// Refuses a replica of another Region's secret. A replica of another account's secret has its own
/// tags and policy.
pub(super) fn require_manageable(record: &SecretRecord) -> Result<(), Failure> {
    match is_regional_replica(record) {
        true => Err(invalid_parameter(text::ON_REPLICA)),
        false => require_active(record),
    }
}

/// Returns whether the secret is a replica of a secret in another Region.
pub(super) fn is_regional_replica(record: &SecretRecord) -> bool {
    record.primary.is_some() && record.primary_region().is_some()
}

pub(super) fn invalid_parameter(text: impl Into<String>) -> Failure {
    refuse_with(SecretsException::InvalidParameter, text)
}

pub(super) fn invalid_request(text: impl Into<String>) -> Failure {
    refuse_with(SecretsException::InvalidRequest, text)
}

pub(super) fn not_found(text: impl Into<String>) -> Failure {
    refuse_with(SecretsException::ResourceNotFound, text)
}

pub(super) fn limit_exceeded(text: impl Into<String>) -> Failure {
    refuse_with(SecretsException::LimitExceeded, text)
}

pub(super) fn invalid_next_token() -> Failure {
    refuse_with(SecretsException::InvalidNextToken, text::INVALID_TOKEN)
}
