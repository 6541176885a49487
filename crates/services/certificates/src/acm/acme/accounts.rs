//! Registering, updating and deactivating accounts, and replacing their keys (RFC 8555 §7.3).

use serde_json::json;
use strongroom_audit::Value;
use strongroom_base::id::uuid;
use strongroom_core::failure::{Cause, Failure};
use strongroom_core::operation::Op;
use strongroom_core::storage::records::Stored;
use strongroom_core::storage::repository::Changes;
use strongroom_core::threads::locks::LockClass;
use strongroom_pki::acme::{Jwk, Jws, Problem, ProblemType, Signer, payload};

use super::{
    Account, CREATE_ACCOUNT, Error, Request, Response, Sender, UPDATE_ACCOUNT, audited, not_found,
    quotas,
};
use crate::acm::records::{AccountKeyRecord, AccountStatus, AcmeAccountRecord, BindingRecord};
use crate::acm::resources::child;
use crate::acm_pca::queries::CertificateWrites;
use crate::acm_pca::storage_quota::Charge;

/// Orders the registrations of an endpoint. Each updates its binding, so they would conflict.
const REGISTRATION_LOCK: LockClass = LockClass("acm:registration");
const BINDING_MEMBER: &str = "externalAccountBinding";

/// Registers an account for `key`, or returns the one that it already has.
pub(super) async fn create(
    request: &Request<'_>,
    key: &Jwk,
    url: &str,
    payload: &[u8],
) -> Result<Response, Error> {
    // §7.3.1: the fields of the request are ignored if the key has an account.
    if let Some(index) = key_index(request, key)? {
        let account: Option<Account> = child(request.core, request.name(), &index.record.account)?;
        let missing = Cause::Inconsistent("an ACME key's account is missing");
        let account = account.ok_or(Failure::from(missing))?;
        request.require_valid(&account.record).await?;
        return Ok(describe(request, &account.record));
    }
    let wanted = payload::account(payload)?;
    if wanted.only_return_existing {
        return Err(
            Problem::new(ProblemType::AccountDoesNotExist, "This key has no account.").into(),
        );
    }
    let _registering = request
        .core
        .locks
        .write(REGISTRATION_LOCK, &request.name().id)
        .await;
    let mut binding = verified_binding(request, wanted.binding.as_ref(), key, url).await?;
    let (env, contacts) = (&request.core.env, wanted.contacts.unwrap_or_default());
    require_contact(request, &contacts)?;
    let account = AcmeAccountRecord {
        endpoint: request.name().clone(),
        id: uuid(&*env.random),
        key: key.as_json().to_owned(),
        status: AccountStatus::Valid,
        created: env.clock.now().into(),
        binding: binding.record.id.clone(),
        role_id: binding.record.role_id.clone(),
        contacts,
    };
    binding.record.last_used = Some(account.created);
    let changes = Changes::default().insert(&account).update(&binding);
    let changes = changes.insert(&index_entry(&account, key));
    let detail = ("keyId", account.binding.as_str());
    let commit = commit(request, &CREATE_ACCOUNT, &account, detail, changes);
    Charge::of(account.endpoint.account, &account)
        .commit(request.core, commit)
        .await?;
    // §7.3.4: the response repeats the binding.
    let mut body = object(request, &account);
    let sent = serde_json::from_slice::<serde_json::Value>(payload).unwrap_or_default();
    if let (Some(signed), Some(body)) = (sent.get(BINDING_MEMBER), body.as_object_mut()) {
        body.insert(BINDING_MEMBER.to_owned(), signed.clone());
    }
    Ok(Response::json(&body)
        .at(request.account_url(&account.id))
        .created())
}

/// Returns, updates or deactivates the account with this id.
pub(super) async fn update(
    request: &Request<'_>,
    mut account: Account,
    id: &str,
    payload: &[u8],
) -> Result<Response, Error> {
    if account.record.id != id {
        return Err(not_found().into());
    }
    let before = account.record.clone();
    if !payload.is_empty() {
        let wanted = payload::account_update(payload)?;
        if wanted.deactivates {
            account.record.status = AccountStatus::Deactivated;
        } else if let Some(contacts) = wanted.contacts {
            require_contact(request, &contacts)?;
            account.record.contacts = contacts;
        }
    }
    if account.record != before {
        if account.record.status == AccountStatus::Valid {
            quotas::count_change(request.core, &account.record, payload)?;
        }
        let (changes, status) = (Changes::default().update(&account), status(&account.record));
        commit(
            request,
            &UPDATE_ACCOUNT,
            &account.record,
            ("status", status),
            changes,
        )
        .await?;
    }
    Ok(describe(request, &account.record))
}

