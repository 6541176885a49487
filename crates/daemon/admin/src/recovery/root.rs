//! Replaces the credentials of an account's root in two steps, so that the old ones remain valid
//! until the operator has the new ones. Each step has its own proof, and the server keeps nothing in
//! between.

use strongroom_audit::{Record, Resource, Value};
use strongroom_base::hex;
use strongroom_base::id::AccountId;
use strongroom_core::access::guardrails::{self, PERMISSIONS_LOCK, Unchanged};
use strongroom_core::audit::server_events;
use strongroom_core::failure::Failure;
use strongroom_core::identity::accounts::{LONG_TERM_PREFIX, new_secret};
use strongroom_core::identity::{access_key_ids, root_arn};
use strongroom_core::state::AccountRule;
use strongroom_core::storage::records::AccessKeyRecord;
use strongroom_core::unsealed::Core;
use strongroom_service_iam::recovery as iam;

use super::{DraftedKey, Reply, audit_success, guardrail_note, refused};
use strongroom_server::accounts::has_current_epoch;

/// Returns the audit record of a reset of `account`, if the account exists.
pub(super) fn audit_record(core: &Core, account: &str) -> Result<Record, Unchanged> {
    let account = guardrails::existing(core, account)?;
    let record = server_events::of_account(&core.env, "ResetRoot", &account);
    let mut record = record.map_err(Failure::from)?;
    record.resources = vec![Resource::new(root_arn(record.region.partition(), &account))];
    Ok(record)
}

pub(super) async fn draft(core: &Core, account: &AccountId) -> Result<Reply, Unchanged> {
    let id = access_key_ids::generate(&core.env, LONG_TERM_PREFIX, account);
    let made = new_secret(&core.key_process, account, &id).await?;
    let token = hex::encode(&made.token);
    Ok(Reply::Drafted {
        key: DraftedKey { id, token },
        secret_access_key: made.secret.expose().clone(),
    })
}

pub(super) async fn reset(
    core: &Core,
    record: &Record,
    key: &DraftedKey,
) -> Result<Reply, Unchanged> {
    let account = record.account;
    let token = hex::decode(&key.token).ok_or_else(|| refused("the drafted key is damaged"))?;
    let _making = core.making_token();
    if !has_current_epoch(core, &token).await? {
        return Err(refused(
            "the domain key was rotated during the request; try again",
        ));
    }
    let new = AccessKeyRecord {
        id: key.id.clone(),
        account,
        token,
        user: None,
        inactive: false,
        created: Some(core.env.clock.now().into()),
    };

    // Changes that the old credentials have begun commit before this, or are authorized again.
    let _permissions = core.locks.write(PERMISSIONS_LOCK, &account).await;
    let old = iam::stored_keys_of_root(&core.records, account).await?;
    let old_ids: Vec<_> = old.iter().map(|key| key.record.id.as_str()).collect();
    let notes = notes(core, &account, &old_ids)?;
    let deleted = Value::List(old_ids.into_iter().map(Value::from).collect());
    let response = Value::Object(vec![
        ("accessKeyId".to_owned(), new.id.as_str().into()),
        ("deletedAccessKeyIds".to_owned(), deleted),
    ]);
    let changes = audit_success(core, record, Some(response))?;
    iam::reset_root(core, changes, &old, &new).await?;
    Ok(Reply::Recovered {
        notes,
        old_policy: None,
    })
}

fn notes(core: &Core, account: &AccountId, old_ids: &[&str]) -> Result<Vec<String>, Failure> {
    let mut notes = vec![format!(
        "The new credentials are in effect, and all sessions of the root of {account} have ended."
    )];
    notes.extend(core.sessions_on_standbys());
    notes.extend(old_ids.iter().map(|id| format!("Deleted access key {id}.")));
    notes.push(
        "Users and their access keys, roles, grants, policies and ACME credentials are unchanged, \
         and scheduled deletions continue. If the old credentials were stolen, review the root's \
         calls with LookupEvents in each Region."
            .to_owned(),
    );
    notes.extend(guardrail_note(core, account)?);
    if core.accounts == AccountRule::Every {
        notes.push("A development server still accepts its built-in credentials.".to_owned());
    }
    Ok(notes)
}
