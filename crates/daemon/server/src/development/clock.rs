//! The clock control, which advances domain time. Events that become due on the way run in order,
//! each at its own time. Signatures, sessions and the dates of audit records keep using the real
//! clock, which clients share.

use std::sync::Arc;
use std::time::Duration;

use serde::Deserialize;
use serde_json::json;
use strongroom_aws::error::KmsException;
use strongroom_aws::time::{iso8601, typed};
use strongroom_base::UnixMillis;
use strongroom_core::failure::{Failure, refuse_with};
use strongroom_core::request::Running;
use strongroom_core::timers;
use strongroom_core::unsealed::Core;
use strongroom_service_cloudhsm::registry::HsmRegistry;
use strongroom_service_cloudwatch as cloudwatch;
use strongroom_service_secretsmanager as secretsmanager;

use super::{ControlRequest, duration, invalid};

/// The maximum advance in one call. It is limited because every rotation and deletion on the way
/// runs.
const MOVE_MAX: Duration = Duration::from_secs(10 * 366 * 24 * 60 * 60);
/// How many times a due event is attempted. If it still fails, the clock stops at the event's time.
const ATTEMPTS_MAX: usize = 16;

/// The requested move of the clock.
#[derive(Deserialize)]
#[serde(rename_all = "lowercase")]
enum Move {
    /// By a duration, such as `8d`.
    Advance(String),
    /// To a time in ISO 8601.
    To(String),
}

/// `GET clock`: returns domain time.
pub(crate) fn show<'r>(request: &'r ControlRequest<'r>) -> Running<'r> {
    Box::pin(async move { Ok(shown(request.core)) })
}

/// `POST clock`: advances domain time. Fails with ValidationException for invalid input, and with
/// KMSInternalException if a due event fails.
pub(crate) fn move_ahead<'r>(request: &'r ControlRequest<'r>) -> Running<'r> {
    Box::pin(async move {
        let wanted = request.input()?;
        let _moving = request.development.moving_clock.lock().await;
        let to = destination(&wanted, request.core.domain_time()).map_err(invalid)?;
        advance_to(request.core, to).await?;
        if let Some(server) = request.server {
            server.backups.wait_for_due_backup().await;
            server.apply_retention().await;
        }
        Ok(shown(request.core))
    })
}

fn shown(core: &Core) -> Vec<u8> {
    let time = iso8601(core.domain_time());
    json!({ "time": time }).to_string().into_bytes()
}

fn destination(wanted: &Move, now: UnixMillis) -> Result<UnixMillis, String> {
    let to = match wanted {
        Move::Advance(by) => now.plus(duration(by)?),
        Move::To(time) => later_time(time, now)?,
    };
    if to.since(now) > MOVE_MAX {
        return Err("the clock can advance by at most ten years at a time".to_owned());
    }
    Ok(to)
}

/// Parses a time, which must not be before `now`.
pub(super) fn later_time(text: &str, now: UnixMillis) -> Result<UnixMillis, String> {
    let time =
        typed::time(text).map_err(|reason| format!("{text:?} is not a valid time: {reason}"))?;
    if time < now {
        let now = iso8601(now);
        return Err(format!("the clock cannot move back: it is already {now}"));
    }
    Ok(time)
}

/// Advances domain time to `to`, and runs the events that become due.
async fn advance_to(core: &Arc<Core>, to: UnixMillis) -> Result<(), Failure> {
    let (mut at, mut attempts) = (None, 0);
    while let Some(due) = timers::next_due(core)?.filter(|due| *due <= to) {
        attempts = if at == Some(due) { attempts + 1 } else { 1 };
        if attempts > ATTEMPTS_MAX {
            let text = "The clock stopped because a scheduled event failed. See the server log for the cause.";
            return Err(refuse_with(KmsException::KmsInternal, text));
        }
        at = Some(due);
        core.move_domain_time(due);
        timers::run_due_key_timers(core).await;
    }
    core.move_domain_time(to);
    secretsmanager::timers::run_due(core).await?;
    secretsmanager::overdue::sample(core).await?;
    cloudwatch::timers::evaluate_early(core).await?;
    // HSM backups may have expired.
    HsmRegistry::of(core).request_reconcile();
    // All events must be in the audit log before the client gets the response.
    timers::settle(core).await
}

#[cfg(test)]
mod tests;