/// Replaces `old_key` of the account.
pub(super) async fn change_key(
    request: &Request<'_>,
    mut account: Account,
    old_key: &Jwk,
    payload: &[u8],
) -> Result<Response, Error> {
    let account_url = request.account_url(&account.record.id);
    let key = payload::key_change(payload, &request.url("key-change"), &account_url, old_key)?;
    if let Some(taken) = key_index(request, &key)? {
        let problem = Problem::malformed("The new key already has an account.").with_status(409);
        return Ok(
            Response::from(Error::from(problem)).at(request.account_url(&taken.record.account))
        );
    }
    quotas::count_change(request.core, &account.record, payload)?;
    let old_index = key_index(request, old_key)?.ok_or(Failure::Conflict)?;
    account.record.key = key.as_json().to_owned();
    let index = index_entry(&account.record, &key);
    let changes = Changes::default()
        .update(&account)
        .remove(&old_index)
        .insert(&index);
    let detail = ("publicKeyThumbprint", index.thumbprint.as_str());
    commit(request, &UPDATE_ACCOUNT, &account.record, detail, changes).await?;
    Ok(describe(request, &account.record))
}

/// Returns the binding whose key authenticates `signed` (§7.3.4), with one more account counted.
/// A refusal is audited if the binding exists, so that strangers cannot fill the log.
async fn verified_binding(
    request: &Request<'_>,
    signed: Option<&Jws>,
    key: &Jwk,
    url: &str,
) -> Result<Stored<BindingRecord>, Error> {
    let Some(
        signed @ Jws {
            signer: Signer::Id(id),
            ..
        },
    ) = signed
    else {
        let detail = "Register with the key id and MAC key of an external account binding. \
                      `strongroom ca acme` prints them.";
        return Err(Problem::new(ProblemType::ExternalAccountRequired, detail).into());
    };
    let unknown = || {
        Problem::unauthorized("The external account binding is unknown, or its MAC is not valid.")
    };
    let mut binding =
        child::<BindingRecord>(request.core, request.name(), id)?.ok_or_else(unknown)?;
    let verdict = if !signed.binds(binding.record.mac_key.0.expose(), key, url) {
        Err(unknown())
    } else if binding.record.is_usable(request.core.later_time()) {
        quotas::count_account(&mut binding.record)
    } else {
        Err(Problem::unauthorized(
            "The external account binding is revoked or has expired.",
        ))
    };
    if let Err(problem) = verdict {
        let parameters = vec![("keyId".to_owned(), Value::from(id.as_str()))];
        let call = request.call(&CREATE_ACCOUNT, request.service(), None, parameters)?;
        return audited(&call, Sender::Anonymous(id), Err(problem.into())).await;
    }
    Ok(binding)
}

fn require_contact(request: &Request<'_>, contacts: &[String]) -> Result<(), Problem> {
    match request.endpoint.record.requires_contact && contacts.is_empty() {
        true => Err(Problem::new(
            ProblemType::InvalidContact,
            "This endpoint requires an email address.",
        )),
        false => Ok(()),
    }
}

pub(super) fn key_index(
    request: &Request<'_>,
    key: &Jwk,
) -> Result<Option<Stored<AccountKeyRecord>>, Failure> {
    child(request.core, request.name(), &key.thumbprint())
}

fn index_entry(account: &AcmeAccountRecord, key: &Jwk) -> AccountKeyRecord {
    AccountKeyRecord {
        endpoint: account.endpoint.clone(),
        thumbprint: key.thumbprint(),
        account: account.id.clone(),
    }
}

/// Commits `changes` with an audit record that has one parameter besides the account.
async fn commit(
    request: &Request<'_>,
    op: &'static Op,
    account: &AcmeAccountRecord,
    (name, value): (&str, &str),
    changes: Changes,
) -> Result<(), Failure> {
    let parameters = vec![(name.to_owned(), Value::from(value))];
    let call = request.call(op, request.service(), Some(&account.id), parameters)?;
    call.commit(request.core.env.clock.now(), changes).await
}

fn status(account: &AcmeAccountRecord) -> &'static str {
    match account.status {
        AccountStatus::Valid => "valid",
        AccountStatus::Deactivated => "deactivated",
        AccountStatus::Revoked => "revoked",
    }
}

fn object(request: &Request<'_>, account: &AcmeAccountRecord) -> serde_json::Value {
    let orders = format!("{}/orders", request.account_url(&account.id));
    json!({ "status": status(account), "contact": account.contacts, "orders": orders })
}

fn describe(request: &Request<'_>, account: &AcmeAccountRecord) -> Response {
    Response::json(&object(request, account)).at(request.account_url(&account.id))
}
