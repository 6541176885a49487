//! Key material as the service handles it: made or taken in by the key process, seen here as tokens only.

use std::time::Duration;

use strongroom_crypto::sm2::Sm2PublicKey;
use strongroom_hsm_api::Code;
use strongroom_hsm_api::command::{GenerateKey, GenerateWrappingKey, ImportKey, NewKey, SetState};
use strongroom_hsm_api::key::{Attributes, Origin, Spec, State as TokenState, Usage, Wrapping};
use strongroom_hsm_api::scheme::WrappingScheme;

use crate::failure::Failure;
use crate::key_process::CallError;
use crate::keys::life_cycle::token_state;
use crate::state::State;
use crate::storage::key::KeyName;
use crate::storage::records::{KeyRecord, KeySpec, KeyState, MaterialRecord};
use crate::threads::queue::{Queue, QueueTurn, Throttled};
use crate::threads::scope;
use crate::threads::unbroken::is_abandoned;

/// How long a wrapping key is good that is used at once.
const WRAPPING_TIME: Duration = Duration::from_secs(60);

/// What a new token of the key is bound to. `identity` is [`KeyName::identity`].
pub fn attributes<'a>(record: &'a KeyRecord, identity: &'a [u8], origin: Origin) -> Attributes<'a> {
    Attributes {
        identity,
        placement: record.region.as_str().as_bytes(),
        owner: 0,
        spec: record.spec.token(),
        usage: record.usage.token(),
        origin,
        state: token_state(record.state),
        version: 1,
        wrapping: None,
    }
}

/// Waits for the turn to have a key of `spec` made, if that takes long: the primes of RSA keys are found in up to seconds, one key
/// after another. Errors: ThrottlingException when too many are before it, or nobody waits for the key any more.
pub async fn turn(state: &State, spec: KeySpec) -> Result<Option<QueueTurn>, Failure> {
    let cost_millis = match spec {
        KeySpec::Rsa2048 => 100,
        KeySpec::Rsa3072 => 400,
        KeySpec::Rsa4096 => 1000,
        _ => return Ok(None),
    };
    turn_in(&state.queues.rsa_generation, cost_millis).await
}

/// Waits for the turn to use a private key of `spec`, if the key process does that in its pool.
/// Errors: ThrottlingException.
pub async fn private_key_turn(state: &State, spec: KeySpec) -> Result<Option<QueueTurn>, Failure> {
    let cost_millis = match spec {
        KeySpec::Rsa2048 | KeySpec::MlDsa44 | KeySpec::MlDsa65 | KeySpec::MlDsa87 => 1,
        KeySpec::Rsa3072 => 3,
        KeySpec::Rsa4096 => 7,
        _ => return Ok(None),
    };
    turn_in(&state.queues.private_keys, cost_millis).await
}

/// Only the ratios between the costs of one queue matter.
async fn turn_in(queue: &Queue, cost_millis: u64) -> Result<Option<QueueTurn>, Failure> {
    let cost = Some(Duration::from_millis(cost_millis));
    Ok(Some(queue.turn_of(scope::party(), cost).await?))
}

/// Refuses to keep a key that took long to make when nobody waits for it any more: whoever asked for it asks again. Errors:
/// ThrottlingException.
pub fn require_wanted(turn: Option<&QueueTurn>) -> Result<(), Failure> {
    match turn.is_some() && is_abandoned() {
        true => Err(Throttled.into()),
        false => Ok(()),
    }
}

/// Has the key process make material for the key that `record` describes. The caller holds
/// [`State::making_token`].
pub async fn generate(state: &State, record: &KeyRecord) -> Result<MaterialRecord, Failure> {
    let identity = KeyName::of(record).identity();
    let command = GenerateKey {
        attributes: attributes(record, &identity, Origin::Generated),
    };
    let made = state.key_process.call(&command).await?;
    Ok(MaterialRecord::new(made.material_id, made.token))
}

/// Has the key process take in `material` for the key that `record` describes. The caller holds [`State::making_token`].
pub(crate) async fn import(
    state: &State,
    record: &KeyRecord,
    material: &[u8],
) -> Result<NewKey, CallError> {
    let identity = KeyName::of(record).identity();
    let attributes = attributes(record, &identity, Origin::Imported);
    take_in(state, attributes, material).await
}

/// Has the key process take in `material` that this process has in clear, as any material comes in: wrapped to a key that is
/// made for this one alone. On the curve of SM2 that takes a few milliseconds, where RSA takes a hundred.
pub(crate) async fn take_in(
    state: &State,
    attributes: Attributes<'_>,
    material: &[u8],
) -> Result<NewKey, CallError> {
    let not_after = state.env.clock.now().plus(WRAPPING_TIME);
    let wrapping = GenerateWrappingKey {
        attributes: Attributes {
            spec: Spec::Sm2,
            usage: Usage::Unwrap,
            origin: Origin::Generated,
            state: TokenState::Enabled,
            wrapping: Some(Wrapping {
                scheme: WrappingScheme::Sm2,
                not_after: u64::try_from(not_after.0).unwrap_or(0),
            }),
            ..attributes.clone()
        },
    };
    let wrapping = state.key_process.call(&wrapping).await?;
    let public = Sm2PublicKey::from_spki(&wrapping.public).map_err(|_| CallError::Lost)?;
    let wrapped = public.encrypt(material);
    let import = ImportKey {
        wrapping: &wrapping.token,
        // Too long for any key, or empty.
        wrapped: &wrapped.map_err(|_| CallError::Refused(Code::MaterialRefused))?,
        attributes,
    };
    state.key_process.call(&import).await
}

/// `record` in the state `next`, and its tokens too.
pub async fn in_state(
    state: &State,
    mut record: KeyRecord,
    next: KeyState,
) -> Result<KeyRecord, Failure> {
    let before = token_state(record.state);
    record.state = next;
    if before == token_state(next) {
        return Ok(record);
    }
    for material in &mut record.materials {
        let Some(token) = &material.token else {
            continue;
        };
        let command = SetState {
            token,
            state: token_state(next),
        };
        material.token = Some(state.key_process.call(&command).await?.token);
    }
    Ok(record)
}
