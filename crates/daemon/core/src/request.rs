//! The request pipeline. An authenticated call is admitted, decoded, authorized and run, and its
//! audit record is written before the response is sent.
//!
//! The server's `protocol` module has already identified the caller and the operation.

mod attempts;
pub mod direct;
mod measurements;
pub mod nested;
mod scheduling;
pub mod standby;

use std::hash::Hash;
use std::pin::{Pin, pin};
use std::time::Duration;

use strongroom_audit::Outcome;
use strongroom_aws::error::{KmsException, QueryException, Refusal};
use strongroom_aws::json::Json;
use strongroom_aws::kms::KeyLastUsageTrackingOperation;
use strongroom_aws::query::to_json;
use strongroom_aws::shape::{self, Shape};
use strongroom_aws::{cbor, xml};
use strongroom_base::UnixMillis;
use tokio::time::Instant;

use crate::access::authorize::{Authorized, Operation, authorize};
use crate::access::{spelling, strictness};
use crate::audit::log::Durability;
use crate::audit::recorded;
use crate::call::Call;
use crate::failure::{Cause, Failure};
use crate::metrics::CallResult;
use crate::operation::{AuditClass, Input};
use crate::restriction::Restriction;
use crate::storage::records::Strictness;
use crate::storage::repository::Repository;
use crate::storage_priority::StoragePriority;
use crate::threads::aside::aside;
use crate::threads::locks::{LockClass, WriteGuard};
use crate::threads::queue::{Party, Throttled, body};
use crate::threads::scope::{self, Wait};
use crate::usage::last_use::Use;
use crate::usage::series;

pub use attempts::ATTEMPTS_MAX;
use attempts::Attempts;
pub use scheduling::run_change;

/// The minimum time from a request's arrival to a denial that hides whether a resource exists. It
/// exceeds the look-up time of both a missing and a forbidden resource.
const UNSEEN_REPLY_TIME: Duration = Duration::from_millis(2);

/// The future of a running call, which resolves to the response body.
pub type Running<'r> = Pin<Box<dyn Future<Output = Result<Vec<u8>, Failure>> + Send + 'r>>;

/// A handler that decodes, authorizes and runs a call: [`json`], [`query`] or [`each_protocol`],
/// instantiated for one operation.
pub type Run = for<'r> fn(&'r Call<'r>) -> Running<'r>;

/// Runs `call` with the handler `run`, and writes its audit record before returning the outcome.
pub async fn answer(call: &Call<'_>, run: Run) -> Result<Vec<u8>, Failure> {
    // A nested call does not queue, because the outer call has already been scheduled.
    let party = (scope::party() == Party::Server).then(|| scheduling::party(call));
    let answering = pin!(run_and_record(call, run, party.is_some()));
    match party {
        Some(party) => scope::run(party, answering).await,
        None => answering.await,
    }
}

async fn run_and_record(call: &Call<'_>, run: Run, needs_turn: bool) -> Result<Vec<u8>, Failure> {
    let arrived = Instant::now();
    let _running = call.core.nodes().map(|nodes| nodes.count_call());
    let result = match call.core.records.following() {
        // Boxed, so that it does not enlarge the future of every call.
        Some(following) => Box::pin(standby::run(call, following, run, needs_turn)).await,
        None => admit_and_run(call, run, needs_turn).await,
    };
    // If the server was sealed while the call ran, the response is withheld, so that no key or
    // plaintext leaves after sealing. The outcome of a change is still reported.
    let result = match call.core.records.is(Restriction::Sealed)
        && call.op.audit != AuditClass::Mutation
        && !call.is_committed()
    {
        true => Err(Restriction::Sealed.into()),
        false => result,
    };
    if call.is_dry_run && result.is_ok() {
        // A successful dry run gets no audit record, because the real call follows it and is
        // recorded.
        return result;
    }
    if is_left_to_leader(call, &result) {
        return result;
    }
    if call.op.audit == AuditClass::Mutation && result.is_ok() {
        spelling::warn_of_saved_policy(call);
    }
    let mut result = record(call, result).await;
    // A revocation is acknowledged only once the backup journal has it. Only the outermost call,
    // the one with `needs_turn`, waits for that, because a nested call would wait while the outer
    // call's locks are held.
    if needs_turn && may_have_revoked(call, &result) {
        result = call.core.records.copy_revocation().await.and(result);
    }
    hide(call, arrived).await;
    let took = arrived.elapsed();
    count(call, CallResult::from(&result), took);
    // A standby stores no CloudWatch samples.
    if call.core.records.following().is_none() {
        measurements::note(call, result.as_ref().err(), took);
    }
    result
}

