//! The audit records of attempts to unseal. They are written while the server is sealed, and signed
//! once it is unsealed. A record has the number of a share and the name of a slot, never a secret.

use std::sync::{Mutex, PoisonError};
use std::time::Duration;

use strongroom_audit::{Outcome, Record, Value};
use strongroom_base::Instant;
use strongroom_core::audit::log::Durability;
use strongroom_core::audit::server_events::{encoded, of_server};
use strongroom_core::failure::Failure;
use strongroom_key_protocol::command::{UnsealOutcome, UnsealProgress};

use super::{Server, StartError};

/// The maximum number of records per period for secrets that did not unseal the server.
const ATTEMPTS_MAX: u32 = 60;
const PERIOD: Duration = Duration::from_secs(60 * 60);

/// Limits the records of attempts, so that a program that retries cannot fill the log.
#[derive(Default)]
pub(super) struct Attempts(Mutex<Count>);

#[derive(Default)]
struct Count {
    /// When the current period began.
    since: Option<Instant>,
    recorded: u32,
    /// The number of attempts that got no audit record since the last attempt that got one.
    omitted: u64,
}

impl Attempts {
    /// Returns `None` if this attempt gets no audit record. Otherwise returns the number of
    /// attempts that got none since the last record.
    fn admit(&self, now: Instant, has_opened: bool) -> Option<u64> {
        let mut count = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        if count.since.is_none_or(|since| now.since(since) >= PERIOD) {
            (count.since, count.recorded) = (Some(now), 0);
        }
        if !has_opened && count.recorded >= ATTEMPTS_MAX {
            count.omitted = count.omitted.saturating_add(1);
            return None;
        }
        count.recorded += u32::from(!has_opened);
        Some(std::mem::take(&mut count.omitted))
    }
}

impl Server {
    /// Audits the outcome of an unseal secret for the key process. A `refusal` means that the
    /// secret was correct, but the server stays sealed.
    pub(super) async fn record_secret(
        &self,
        progress: &UnsealProgress,
        refusal: Option<&StartError>,
    ) {
        let status = match progress.outcome {
            UnsealOutcome::Opened => self.key_process_status().await.ok(),
            _ => None,
        };
        let slot = status
            .as_ref()
            .map(|status| ("slot", status.unsealed_by.as_str()));
        self.record_attempt("UnsealDomain", slot, progress, refusal)
            .await;
    }

    /// Audits the outcome of an unseal secret that an operator gave to the HSM `id`.
    pub async fn record_hsm_secret(&self, id: &str, progress: &UnsealProgress) {
        self.record_attempt("UnsealHsm", Some(("hsmId", id)), progress, None)
            .await;
    }

    async fn record_attempt(
        &self,
        operation: &str,
        subject: Option<(&str, &str)>,
        progress: &UnsealProgress,
        refusal: Option<&StartError>,
    ) {
        let failure = |code: &str, message: &str| Outcome::Exception {
            code: code.to_owned(),
            message: message.to_owned(),
        };
        let (operation, outcome) = match (progress.outcome, refusal) {
            (_, Some(refusal)) => (operation, failure("UnsealRefused", &refusal.to_string())),
            (UnsealOutcome::Opened, None) => (operation, Outcome::Success),
            (UnsealOutcome::ShareAccepted | UnsealOutcome::ShareKnown, None) => {
                ("SubmitShare", Outcome::Success)
            }
            (UnsealOutcome::ShareWrong, None) => {
                (operation, failure("WrongShare", "The share is wrong."))
            }
            (UnsealOutcome::SecretWrong, None) => (
                operation,
                failure("WrongSecret", "The secret opens no slot."),
            ),
        };
        let has_opened = progress.outcome == UnsealOutcome::Opened && refusal.is_none();
        let now = self.env.clock.monotonic();
        let Some(omitted) = self.unseal_attempts.admit(now, has_opened) else {
            return;
        };
        let (share, omitted) = (progress.share.to_string(), omitted.to_string());
        let numbers = [("share", share.as_str()), ("unrecordedAttempts", &omitted)];
        let numbers = numbers.into_iter().filter(|(_, number)| *number != "0");
        let details = Some(Value::texts(subject.into_iter().chain(numbers)));
        let payload = of_server(&self.env, operation)
            .map_err(Failure::from)
            .and_then(|record| {
                encoded(&Record {
                    details,
                    outcome,
                    ..record
                })
            });
        // A full disk must not prevent unsealing, so a failed write is only logged. Only the record
        // of a success may use the last part of the audit log's reserved space.
        match payload {
            Ok(payload) if has_opened => self.append_or_retry(operation, payload).await,
            Ok(payload) => {
                if self
                    .audit
                    .append(payload, Durability::Synced)
                    .await
                    .is_err()
                {
                    tracing::error!(operation, "cannot write an audit record");
                }
            }
            Err(failure) => tracing::error!(%failure, operation, "cannot encode an audit record"),
        }
    }
}

#[cfg(test)]
mod tests;
