//! Renewal information, and orders that replace a certificate (RFC 9773).

use serde_json::json;
use strongroom_core::failure::Failure;
use strongroom_pki::acme::Problem;
use strongroom_pki::acme::renewal::{CertificateId, window};
use strongroom_pki::validity::rfc3339;

use super::issued::Issued;
use super::{Account, Error, Request, Response};
use crate::acm::records::{AccountStatus, OrderRecord};
use crate::acm_pca::keys;
use crate::acm_pca::queries::CertificateQueries;
use crate::acm_pca::records::RevocationRecord;

/// A client does not ask again during this time, so it delays the replacement of a revoked
/// certificate. §4.3.2 suggests one minute as the least that clients accept.
const RETRY_SECONDS: i64 = 60;

/// Returns the window in which the certificate with this identifier should be renewed (§4.2).
pub(super) async fn info(request: &Request<'_>, id: &str) -> Result<Response, Error> {
    let issued = find(request, id)?.ok_or_else(|| {
        Problem::malformed("This endpoint has no such certificate.").with_status(404)
    })?;
    let is_due = is_urgent(request, &issued).await?;
    let period = window(&issued.certificate.der, is_due).map_err(Failure::from)?;
    let (start, end) = (rfc3339(period.not_before), rfc3339(period.not_after));
    let mut response =
        Response::json(&json!({ "suggestedWindow": { "start": start, "end": end } }));
    response.retry_after = Some(RETRY_SECONDS);
    Ok(response)
}

/// Checks the certificate that `order` replaces (§5). One that is unknown, already replaced or
/// without a valid account at this endpoint is accepted: replacing grants nothing, and a client must
/// be able to renew after a restore, or after it has registered again.
pub(super) fn check_replaced(
    request: &Request<'_>,
    account: &Account,
    order: &OrderRecord,
) -> Result<(), Error> {
    let found = order.replaces.as_deref().map(|id| find(request, id));
    let Some(issued) = found.transpose()?.flatten() else {
        return Ok(());
    };
    let owner = issued.owner(request)?;
    let has_valid_owner = owner.is_some_and(|it| it.record.status == AccountStatus::Valid);
    if has_valid_owner && !issued.is_owned_by(account) {
        let detail = "Another account ordered the certificate in \"replaces\". Omit the member, or \
                      close that account with `aws acm revoke-acme-account`.";
        return Err(Problem::unauthorized(detail).into());
    }
    if !issued.names()?.iter().any(|it| order.names.contains(it)) {
        let detail = "The certificate in \"replaces\" has no name of this order. Omit the member.";
        return Err(Problem::malformed(detail).into());
    }
    Ok(())
}

fn find(request: &Request<'_>, id: &str) -> Result<Option<Issued>, Error> {
    let id = CertificateId::parse(id)?;
    let Some(serial) = id.serial() else {
        return Ok(None);
    };
    let found = Issued::find(request, serial)?;
    Ok(found.filter(|issued| id.names_issuer_of(&issued.certificate.der)))
}

/// Returns whether the certificate is revoked, or is from a former CA that may no longer issue.
async fn is_urgent(request: &Request<'_>, issued: &Issued) -> Result<bool, Failure> {
    let (core, authority) = (request.core, &issued.authority);
    let key = [
        authority.name.id.as_bytes(),
        issued.certificate.serial.as_slice(),
    ];
    if core.records.keyed::<RevocationRecord>(&key)?.is_some() {
        return Ok(true);
    }
    if authority.name == request.endpoint.record.authority {
        return Ok(false);
    }
    let issuer = authority.active_issuer(core).await;
    match issuer.and_then(|_| keys::usable(core, authority)) {
        Ok(_) => Ok(false),
        Err(Failure::Refused(_)) => Ok(true),
        Err(failure) => Err(failure),
    }
}
