//! Restores an account's access to itself or to one of its resources, or a resource from a backup,
//! and sets its approvers. This bypasses the account's policies, so it needs a passphrase or shares,
//! and every attempt appears in the account's trail.

pub mod approvers;
pub mod deleted;
pub mod extract;
mod from_backup;
mod key;
mod policy;
mod root;

use serde::{Deserialize, Serialize};
use strongroom_audit::cloudtrail::ACCESS_DENIED;
use strongroom_audit::{Outcome, Record, Value};
use strongroom_base::id::{AccountId, uuid};
use strongroom_base::input;
use strongroom_core::access::guardrails::Unchanged;
use strongroom_core::audit::log::Durability;
use strongroom_core::audit::server_events::encoded;
use strongroom_core::failure::{Cause, Failure};
use strongroom_core::key_process::CallError;
use strongroom_core::request::ATTEMPTS_MAX;
use strongroom_core::storage::repository::Changes;
use strongroom_core::unsealed::Core;

use crate::proof;
use crate::refusal::Refusal;
use extract::Extract;
use strongroom_server::server::Server;

/// The longest reason for the audit log.
const REASON_BYTES_MAX: usize = 512;

/// Everything that a proof authorizes.
#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Request {
    /// What to do.
    pub action: Action,
    /// Why, for the audit record.
    pub reason: String,
}

/// A recovery, or a step of one.
#[derive(Serialize, Deserialize)]
#[serde(rename_all = "kebab-case", deny_unknown_fields)]
pub enum Action {
    /// Generate an access key for the root without storing it, so that it can be shown first.
    DraftRootKey {
        /// The account.
        account: String,
    },
    /// Replace all credentials of the root with a drafted key.
    ResetRoot {
        /// The account.
        account: String,
        /// The key from [`Reply::Drafted`].
        key: DraftedKey,
    },
    /// Reset the policy of a resource.
    RecoverPolicy {
        /// The resource.
        arn: String,
    },
    /// Replace all approvers of an account.
    SetApprovers(approvers::Enrolment),
    /// Bring back a key or secret.
    RecoverFromBackup {
        /// What the operator's command has read from the backup.
        extract: Box<Extract>,
    },
}

/// An access key that is not stored yet.
#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct DraftedKey {
    /// The access key ID.
    pub id: String,
    /// The encrypted secret, in hexadecimal.
    token: String,
}

/// The result of an [`Action`].
#[derive(Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Reply {
    /// The request had no proof, and is otherwise valid.
    Valid,
    /// Nothing has changed yet.
    Drafted {
        /// The key for [`Action::ResetRoot`].
        key: DraftedKey,
        /// Its secret.
        secret_access_key: String,
    },
    /// The change is in effect on all nodes.
    Recovered {
        /// Sentences that say what has changed and what has not.
        notes: Vec<String>,
        /// The policy that was replaced, if there was one.
        old_policy: Option<String>,
    },
}

/// Returns `reason` without surrounding white space, or why it is not acceptable.
pub fn parse_reason(reason: &str) -> Result<String, String> {
    let reason = reason.trim_matches(input::is_blank);
    match (1..=REASON_BYTES_MAX).contains(&reason.len()) {
        true => Ok(reason.to_owned()),
        false => Err(format!(
            "the reason must have 1 to {REASON_BYTES_MAX} bytes"
        )),
    }
}

impl From<Failure> for Refusal {
    fn from(failure: Failure) -> Self {
        match failure.is_uncertain() {
            true => Self::Uncertain(failure.to_string()),
            false => Self::Refused(format!("nothing was changed: {failure}")),
        }
    }
}

impl From<Unchanged> for Refusal {
    fn from(unchanged: Unchanged) -> Self {
        match unchanged {
            Unchanged::Refused(reason) => Self::Refused(reason),
            Unchanged::Failed(failure) => failure.into(),
        }
    }
}

