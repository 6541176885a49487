//! The ARNs of ACME resources, and their lookup for operations and for authorization.

use strongroom_aws::acm::Text;
use strongroom_aws::error::CertificateException;
use strongroom_aws::shape::{self, Shape};
use strongroom_core::access::authorize::{
    Authorized, Entity, Keys, NamedResource, Operation, Target,
};
use strongroom_core::call::Call;
use strongroom_core::failure::{Failure, refuse_with};
use strongroom_core::storage::records::{Stored, TagRecord};
use strongroom_core::storage::repository::Changes;
use strongroom_core::unsealed::Core;
use strongroom_crypto::digest::sha256;
use strongroom_pki::Template;

use super::invalid;
use super::records::{BindingRecord, DomainRecord, EndpointRecord};
use crate::acm_pca::authority;
use crate::acm_pca::issuance::TEMPLATE_KEY;
use crate::acm_pca::pagination::{self, Page};
use crate::acm_pca::queries::CertificateQueries;
use crate::acm_pca::queries::CertificateWrites;
use crate::acm_pca::queries::Keyed;
use crate::acm_pca::records::ResourceName;
use crate::acm_pca::storage_quota::Charge;

/// The resource type of a domain validation.
pub(super) const DOMAIN: &str = "acme-domain-validation";
/// The resource type of an external account binding.
pub(super) const BINDING: &str = "acme-external-account-binding";

const ENDPOINT: &str = "acme-endpoint";
const PAGE_SIZE_DEFAULT: i32 = 100;

/// A resource that has an ARN and tags.
pub(super) enum Resource {
    Endpoint(Stored<EndpointRecord>),
    Domain(Stored<DomainRecord>),
    Binding(Stored<BindingRecord>),
}

impl Resource {
    /// Reads the caller's resource with this ARN.
    pub(super) fn read(call: &Call<'_>, arn: &str) -> Result<Option<Self>, Failure> {
        let Some((endpoint, rest)) = enclosing_endpoint(call, arn)? else {
            return Ok(None);
        };
        let name = &endpoint.record.name;
        Ok(match rest.split('/').collect::<Vec<_>>()[..] {
            [""] => Some(Self::Endpoint(endpoint)),
            ["", DOMAIN, id] => child(call.core, name, id)?.map(Self::Domain),
            ["", BINDING, id] => child(call.core, name, id)?.map(Self::Binding),
            _ => None,
        })
    }

    /// As [`Resource::read`], and notes the resource for the audit. Errors:
    /// ResourceNotFoundException.
    pub(super) fn find(call: &Call<'_>, arn: &str) -> Result<Self, Failure> {
        let resource = Self::read(call, arn)?.ok_or_else(|| not_found(arn))?;
        call.note_resource(arn.to_owned());
        Ok(resource)
    }

    pub(super) fn tags(&mut self) -> &mut Vec<TagRecord> {
        match self {
            Self::Endpoint(stored) => &mut stored.record.tags,
            Self::Domain(stored) => &mut stored.record.tags,
            Self::Binding(stored) => &mut stored.record.tags,
        }
    }

    pub(super) fn update(&self) -> Changes {
        match self {
            Self::Endpoint(stored) => Changes::default().update(stored),
            Self::Domain(stored) => Changes::default().update(stored),
            Self::Binding(stored) => Changes::default().update(stored),
        }
    }

    pub(super) fn removal(&self) -> Changes {
        match self {
            Self::Endpoint(stored) => Changes::default().remove(stored),
            Self::Domain(stored) => Changes::default().remove(stored),
            Self::Binding(stored) => Changes::default().remove(stored),
        }
    }
}

/// Errors: ResourceNotFoundException.
pub(super) fn endpoint(call: &Call<'_>, arn: &str) -> Result<Stored<EndpointRecord>, Failure> {
    match Resource::find(call, arn)? {
        Resource::Endpoint(stored) => Ok(stored),
        Resource::Domain(_) | Resource::Binding(_) => Err(not_found(arn)),
    }
}

/// Errors: ResourceNotFoundException.
pub(super) fn domain(call: &Call<'_>, arn: &str) -> Result<Stored<DomainRecord>, Failure> {
    match Resource::find(call, arn)? {
        Resource::Domain(stored) => Ok(stored),
        Resource::Endpoint(_) | Resource::Binding(_) => Err(not_found(arn)),
    }
}

/// Errors: ResourceNotFoundException.
pub(super) fn binding(call: &Call<'_>, arn: &str) -> Result<Stored<BindingRecord>, Failure> {
    match Resource::find(call, arn)? {
        Resource::Binding(stored) => Ok(stored),
        Resource::Endpoint(_) | Resource::Domain(_) => Err(not_found(arn)),
    }
}

/// Reads a record of `endpoint`.
pub(super) fn child<R: Keyed>(
    core: &Core,
    endpoint: &ResourceName,
    id: &str,
) -> Result<Option<Stored<R>>, Failure> {
    core.records.keyed(&[endpoint.id.as_bytes(), id.as_bytes()])
}

/// Returns whether `endpoint` is deleted.
pub(super) fn is_orphan(core: &Core, endpoint: &ResourceName) -> Result<bool, Failure> {
    Ok(core
        .records
        .keyed::<EndpointRecord>(&endpoint.parts())?
        .is_none())
}

/// Commits a new resource of the caller. Errors: ServiceQuotaExceededException.
pub(super) async fn create<O: Operation, R: Keyed>(
    request: &Authorized<'_, O>,
    record: &R,
) -> Result<(), Failure> {
    let charge = Charge::of(request.caller().account, record);
    let charge = charge.refused_as(CertificateException::ServiceQuotaExceeded);
    let commit = request.commit(Changes::default().insert(record));
    charge.commit(request.core(), commit).await
}