async fn admit_and_run(call: &Call<'_>, run: Run, needs_turn: bool) -> Result<Vec<u8>, Failure> {
    match (admit(call), needs_turn) {
        (Ok(()), true) => match scheduling::start(call).await {
            Ok(_) if call.core.records.is(Restriction::Sealed) => Err(Restriction::Sealed.into()),
            Ok(_place) => run(call).await,
            Err(throttled) => Err(throttled.into()),
        },
        (Ok(()), false) => run(call).await,
        (Err(failure), _) => Err(failure),
    }
}

/// Returns whether the call may have revoked access.
///
/// That includes a repeated revocation, although it changes nothing. The client takes its success
/// as proof of the first revocation, which may not have been copied to the journal yet.
fn may_have_revoked<T>(call: &Call<'_>, result: &Result<T, Failure>) -> bool {
    scope::take_revocation()
        || (call.op.audit == AuditClass::Mutation
            && result.is_ok()
            && StoragePriority::of(call.op) != StoragePriority::Ordinary)
}

/// Charges the memory of the current request's body to the [`Party`] of `call`, which is usually
/// its account.
pub fn assign_body(call: &Call<'_>) -> Result<(), Throttled> {
    body::assign(scheduling::party(call))
}

/// Returns whether `call` had no effect because this node does not lead. The leader then runs and
/// records it.
pub fn is_left_to_leader<T>(call: &Call<'_>, result: &Result<T, Failure>) -> bool {
    result.as_ref().is_err_and(Failure::is_not_leader) && !call.is_committed()
}

/// Delays the response if the caller may not learn whether the resource exists, so that the
/// duration of the look-up does not reveal it.
pub async fn hide(call: &Call<'_>, arrived: Instant) {
    if call.is_unseen() {
        tokio::time::sleep_until(arrived + UNSEEN_REPLY_TIME).await;
    }
}

/// Runs the read-only `decide`, and retries it if it fails in a way that a concurrent change of the
/// records can explain. If it fails with `Failure::Long`, it is retried on the thread for long
/// reads.
pub async fn settled<T>(
    records: &Repository,
    mut decide: impl FnMut() -> Result<T, Failure>,
) -> Result<T, Failure> {
    for _ in 0..ATTEMPTS_MAX {
        let seen = records.changes();
        match decide() {
            Err(Failure::Long) => aside().await,
            Err(failure)
                if failure.may_be_torn_read() && records.have_changed_since(seen).await => {}
            decided => return decided,
        }
    }
    Err(Failure::Internal(Cause::Contention))
}

/// Checks the quotas and free space before `call` starts. Fails with `ThrottlingException` if a
/// quota is exceeded. A mutating call also fails if there is no room to store its change.
fn admit(call: &Call<'_>) -> Result<(), Failure> {
    if let Some(quotas) = call.core.quotas() {
        quotas.spend(
            call.core,
            call.op,
            &call.input,
            (call.caller.account, &call.region),
        )?;
    }
    match call.op.audit {
        AuditClass::Mutation => call.core.check_room_for(call.op),
        AuditClass::Read | AuditClass::Cryptographic | AuditClass::Issue => Ok(()),
    }
}

/// Runs a call in AWS JSON.
pub fn json<'r, O: Operation>(call: &'r Call<'r>) -> Running<'r> {
    Box::pin(async move {
        let Input::Json(input) = &call.input else {
            return Err(Refusal::bare(KmsException::Serialization).into());
        };
        let decoded = decode::<O>(call, input)?;
        Ok(shape::encode(&run::<O>(call, &decoded).await?))
    })
}

/// Runs a call in Query.
pub fn query<'r, O: Operation>(call: &'r Call<'r>) -> Running<'r> {
    Box::pin(async move {
        let Input::Form(form) = &call.input else {
            return Err(Refusal::bare(QueryException::MalformedInput).into());
        };
        let input = to_json(form, O::Input::MODEL)?;
        let decoded = decode::<O>(call, &input)?;
        Ok(in_xml(call, &run::<O>(call, &decoded).await?))
    })
}

/// Runs a call in AWS JSON, CBOR or Query, whichever the request used.
pub fn each_protocol<'r, O: Operation>(call: &'r Call<'r>) -> Running<'r> {
    Box::pin(async move {
        let of_form;
        let input = match &call.input {
            Input::Json(input) | Input::Cbor(input) => input,
            Input::Form(form) => {
                of_form = to_json(form, O::Input::MODEL)?;
                &of_form
            }
        };
        let decoded = decode::<O>(call, input)?;
        let output = run::<O>(call, &decoded).await?;
        Ok(match &call.input {
            Input::Json(_) => shape::encode(&output),
            Input::Cbor(_) => cbor::encode(&output),
            Input::Form(_) => in_xml(call, &output),
        })
    })
}

/// Decodes the input by its shape, and notes its recordable part for the audit record. Errors: the
/// service's validation errors.
pub fn decode<O: Operation>(call: &Call<'_>, input: &Json<'_>) -> Result<O::Input, Refusal> {
    let decoded =
        shape::decode_json(input).map_err(|error| (call.op.service.refuse_input)(&error))?;
    call.note_parameters(recorded::input(call.op.service, O::Input::MODEL, input));
    Ok(decoded)
}

