//! The operations on ACME endpoints.

use strongroom_aws::acm::{
    AcmeAuthorizationBehavior, AcmeContact, AcmeEndpoint, AcmeEndpointList, AcmeEndpointStatus,
    AcmeEndpointSummary, CertificateAuthority, CreateAcmeEndpointRequest,
    CreateAcmeEndpointResponse, DeleteAcmeEndpointRequest, DescribeAcmeEndpointRequest,
    DescribeAcmeEndpointResponse, ListAcmeEndpointsRequest, ListAcmeEndpointsResponse,
    PublicCertificateAuthority, PublicKeyAlgorithm, PublicKeyAlgorithmList, TagList, Timestamp,
    UpdateAcmeEndpointRequest,
};
use strongroom_aws::acm_pca::CertificateAuthorityStatus::Active;
use strongroom_aws::error::{CertificateException, Refusal};
use strongroom_aws::shape::NoOutput;
use strongroom_base::id::uuid;
use strongroom_core::access::authorize::{Authorized, Entity, Keys, Operation, Target};
use strongroom_core::call::Call;
use strongroom_core::failure::{Failure, refuse_with};
use strongroom_core::request::lock_and_reauthorize;
use strongroom_core::storage::records::TagRecord;
use strongroom_core::storage::repository::Changes;
use strongroom_core::storage::scan;
use strongroom_core::threads::locks::LockClass;
use strongroom_core::unsealed::Core;
use strongroom_store::Cursor;

use super::records::EndpointRecord;
use super::resources::{self, Resource, endpoint_arn};
use super::{ISSUANCE_LOCK, invalid, lifetime, tags};
use crate::acm_pca::authority;
use crate::acm_pca::queries::CertificateQueries;
use crate::acm_pca::queries::CertificateWrites;
use crate::acm_pca::queries::scope;
use crate::acm_pca::records::{AuthorityRecord, ResourceName};
use crate::acm_pca::tags as rules;

/// The maximum number of endpoints of an account in a Region.
pub(super) const ENDPOINTS_MAX: usize = 1_000;

/// The tag that names the CA of an endpoint.
pub(super) const AUTHORITY_TAG: &str = "strongroom:authority";
/// Serializes the creation of endpoints in an account.
const CREATION_LOCK: LockClass = LockClass("acm:endpoints");

/// Builds AcmeEndpoint or AcmeEndpointSummary, which have the same members.
macro_rules! describe {
    ($shape:ident, $core:expr, $record:expr) => {{
        let record: &EndpointRecord = $record;
        $shape {
            acme_endpoint_arn: Some(endpoint_arn(&record.name).into()),
            endpoint_url: resources::public_url($core, &record.name, "directory").map(Into::into),
            status: Some(AcmeEndpointStatus::Active),
            authorization_behavior: Some(AcmeAuthorizationBehavior::PreApproved),
            contact: Some(match record.requires_contact {
                true => AcmeContact::Required,
                false => AcmeContact::NotRequired,
            }),
            certificate_authority: Some(authority_settings(record)),
            created_at: Some(Timestamp(record.created.into())),
            updated_at: Some(Timestamp(record.updated.into())),
            ..$shape::default()
        }
    }};
}

/// AWS Certificate Manager API, CreateAcmeEndpoint.
pub(super) struct CreateAcmeEndpoint;

impl Operation for CreateAcmeEndpoint {
    type Input = CreateAcmeEndpointRequest;
    type Output = CreateAcmeEndpointResponse;

    fn check(input: &Self::Input) -> Result<(), Refusal> {
        if input.certificate_tags.is_some() {
            return Err(invalid(
                "CertificateTags are not supported: certificates have no tags.",
            ));
        }
        if authority_arn(input).is_empty() {
            return Err(invalid(format!(
                "The tag {AUTHORITY_TAG} must have the ARN of the private CA that issues."
            )));
        }
        check_tags(input.tags.as_ref())
    }

