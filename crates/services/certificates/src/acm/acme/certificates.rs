//! Issuing, downloading and revoking the certificates of an endpoint (RFC 8555 §7.4.2, §7.6).

use strongroom_audit::Value;
use strongroom_aws::acm_pca::CertificateAuthorityStatus::Active;
use strongroom_aws::error::CertificateException;
use strongroom_aws::pem;
use strongroom_base::UnixMillis;
use strongroom_core::access::guardrails::PERMISSIONS_LOCK;
use strongroom_core::call::Call;
use strongroom_core::failure::{Failure, refuse_with};
use strongroom_core::storage::repository::Changes;
use strongroom_core::unsealed::Core;
use strongroom_pki::acme::{Jwk, Problem, ProblemType, payload};
use strongroom_pki::validity::{BACKDATING_SECONDS, Period};
use strongroom_pki::{CertificateRequest, Csr, Issuer, KeyType, Serial, Template};

use super::issued::Issued;
use super::{
    Account, Error, REVOKE_CERTIFICATE, Request, Response, Sender, audited, not_found, orders,
    roles,
};
use crate::acm::lifetime;
use crate::acm::records::EndpointRecord;
use crate::acm_pca::authority::{self, Authority};
use crate::acm_pca::records::CertificateRecord;
use crate::acm_pca::{issuance, revocation};

/// Checks that the endpoint's CA can issue a certificate for `names`.
pub(super) async fn check_names(request: &Request<'_>, names: &[String]) -> Result<(), Error> {
    let record = issuer(request.core, &request.endpoint.record)?.record;
    require_allowed(&record.active_issuer(request.core).await?, names)
}

/// Signs a certificate for `csr`, which requests `names`, as [`issuance::issue`] does.
pub(super) async fn issue(
    call: &Call<'_>,
    endpoint: &EndpointRecord,
    account: &Account,
    names: &[String],
    csr: &Csr,
) -> Result<(CertificateRecord, Changes), Error> {
    let authority = issuer(call.core, endpoint)?;
    let record = &authority.record;
    record.require_status(call.core, &[Active])?;
    // The CA or its constraints may have changed since the order.
    require_allowed(&record.issuer()?, names)?;
    let now = call.core.env.clock.now().seconds();
    let validity = lifetime::seconds(&endpoint.tags, record).map_err(Failure::from)?;
    let expiry = record
        .expires
        .map_or(now, |end| UnixMillis::from(end).seconds());
    let partition = record.name.region.partition();
    let wanted = CertificateRequest {
        csr,
        template: Template::of_arn(partition, &Template::default_arn(partition))
            .map_err(Failure::from)?,
        passthrough: None,
        validity: Period {
            not_before: now - BACKDATING_SECONDS,
            not_after: expiry.min(now + validity),
        },
        algorithm: record.default_algorithm()?,
    };
    let (mut certificate, changes) = issuance::issue(call, &authority, &wanted).await?;
    certificate.acme_account = Some(account.record.id.clone());
    Ok((certificate, changes))
}

/// Returns a certificate with its chain.
pub(super) fn get(
    request: &Request<'_>,
    account: &Account,
    serial: &str,
) -> Result<Response, Error> {
    let serial = Serial::parse(serial).ok_or_else(not_found)?;
    let found = Issued::find(request, serial)?.filter(|it| it.is_owned_by(account));
    let Issued {
        authority,
        certificate,
    } = found.ok_or_else(not_found)?;
    // The root is omitted unless it is the issuer: certbot rejects a chain of one certificate.
    let issuers = authority
        .path
        .iter()
        .take(authority.path.len().saturating_sub(1).max(1));
    let chain =
        std::iter::once(certificate.der.as_slice()).chain(issuers.map(|der| der.as_slice()));
    Ok(Response::chain(
        chain
            .map(|der| pem::encode(pem::CERTIFICATE, der))
            .collect(),
    ))
}

