//! The states of a rotation in progress.
//!
//! A step is committed as open, with a deadline, before its function is invoked, and its result is
//! committed afterwards. After a crash or a change of leader, an open step is repeated once its
//! deadline has passed, so two invocations for one secret do not overlap.

use std::time::Duration;

use strongroom_audit::{Record, Resource, Value};
use strongroom_base::id::uuid;
use strongroom_core::audit::server_events::{encoded, event};
use strongroom_core::failure::{Cause, Failure};
use strongroom_core::restriction::Activity;
use strongroom_core::storage::records::Millis;
use strongroom_core::storage::repository::Changes;
use strongroom_core::unsealed::Core;

use super::draft::Draft;
use super::queries::SecretQueries;
use super::records::secrets::{RunRecord, SecretRecord, Step};
use super::secret::{CURRENT, PENDING, Secret};
use super::{schedule, versions};

/// The pauses before the attempts after the first.
const RETRY_SECONDS: [u64; 5] = [2, 10, 30, 120, 600];
/// The pause before a failed rotation starts again in the same window.
const WINDOW_RETRY: Duration = Duration::from_secs(30 * 60);
/// The time that a function gets to stop after its timeout.
const DEADLINE_MARGIN: Duration = Duration::from_secs(1);
const NO_RUN: Cause = Cause::Invariant("a rotation step has no rotation");

/// Returns the rotation in progress.
pub(super) fn current(record: &SecretRecord) -> Option<&RunRecord> {
    record.rotation.as_ref()?.run.as_ref()
}

/// Returns whether `run` waits for an operator, because the server was restored or moved.
pub(super) fn is_held(core: &Core, run: &RunRecord) -> bool {
    let is_requested = |start: Option<Millis>| start.is_some() && start == run.requested_in_hold;
    let waits = !core.may(Activity::RunSchedules) || core.records.is_moved();
    waits && !core.hold_start().is_ok_and(is_requested)
}

/// Starts the rotation to the version `id`, or restarts it. A step that is open goes on.
pub(super) fn start(core: &Core, draft: &mut Draft, id: &str) -> Result<(), Failure> {
    if let Some(run) = current(&draft.record)
        && run.version_id == id
        && (run.is_open || run.failures == 0)
        && !is_held(core, run)
    {
        return Ok(());
    }
    if draft.record.version(id).is_none() {
        versions::add_pending(&mut draft.record, id, None, core.later_time().into());
    }
    let run = new_run(core, draft, id)?;
    set(&mut draft.record, Some(run));
    add_event(core, draft, "RotationStarted", None)
}

/// Starts a test of the function: testSecret alone, on a pending copy of the current value.
pub(super) fn start_test(
    core: &Core,
    secret: &Secret,
    draft: &mut Draft,
    id: &str,
) -> Result<(), Failure> {
    let original = secret
        .record
        .labelled(CURRENT)
        .and_then(|id| secret.record.version(id))
        .filter(|version| version.deleted.is_none());
    let original = original
        .and_then(|version| version.value)
        .map(|value| core.records.secret_value(secret, value))
        .transpose()?;
    let copy = original.map(|value| draft.add_value(&core.env, &value));
    versions::add_pending(&mut draft.record, id, copy, core.later_time().into());
    let run = RunRecord {
        step: Step::Test,
        is_test: true,
        ..new_run(core, draft, id)?
    };
    set(&mut draft.record, Some(run));
    add_event(core, draft, "TestRotationStarted", None)
}

/// Ends a test of the function, if one is in progress, and removes its version.
pub(super) fn end_test(record: &mut SecretRecord) {
    let Some(test) = current(record).filter(|run| run.is_test) else {
        return;
    };
    if record.labelled(PENDING) == Some(&test.version_id) {
        versions::detach(record, PENDING);
    }
    set(record, None);
}

/// Turns rotation off, if it was ever configured, and ends a run. AWSPENDING stays, because its
/// password may be in use.
pub(super) fn turn_off(record: &mut SecretRecord) {
    end_test(record);
    if let Some(rotation) = &mut record.rotation {
        rotation.is_enabled = false;
        (rotation.window, rotation.run, rotation.overdue_since) = (None, None, None);
    }
}

