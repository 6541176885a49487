//! Enrols the first approvers of an account, or replaces those who are lost. It needs the unseal
//! secret, because whoever chooses the approvers can approve anything.

use serde::{Deserialize, Serialize};
use strongroom_audit::{Record, Value};
use strongroom_base::hex;
use strongroom_core::access::guardrails::{self, Unchanged};
use strongroom_core::audit::server_events;
use strongroom_core::failure::Failure;
use strongroom_core::protection::approvers;
use strongroom_core::storage::records::{ApproverRecord, ApproversRecord};
use strongroom_core::unsealed::Core;
use strongroom_store::StoreVersion;

use super::{Reply, audit_success, refused};

/// All approvers of an account.
#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Enrolment {
    /// The account.
    pub account: String,
    /// Each name, with its DER SubjectPublicKeyInfo in hexadecimal.
    pub approvers: Vec<(String, String)>,
    /// How many of them must sign a request.
    pub threshold: u8,
}

/// Returns the audit record of `enrolment`, if that is valid.
pub(super) fn audit_record(core: &Core, enrolment: &Enrolment) -> Result<Record, Unchanged> {
    let account = validate(core, enrolment)?.account;
    let record = server_events::of_account(&core.env, "SetApprovers", &account);
    Ok(record.map_err(Failure::from)?)
}

pub(super) async fn set(
    core: &Core,
    record: &Record,
    enrolment: &Enrolment,
) -> Result<Reply, Unchanged> {
    let new = validate(core, enrolment)?;
    let (expect, old) = approvers::replaceable(&core.records, new.account)?;
    let described = approvers::in_words(&new);
    let response = Value::texts([("approvers", described.as_str())]);
    let changes = audit_success(core, record, Some(response))?;
    core.records
        .commit(approvers::put(changes, expect, &new))
        .await?;
    let mut notes = vec![format!("Account {} now needs {described}.", new.account)];
    notes.extend(old.map(|old| {
        let old = approvers::in_words(&old);
        format!("It needed {old}. All pending requests have ended.")
    }));
    Ok(Reply::Recovered {
        notes,
        old_policy: None,
    })
}

fn validate(core: &Core, enrolment: &Enrolment) -> Result<ApproversRecord, Unchanged> {
    // An older node would ignore every protection.
    if core.records.version()? < StoreVersion::V5 {
        return Err(refused(
            "approvers need a finalized upgrade; run `strongroom upgrade finalize`",
        ));
    }
    let account = guardrails::existing(core, &enrolment.account)?;
    let approver = |(name, key): &(String, String)| {
        Some(ApproverRecord {
            name: name.clone(),
            public_key: hex::decode(key)?,
        })
    };
    let all: Option<Vec<_>> = enrolment.approvers.iter().map(approver).collect();
    let all = all.ok_or_else(|| refused("a public key is not in hexadecimal"))?;
    approvers::validate(account, all, enrolment.threshold)
        .map_err(|error| refused(&error.to_string()))
}