    fn targets(input: &Self::Input) -> Vec<Target<'_>> {
        let issuer = Target::Entity(Entity::Named(authority_arn(input), authority::look_up));
        vec![
            resources::new_endpoint_target(),
            issuer,
            resources::new_endpoint_target(),
        ]
    }

    fn condition_keys<'i>(input: &'i Self::Input, index: usize, keys: &mut Keys<'i>) {
        match index {
            1 => resources::issuer_keys(authority_arn(input), keys),
            _ => tags::condition_keys(input.tags.as_ref(), keys),
        }
    }

    async fn run(request: Authorized<'_, Self>) -> Result<Self::Output, Failure> {
        let account = request.caller().account;
        let (_guard, request) = lock_and_reauthorize(request, CREATION_LOCK, &account).await?;
        let (call, input) = (request.call(), request.input());
        if call.core.settings.acme_url.is_none() {
            return Err(invalid(
                "This server has no ACME listener. Add [acme] to its configuration, or pass --acme \
                 to `strongroom dev`.",
            )
            .into());
        }
        let now = request.env().clock.now().into();
        let issuer = active_authority(call, authority_arn(input))?;
        let record = EndpointRecord {
            name: authority::name_in(call, uuid(&*request.env().random)),
            authority: issuer.name.clone(),
            created: now,
            updated: now,
            requires_contact: input.contact == Some(AcmeContact::Required),
            key_algorithms: key_algorithms(&input.certificate_authority)?,
            tags: tags::records(input.tags.as_ref()),
            request: resources::request_hash(input.idempotency_token.as_ref(), input),
            former_authorities: None,
        };
        lifetime::seconds(&record.tags, &issuer)?;
        let earlier = admit(call.core, &record).await?;
        let arn = endpoint_arn(earlier.as_ref().unwrap_or(&record.name));
        call.note_resource(arn.clone());
        if earlier.is_none() {
            resources::create(&request, &record).await?;
        }
        Ok(CreateAcmeEndpointResponse {
            acme_endpoint_arn: Some(arn.into()),
        })
    }
}

/// AWS Certificate Manager API, DescribeAcmeEndpoint.
pub(super) struct DescribeAcmeEndpoint;

impl Operation for DescribeAcmeEndpoint {
    type Input = DescribeAcmeEndpointRequest;
    type Output = DescribeAcmeEndpointResponse;

    fn targets(input: &Self::Input) -> Vec<Target<'_>> {
        vec![resources::target(input.acme_endpoint_arn.as_str())]
    }

    async fn run(request: Authorized<'_, Self>) -> Result<Self::Output, Failure> {
        let arn = request.input().acme_endpoint_arn.as_str();
        let record = resources::endpoint(request.call(), arn)?.record;
        Ok(DescribeAcmeEndpointResponse {
            acme_endpoint: Some(describe!(AcmeEndpoint, request.core(), &record)),
        })
    }
}

/// AWS Certificate Manager API, ListAcmeEndpoints.
pub(super) struct ListAcmeEndpoints;

impl Operation for ListAcmeEndpoints {
    type Input = ListAcmeEndpointsRequest;
    type Output = ListAcmeEndpointsResponse;

    fn targets(_: &Self::Input) -> Vec<Target<'_>> {
        vec![Target::Account]
    }

    async fn run(request: Authorized<'_, Self>) -> Result<Self::Output, Failure> {
        let (core, input) = (request.core(), request.input());
        let scope = scope(&request.caller().account, &request.call().region);
        let (token, limit) = (input.next_token.as_ref(), input.max_results.map(|it| it.0));
        let page = resources::page::<EndpointRecord>(core, &scope, token, limit).await?;
        let summaries = page
            .records
            .iter()
            .map(|it| describe!(AcmeEndpointSummary, core, it));
        Ok(ListAcmeEndpointsResponse {
            acme_endpoints: Some(AcmeEndpointList(summaries.collect())),
            next_token: page.next.map(Into::into),
        })
    }
}

/// AWS Certificate Manager API, UpdateAcmeEndpoint.
pub(super) struct UpdateAcmeEndpoint;

impl Operation for UpdateAcmeEndpoint {
    type Input = UpdateAcmeEndpointRequest;
    type Output = NoOutput;

    fn targets(input: &Self::Input) -> Vec<Target<'_>> {
        vec![resources::target(input.acme_endpoint_arn.as_str())]
    }

    async fn run(request: Authorized<'_, Self>) -> Result<NoOutput, Failure> {
        let input = request.input();
        let mut endpoint = resources::endpoint(request.call(), input.acme_endpoint_arn.as_str())?;
        if let Some(contact) = input.contact {
            endpoint.record.requires_contact = contact == AcmeContact::Required;
        }
        if let Some(authority) = &input.certificate_authority {
            endpoint.record.key_algorithms = key_algorithms(authority)?;
        }
        endpoint.record.updated = request.env().clock.now().into();
        let _guard = request
            .core()
            .locks
            .write(ISSUANCE_LOCK, &request.caller().account)
            .await;
        request.commit(Changes::default().update(&endpoint)).await?;
        Ok(NoOutput)
    }
}

/// AWS Certificate Manager API, DeleteAcmeEndpoint. Its other records become unreachable, and the
/// sweep deletes them.
pub(super) struct DeleteAcmeEndpoint;

impl Operation for DeleteAcmeEndpoint {
    type Input = DeleteAcmeEndpointRequest;
    type Output = NoOutput;

