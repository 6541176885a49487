//! Invokes rotation functions, one task for each secret. No lock is held and the service is not
//! kept open while a function runs.

use std::collections::HashMap;
use std::sync::{Arc, Mutex, Weak};
use std::time::Duration;

use serde_json::json;
use strongroom_core::failure::Failure;
use strongroom_core::request::ATTEMPTS_MAX;
use strongroom_core::storage::secrets::SecretName;
use strongroom_core::threads::sharded::locked;
use strongroom_core::unsealed::Core;
use strongroom_store::StoreError;

use super::change::{lock_for_timer, save_for_timer};
use super::draft::Draft;
use super::records::secrets::RunRecord;
use super::repository::SecretRecords;
use super::rotation_functions::RotationFunctions;
use super::runs;
use super::secret::Secret;

/// The maximum number of concurrent invocations of one function.
pub(super) const INVOCATIONS_PER_FUNCTION_MAX: usize = 8;

/// The secrets that have a task, each with the ARN of its function.
#[derive(Default)]
struct Tasks(Mutex<HashMap<SecretName, String>>);

/// An entry of [`Tasks`], until it is dropped.
struct Task {
    tasks: Arc<Tasks>,
    name: SecretName,
}

impl Drop for Task {
    fn drop(&mut self) {
        locked(&self.tasks.0).remove(&self.name);
    }
}

/// Starts a task that runs the due steps of `secret`, unless it has one or its function is busy.
pub(super) fn spawn(core: &Arc<Core>, secret: &Secret) {
    let (tasks, name) = (core.extensions.get::<Tasks>(), secret.record.full_name());
    let function = secret.record.rotation_function().unwrap_or_default();
    let mut running = locked(&tasks.0);
    let load = running.values().filter(|known| *known == function).count();
    if load >= INVOCATIONS_PER_FUNCTION_MAX || running.contains_key(&name) {
        return;
    }
    running.insert(name.clone(), function.to_owned());
    drop(running);
    let (core, task) = (Arc::downgrade(core), Task { tasks, name });
    tokio::spawn(async move {
        match run_steps(&core, &task.name).await {
            Ok(()) | Err(Failure::Conflict) => {}
            // The new leader goes on at the deadline of the open step.
            Err(failure) if failure.is_not_leader() => {}
            Err(failure) => {
                tracing::warn!(%failure, secret = task.name.name, "a rotation is delayed")
            }
        }
    });
}

/// Returns the number of running tasks.
#[cfg(test)]
pub(super) fn count(core: &Core) -> usize {
    locked(&core.extensions.get::<Tasks>().0).len()
}

/// Returns whether a step of the secret's rotation is due.
pub(super) fn is_due(core: &Core, secret: &Secret) -> bool {
    let run = runs::current(&secret.record).filter(|_| secret.record.deletion.is_none());
    run.is_some_and(|run| run.due <= core.domain_time().into() && !runs::is_held(core, run))
}

async fn run_steps(service: &Weak<Core>, name: &SecretName) -> Result<(), Failure> {
    while let Some(core) = service.upgrade() {
        let Some((secret, run)) = open_step(&core, name).await? else {
            break;
        };
        let functions = core.settings.sections.get::<RotationFunctions>();
        drop(core);
        let event = json!({
            "SecretId": secret.arn,
            "ClientRequestToken": run.version_id,
            "Step": runs::name(run.step),
            "RotationToken": run.token,
        });
        let arn = secret.record.rotation_function().unwrap_or_default();
        let result = match functions.find(arn, name.account, &name.region) {
            Some(function) => function.invoke(&event).await,
            None => Err(format!("no [[rotation]] table has the function {arn}")),
        };
        if let Some(core) = service.upgrade() {
            close_step(&core, name, &run, &result).await?;
        }
    }
    Ok(())
}

async fn open_step(
    core: &Core,
    name: &SecretName,
) -> Result<Option<(Arc<Secret>, RunRecord)>, Failure> {
    let _lead = core.lead().ok_or(StoreError::NotLeader)?;
    let _guard = lock_for_timer(core, name).await;
    let Some(secret) = core
        .records
        .secret(name)?
        .filter(|secret| is_due(core, secret))
    else {
        return Ok(None);
    };
    let arn = secret.record.rotation_function().unwrap_or_default();
    let functions = core.settings.sections.get::<RotationFunctions>();
    let function = functions.find(arn, name.account, &name.region);
    let timeout = function.map_or(Duration::ZERO, |function| function.timeout);
    let mut draft = Draft::of(&secret);
    let run = runs::open_step(core, &mut draft, timeout)?;
    save_for_timer(core, draft).await?;
    Ok(run.map(|run| (secret, run)))
}

/// Commits the result of `run`'s open step, unless the rotation was cancelled or replaced meanwhile.
async fn close_step(
    core: &Core,
    name: &SecretName,
    run: &RunRecord,
    result: &Result<(), String>,
) -> Result<(), Failure> {
    let _lead = core.lead().ok_or(StoreError::NotLeader)?;
    let _guard = lock_for_timer(core, name).await;
    for _ in 0..ATTEMPTS_MAX {
        let Some(secret) = core.records.secret(name)? else {
            break;
        };
        let mut draft = Draft::of(&secret);
        match draft
            .record
            .rotation
            .as_mut()
            .and_then(|rotation| rotation.run.as_mut())
        {
            Some(stored) if stored == run => {
                runs::close_step(
                    core,
                    &mut draft,
                    result.as_ref().copied().map_err(String::as_str),
                )?;
            }
            // The successor has waited for this invocation.
            Some(stored) if !stored.is_open && stored.due == run.due => {
                stored.due = core.domain_time().into();
            }
            _ => break,
        }
        match save_for_timer(core, draft).await {
            // An access date was stored meanwhile.
            Err(Failure::Conflict) => {}
            saved => return saved,
        }
    }
    Ok(())
}