/// Revokes a certificate for the holder of its key. If their role allows it, also for the account that
/// ordered it, and for another of the same endpoint that holds authorizations for all of its names.
pub(super) async fn revoke(
    request: &Request<'_>,
    key: &Jwk,
    account: Option<&Account>,
    payload: &[u8],
) -> Result<Response, Error> {
    let (der, reason) = payload::revocation(payload)?;
    let denied = || {
        Problem::unauthorized(
            "A certificate can be revoked only with its key, by the account that ordered it, or by \
             an account of the same endpoint with orders for all of its names.",
        )
    };
    let (serial, certified_key) = Serial::of_certificate(&der).ok_or_else(denied)?;
    let issued = Issued::find(request, serial)?.filter(|it| it.certificate.der == der);
    let is_entitled = match (&issued, account) {
        (None, _) => false,
        (Some(_), None) => Jwk::of_spki(&certified_key).as_ref() == Some(key),
        (Some(issued), Some(account)) if issued.is_owned_by(account) => true,
        (Some(issued), Some(account)) => {
            let (is_local, names) = (issued.owner(request)?.is_some(), issued.names()?);
            is_local && orders::holds_authorizations(request, account, &names).await?
        }
    };
    // Anybody can sign with a key of their own, so only the refusals of accounts are audited.
    if !is_entitled && account.is_none() {
        return Err(denied().into());
    }
    let current = &request.endpoint.record.authority;
    let issuer_arn = authority::arn(issued.as_ref().map_or(current, |it| &it.authority.name));
    let parameters = vec![
        (
            "certificateArn".to_owned(),
            Value::from(format!("{issuer_arn}/certificate/{serial}")),
        ),
        ("revocationReason".to_owned(), Value::from(reason.as_str())),
    ];
    let (caller, sender) = match account {
        Some(account) => (
            roles::caller(request, account)?,
            Sender::Account(&account.record),
        ),
        None => (request.service(), Sender::Anonymous(&request.name().id)),
    };
    let id = account.map(|account| account.record.id.as_str());
    let call = request.call(&REVOKE_CERTIFICATE, caller, id, parameters)?;
    let revoked = async {
        let issued = issued.filter(|_| is_entitled).ok_or_else(denied)?;
        let locks = &request.core.locks;
        let _permissions = locks.read(PERMISSIONS_LOCK, &call.caller.account).await;
        if account.is_some() {
            roles::require_revoking(request, &call, serial)?;
        }
        // An authorization ends with the role's permission for its name.
        if account.is_some_and(|account| !issued.is_owned_by(account)) {
            roles::require_issuing(request, &call, &issued.names()?, None)?;
        }
        let (authority, certificate) = (&issued.authority, &issued.certificate);
        let changes = revocation::revoke(request.core, authority, certificate, reason)?;
        call.commit(request.core.env.clock.now(), changes).await?;
        Ok(Response::empty(200))
    };
    let result = revoked.await;
    audited(&call, sender, result).await
}

fn require_allowed(issuer: &Issuer, names: &[String]) -> Result<(), Error> {
    issuer.check_hosts(names).map_err(|error| match error {
        strongroom_pki::Error::Argument(detail) => {
            Problem::new(ProblemType::RejectedIdentifier, detail).into()
        }
        other => Failure::from(other).into(),
    })
}

fn issuer(core: &Core, endpoint: &EndpointRecord) -> Result<Authority, Failure> {
    authority::read(core, &endpoint.authority)?.ok_or_else(|| {
        refuse_with(
            CertificateException::InvalidState,
            "The CA of this endpoint is deleted.",
        )
    })
}

pub(super) fn require_key_algorithm(
    endpoint: &EndpointRecord,
    key: KeyType,
) -> Result<(), Problem> {
    let Some(allowed) = &endpoint.key_algorithms else {
        return Ok(());
    };
    if allowed.contains(&authority::key_algorithm(key)) {
        return Ok(());
    }
    let detail = format!(
        "This endpoint issues only for keys of type {}.",
        allowed.join(", ")
    );
    Err(Problem::new(ProblemType::BadCsr, detail))
}
