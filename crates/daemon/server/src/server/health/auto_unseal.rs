//! Checks, while the server is open, that each source in `[seal]` would unseal it after a restart.
//!
//! A check cannot cause a device's lockout: slots that need a PIN are skipped, a TPM does not count
//! failures of objects without a PIN, and `strongroom-token` never repeats a rejected PIN.

use std::sync::Arc;
use std::time::Duration;

use strongroom_core::key_process::CallError;
use strongroom_health::Condition;
use strongroom_key_protocol::Code;
use strongroom_key_protocol::command::OpenSlot;
use strongroom_key_protocol::slot::SlotStatus;
use strongroom_key_protocol::status::{SealKind, Status};
use strongroom_key_protocol::wire::List;
use strongroom_workers::BoxFuture;
use tokio::signal::unix::Signal;

use crate::server::unsealing::changed;
use crate::server::{Secrets, Server, Unsealing};

/// The pause between checks of unchanged sources. It is long because a check may hash a passphrase.
const INTERVAL: Duration = Duration::from_secs(10 * 60);
/// The pause before the first check. A restart forgets the reported faults, so the pause must be
/// short enough to find a lasting fault again before webhooks report that the fault has ended.
const FIRST_PAUSE: Duration = Duration::from_secs(60);

pub(in crate::server) const WRONG_SECRET: &str = "the secret configured in [seal] does not unseal \
    this domain; leading and trailing white space is significant, and its slot may have been removed";

/// Checks the sources periodically, when their files change, and whenever `reload` is signalled.
#[inline(never)]
pub fn watch(server: Arc<Server>, mut reload: Signal) -> BoxFuture<'static, ()> {
    Box::pin(async move {
        let Unsealing::Fetched(secrets) = &server.unsealing else {
            return;
        };
        let (mut pause, mut stamp) = (FIRST_PAUSE, secrets.stamp());
        loop {
            tokio::select! {
                Some(()) = reload.recv() => {}
                () = tokio::time::sleep(pause) => {}
                () = changed(&**secrets, stamp) => {}
            }
            (pause, stamp) = (FIRST_PAUSE, secrets.stamp());
            // The check needs the key process. If that is unavailable, the report stays unchanged,
            // and another health condition reports the key process.
            if server.answering().is_some()
                && let Ok(failures) = check(&server, &**secrets).await
            {
                pause = INTERVAL;
                report(&server, failures.iter().map(String::as_str));
            }
        }
    })
}

/// Replaces the reported failures of sources.
pub(in crate::server) fn report<'c>(server: &Server, causes: impl IntoIterator<Item = &'c str>) {
    let next_step =
        "repair the source or correct [seal], then send the server SIGHUP to check again";
    let causes = causes.into_iter();
    let findings = causes.map(|cause| Condition::AutoUnsealFailing.found(cause, next_step));
    server.checks.post("auto-unseal", findings);
}

/// Returns whether `[seal]` unseals this server with the slot `name`, and with no other.
pub async fn needs_slot(server: &Server, name: &str) -> Result<bool, CallError> {
    let Unsealing::Fetched(secrets) = &server.unsealing else {
        return Ok(false);
    };
    let (secrets, status) = (&**secrets, server.key_process_status().await?);
    let (named, others): (Vec<_>, Vec<_>) =
        status.slots.0.iter().partition(|it| it.info.name == name);
    let Some(slot) = named.first() else {
        return Ok(false);
    };
    // If the slot's source fails, it is unknown whether the source opens the slot. A slot with a
    // device then counts as not needed, because replacing the device requires removing the slot.
    // Any other slot counts as needed, because the source of its secret may come back.
    if !opens(server, secrets, slot)
        .await?
        .unwrap_or(device_of(slot).is_none())
    {
        return Ok(false);
    }
    for other in others {
        if opens(server, secrets, other).await? == Some(true) {
            return Ok(false);
        }
    }
    Ok(true)
}

/// Returns whether a source opens `slot`, or `None` if the source for its kind fails.
async fn opens(
    server: &Server,
    secrets: &dyn Secrets,
    slot: &SlotStatus,
) -> Result<Option<bool>, CallError> {
    let is_it = |other: &SlotStatus| other.info.name == slot.info.name;
    let mut status = server.key_process_status().await?;
    // If `slot` has no device (a TPM or token), keep the other slots without a device in `status`
    // too. Together, these slots determine whether a secret is read as a passphrase or as shares.
    let is_typed = |other: &SlotStatus| device_of(slot).or(device_of(other)).is_none();
    status.slots.0.retain(|it| is_it(it) || is_typed(it));
    let Ok(boxes) = secrets.fetch(&status).await else {
        return Ok(None);
    };
    status.slots.0.retain(is_it);
    Ok(Some(
        !boxes.is_empty() && is_accepted(server, &status, &boxes).await?,
    ))
}

/// Returns the failures of the sources. Each is tested alone, so that a working source cannot hide
/// a broken one.
async fn check(server: &Server, secrets: &dyn Secrets) -> Result<Vec<String>, CallError> {
    let mut failures = Vec::new();
    if !secrets.is_configured() {
        return Ok(failures);
    }
    let mut has_slot = false;
    for device in [Some(SealKind::Tpm), Some(SealKind::Pkcs11), None] {
        let mut status = server.key_process_status().await?;
        status.slots.0.retain(|slot| device_of(slot) == device);
        if status.slots.0.is_empty() {
            continue;
        }
        match secrets.fetch(&status).await {
            // A source that yields no secret is not configured, or needs a PIN.
            Ok(boxes) if boxes.is_empty() => has_slot |= device.is_some(),
            Ok(boxes) => {
                has_slot = true;
                if !is_accepted(server, &status, &boxes).await? {
                    failures.push(WRONG_SECRET.to_owned());
                }
            }
            Err(reason) => failures.push(reason),
        }
    }
    if !has_slot && failures.is_empty() {
        failures.push("no slot uses the hardware in [seal]".to_owned());
    }
    Ok(failures)
}

fn device_of(slot: &SlotStatus) -> Option<SealKind> {
    Some(slot.info.kind).filter(|kind| kind.is_hardware())
}

/// Returns whether `boxes`, the secrets encrypted for the key process, open one of the slots in
/// `status`. Valid shares count too, even if operators must add more.
async fn is_accepted(
    server: &Server,
    status: &Status,
    boxes: &[Vec<u8>],
) -> Result<bool, CallError> {
    for slot in &status.slots.0 {
        let command = OpenSlot {
            name: slot.info.name.clone(),
            secrets: List(boxes.to_vec()),
        };
        match server.key_process.call(&command).await {
            Ok(()) | Err(CallError::Refused(Code::TooFewShares)) => return Ok(true),
            Err(CallError::Refused(Code::SecretWrong)) => {}
            Err(error) => return Err(error),
        }
    }
    Ok(false)
}