/// Reads one page of a list. Errors: ValidationException.
pub(super) async fn page<R: Keyed>(
    core: &Core,
    leading: &[&[u8]],
    token: Option<&Text>,
    limit: Option<i32>,
) -> Result<Page<R>, Failure> {
    let (token, limit) = (token.map(Text::as_str), limit.unwrap_or(PAGE_SIZE_DEFAULT));
    let page = pagination::page(core, leading, token, limit).await?;
    Ok(page.ok_or_else(|| invalid("NextToken does not belong to this list."))?)
}

pub(super) fn endpoint_arn(endpoint: &ResourceName) -> String {
    endpoint.arn("acm", ENDPOINT)
}

pub(super) fn child_arn(endpoint: &ResourceName, kind: &str, id: &str) -> String {
    format!("{}/{kind}/{id}", endpoint_arn(endpoint))
}

/// Returns the URL of `resource` of an endpoint on the ACME listener at `base_url`.
pub(super) fn url(base_url: &str, endpoint: &ResourceName, resource: &str) -> String {
    let ResourceName {
        account,
        region,
        id,
    } = endpoint;
    format!("{base_url}/acme/{region}/{account}/{id}/{resource}")
}

/// As [`url`], for this server's ACME listener, if it has one.
pub(super) fn public_url(core: &Core, endpoint: &ResourceName, resource: &str) -> Option<String> {
    let base_url = core.settings.acme_url.as_deref()?;
    Some(url(base_url, endpoint, resource))
}

/// Returns the hash of a request that has an idempotency token.
pub(super) fn request_hash(token: Option<&Text>, input: &impl Shape) -> Option<[u8; 32]> {
    token.map(|_| sha256(&[&shape::encode(input)]))
}

/// Returns the target for the resource with this ARN.
pub(super) fn target(arn: &str) -> Target<'_> {
    Target::Entity(Entity::Named(arn, |call, arn| {
        let tags = Resource::read(call, arn)?.map(|mut it| std::mem::take(it.tags()));
        Ok(named(arn.to_owned(), tags.unwrap_or_default()))
    }))
}

/// Returns the target for an endpoint that has no id yet.
pub(super) fn new_endpoint_target() -> Target<'static> {
    Target::Entity(Entity::Named("*", |call, id| {
        let name = authority::name_in(call, id.to_owned());
        Ok(named(endpoint_arn(&name), Vec::new()))
    }))
}

/// Returns the target for a new domain validation of the endpoint with this ARN.
pub(super) fn new_domain_target(endpoint: &str) -> Target<'_> {
    Target::Entity(Entity::Named(endpoint, |_, endpoint| {
        Ok(named(format!("{endpoint}/{DOMAIN}/*"), Vec::new()))
    }))
}

/// Returns the target for a new binding of the endpoint with this ARN.
pub(super) fn new_binding_target(endpoint: &str) -> Target<'_> {
    Target::Entity(Entity::Named(endpoint, |_, endpoint| {
        Ok(named(format!("{endpoint}/{BINDING}/*"), Vec::new()))
    }))
}

/// Returns the target for the CA of the endpoint that is, or contains, the resource `arn`.
pub(super) fn issuer_target(arn: &str) -> Target<'_> {
    Target::Entity(Entity::Named(arn, |call, arn| {
        let (endpoint, _) = enclosing_endpoint(call, arn)?.ok_or_else(|| not_found(arn))?;
        authority::look_up(call, &authority::arn(&endpoint.record.authority))
    }))
}

/// Fills in the condition keys with which an endpoint issues, for a resource with this ARN.
pub(super) fn issuer_keys(arn: &str, keys: &mut Keys<'_>) {
    let partition = arn.split(':').nth(1).unwrap_or_default();
    keys.one(TEMPLATE_KEY, Template::default_arn(partition));
}

pub(super) fn not_found(what: &str) -> Failure {
    let message = format!("{what} does not exist in this account and Region.");
    refuse_with(CertificateException::ResourceNotFound, message)
}

/// Errors: ValidationException if `arn` belongs to another account or Region.
pub(super) fn require_local(call: &Call<'_>, arn: &str) -> Result<(), Failure> {
    match ResourceName::of_arn(arn, "acm", ENDPOINT) {
        Some((name, _)) if !is_local(call, &name) => Err(invalid(format!(
            "{arn} is not in this account and Region. Call as the account {} in {}.",
            name.account, name.region
        ))
        .into()),
        _ => Ok(()),
    }
}

/// Reads the caller's endpoint with which `arn` begins, and returns it with the rest of the ARN.
fn enclosing_endpoint<'a>(
    call: &Call<'_>,
    arn: &'a str,
) -> Result<Option<(Stored<EndpointRecord>, &'a str)>, Failure> {
    let parsed = ResourceName::of_arn(arn, "acm", ENDPOINT);
    let Some((name, rest)) = parsed.filter(|(name, _)| is_local(call, name)) else {
        return Ok(None);
    };
    Ok(call
        .core
        .records
        .keyed(&name.parts())?
        .map(|endpoint| (endpoint, rest)))
}

fn is_local(call: &Call<'_>, name: &ResourceName) -> bool {
    name.account == call.caller.account && name.region == call.region
}

fn named(arn: String, tags: Vec<TagRecord>) -> NamedResource {
    NamedResource {
        arn,
        tags,
        shared: None,
    }
}