/// Starts the rotation whose window has opened. An unfinished one is attempted again instead.
pub(super) fn start_scheduled(core: &Core, draft: &mut Draft) -> Result<(), Failure> {
    let pending = versions::unfinished(&draft.record).map(str::to_owned);
    start(
        core,
        draft,
        &pending.unwrap_or_else(|| uuid(&*core.env.random)),
    )
}

/// Opens the next step, and returns the run to invoke. Ends the run instead if its version has
/// become current during a failed attempt, or is no longer pending.
pub(super) fn open_step(
    core: &Core,
    draft: &mut Draft,
    timeout: Duration,
) -> Result<Option<RunRecord>, Failure> {
    let mut run = current(&draft.record).ok_or(NO_RUN)?.clone();
    let has_label = |label| draft.record.labelled(label) == Some(&run.version_id);
    if has_label(CURRENT) && (run.is_open || run.failures > 0) {
        return succeed(core, draft, &run).map(|()| None);
    }
    if !has_label(CURRENT) && !has_label(PENDING) {
        return abandon(core, draft).map(|()| None);
    }
    run.is_open = true;
    run.due = core.domain_time().plus(timeout + DEADLINE_MARGIN).into();
    set(&mut draft.record, Some(run.clone()));
    Ok(Some(run))
}

/// Applies the result of the open step.
pub(super) fn close_step(
    core: &Core,
    draft: &mut Draft,
    result: Result<(), &str>,
) -> Result<(), Failure> {
    let mut run = current(&draft.record).ok_or(NO_RUN)?.clone();
    let result = result.and_then(|()| check_effect(&draft.record, &run));
    let reason = result
        .err()
        .map(|cause| format!("{}: {cause}", name(run.step)));
    if let Some(reason) = &reason {
        tracing::warn!(
            secret = draft.record.arn(),
            reason,
            "a rotation step failed"
        );
    }
    if run.is_test {
        end_test(&mut draft.record);
        let name = reason
            .as_ref()
            .map_or("TestRotationSucceeded", |_| "TestRotationFailed");
        return add_event(core, draft, name, reason.as_deref());
    }
    let pause = match (&reason, run.step) {
        (None, Step::Finish) => return succeed(core, draft, &run),
        (None, step) => {
            run.step = next(step);
            0
        }
        (Some(reason), _) => match RETRY_SECONDS.get(usize::from(run.failures)) {
            Some(seconds) => {
                (run.step, run.failures) = (Step::Create, run.failures + 1);
                *seconds
            }
            None => return fail(core, draft, reason),
        },
    };
    run.is_open = false;
    run.due = core.domain_time().plus(Duration::from_secs(pause)).into();
    set(&mut draft.record, Some(run));
    Ok(())
}

/// Returns the name of a step in the function's event.
pub(super) fn name(step: Step) -> &'static str {
    match step {
        Step::Create => "createSecret",
        Step::Set => "setSecret",
        Step::Test => "testSecret",
        Step::Finish => "finishSecret",
    }
}

/// Adds the audit record of something that the server did to a secret.
pub(super) fn put_event(
    core: &Core,
    changes: Changes,
    secret: &SecretRecord,
    name: &str,
    reason: Option<&str>,
) -> Result<Changes, Failure> {
    let arn = secret.arn();
    let record = Record {
        additional: Some(Value::texts([("SecretId", arn.as_str())])),
        details: reason.map(|reason| Value::texts([("reason", reason)])),
        resources: vec![Resource::new(arn)],
        ..event(
            &core.env,
            "secretsmanager",
            name,
            &secret.account,
            secret.region.clone(),
        )
    }
    .with_derived_outcome();
    Ok(changes.put_outbox(&record.event_id, &encoded(&record)?))
}