    fn targets(input: &Self::Input) -> Vec<Target<'_>> {
        vec![resources::target(input.acme_endpoint_arn.as_str())]
    }

    async fn run(request: Authorized<'_, Self>) -> Result<NoOutput, Failure> {
        delete(&request, request.input().acme_endpoint_arn.as_str()).await
    }
}

/// Deletes a resource. The API has no error for one that does not exist, but one of another account
/// or Region is refused, because it would keep working.
pub(super) async fn delete<O: Operation>(
    request: &Authorized<'_, O>,
    arn: &str,
) -> Result<NoOutput, Failure> {
    resources::require_local(request.call(), arn)?;
    if let Some(resource) = Resource::read(request.call(), arn)? {
        request.call().note_resource(arn.to_owned());
        let _guard = request
            .core()
            .locks
            .write(ISSUANCE_LOCK, &request.caller().account)
            .await;
        request.commit(resource.removal()).await?;
    }
    Ok(NoOutput)
}

fn authority_arn(input: &CreateAcmeEndpointRequest) -> &str {
    let mut tags = tags::pairs(input.tags.as_ref());
    tags.find(|(key, _)| *key == AUTHORITY_TAG)
        .map_or("", |(_, value)| value)
}

/// Checks the tags of a request that may have the reserved tags of an endpoint.
pub(super) fn check_tags(list: Option<&TagList>) -> Result<(), Refusal> {
    let (lifetimes, others): (Vec<TagRecord>, Vec<TagRecord>) = tags::records(list)
        .into_iter()
        .partition(|tag| tag.key == lifetime::TAG);
    rules::check_new(&lifetimes, lifetime::TAG).map_err(invalid)?;
    rules::check_new(&others, AUTHORITY_TAG).map_err(invalid)
}

/// Reads the caller's CA, which must be active. Errors: ValidationException.
pub(super) fn active_authority(call: &Call<'_>, arn: &str) -> Result<AuthorityRecord, Failure> {
    let record = authority::find(call, arn).map_err(as_invalid)?.record;
    record
        .require_status(call.core, &[Active])
        .map_err(as_invalid)?;
    Ok(record)
}

/// Converts an exception of Private CA, which this API lacks, to ValidationException.
pub(super) fn as_invalid(failure: Failure) -> Failure {
    match failure {
        Failure::Refused(refusal) => invalid(refusal.message.unwrap_or_default()).into(),
        other => other,
    }
}

fn key_algorithms(authority: &CertificateAuthority) -> Result<Option<Vec<String>>, Refusal> {
    let settings = authority.public_certificate_authority.as_ref();
    let settings = settings
        .ok_or_else(|| invalid("CertificateAuthority needs PublicCertificateAuthority."))?;
    match &settings.allowed_key_algorithms {
        None => Ok(None),
        Some(list) if (1..=PublicKeyAlgorithm::ALL.len()).contains(&list.0.len()) => Ok(Some(
            list.0.iter().map(|it| it.as_str().to_owned()).collect(),
        )),
        Some(_) => Err(invalid(
            "AllowedKeyAlgorithms must have one to three algorithms.",
        )),
    }
}

/// Returns the endpoint that an identical request has created, if any. Errors:
/// ServiceQuotaExceededException.
async fn admit(core: &Core, record: &EndpointRecord) -> Result<Option<ResourceName>, Failure> {
    let scope = scope(&record.name.account, &record.name.region);
    let read = |after: Option<&Cursor>, limit| {
        core.records
            .list_keyed::<EndpointRecord>(&scope, after, limit)
    };
    let existing = scan::all(read).await?;
    let is_full = existing.len() >= ENDPOINTS_MAX;
    let mut others = existing.into_iter().map(|stored| stored.record);
    let earlier = others.find(|other| record.request.is_some() && other.request == record.request);
    if earlier.is_none() && is_full {
        let message = format!("An account can have at most {ENDPOINTS_MAX} endpoints in a Region.");
        return Err(refuse_with(
            CertificateException::ServiceQuotaExceeded,
            message,
        ));
    }
    Ok(earlier.map(|earlier| earlier.name))
}

fn authority_settings(record: &EndpointRecord) -> CertificateAuthority {
    let parse = |names: &Vec<String>| {
        names
            .iter()
            .filter_map(|it| PublicKeyAlgorithm::named(it))
            .collect()
    };
    CertificateAuthority {
        public_certificate_authority: Some(PublicCertificateAuthority {
            allowed_key_algorithms: record
                .key_algorithms
                .as_ref()
                .map(parse)
                .map(PublicKeyAlgorithmList),
        }),
    }
}