fn in_xml<S: Shape>(call: &Call<'_>, output: &S) -> Vec<u8> {
    let service = call.op.service.query.unwrap_or(xml::STS);
    xml::reply(service, call.op.name, output, call.request_id).into()
}

/// Authorizes and runs the call, and starts again if the records changed in the meantime.
///
/// This is compiled once for each operation. Keep everything that does not need `O` in
/// [`Attempts`].
pub async fn run<O: Operation>(call: &Call<'_>, input: &O::Input) -> Result<O::Output, Failure> {
    O::check(input)?;
    O::prepare(call, input).await?;
    let targets = O::targets(input);
    let check_access = || authorize::<O>(call, input, &targets).map(drop);
    let mut attempts = Attempts::start(call, &targets, &check_access).await?;
    loop {
        // Each attempt is authorized again, because the policies may have changed too.
        let failure = match authorize::<O>(call, input, &targets) {
            Ok(request) => {
                if call.core.records.following().is_some() {
                    standby::check_keys(call, &mut request.keys())?;
                }
                match O::run(request).await {
                    Ok(output) => return Ok(output),
                    Err(failure) => failure,
                }
            }
            Err(failure) => failure,
        };
        attempts.retry(failure).await?;
    }
}

/// Locks `resource` until the guard is dropped, and authorizes the request again: policies and
/// resources may have changed during the wait. Read the records to be changed only afterwards.
pub async fn lock_and_reauthorize<'r, O: Operation>(
    request: Authorized<'r, O>,
    class: LockClass,
    resource: &(impl Hash + Sync),
) -> Result<(WriteGuard, Authorized<'r, O>), Failure> {
    let (call, input) = (request.call(), request.input());
    let guard = call.core.locks.write(class, resource).await;
    call.begin_attempt();
    Ok((guard, authorize::<O>(call, input, &O::targets(input))?))
}

/// Writes the audit record of a call, unless it was committed with a change. Returns `result`, or
/// an error if the record cannot be written.
pub async fn record(call: &Call<'_>, result: Result<Vec<u8>, Failure>) -> Result<Vec<u8>, Failure> {
    if call.is_committed() || call.is_unauthenticated() {
        return result;
    }
    // It is unknown whether the commit took effect. If it did, it included a record of success,
    // which a record of this failure would contradict.
    if call.op.audit == AuditClass::Mutation && result.as_ref().is_err_and(Failure::is_uncertain) {
        return result;
    }
    let time = call.core.env.clock.now();
    let outcome = match &result {
        Ok(_) => Outcome::Success,
        Err(failure) => {
            let refusal = failure.refusal();
            Outcome::Exception {
                code: call.op.service.errors.name(refusal.exception).to_owned(),
                message: recorded::message(&call.input, refusal.message.unwrap_or_default()),
            }
        }
    };
    let record = call.encoded_record(time, &outcome)?;
    let durability = durability(call);
    if matches!(durability, Durability::Synced) {
        scope::release();
    }
    let appended =
        scope::waiting_for(Wait::AuditWrite, call.core.audit.append(record, durability)).await;
    appended.map_err(|_| Failure::Internal(Cause::Audit))?;
    if result.is_ok() {
        note_use(call, time);
        if call.op.audit == AuditClass::Mutation {
            call.core.wait_for_audit_copies().await;
        }
    }
    result
}

fn durability(call: &Call<'_>) -> Durability {
    match (call.op.audit, strictness::of_call(call)) {
        (AuditClass::Mutation, _) | (_, Strictness::Strict) => Durability::Synced,
        (AuditClass::Read | AuditClass::Cryptographic | AuditClass::Issue, Strictness::Usual) => {
            Durability::Written
        }
    }
}

/// Records a use of the call's keys, if its operation counts for last-use tracking.
fn note_use(call: &Call<'_>, time: UnixMillis) {
    let Some(operation) = KeyLastUsageTrackingOperation::named(call.op.name) else {
        return;
    };
    let used = Use {
        operation: call.op.name,
        time: time.into(),
        event_id: &call.event_id,
        request_id: call.request_id,
    };
    call.with_touched_keys(|keys| {
        call.core.last_uses.note(&call.caller.account, used, keys);
        if call.core.records.following().is_none() {
            series::note_request(&call.core.measurements, operation, keys, time);
        }
    });
}

fn count(call: &Call<'_>, result: CallResult, took: Duration) {
    call.core.metrics.note_call(call.op.number, result, took);
    tracing::debug!(
        request_id = call.request_id,
        service = call.op.service.name,
        operation = call.op.name,
        account = %call.caller.account,
        result = result.label(),
        duration_us = u64::try_from(took.as_micros()).unwrap_or(u64::MAX),
        "request"
    );
}