/// A new run waits for the deadline of a step that its predecessor left open.
fn new_run(core: &Core, draft: &Draft, id: &str) -> Result<RunRecord, Failure> {
    let previous = draft.old.as_ref().and_then(|old| current(&old.record));
    let now = core.domain_time().into();
    Ok(RunRecord {
        version_id: id.to_owned(),
        token: uuid(&*core.env.random),
        step: Step::Create,
        failures: 0,
        due: previous
            .filter(|run| run.is_open)
            .map_or(now, |run| run.due),
        is_open: false,
        is_test: false,
        // On hold, only a call starts a run.
        requested_in_hold: core.hold_start()?,
    })
}

/// Detects a function that reports success without having done its step.
fn check_effect(record: &SecretRecord, run: &RunRecord) -> Result<(), &'static str> {
    let has_value = record
        .version(&run.version_id)
        .is_some_and(|version| version.value.is_some());
    match run.step {
        Step::Create if !has_value => Err("the function did not put a value"),
        Step::Finish if record.labelled(CURRENT) != Some(&run.version_id) => {
            Err("the function did not move AWSCURRENT")
        }
        Step::Create | Step::Set | Step::Test | Step::Finish => Ok(()),
    }
}

fn next(step: Step) -> Step {
    match step {
        Step::Create => Step::Set,
        Step::Set => Step::Test,
        Step::Test | Step::Finish => Step::Finish,
    }
}

fn succeed(core: &Core, draft: &mut Draft, run: &RunRecord) -> Result<(), Failure> {
    if draft.record.labelled(PENDING) == Some(&run.version_id) {
        versions::detach(&mut draft.record, PENDING);
    }
    if let Some(rotation) = &mut draft.record.rotation {
        rotation.last_rotated = Some(core.planning_time().into());
        rotation.overdue_since = None;
    }
    schedule::plan(&mut draft.record, core.planning_time());
    end(core, draft, "RotationSucceeded", None)
}

/// Ends a run whose attempts have all failed, and schedules another while its window is open.
fn fail(core: &Core, draft: &mut Draft, reason: &str) -> Result<(), Failure> {
    let now = core.planning_time();
    mark_overdue(&mut draft.record, now.into());
    let retry = now.plus(WINDOW_RETRY).into();
    let rotation = draft.record.rotation.as_mut();
    if let Some(window) = rotation.and_then(|rotation| rotation.window.as_mut())
        && window.start <= now.into()
        && retry <= window.end
    {
        window.start = retry;
    }
    end(core, draft, "RotationFailed", Some(reason))
}

/// Ends a run whose version has lost AWSPENDING. If a window was open, its rotation has not happened.
fn abandon(core: &Core, draft: &mut Draft) -> Result<(), Failure> {
    let now = core.domain_time().into();
    if has_window_opened(&draft.record, now) {
        mark_overdue(&mut draft.record, now);
    }
    end(core, draft, "RotationAbandoned", None)
}

fn mark_overdue(record: &mut SecretRecord, now: Millis) {
    if let Some(rotation) = &mut record.rotation {
        let due = rotation.window.map_or(now, |window| window.end.min(now));
        rotation.overdue_since.get_or_insert(due);
    }
}

fn has_window_opened(record: &SecretRecord, now: Millis) -> bool {
    let window = record
        .rotation
        .as_ref()
        .and_then(|rotation| rotation.window);
    window.is_some_and(|window| window.start <= now)
}

/// A window that is still ahead stays, so a failed manual rotation does not postpone the schedule.
fn end(core: &Core, draft: &mut Draft, event: &str, reason: Option<&str>) -> Result<(), Failure> {
    let now = core.domain_time();
    if has_window_opened(&draft.record, now.into()) {
        schedule::plan(&mut draft.record, now);
    }
    set(&mut draft.record, None);
    add_event(core, draft, event, reason)
}

fn add_event(
    core: &Core,
    draft: &mut Draft,
    name: &str,
    reason: Option<&str>,
) -> Result<(), Failure> {
    draft.changes = put_event(
        core,
        std::mem::take(&mut draft.changes),
        &draft.record,
        name,
        reason,
    )?;
    Ok(())
}

fn set(record: &mut SecretRecord, run: Option<RunRecord>) {
    if let Some(rotation) = &mut record.rotation {
        rotation.run = run;
    }
}
