//! Activate, Revoke and Destroy, and how any change of an object is committed.

use std::time::Duration;

use strongroom_aws::kmip::KmipException::{InvalidField, PermissionDenied};
use strongroom_aws::kmip::{
    ObjectRequest, ObjectResponse, RevokeRequest, Scalar, UniqueIdentifier, Value,
};
use strongroom_base::UnixMillis;
use strongroom_core::access::authorize::{Authorized, Operation, Target};
use strongroom_core::failure::{Failure, refuse_with};
use strongroom_core::request::lock_and_reauthorize;
use strongroom_core::storage::records::Stored;
use strongroom_core::unsealed::Core;

use crate::attributes::enumeration;
use crate::authorization::{find, note_names, object_target};
use crate::harms;
use crate::queries::{self, OBJECT_LOCK};
use crate::records::{ObjectRecord, State};
use crate::standard::{REASON_CA_COMPROMISE, REASON_KEY_COMPROMISE, name, tag};

/// How long a destroyed object can be restored.
const RECOVERY_WINDOW: Duration = Duration::from_secs(30 * 24 * 60 * 60);

/// Applies `edit` to an object, whose `state` is current, and commits the result.
pub(crate) async fn change<O: Operation, T>(
    request: Authorized<'_, O>,
    id: &UniqueIdentifier,
    edit: impl FnOnce(&mut ObjectRecord, UnixMillis) -> Result<T, Failure>,
) -> Result<T, Failure> {
    let (_guard, request) = lock_and_reauthorize(request, OBJECT_LOCK, &id.as_str()).await?;
    let old = find(request.call(), id)?;
    commit(request, &old, edit).await
}

/// As [`change`], for an object that the caller has locked and read.
pub(crate) async fn commit<O: Operation, T>(
    request: Authorized<'_, O>,
    old: &Stored<ObjectRecord>,
    edit: impl FnOnce(&mut ObjectRecord, UnixMillis) -> Result<T, Failure>,
) -> Result<T, Failure> {
    let (call, now) = (request.call(), request.env().clock.now());
    let mut object = old.record.clone();
    object.state = object.state_at(now);
    let result = edit(&mut object, now).inspect_err(|_| note_names(call, old.record.names()))?;
    note_names(call, old.record.names().chain(object.names()));
    harms::note_losses(call, &old.record, &object, now);
    stamp(&mut object, now);
    request
        .commit(queries::put(&call.core.records, Some(old), &object)?)
        .await?;
    Ok(result)
}

/// Records the time of a change, and the state at that time.
pub(crate) fn stamp(object: &mut ObjectRecord, now: UnixMillis) {
    object.state = object.state_at(now);
    object.set(name::LAST_CHANGE_DATE, Scalar::DateTime(now.seconds()));
}

/// Returns the error for an operation that is not allowed in `state`.
pub(crate) fn wrong_state(state: State, rule: &str) -> Failure {
    refuse_with(
        PermissionDenied,
        format!("The object is {}. {rule}", state.as_str()),
    )
}

/// KMIP 1.4 §4.19.
pub(crate) struct Activate;

impl Operation for Activate {
    type Input = ObjectRequest;
    type Output = ObjectResponse;

    fn targets(input: &ObjectRequest) -> Vec<Target<'_>> {
        vec![object_target(input.id.as_str())]
    }

    async fn run(request: Authorized<'_, Self>) -> Result<ObjectResponse, Failure> {
        let input = request.input();
        change(request, &input.id, |object, now| {
            if object.state != State::PreActive {
                return Err(wrong_state(
                    object.state,
                    "Only a Pre-Active object can be activated.",
                ));
            }
            object.set(name::ACTIVATION_DATE, Scalar::DateTime(now.seconds()));
            Ok(())
        })
        .await?;
        Ok(ObjectResponse {
            id: input.id.clone(),
        })
    }
}

/// KMIP 1.4 §4.20. Repeating it succeeds, and changes neither the date nor the reason.
pub(crate) struct Revoke;

impl Operation for Revoke {
    type Input = RevokeRequest;
    type Output = ObjectResponse;

    fn targets(input: &RevokeRequest) -> Vec<Target<'_>> {
        vec![object_target(input.id.as_str())]
    }

    async fn run(request: Authorized<'_, Self>) -> Result<ObjectResponse, Failure> {
        let input = request.input();
        change(request, &input.id, |object, now| revoke(object, input, now)).await?;
        Ok(ObjectResponse {
            id: input.id.clone(),
        })
    }
}

pub(crate) fn revoke(
    object: &mut ObjectRecord,
    input: &RevokeRequest,
    now: UnixMillis,
) -> Result<(), Failure> {
    let (state, date) = match input.reason_code.0 {
        REASON_KEY_COMPROMISE | REASON_CA_COMPROMISE => (State::Compromised, name::COMPROMISE_DATE),
        // The other standard reasons, and extensions.
        1 | 4..=7 | 0x8000_0000.. => (State::Deactivated, name::DEACTIVATION_DATE),
        _ => {
            return Err(refuse_with(
                InvalidField,
                "The Revocation Reason Code is unknown.",
            ));
        }
    };
    if object.state >= state {
        return Ok(());
    }
    object.state = state;
    object.set(date, Scalar::DateTime(now.seconds()));
    if state == State::Compromised {
        let created = UnixMillis::from(object.created).seconds();
        let occurred = input
            .compromise_occurrence_date
            .map_or(created, |date| date.0);
        object.set(name::COMPROMISE_OCCURRENCE_DATE, Scalar::DateTime(occurred));
    }
    let code = Scalar::Enumeration(enumeration(input.reason_code.0)?);
    let mut reason = vec![(tag::REVOCATION_REASON_CODE, code)];
    if let Some(message) = &input.message {
        reason.push((
            tag::REVOCATION_MESSAGE,
            Scalar::Text(message.as_str().to_owned()),
        ));
    }
    object.set(name::REVOCATION_REASON, Value::Structure(reason));
    Ok(())
}

/// KMIP 1.4 §4.21. The object disappears for clients at once, and from the store later.
pub(crate) struct Destroy;

impl Operation for Destroy {
    type Input = ObjectRequest;
    type Output = ObjectResponse;

    fn targets(input: &ObjectRequest) -> Vec<Target<'_>> {
        vec![object_target(input.id.as_str())]
    }

    async fn run(request: Authorized<'_, Self>) -> Result<ObjectResponse, Failure> {
        let (core, input) = (request.core(), request.input());
        change(request, &input.id, |object, _| destroy(core, object)).await?;
        Ok(ObjectResponse {
            id: input.id.clone(),
        })
    }
}

pub(crate) fn destroy(core: &Core, object: &mut ObjectRecord) -> Result<(), Failure> {
    if object.state == State::Active {
        return Err(wrong_state(
            object.state,
            "Revoke it before you destroy it.",
        ));
    }
    object.deletion = Some(core.later_time().plus(RECOVERY_WINDOW).into());
    Ok(())
}