/// Carries out the request in `text`, on the leader of a cluster. Without a proof, it only checks it.
pub(super) async fn run(
    server: &Server,
    text: &str,
    proof: Option<&str>,
) -> Result<Reply, Refusal> {
    let core = &*proof::unsealed(server)?;
    crate::upgrade::require_migrated(core).map_err(refused)?;
    let Request { mut action, reason } = serde_json::from_str(text).map_err(|_| {
        refused("invalid recovery request; check that the server runs the same version")
    })?;
    let reason = parse_reason(&reason).map_err(Unchanged::Refused)?;
    let mut record = match &action {
        Action::DraftRootKey { account } | Action::ResetRoot { account, .. } => {
            root::audit_record(core, account)?
        }
        Action::RecoverPolicy { arn } => policy::audit_record(core, arn)?,
        Action::SetApprovers(enrolment) => approvers::audit_record(core, enrolment)?,
        Action::RecoverFromBackup { extract } => from_backup::audit_record(core, extract).await?,
    };
    // Like a revocation, a recovery may use the reserve: the owner may need it to free space.
    core.check_reserve()?;
    let Some(proof) = proof else {
        return Ok(Reply::Valid);
    };

    let mut details = vec![("reason", reason.as_str())];
    let verified = match &mut action {
        Action::RecoverFromBackup { extract } => {
            from_backup::rewrap(core, extract, text, proof).await
        }
        _ => proof::verify(core, text.as_bytes(), proof).await,
    };
    details.extend(verified.iter().map(|slot| ("authorizedBy", slot.as_str())));
    record.details = Some(Value::texts(details));
    if let Err(error) = verified {
        let (code, message) = match error {
            CallError::Refused(code) => (ACCESS_DENIED, code.to_string()),
            error => ("InternalFailure", error.to_string()),
        };
        audit_failure(core, record, code, message).await?;
        return Err(error.into());
    }

    for _ in 0..ATTEMPTS_MAX {
        let result = match &action {
            Action::DraftRootKey { .. } => root::draft(core, &record.account).await,
            Action::ResetRoot { key, .. } => root::reset(core, &record, key).await,
            Action::RecoverPolicy { arn } => policy::reset(core, &record, arn).await,
            Action::SetApprovers(enrolment) => approvers::set(core, &record, enrolment).await,
            Action::RecoverFromBackup { extract } => {
                let audit = audit_success(core, &record, Some(from_backup::response(extract)))?;
                let notes = from_backup::store(core, extract, audit).await;
                notes.map(|notes| Reply::Recovered {
                    notes,
                    old_policy: None,
                })
            }
        };
        if matches!(result, Err(Unchanged::Failed(Failure::Conflict))) {
            continue;
        }
        let result = result.map_err(Refusal::from);
        if let Err(Refusal::Refused(reason)) = &result {
            // The first part of a secret may have been committed under the record's ID.
            record.event_id = uuid(&*core.env.random);
            if let Err(failure) =
                audit_failure(core, record, "RecoveryRefused", reason.clone()).await
            {
                tracing::warn!(%failure, "cannot audit a refused recovery");
            }
        }
        return result;
    }
    Err(Failure::Conflict.into())
}

async fn audit_failure(
    core: &Core,
    mut record: Record,
    code: &str,
    message: String,
) -> Result<(), Failure> {
    let code = code.to_owned();
    record.time = core.env.clock.now();
    record.outcome = Outcome::Exception { code, message };
    let appended = core.audit.append(encoded(&record)?, Durability::Synced);
    Ok(appended.await.map_err(|_| Cause::Audit)?)
}

/// Returns changes that contain the audit record of a success, to be committed with it.
fn audit_success(
    core: &Core,
    record: &Record,
    response: Option<Value>,
) -> Result<Changes, Failure> {
    let record = Record {
        time: core.env.clock.now(),
        response,
        ..record.clone()
    };
    let changes = Changes::default().using_reserve();
    Ok(changes.put_outbox(&record.event_id, &encoded(&record)?))
}

/// A recovery leaves the guardrail alone, although it too can lock the root out.
fn guardrail_note(core: &Core, account: &AccountId) -> Result<Option<String>, Failure> {
    let stored = core.records.account(account)?;
    let guardrail = stored.and_then(|stored| stored.record.guardrail);
    Ok(guardrail.map(|_| {
        "The account's guardrail still limits its root; manage it with `strongroom account \
         guardrail`."
            .to_owned()
    }))
}

fn refused(reason: &str) -> Unchanged {
    Unchanged::Refused(reason.to_owned())
}
