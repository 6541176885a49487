//! DeleteSecret and RestoreSecret.

use std::ops::RangeInclusive;
use std::time::Duration;

use strongroom_aws::secretsmanager::{
    DeleteSecretRequest, DeleteSecretResponse, DeletionDateType, RestoreSecretRequest,
    RestoreSecretResponse,
};
use strongroom_aws::text::secretsmanager as text;
use strongroom_base::UnixMillis;
use strongroom_core::access::authorize::{Authorized, Keys, Operation, Target};
use strongroom_core::failure::Failure;
use strongroom_core::storage::repository::Changes;
use strongroom_core::storage::secrets::SecretName;

use super::change::{lock, save};
use super::draft::Draft;
use super::queries::SecretQueries;
use super::records::secrets::DeletionRecord;
use super::rules::{invalid_parameter, is_regional_replica, require_unreplicated, targets};
use super::{deleted_versions, runs};

pub(super) const WINDOW_DAYS: RangeInclusive<u32> = 7..=30;
pub(super) const DAY: Duration = Duration::from_secs(24 * 60 * 60);

/// Secrets Manager API, DeleteSecret.
pub(super) struct DeleteSecret;

impl Operation for DeleteSecret {
    type Input = DeleteSecretRequest;
    type Output = DeleteSecretResponse;

    fn targets(input: &DeleteSecretRequest) -> Vec<Target<'_>> {
        targets(&input.secret_id)
    }

    fn condition_keys<'i>(input: &'i DeleteSecretRequest, _: usize, keys: &mut Keys<'i>) {
        let days = input.recovery_window_in_days.map(|days| days.0.to_string());
        keys.maybe("secretsmanager:recoverywindowindays", days);
        let force = input.force_delete_without_recovery.map(|force| force.0);
        keys.truth("secretsmanager:forcedeletewithoutrecovery", force);
    }

    async fn run(request: Authorized<'_, Self>) -> Result<DeleteSecretResponse, Failure> {
        let (core, input) = (request.core(), request.input());
        let (window, now) = (recovery_window(input)?, core.env.clock.now());
        let named = SecretName::of_partial_arn(input.secret_id.as_str());
        // A secret of another Region may well exist.
        let is_elsewhere = named.is_some_and(|name| name.region != request.call().region);
        if window.is_none() && !is_elsewhere && request.secret()?.is_none() {
            return Ok(deleted_already(&request, now));
        }
        let (_guard, request, secret) = lock(request).await?;
        require_unreplicated(core, &secret)?;
        let due = window.map_or(now, |window| core.later_time().plus(window));
        if window.is_some() {
            let mut draft = Draft::of(&secret);
            let (requested, due) = (now.into(), due.into());
            draft.record.deletion = Some(DeletionRecord { requested, due });
            runs::turn_off(&mut draft.record);
            deleted_versions::keep_one(&mut draft.record);
            save(&request, draft).await?;
        } else {
            let changes = core
                .records
                .change_secret(Changes::default(), Some(&secret), None)?;
            request.commit(changes).await?;
        }
        Ok(DeleteSecretResponse {
            arn: Some(secret.arn.as_str().into()),
            name: Some(secret.record.name.as_str().into()),
            deletion_date: Some(DeletionDateType(due)),
        })
    }
}

/// Returns `None` for a deletion without recovery.
fn recovery_window(input: &DeleteSecretRequest) -> Result<Option<Duration>, Failure> {
    let is_forced = input
        .force_delete_without_recovery
        .is_some_and(|force| force.0);
    match (input.recovery_window_in_days, is_forced) {
        (None, true) => Ok(None),
        (Some(_), true) => Err(invalid_parameter(text::FORCE_WITH_WINDOW)),
        (None, false) => Ok(Some(DAY * *WINDOW_DAYS.end())),
        (Some(days), false) => match u32::try_from(days.0) {
            Ok(days) if WINDOW_DAYS.contains(&days) => Ok(Some(DAY * days)),
            _ => Err(invalid_parameter(text::RECOVERY_WINDOW)),
        },
    }
}

/// Secrets Manager API, ForceDeleteWithoutRecovery: a secret that does not exist is no error.
fn deleted_already(
    request: &Authorized<'_, DeleteSecret>,
    now: UnixMillis,
) -> DeleteSecretResponse {
    let (call, id) = (request.call(), request.input().secret_id.as_str());
    let named = SecretName::of_arn(id).or_else(|| SecretName::of_partial_arn(id));
    let (arn, name) = match named {
        Some(name) => (id.to_owned(), name.name),
        None => {
            let name = SecretName::at(&(call.caller.account, call.region.clone()), id);
            (name.arn("000000"), name.name)
        }
    };
    DeleteSecretResponse {
        arn: Some(arn.into()),
        name: Some(name.into()),
        deletion_date: Some(DeletionDateType(now)),
    }
}

/// Secrets Manager API, RestoreSecret.
pub(super) struct RestoreSecret;

impl Operation for RestoreSecret {
    type Input = RestoreSecretRequest;
    type Output = RestoreSecretResponse;

    fn targets(input: &RestoreSecretRequest) -> Vec<Target<'_>> {
        targets(&input.secret_id)
    }

    async fn run(request: Authorized<'_, Self>) -> Result<RestoreSecretResponse, Failure> {
        let (_guard, request, secret) = lock(request).await?;
        if is_regional_replica(&secret.record) {
            return Err(invalid_parameter(text::ON_REPLICA));
        }
        let mut draft = Draft::of(&secret);
        let was_scheduled = draft.record.deletion.take().is_some();
        if was_scheduled {
            // A stored secret can be scheduled for deletion with its rotation still on.
            runs::turn_off(&mut draft.record);
        }
        // The owner of a replica must not read a version that its primary has deleted.
        if was_scheduled || draft.record.primary.is_none() {
            deleted_versions::keep_one(&mut draft.record);
        }
        if draft.record != secret.record {
            save(&request, draft).await?;
        }
        Ok(RestoreSecretResponse {
            arn: Some(secret.arn.as_str().into()),
            name: Some(secret.record.name.as_str().into()),
        })
    }
}
