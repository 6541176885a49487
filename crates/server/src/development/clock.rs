//! Travel in time: domain time moves ahead, and everything that becomes due on the way happens at its time, one after
//! another. Signatures, sessions and the dates of audit records stay with the real clock, which clients have, too.

use std::sync::Arc;
use std::time::Duration;

use serde::Deserialize;
use serde_json::json;
use strongroom_aws::error::KmsException;
use strongroom_aws::time::{iso8601, typed};
use strongroom_base::UnixMillis;
use strongroom_core::failure::{Failure, refuse_with};
use strongroom_core::kms::Kms;
use strongroom_core::request::Running;
use strongroom_core::timers;
use strongroom_service_cloudhsm::registry::HsmRegistry;
use strongroom_service_cloudwatch as cloudwatch;
use strongroom_service_secretsmanager as secretsmanager;

use super::{ControlRequest, duration, invalid};

/// How far the clock may be moved at once: every rotation and deletion on the way happens.
const MOVE_MAX: Duration = Duration::from_secs(10 * 366 * 24 * 60 * 60);
/// How often something that is due is tried before the clock stops there.
const ATTEMPTS_MAX: usize = 16;

/// Where the clock is to go.
#[derive(Deserialize)]
#[serde(rename_all = "lowercase")]
enum Move {
    /// So far ahead, such as `8d`.
    Advance(String),
    /// To this time, ISO 8601.
    To(String),
}

/// `GET clock`.
pub(crate) fn tell<'r>(request: &'r ControlRequest<'r>) -> Running<'r> {
    Box::pin(async move { Ok(shown(request.kms)) })
}

/// `POST clock`. Errors: ValidationException, KMSInternalException when something that was due could not be done.
pub(crate) fn move_ahead<'r>(request: &'r ControlRequest<'r>) -> Running<'r> {
    Box::pin(async move {
        let wanted = request.input()?;
        let _moving = request.development.moving_clock.lock().await;
        let to = destination(&wanted, request.kms.domain_time()).map_err(invalid)?;
        travel(request.kms, to).await?;
        if let Some(server) = request.server {
            server.backups.wait_for_due_backup().await;
            server.apply_retention().await;
        }
        Ok(shown(request.kms))
    })
}

fn shown(kms: &Kms) -> Vec<u8> {
    let time = iso8601(kms.domain_time());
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

/// The time that `text` tells, which must not be before `now`.
pub(super) fn later_time(text: &str, now: UnixMillis) -> Result<UnixMillis, String> {
    let time =
        typed::time(text).map_err(|reason| format!("{text:?} is not a valid time: {reason}"))?;
    if time < now {
        let now = iso8601(now);
        return Err(format!("the clock cannot move back: it is already {now}"));
    }
    Ok(time)
}

/// Lets time pass until `to`.
async fn travel(kms: &Arc<Kms>, to: UnixMillis) -> Result<(), Failure> {
    let (mut at, mut attempts) = (None, 0);
    while let Some(due) = timers::next_due(kms)?.filter(|due| *due <= to) {
        attempts = if at == Some(due) { attempts + 1 } else { 1 };
        if attempts > ATTEMPTS_MAX {
            let text = "The clock stopped because a scheduled event failed. See the server log for the cause.";
            return Err(refuse_with(KmsException::KmsInternal, text));
        }
        at = Some(due);
        kms.move_domain_time(due);
        timers::look_at_due_keys(kms).await;
    }
    kms.move_domain_time(to);
    secretsmanager::timers::run_due(kms).await?;
    secretsmanager::overdue::sample(kms).await?;
    cloudwatch::timers::evaluate_early(kms).await?;
    // HSM backups may have expired.
    HsmRegistry::of(kms).request_reconcile();
    // Whoever reads the answer finds all of it in the audit log.
    timers::settle(kms).await
}

#[cfg(test)]
mod tests;
