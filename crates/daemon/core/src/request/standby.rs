//! Runs calls on a serving standby. It selects the operations that a standby answers, and retries a
//! failed call after catching up with the journal (docs/design/journal.md).

use std::sync::Arc;
use std::time::Duration;

use strongroom_aws::error::KmsException;
use strongroom_aws::text;
use tokio::time::Instant;

use super::{Run, admit_and_run};
use crate::call::Call;
use crate::failure::{Cause, Failure, refuse_with};
use crate::operation::{AuditClass, Op};
use crate::restriction::{Activity, Restriction};
use crate::storage::following::Following;
use crate::storage::key::Key;

/// The services whose reads need nothing but the store and the key process.
const SERVICES: [&str; 7] = [
    "iam",
    "kmip",
    "kms",
    "secretsmanager",
    "ssm",
    "strongroom",
    "sts",
];
/// The permission of operations that read the audit log. A standby does not answer them, because
/// its log has only the calls of its own site.
const READS_AUDIT_LOG: &str = "cloudtrail:LookupEvents";
/// Substrings of the names of the KMS operations that only decrypt or verify an earlier result.
const OPENING: [&str; 3] = ["Decapsulate", "Decrypt", "Verify"];
/// How long a call waits for an intent to be confirmed. An intent is a commit that the main site
/// has announced in the journal, but that may still fail. The journal file that confirms it follows
/// within about a second.
const CONFIRMATION_WAIT_MAX: Duration = Duration::from_secs(3);

/// Returns whether a serving standby answers `op`.
pub fn is_served(op: &Op) -> bool {
    op.audit != AuditClass::Mutation
        && SERVICES.contains(&op.service.name)
        && !op.actions.contains(&READS_AUDIT_LOG)
}

/// Returns the error of a call that only the main site can answer.
pub fn refusal(following: &Following) -> Failure {
    let message = text::for_main_site(&following.options.main_site);
    refuse_with(KmsException::UnsupportedOperation, message)
}

/// Runs `call`, and retries it if it fails and the journal has new entries. Refusals are retried
/// regardless of their error, because errors hide whether a key, version or grant exists. Any
/// refusal may therefore be due to a record that the standby has not received yet.
pub(super) async fn run(
    call: &Call<'_>,
    following: &Following,
    run: Run,
    needs_turn: bool,
) -> Result<Vec<u8>, Failure> {
    if !is_served(call.op) {
        return Err(refusal(following));
    }
    let (start, mut has_looked) = (Instant::now(), false);
    loop {
        let seen = following.generation();
        let failure = match admit_and_run(call, run, needs_turn).await {
            Ok(body) => return Ok(body),
            Err(failure) => failure,
        };
        let is_due = match &failure {
            Failure::Internal(Cause::Restricted(Restriction::ReadOnly)) => {
                return Err(refusal(following));
            }
            failure if failure.is_not_leader() => return Err(refusal(following)),
            Failure::Internal(Cause::UnconfirmedKey) => {
                following.is_read() && start.elapsed() < CONFIRMATION_WAIT_MAX
            }
            failure if failure.refusal().exception == KmsException::Throttling.into() => false,
            // A refusal is retried once, and only by the outermost call, which is the one that has
            // waited for its turn.
            Failure::Refused(_) => needs_turn && !has_looked,
            // Other failures are retried until the time limit, not only once, because the promotion
            // of this standby or a new domain key can interrupt the second attempt too.
            _ => start.elapsed() < CONFIRMATION_WAIT_MAX,
        };
        let is_unconfirmed = matches!(failure, Failure::Internal(Cause::UnconfirmedKey));
        if !is_due || !(following.catch_up(seen).await || is_unconfirmed) {
            return Err(failure);
        }
        call.core.records.check(Activity::Serve)?;
        has_looked = true;
    }
}

/// Refuses the uses of `keys` that a standby cannot answer.
pub(super) fn check_keys(
    call: &Call<'_>,
    keys: &mut dyn Iterator<Item = &Arc<Key>>,
) -> Result<(), Failure> {
    let is_use = call.op.audit == AuditClass::Cryptographic;
    if call.op.service.name != "kms" || !(is_use || call.op.name == "GetPublicKey") {
        return Ok(());
    }
    for key in keys {
        if is_use && key.record.key_store.is_some() {
            return Err(Restriction::ReadOnly.into());
        }
        // The commit that adds an unconfirmed key's material can still fail at the main site. Data
        // encrypted under that material would then be lost, so the key may only decrypt and verify.
        if key.is_unconfirmed && !OPENING.iter().any(|part| call.op.name.contains(part)) {
            return Err(Cause::UnconfirmedKey.into());
        }
    }
    Ok(())
}
