//! The IAM role that an ACME account acts as. The service assumes it for each order,
//! finalization and revocation, so a change of its policies applies at once.

use std::net::Ipv4Addr;
use std::sync::Arc;

use strongroom_aws::error::KmsException;
use strongroom_aws::json::Json;
use strongroom_aws::text::Where;
use strongroom_core::access::authorize::{Keys, Requester, ResourceRef, Verdict};
use strongroom_core::call::{Call, Source, Via};
use strongroom_core::failure::{Failure, refuse_with};
use strongroom_core::identity::{Caller, Identity, Role, Session, role_arn};
use strongroom_core::operation::Input;
use strongroom_core::storage::records::{SessionOf, SessionRecord};
use strongroom_core::unsealed::Core;
use strongroom_pki::{KeyType, Serial};

use super::{Account, REQUEST_CERTIFICATE, Request};
use crate::acm::PRINCIPAL;
use crate::acm::resources::endpoint_arn;
use crate::acm_pca::authority::{KEY_TYPES, key_algorithm};
use crate::acm_pca::records::ResourceName;

const REQUEST_ACTION: &str = "acm:RequestCertificate";
const REVOKE_ACTION: &str = "acm:RevokeCertificate";
const ORIGIN_KEY: &str = "acm:certificatekeypairorigin";

/// Returns whether the trust policy of `role` lets the service assume it for `endpoint`.
pub(in crate::acm) fn is_trusted(
    core: &Core,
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
        core,
        &REQUEST_CERTIFICATE,
        caller,
        region,
        "",
        source,
        Input::Json(Json::Null),
    );
    let arn = role_arn(endpoint.region.partition(), &role.record.entity);
    let resource_ref = ResourceRef::Guarded(
        &arn,
        role.record.entity.account,
        &role.trust,
        &role.record.tags,
    );
    let verdict = Requester::of_call(&call)?.decide("sts:AssumeRole", &resource_ref, &|_| {})?;
    Ok(matches!(verdict, Verdict::Allowed))
}

/// Returns a session of the account's role, named after the account. If the role is deleted, returns
/// the service, which is denied everything.
pub(super) fn caller(request: &Request<'_>, account: &Account) -> Result<Caller, Failure> {
    let now = request.core.env.clock.now().into();
    let role = SessionOf::Role(account.record.role_id.clone());
    let session = Session::new(SessionRecord::unlimited(role, &account.record.id, now, now))?;
    let (core, name) = (request.core, request.name());
    core.signers
        .note_session(core, &session.record, "acm", &name.region);
    let caller = Caller::of_session(&core.records, Arc::new(session), &name.region)?;
    Ok(caller.unwrap_or_else(|| request.service()))
}

/// Checks that the role of `call` may request a certificate for `names` and `key`. An order has no
/// key yet, and passes if some type of key would. Errors: AccessDeniedException.
pub(super) fn require_issuing<'n>(
    request: &Request<'_>,
    call: &Call<'_>,
    names: &'n [String],
    key: Option<KeyType>,
) -> Result<(), Failure> {
    let (requester, arn) = (requester(request, call)?, certificate_arn(request, "*"));
    // ACM User Guide, "Condition keys for ACME certificate requests".
    let fill = |key: KeyType, keys: &mut Keys<'n>| {
        let names = names.iter().map(|name| name.as_str().into());
        keys.many("acm:domainnames", names.collect());
        keys.one("acm:keyalgorithm", key_algorithm(key));
        keys.one(ORIGIN_KEY, "ACME");
        keys.one("acm:validationmethod", "DNS");
        keys.one("acm:export", "ENABLED");
        keys.one("acm:certificatetransparencylogging", "DISABLED");
    };
    let [usual, others @ ..] = KEY_TYPES;
    let resource_ref = ResourceRef::Own(&arn, &[]);
    let first = |keys: &mut Keys<'n>| fill(key.unwrap_or(usual), keys);
    let outcome = requester.require(
        call,
        REQUEST_ACTION,
        (&resource_ref, Where::Resource(&arn)),
        &first,
    );
    if key.is_none() && matches!(outcome, Err(Failure::Refused(_))) {
        for other in others {
            let next = |keys: &mut Keys<'n>| fill(other, keys);
            if let Verdict::Allowed = requester.decide(REQUEST_ACTION, &resource_ref, &next)? {
                return Ok(());
            }
        }
    }
    outcome
}

/// Checks that the role of `call` may revoke a certificate. Errors: AccessDeniedException.
pub(super) fn require_revoking(
    request: &Request<'_>,
    call: &Call<'_>,
    serial: Serial,
) -> Result<(), Failure> {
    let requester = requester(request, call)?;
    let arn = certificate_arn(request, &serial.to_string());
    let fill = |keys: &mut Keys<'_>| keys.one(ORIGIN_KEY, "ACME");
    let target = (&ResourceRef::Own(&arn, &[]), Where::Resource(&arn));
    requester.require(call, REVOKE_ACTION, target, &fill)
}

/// Errors: AccessDeniedException unless the caller of `call` is a role that trusts the service.
fn requester<'c>(request: &Request<'_>, call: &'c Call<'c>) -> Result<Requester<'c>, Failure> {
    let requester = Requester::of_call(call)?;
    let is_assumable = match &requester.caller.identity {
        Identity::Role(role, _) => is_trusted(call.core, request.name(), role)?,
        _ => false,
    };
    if !is_assumable {
        let message =
            format!("The role of this account is deleted, or does not trust {PRINCIPAL}.");
        return Err(refuse_with(KmsException::AccessDenied, message));
    }
    Ok(requester)
}

/// Returns the resource that policies see.
fn certificate_arn(request: &Request<'_>, id: &str) -> String {
    let name = ResourceName {
        id: id.to_owned(),
        ..request.name().clone()
    };
    name.arn("acm", "certificate")
}
