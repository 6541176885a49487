//! Orders and their authorizations (RFC 8555 §7.4, §7.5). An order is ready as soon as it exists.
//! Its names are checked when it is created, and again when it is finalized.

use std::time::Duration;

use serde_json::json;
use strongroom_audit::Value;
use strongroom_base::UnixMillis;
use strongroom_base::id::uuid;
use strongroom_core::access::guardrails::PERMISSIONS_LOCK;
use strongroom_core::call::Call;
use strongroom_core::failure::Failure;
use strongroom_core::operation::Op;
use strongroom_core::storage::records::Stored;
use strongroom_core::storage::repository::Changes;
use strongroom_core::storage::scan;
use strongroom_pki::acme::{Jwk, Problem, ProblemType, identifier_type, payload};
use strongroom_pki::validity::rfc3339;
use strongroom_pki::{KeyType, Serial};
use strongroom_store::Cursor;

use super::{
    Account, CREATE_ORDER, Error, REQUEST_CERTIFICATE, Request, Response, Sender, UPDATE_ORDER,
    accounts, audited, certificates, not_found, quotas, renewal, roles,
};
use crate::acm::records::{EndpointRecord, OrderRecord};
use crate::acm::{ISSUANCE_LOCK, domains};
use crate::acm_pca::queries::CertificateQueries;
use crate::acm_pca::queries::CertificateWrites;
use crate::acm_pca::storage_quota::Charge;

const ORDER_LIFETIME: Duration = Duration::from_secs(24 * 60 * 60);

type Order = Stored<OrderRecord>;

pub(super) async fn create(
    request: &Request<'_>,
    account: &Account,
    payload: &[u8],
) -> Result<Response, Error> {
    quotas::count_change(request.core, &account.record, payload)?;
    let env = &request.core.env;
    let wanted = payload::order(payload)?;
    let order = OrderRecord {
        endpoint: request.name().clone(),
        id: uuid(&*env.random),
        account: account.record.id.clone(),
        names: wanted.names,
        expires: request.core.later_time().plus(ORDER_LIFETIME).into(),
        is_deactivated: false,
        serial: None,
        replaces: wanted.replaces,
    };
    let call = start(request, &CREATE_ORDER, account, &order)?;
    let created = async {
        authorize(request, &call, &order, None)?;
        renewal::check_replaced(request, account, &order)?;
        certificates::check_names(request, &order.names).await?;
        let commit = call.commit(env.clock.now(), Changes::default().insert(&order));
        Charge::of(call.caller.account, &order)
            .commit(request.core, commit)
            .await?;
        Ok(describe(request, &order).created())
    };
    let result = created.await;
    audited(&call, Sender::Account(&account.record), result).await
}

pub(super) fn get(request: &Request<'_>, account: &Account, id: &str) -> Result<Response, Error> {
    Ok(describe(request, &find(request, account, id)?.record))
}

/// Lists the orders of the account with this id that are not invalid (§7.1.2.1).
pub(super) async fn list(
    request: &Request<'_>,
    account: &Account,
    id: &str,
) -> Result<Response, Error> {
    if account.record.id != id {
        return Err(not_found().into());
    }
    let orders = all_of(request, account).await?;
    let urls: Vec<String> = orders
        .iter()
        .filter(|order| status(request, &order.record) != "invalid")
        .map(|order| request.url(&format!("order/{}", order.record.id)))
        .collect();
    Ok(Response::json(&json!({ "orders": urls })))
}

/// Returns whether the account has a valid authorization for each of `names` (§7.6).
pub(super) async fn holds_authorizations(
    request: &Request<'_>,
    account: &Account,
    names: &[String],
) -> Result<bool, Failure> {
    let mut orders = all_of(request, account).await?;
    orders.retain(|order| !order.record.is_deactivated && !is_expired(request, &order.record));
    for name in names {
        let is_ordered = orders.iter().any(|it| it.record.names.contains(name));
        if !is_ordered || !domains::is_approved(request.core, request.name(), name)? {
            return Ok(false);
        }
    }
    Ok(!names.is_empty())
}

pub(super) async fn finalize(
    request: &Request<'_>,
    account: &Account,
    id: &str,
    payload: &[u8],
) -> Result<Response, Error> {
    let order = find(request, account, id)?;
    let call = start(request, &REQUEST_CERTIFICATE, account, &order.record)?;
    let result = issue(request, &call, account, order, payload).await;
    audited(&call, Sender::Account(&account.record), result).await
}

/// Returns or deactivates the authorization of one name of an order.
pub(super) async fn authorization(
    request: &Request<'_>,
    account: &Account,
    (id, index): (&str, usize),
    payload: &[u8],
) -> Result<Response, Error> {
    let mut order = find(request, account, id)?;
    let name = order.record.names.get(index).ok_or_else(not_found)?.clone();
    if !payload.is_empty() {
        payload::deactivation(payload)?;
    }
    if !payload.is_empty() && !order.record.is_deactivated {
        order.record.is_deactivated = true;
        let call = start(request, &UPDATE_ORDER, account, &order.record)?;
        call.commit(
            request.core.env.clock.now(),
            Changes::default().update(&order),
        )
        .await?;
    }
    let status = match (
        order.record.is_deactivated,
        is_expired(request, &order.record),
    ) {
        (true, _) => "deactivated",
        (false, true) => "expired",
        (false, false) => "valid",
    };
    let mut body = json!({
        "status": status,
        "identifier": { "type": identifier_type(&name), "value": name.trim_start_matches("*.") },
        "expires": expiry(&order.record),
        "challenges": [],
    });
    // §7.1.4: the member is absent for other names.
    if let (true, Some(body)) = (name.starts_with("*."), body.as_object_mut()) {
        body.insert("wildcard".to_owned(), true.into());
    }
    Ok(Response::json(&body))
}

