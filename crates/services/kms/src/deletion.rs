//! Scheduling and cancelling the deletion of keys. The core's `timers` module performs the deletion
//! itself.

use strongroom_aws::error::{KmsException, Refusal};
use strongroom_aws::kms::{
    CancelKeyDeletionRequest, CancelKeyDeletionResponse, PendingWindowInDaysType,
    ScheduleKeyDeletionRequest, ScheduleKeyDeletionResponse,
};
use strongroom_aws::text;
use strongroom_core::access::authorize::{Authorized, Keys, Operation, Target};
use strongroom_core::audit::recorded;
use strongroom_core::failure::{Failure, refuse_with};
use strongroom_core::keys::life_cycle::end_of_window;
use strongroom_core::storage::key::{CHANGEABLE, Key, wire_date, wire_state};
use strongroom_core::storage::records::{KeyRecord, KeyState, Millis};
use strongroom_core::storage::repository::Changes;
use strongroom_core::unsealed::Core;

use super::state::with_state;

const WINDOW_DAYS_MIN: i32 = 7;
const WINDOW_DAYS_MAX: i32 = 30;
const WINDOW_DAYS_DEFAULT: i32 = 30;
const PENDING: &[KeyState] = &[KeyState::PendingDeletion, KeyState::PendingReplicaDeletion];

/// KMS API, ScheduleKeyDeletion.
pub(super) struct ScheduleKeyDeletion;

impl Operation for ScheduleKeyDeletion {
    type Input = ScheduleKeyDeletionRequest;
    type Output = ScheduleKeyDeletionResponse;

    fn targets(input: &ScheduleKeyDeletionRequest) -> Vec<Target<'_>> {
        vec![Target::key(&input.key_id)]
    }

    fn condition_keys<'i>(input: &'i Self::Input, _: usize, keys: &mut Keys<'i>) {
        let days = input.pending_window_in_days;
        let days = days.map_or(WINDOW_DAYS_DEFAULT, |days| days.0);
        keys.one(
            "kms:schedulekeydeletionpendingwindowindays",
            days.to_string(),
        );
    }

    async fn run(request: Authorized<'_, Self>) -> Result<ScheduleKeyDeletionResponse, Failure> {
        let (core, key) = (request.core(), request.key()?);
        key.require_state(CHANGEABLE)?;
        let days = window_days(request.input())?;
        let record = pending(core, key, u32::try_from(days).unwrap_or(u32::MAX)).await?;
        let changes = core.records.change_key(Changes::default(), key, &record)?;
        let answer = ScheduleKeyDeletionResponse {
            key_id: Some(key.arn.as_str().into()),
            deletion_date: record.deletion.map(wire_date),
            key_state: Some(wire_state(record.state)),
            pending_window_in_days: Some(PendingWindowInDaysType(days)),
        };
        request.call().note_response(recorded::output(&answer));
        request.commit(changes).await?;
        Ok(answer)
    }
}

/// Returns the key's record with its deletion scheduled. For a primary key with replicas, the
/// waiting period begins when the last replica is deleted (KMS developer guide, deleting
/// multi-Region keys).
async fn pending(core: &Core, key: &Key, days: u32) -> Result<KeyRecord, Failure> {
    if key.has_replicas() {
        let mut record = with_state(core, key, KeyState::PendingReplicaDeletion).await?;
        record.pending_window_days = Some(days);
        return Ok(record);
    }
    let mut record = with_state(core, key, KeyState::PendingDeletion).await?;
    record.deletion = Some(end_of_window(core, days));
    Ok(record)
}

/// Returns the waiting period. The API model allows 1 to 365 days, but the service only 7 to 30.
fn window_days(input: &ScheduleKeyDeletionRequest) -> Result<i32, Refusal> {
    let days = input
        .pending_window_in_days
        .map_or(WINDOW_DAYS_DEFAULT, |days| days.0);
    if (WINDOW_DAYS_MIN..=WINDOW_DAYS_MAX).contains(&days) {
        return Ok(days);
    }
    let text = text::PENDING_WINDOW_OUT_OF_RANGE;
    Err(Refusal::new(KmsException::Validation, text))
}

/// KMS API, CancelKeyDeletion.
pub(super) struct CancelKeyDeletion;

impl Operation for CancelKeyDeletion {
    type Input = CancelKeyDeletionRequest;
    type Output = CancelKeyDeletionResponse;

    fn targets(input: &CancelKeyDeletionRequest) -> Vec<Target<'_>> {
        vec![Target::key(&input.key_id)]
    }

    async fn run(request: Authorized<'_, Self>) -> Result<CancelKeyDeletionResponse, Failure> {
        let (core, key) = (request.core(), request.key()?);
        if is_being_deleted(core, key) {
            // The deletion cannot be cancelled any more, because some of the key's grants and
            // aliases may already be gone.
            let text = text::key_not_found(&key.arn);
            return Err(refuse_with(KmsException::NotFound, text));
        }
        if !PENDING.contains(&key.record.state) {
            let text = match key.record.multi_region {
                Some(_) => text::multi_region_key_not_pending_deletion(&key.arn),
                None => text::key_not_pending_deletion(&key.arn),
            };
            return Err(refuse_with(KmsException::KmsInvalidState, text));
        }
        let mut record = with_state(core, key, key.record.resting_state()).await?;
        record.deletion = None;
        record.pending_window_days = None;
        let changes = core.records.change_key(Changes::default(), key, &record)?;
        request.commit(changes).await?;
        Ok(CancelKeyDeletionResponse {
            key_id: Some(key.arn.as_str().into()),
        })
    }
}

/// Returns whether the deletion of `key` has begun. A past deletion date does not show that,
/// because a key that its account still needs is kept beyond that date.
fn is_being_deleted(core: &Core, key: &Key) -> bool {
    !core.records.timers.is_incomplete() && key.record.deletion == Some(Millis::DELETION_BEGUN)
}

#[cfg(test)]
mod tests;
