//! Generates and imports key material through the key process. The service keeps material only as
//! key *tokens*, which are encrypted under a domain key.

use std::time::Duration;

use strongroom_crypto::sm2::Sm2PublicKey;
use strongroom_key_protocol::Code;
use strongroom_key_protocol::command::{
    GenerateKey, GenerateWrappingKey, ImportKey, NewKey, SetState,
};
use strongroom_key_protocol::key::{
    Attributes, Origin, Spec, State as TokenState, Usage, Wrapping,
};
use strongroom_key_protocol::scheme::WrappingScheme;

use crate::failure::Failure;
use crate::key_process::CallError;
use crate::keys::life_cycle::token_state;
use crate::state::State;
use crate::storage::key::KeyName;
use crate::storage::records::{KeyRecord, KeySpec, KeyState, MaterialRecord};
use crate::threads::queue::Throttled;
use crate::threads::unbroken::is_abandoned;

/// The validity of a wrapping key that is used immediately.
const WRAPPING_TIME: Duration = Duration::from_secs(60);

/// Returns the attributes that a new token of the key is bound to. `identity` is
/// [`KeyName::identity`].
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

/// Waits in the fair queue for a turn to generate a key of `spec`. Only RSA needs a turn, because
/// the key process generates it on its worker for slow commands. Returns whether the call had to
/// wait. Errors: ThrottlingException.
pub async fn turn(state: &State, spec: KeySpec) -> Result<bool, Failure> {
    match generation_cost(spec) {
        None => Ok(false),
        cost => Ok(state.queues.rsa_generation.wait(cost).await?),
    }
}

/// As [`turn`], to use a private key of `spec`. Only RSA and ML-DSA need a turn, because the key
/// process runs them in its thread pool.
pub async fn private_key_turn(state: &State, spec: KeySpec) -> Result<bool, Failure> {
    let cost = Duration::from_millis(match spec {
        KeySpec::Rsa2048 | KeySpec::MlDsa44 | KeySpec::MlDsa65 | KeySpec::MlDsa87 => 1,
        KeySpec::Rsa3072 => 3,
        KeySpec::Rsa4096 => 7,
        _ => return Ok(false),
    });
    Ok(state.queues.private_keys.wait(Some(cost)).await?)
}

/// As [`turn`], to import a key of `spec`. An RSA key queues like a generation, because the worker
/// for slow commands tests its primes. Other material is only unwrapped, so it queues like one use
/// of an RSA-4096 private key.
pub async fn import_turn(state: &State, spec: KeySpec) -> Result<bool, Failure> {
    match generation_cost(spec) {
        Some(_) => turn(state, spec).await,
        None => private_key_turn(state, KeySpec::Rsa4096).await,
    }
}

/// Returns the cost that the queue charges for generating a key of `spec`, or `None` if that needs
/// no turn. The costs need not be exact: only their ratios within one queue matter.
fn generation_cost(spec: KeySpec) -> Option<Duration> {
    Some(Duration::from_millis(match spec {
        KeySpec::Rsa2048 => 100,
        KeySpec::Rsa3072 => 400,
        KeySpec::Rsa4096 => 1000,
        _ => return None,
    }))
}

/// Fails with ThrottlingException if keys of `spec` are slow to generate and the client has
/// disconnected. The client will retry, so storing this key would leave it with two.
pub fn require_wanted(spec: KeySpec) -> Result<(), Failure> {
    match generation_cost(spec).is_some() && is_abandoned() {
        true => Err(Throttled.into()),
        false => Ok(()),
    }
}

/// Generates material in the key process for the key that `record` describes. The caller must hold
/// the guard from [`State::making_token`].
pub async fn generate(state: &State, record: &KeyRecord) -> Result<MaterialRecord, Failure> {
    let identity = KeyName::of(record).identity();
    let command = GenerateKey {
        attributes: attributes(record, &identity, Origin::Generated),
    };
    let made = state.key_process.call(&command).await?;
    Ok(MaterialRecord::new(made.material_id, made.token))
}

/// Imports `material` into the key process for the key that `record` describes. The caller must
/// hold the guard from [`State::making_token`].
pub(crate) async fn import(
    state: &State,
    record: &KeyRecord,
    material: &[u8],
) -> Result<NewKey, CallError> {
    let identity = KeyName::of(record).identity();
    let attributes = attributes(record, &identity, Origin::Imported);
    import_plaintext(state, attributes, material).await
}

/// Imports plaintext `material` into the key process. Like all imported material, it is encrypted
/// to a wrapping key, here one generated for this import alone. That key uses SM2, which takes a
/// few milliseconds where RSA takes a hundred.
pub(crate) async fn import_plaintext(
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
        // Encryption fails only if the material is empty or too long for any key.
        wrapped: &wrapped.map_err(|_| CallError::Refused(Code::MaterialRefused))?,
        attributes,
    };
    state.key_process.call(&import).await
}

/// Returns `record` with the state `next`, and updates the state in its tokens.
pub async fn in_state(
    state: &State,
    mut record: KeyRecord,
    next: KeyState,
) -> Result<KeyRecord, Failure> {
    let before = token_state(record.state);
    if record.state != next {
        // A person's confirmation that data may be lost covers one scheduled deletion. It must not
        // carry over to a later deletion if this one is cancelled.
        record.loss_confirmed = None;
    }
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