async fn issue(
    request: &Request<'_>,
    call: &Call<'_>,
    account: &Account,
    mut order: Order,
    payload: &[u8],
) -> Result<Response, Error> {
    let status = status(request, &order.record);
    if status != "ready" {
        return Err(Problem::new(
            ProblemType::OrderNotReady,
            format!("The order is {status}."),
        )
        .into());
    }
    let csr = payload::finalization(payload)?;
    let csr = csr
        .restricted_to(&order.record.names)
        .map_err(Problem::from)?;
    // §11.1.
    if let Some(key) = Jwk::of_spki(&csr.key().map_err(Problem::from)?)
        && accounts::key_index(request, &key)?.is_some()
    {
        let detail = "The CSR has an account's key. Generate another key for the certificate.";
        return Err(Problem::new(ProblemType::BadCsr, detail).into());
    }
    // INVARIANT: a permission that was revoked before this commit issues nothing.
    let _settings = request
        .core
        .locks
        .read(ISSUANCE_LOCK, &call.caller.account)
        .await;
    let _permissions = request
        .core
        .locks
        .read(PERMISSIONS_LOCK, &call.caller.account)
        .await;
    let endpoint = request
        .core
        .records
        .keyed::<EndpointRecord>(&request.name().parts())?;
    let endpoint = endpoint.ok_or_else(not_found)?.record;
    certificates::require_key_algorithm(&endpoint, csr.key_type())?;
    authorize(request, call, &order.record, Some(csr.key_type()))?;
    let names = &order.record.names;
    let (certificate, changes) = certificates::issue(call, &endpoint, account, names, &csr).await?;
    order.record.serial = Some(certificate.serial);
    let changes = changes
        .insert(&certificate)
        .update(&order)
        .if_unchanged(account);
    let commit = call.commit(request.core.env.clock.now(), changes);
    Charge::of(call.caller.account, &certificate)
        .commit(request.core, commit)
        .await?;
    Ok(describe(request, &order.record))
}

/// Checks the order's names against the endpoint's domains and the policies of the account's role.
fn authorize(
    request: &Request<'_>,
    call: &Call<'_>,
    order: &OrderRecord,
    key: Option<KeyType>,
) -> Result<(), Error> {
    for name in &order.names {
        if !domains::is_approved(request.core, request.name(), name)? {
            let detail = format!("No domain validation of this endpoint covers {name}.");
            return Err(Problem::new(ProblemType::RejectedIdentifier, detail).into());
        }
    }
    Ok(roles::require_issuing(request, call, &order.names, key)?)
}

fn start<'r>(
    request: &'r Request<'_>,
    op: &'static Op,
    account: &Account,
    order: &OrderRecord,
) -> Result<Call<'r>, Failure> {
    let names = order.names.iter().map(|name| Value::from(name.as_str()));
    let parameters = vec![("domainNames".to_owned(), Value::List(names.collect()))];
    request.call(
        op,
        roles::caller(request, account)?,
        Some(&account.record.id),
        parameters,
    )
}

async fn all_of(request: &Request<'_>, account: &Account) -> Result<Vec<Order>, Failure> {
    let records = &request.core.records;
    let leading = [request.name().id.as_bytes(), account.record.id.as_bytes()];
    let read =
        |after: Option<&Cursor>, limit| records.list_keyed::<OrderRecord>(&leading, after, limit);
    scan::all(read).await
}

/// Another account's order is reported like one that does not exist.
fn find(request: &Request<'_>, account: &Account, id: &str) -> Result<Order, Error> {
    let name = [request.name().id.as_str(), &account.record.id, id].map(str::as_bytes);
    Ok(request.core.records.keyed(&name)?.ok_or_else(not_found)?)
}

fn is_expired(request: &Request<'_>, order: &OrderRecord) -> bool {
    request.core.later_time() > order.expires.into()
}

fn expiry(order: &OrderRecord) -> String {
    rfc3339(UnixMillis::from(order.expires).seconds())
}

fn status(request: &Request<'_>, order: &OrderRecord) -> &'static str {
    match order.serial {
        Some(_) => "valid",
        None if order.is_deactivated || is_expired(request, order) => "invalid",
        None => "ready",
    }
}

fn describe(request: &Request<'_>, order: &OrderRecord) -> Response {
    let id = &order.id;
    let identifiers = order
        .names
        .iter()
        .map(|name| json!({ "type": identifier_type(name), "value": name }));
    let authorizations =
        (0..order.names.len()).map(|index| request.url(&format!("authorization/{id}/{index}")));
    let mut body = json!({
        "status": status(request, order),
        "expires": expiry(order),
        "identifiers": identifiers.collect::<Vec<_>>(),
        "authorizations": authorizations.collect::<Vec<_>>(),
        "finalize": request.url(&format!("order/{id}/finalize")),
    });
    if let (Some(serial), Some(body)) = (order.serial, body.as_object_mut()) {
        let url = request.url(&format!("certificate/{}", Serial(serial)));
        body.insert("certificate".to_owned(), url.into());
    }
    if let (Some(replaces), Some(body)) = (&order.replaces, body.as_object_mut()) {
        body.insert("replaces".to_owned(), replaces.as_str().into());
    }
    Response::json(&body).at(request.url(&format!("order/{id}")))
}
