//! The IAM role that an ACME account acts as. The service assumes it for each order and each
//! finalization, so a change of its policies applies at once.

use std::net::Ipv4Addr;
use std::sync::Arc;

use strongroom_aws::error::KmsException;
use strongroom_aws::json::Json;
use strongroom_aws::text::Where;

use super::{Account, REQUEST_CERTIFICATE, Request};
use crate::access::authorize::{Keys, Requester, Thing, Verdict};
use crate::call::{Call, Source, Via};
use crate::failure::{Failure, refuse_with};
use crate::identity::{Caller, Identity, Role, Session, role_arn};
use crate::kms::Kms;
use crate::operation::Input;
use crate::services::acm::PRINCIPAL;
use crate::services::acm::resources::endpoint_arn;
use crate::services::acm_pca::records::ResourceName;
use crate::storage::records::{SessionOf, SessionRecord};

const ACTION: &str = "acm:RequestCertificate";

/// Returns whether the trust policy of `role` lets the service assume it for `endpoint`.
pub(in crate::services::acm) fn is_trusted(
    kms: &Kms,
    endpoint: &ResourceName,
    role: &Role,
) -> Result<bool, Failure> {
    let source = Source {
        address: Ipv4Addr::LOCALHOST.into(),
        user_agent: PRINCIPAL.to_owned(),
        is_secure: true,
        tls: None,
        via: Some(Via {
            principal: PRINCIPAL.to_owned(),
            source_arn: Some(endpoint_arn(endpoint)),
            source_account: Some(endpoint.account.to_string()),
        }),
        condition_keys: Vec::new(),
    };
    let (caller, region) = (
        Caller::service(PRINCIPAL, endpoint.account),
        endpoint.region.clone(),
    );
    let call = Call::new(
        kms,
        &REQUEST_CERTIFICATE,
        caller,
        region,
        "",
        source,
        Input::Json(Json::Null),
    );
    let arn = role_arn(endpoint.region.partition(), &role.record.entity);
    let thing = Thing::Guarded(
        &arn,
        role.record.entity.account,
        &role.trust,
        &role.record.tags,
    );
    let verdict = Requester::of_call(&call)?.decide("sts:AssumeRole", &thing, &|_| {})?;
    Ok(matches!(verdict, Verdict::Allowed))
}

/// Returns a session of the account's role, named after the account. If the role is deleted, returns
/// the service, which [`require_names`] rejects.
pub(super) fn caller(request: &Request<'_>, account: &Account) -> Result<Caller, Failure> {
    let now = request.kms.env.clock.now().into();
    let session = Session::new(SessionRecord {
        access_key_id: String::new(),
        secret: Vec::new(),
        of: SessionOf::Role(account.record.role_id.clone()),
        name: account.record.id.clone(),
        issued: now,
        expires: now,
        is_limited: false,
        policy: None,
        policies: Vec::new(),
        tags: Vec::new(),
        transitive: Vec::new(),
        source_identity: None,
        provider: None,
        second_factor: None,
        role: None,
        claims: None,
        padding: None,
    })?;
    let caller = Caller::of_session(
        &request.kms.records,
        Arc::new(session),
        &request.name().region,
    )?;
    Ok(caller.unwrap_or_else(|| request.service()))
}

/// Checks that the role of `call` may request a certificate for `names`. Errors:
/// AccessDeniedException.
pub(super) fn require_names<'n>(
    request: &Request<'_>,
    call: &Call<'_>,
    names: &'n [String],
) -> Result<(), Failure> {
    let requester = Requester::of_call(call)?;
    let is_assumable = match &requester.caller.identity {
        Identity::Role(role, _) => is_trusted(call.kms, request.name(), role)?,
        _ => false,
    };
    if !is_assumable {
        let message =
            format!("The role of this account is deleted, or does not trust {PRINCIPAL}.");
        return Err(refuse_with(KmsException::AccessDenied, message));
    }
    let fill = |keys: &mut Keys<'n>| {
        let names = names.iter().map(|name| name.as_str().into());
        keys.many("acm:domainnames", names.collect());
    };
    match requester.decide(ACTION, &Thing::Own("*", &[]), &fill)? {
        Verdict::Allowed => Ok(()),
        Verdict::Denied(denied) => Err(requester.refusal(ACTION, Where::Nowhere, &denied)),
    }
}
