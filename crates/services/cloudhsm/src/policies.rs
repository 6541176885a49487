//! PutResourcePolicy, GetResourcePolicy and DeleteResourcePolicy, which share a backup with other
//! accounts.

use strongroom_aws::cloudhsm::{
    CloudHsmArn, DeleteResourcePolicyRequest, DeleteResourcePolicyResponse,
    GetResourcePolicyRequest, GetResourcePolicyResponse, PutResourcePolicyRequest,
    PutResourcePolicyResponse,
};
use strongroom_aws::error::Refusal;
use strongroom_aws::text::cloudhsm as text;
use strongroom_core::access::authorize::{Authorized, Operation, Target};
use strongroom_core::call::Call;
use strongroom_core::failure::Failure;
use strongroom_core::storage::records::Stored;
use strongroom_core::storage::repository::Changes;
use strongroom_policy::{Grammar, Policy};
use strongroom_store::Expect;

use super::backups::require_ready;
use super::queries::ResourceName;
use super::records::HsmBackupRecord;
use super::{authorization, invalid, lock_clusters, not_found, sharing};
use crate::queries::HsmWrites;

fn targets(arn: Option<&CloudHsmArn>) -> Vec<Target<'_>> {
    let arn = arn.map_or("*", |arn| arn.as_str());
    vec![authorization::target(arn)]
}

/// Requires the ARN of a backup. Errors: CloudHsmInvalidRequestException.
fn check(arn: Option<&CloudHsmArn>) -> Result<(), Refusal> {
    match arn {
        Some(arn) if arn.as_str().contains(":backup/") => Ok(()),
        Some(_) => Err(invalid(text::ONLY_BACKUPS)),
        None => Err(invalid(text::NO_RESOURCE)),
    }
}

/// Reads a backup in the caller's account and Region by ARN. Errors:
/// CloudHsmResourceNotFoundException.
fn backup(call: &Call<'_>, arn: Option<&CloudHsmArn>) -> Result<Stored<HsmBackupRecord>, Failure> {
    let arn = arn.map_or("", |arn| arn.as_str());
    let stored = super::backup(call, arn.rsplit('/').next().unwrap_or_default())?;
    match ResourceName::of_backup(&stored.record).arn() == arn {
        true => Ok(stored),
        false => Err(not_found("Backup", arn)),
    }
}

/// AWS CloudHSM API, PutResourcePolicy.
pub(crate) struct PutResourcePolicy;

impl Operation for PutResourcePolicy {
    type Input = PutResourcePolicyRequest;
    type Output = PutResourcePolicyResponse;

    fn targets(input: &PutResourcePolicyRequest) -> Vec<Target<'_>> {
        targets(input.resource_arn.as_ref())
    }

    fn check(input: &PutResourcePolicyRequest) -> Result<(), Refusal> {
        check(input.resource_arn.as_ref())?;
        let policy = input
            .policy
            .as_ref()
            .ok_or_else(|| invalid(text::NO_POLICY))?;
        let parsed = Policy::parse(policy.as_str(), Grammar::Key).map(drop);
        parsed.map_err(|error| invalid(text::malformed_policy(&error.to_string())))
    }

    async fn run(request: Authorized<'_, Self>) -> Result<PutResourcePolicyResponse, Failure> {
        let (_guard, request) = lock_clusters(request).await?;
        let input = request.input();
        let mut stored = backup(request.call(), input.resource_arn.as_ref())?;
        require_ready(&stored.record)?;
        let policy = input.policy.as_ref().map_or("", |policy| policy.as_str());
        if let Some(unknown) = sharing::attach(request.core(), &mut stored.record, policy)? {
            return Err(invalid(text::unknown_principal(&unknown)).into());
        }
        let changes = Changes::default().put_hsm_backup(Expect::At(stored.version), &stored.record);
        request.commit(changes).await?;
        Ok(PutResourcePolicyResponse {
            resource_arn: input.resource_arn.clone(),
            policy: input.policy.clone(),
        })
    }
}

/// AWS CloudHSM API, GetResourcePolicy.
pub(crate) struct GetResourcePolicy;

impl Operation for GetResourcePolicy {
    type Input = GetResourcePolicyRequest;
    type Output = GetResourcePolicyResponse;

    fn targets(input: &GetResourcePolicyRequest) -> Vec<Target<'_>> {
        targets(input.resource_arn.as_ref())
    }

    fn check(input: &GetResourcePolicyRequest) -> Result<(), Refusal> {
        check(input.resource_arn.as_ref())
    }

    async fn run(request: Authorized<'_, Self>) -> Result<GetResourcePolicyResponse, Failure> {
        let stored = backup(request.call(), request.input().resource_arn.as_ref())?;
        Ok(GetResourcePolicyResponse {
            policy: sharing::document(request.core(), &stored.record)?.map(Into::into),
        })
    }
}

/// AWS CloudHSM API, DeleteResourcePolicy. Returns the deleted policy.
pub(crate) struct DeleteResourcePolicy;

impl Operation for DeleteResourcePolicy {
    type Input = DeleteResourcePolicyRequest;
    type Output = DeleteResourcePolicyResponse;

    fn targets(input: &DeleteResourcePolicyRequest) -> Vec<Target<'_>> {
        targets(input.resource_arn.as_ref())
    }

    fn check(input: &DeleteResourcePolicyRequest) -> Result<(), Refusal> {
        check(input.resource_arn.as_ref())
    }

    async fn run(request: Authorized<'_, Self>) -> Result<DeleteResourcePolicyResponse, Failure> {
        let (_guard, request) = lock_clusters(request).await?;
        let input = request.input();
        let mut stored = backup(request.call(), input.resource_arn.as_ref())?;
        let policy = sharing::document(request.core(), &stored.record)?;
        (stored.record.policy, stored.record.written_policy) = (None, None);
        let changes = Changes::default().put_hsm_backup(Expect::At(stored.version), &stored.record);
        request.commit(changes).await?;
        Ok(DeleteResourcePolicyResponse {
            resource_arn: input.resource_arn.clone(),
            policy: policy.map(Into::into),
        })
    }
}
