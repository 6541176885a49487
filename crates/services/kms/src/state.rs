//! EnableKey and DisableKey. The state is also bound into the key's tokens (its encrypted
//! materials), so the key process enforces it too.

use strongroom_aws::kms::{DisableKeyRequest, EnableKeyRequest};
use strongroom_aws::shape::NoOutput;
use strongroom_core::access::authorize::{Authorized, Operation, Target};
use strongroom_core::failure::Failure;
use strongroom_core::keys::material;
use strongroom_core::storage::key::Key;
use strongroom_core::storage::records::{KeyRecord, KeyState};
use strongroom_core::storage::repository::Changes;
use strongroom_core::unsealed::Core;

/// KMS API, EnableKey.
pub(super) struct EnableKey;

impl Operation for EnableKey {
    type Input = EnableKeyRequest;
    type Output = NoOutput;

    fn targets(input: &EnableKeyRequest) -> Vec<Target<'_>> {
        vec![Target::key(&input.key_id)]
    }

    async fn run(request: Authorized<'_, Self>) -> Result<NoOutput, Failure> {
        switch(&request, KeyState::Enabled).await
    }
}

/// KMS API, DisableKey.
pub(super) struct DisableKey;

impl Operation for DisableKey {
    type Input = DisableKeyRequest;
    type Output = NoOutput;

    fn targets(input: &DisableKeyRequest) -> Vec<Target<'_>> {
        vec![Target::key(&input.key_id)]
    }

    async fn run(request: Authorized<'_, Self>) -> Result<NoOutput, Failure> {
        switch(&request, KeyState::Disabled).await
    }
}

async fn switch<O: Operation>(
    request: &Authorized<'_, O>,
    state: KeyState,
) -> Result<NoOutput, Failure> {
    let key = request.key()?;
    key.require_state(&[KeyState::Enabled, KeyState::Disabled])?;
    if key.record.state != state {
        let records = &request.core().records;
        let record = with_state(request.core(), key, state).await?;
        let changes = records.change_key(Changes::default(), key, &record)?;
        request.commit(changes).await?;
    }
    Ok(NoOutput)
}

/// Returns the key's record with `state` set, both in the record and in its tokens.
pub(super) async fn with_state(
    core: &Core,
    key: &Key,
    state: KeyState,
) -> Result<KeyRecord, Failure> {
    material::in_state(core, key.record.clone(), state).await
}
