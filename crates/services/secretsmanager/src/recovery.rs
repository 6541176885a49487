//! Deletes the resource policy of a secret for an operator. Unlike DeleteResourcePolicy, this works
//! on a secret that is scheduled for deletion, because the policy may deny RestoreSecret.

use std::sync::Arc;

use strongroom_aws::time::iso8601;
use strongroom_core::access::guardrails::Unchanged;
use strongroom_core::failure::Failure;
use strongroom_core::storage::repository::Changes;
use strongroom_core::storage::secrets::SecretName;
use strongroom_core::threads::locks::WriteGuard;
use strongroom_core::unsealed::Core;

use super::change::{lock_for_timer, save_for_timer};
use super::draft::Draft;
use super::encryption::is_default;
use super::replication;
use super::repository::{SecretRecords, look_up};
use super::rules::is_regional_replica;
use super::secret::Secret;

/// Returns the secret with this complete or partial ARN, unless it copies another secret's policy.
pub fn find(core: &Core, arn: &str) -> Result<Arc<Secret>, Unchanged> {
    let secret = match SecretName::of_partial_arn(arn) {
        Some(name) => look_up(core, (name.account, &name.region), arn)?,
        None => None,
    };
    let absent = "there is no such secret; ListSecrets shows the ARNs in a Region";
    let secret = secret.ok_or_else(|| Unchanged::Refused(absent.to_owned()))?;
    if let Some(link) = &secret.record.primary
        && is_regional_replica(&secret.record)
        && let Some(primary) = core.records.secret_with_arn(&link.arn)?
        && primary
            .record
            .replicas
            .iter()
            .any(|replica| replica.arn == secret.arn)
    {
        return Err(Unchanged::Refused(format!(
            "this replica copies the policy of its primary secret; recover {} instead",
            primary.arn
        )));
    }
    Ok(secret)
}

/// Locks `secret` and its replicas. Read the secret again afterwards.
pub async fn lock(core: &Core, secret: &Secret) -> WriteGuard {
    lock_for_timer(core, &secret.record.full_name()).await
}

/// Commits `changes` with the deletion of the policy of `secret`, which must be locked, and updates
/// its replicas. Returns notes for the operator.
pub async fn reset_policy(
    core: &Core,
    changes: Changes,
    secret: &Arc<Secret>,
) -> Result<Vec<String>, Failure> {
    let mut draft = Draft::of(secret);
    draft.changes = changes;
    draft.record.policy = None;
    draft.record.policy_origins = None;
    draft.record.changed = core.env.clock.now().into();
    save_for_timer(core, draft).await?;

    let record = &secret.record;
    let mut notes = vec![format!(
        "{} now has no resource policy, so the account's root and IAM policies control it.",
        secret.arn
    )];
    // The recovery has succeeded. If this fails, the secret's timer repeats it.
    if let Err(failure) = replication::synchronize(core, &record.full_name()).await {
        notes.push(format!(
            "Its replicas keep the old policy until the server can update them: {failure}."
        ));
    }
    if let Some(deletion) = record.deletion {
        let date = iso8601(deletion.due.into());
        notes.push(format!(
            "It will still be deleted at {date}, unless you call RestoreSecret."
        ));
    }
    if !is_default(record.kms_key_id.as_deref()) {
        notes.push("The policy of its KMS key is unchanged.".to_owned());
    }
    Ok(notes)
}
