//! Replicas in another account. Both sides consent: one creates the replica and names the primary,
//! and the other associates it.

use strongroom_aws::secretsmanager::{
    AssociateCrossAccountReplicaRequest, AssociateCrossAccountReplicaResponse, CreateSecretRequest,
    DisassociateCrossAccountReplicaRequest, DisassociateCrossAccountReplicaResponse,
    ReplicaRestrictionType, StatusType,
};
use strongroom_aws::text::secretsmanager as text;
use strongroom_core::access::authorize::{Authorized, Operation, Target, require_on_arn};
use strongroom_core::call::Call;
use strongroom_core::failure::Failure;
use strongroom_core::storage::secrets::SecretName;

use super::change::{lock, save};
use super::draft::Draft;
use super::encryption::is_default;
use super::records::secrets::PrimaryRecord;
use super::replication;
use super::rules::{invalid_parameter, invalid_request, not_found, require_writable, targets};

/// Secrets Manager API, AssociateCrossAccountReplica.
pub(super) struct AssociateCrossAccountReplica;

impl Operation for AssociateCrossAccountReplica {
    type Input = AssociateCrossAccountReplicaRequest;
    type Output = AssociateCrossAccountReplicaResponse;

    fn targets(input: &Self::Input) -> Vec<Target<'_>> {
        let id = input.secret_id.as_str();
        vec![Target::Secret(id), Target::Secret(id)]
    }

    async fn run(request: Authorized<'_, Self>) -> Result<Self::Output, Failure> {
        let (call, input) = (request.call(), request.input());
        let arn = input.cross_account_replica_arn.as_str();
        require_other_account(call, arn)?;
        let is_unrestricted =
            input.replica_restriction == Some(ReplicaRestrictionType::NoRestriction);
        if !is_unrestricted || input.replication_role_arn.is_some() {
            return Err(invalid_parameter(text::CROSS_ACCOUNT_OPTIONS));
        }
        require_on_arn(call, "secretsmanager:AcceptCrossAccountReplication", arn)?;
        let (_guard, request, secret) = lock(request).await?;
        require_writable(&secret.record)?;
        replication::require_reading(call, &secret.record)?;
        let mut draft = Draft::of(&secret);
        draft.record.replicas.retain(|replica| replica.arn != arn);
        let mut others = draft.record.replicas.iter();
        if secret.record.account != call.caller.account
            || is_default(secret.record.kms_key_id.as_deref())
            || others.any(|replica| require_other_account(call, &replica.arn).is_ok())
        {
            return Err(invalid_request(text::CROSS_ACCOUNT_PRIMARY));
        }
        let copy = replication::linked(&call.core.records, &secret.arn, arn)?;
        let copy = copy.filter(|copy| copy.record.deletion.is_none());
        let kms_key_id = copy.and_then(|copy| copy.record.kms_key_id.clone());
        let key_id = kms_key_id.ok_or_else(|| not_found(text::CROSS_ACCOUNT_REPLICA))?;
        let mut replica = replication::new_replica(arn.to_owned(), &key_id);
        replication::admit(call, &draft, &mut replica).await?;
        draft.record.replicas.push(replica);
        save(&request, draft).await?;
        Ok(AssociateCrossAccountReplicaResponse {
            arn: Some(secret.arn.as_str().into()),
            cross_account_replica_arn: Some(arn.into()),
            replication_status: Some(StatusType::InProgress),
        })
    }
}

/// Secrets Manager API, DisassociateCrossAccountReplica. The replica keeps its versions.
pub(super) struct DisassociateCrossAccountReplica;

impl Operation for DisassociateCrossAccountReplica {
    type Input = DisassociateCrossAccountReplicaRequest;
    type Output = DisassociateCrossAccountReplicaResponse;

    fn targets(input: &Self::Input) -> Vec<Target<'_>> {
        targets(&input.secret_id)
    }

    async fn run(request: Authorized<'_, Self>) -> Result<Self::Output, Failure> {
        let (_guard, request, secret) = lock(request).await?;
        require_writable(&secret.record)?;
        let arn = request.input().cross_account_replica_arn.as_str();
        let is_foreign =
            SecretName::of_arn(arn).is_some_and(|name| name.account != secret.record.account);
        let mut draft = Draft::of(&secret);
        draft.record.replicas.retain(|replica| replica.arn != arn);
        if !is_foreign || draft.record == secret.record {
            return Err(not_found(text::CROSS_ACCOUNT_REPLICA));
        }
        save(&request, draft).await?;
        Ok(DisassociateCrossAccountReplicaResponse {
            arn: Some(secret.arn.as_str().into()),
            cross_account_replica_arn: Some(arn.into()),
        })
    }
}

/// Returns the primary that a new secret names, if it names one. The primary is not looked up, so
/// that its existence stays hidden.
pub(super) fn primary_of(
    call: &Call<'_>,
    input: &CreateSecretRequest,
) -> Result<Option<PrimaryRecord>, Failure> {
    let Some(arn) = &input.cross_account_primary_arn else {
        return Ok(None);
    };
    require_other_account(call, arn.as_str())?;
    let key_id = input.kms_key_id.as_ref().map(|id| id.as_str());
    if is_default(key_id.filter(|id| !id.is_empty()))
        || input.secret_string.is_some()
        || input.secret_binary.is_some()
        || input.description.is_some()
        || input.add_replica_regions.is_some()
    {
        return Err(invalid_parameter(text::CROSS_ACCOUNT_MEMBERS));
    }
    Ok(Some(PrimaryRecord {
        arn: arn.as_str().to_owned(),
        was_associated: false,
    }))
}

fn require_other_account(call: &Call<'_>, arn: &str) -> Result<(), Failure> {
    match SecretName::of_arn(arn) {
        Some(name) if name.account != call.caller.account && name.region == call.region => Ok(()),
        _ => Err(invalid_parameter(text::INVALID_OTHER_ACCOUNT_ARN)),
    }
}
