//! The operations on domain validations, and the names that they approve.

use std::net::IpAddr;

use strongroom_aws::acm::DomainScopeOption::{Disabled, Enabled};
use strongroom_aws::acm::{
    AcmeDomainValidation, AcmeDomainValidationList, AcmeDomainValidationStatus,
    AcmeDomainValidationSummary, CreateAcmeDomainValidationRequest,
    CreateAcmeDomainValidationResponse, DeleteAcmeDomainValidationRequest,
    DescribeAcmeDomainValidationRequest, DescribeAcmeDomainValidationResponse,
    DnsPrevalidationDetails, DomainScope, ListAcmeDomainValidationsRequest,
    ListAcmeDomainValidationsResponse, PrevalidationDetails, PrevalidationOptions,
    PrevalidationType, Timestamp, UpdateAcmeDomainValidationRequest,
};
use strongroom_aws::error::{CertificateException, Refusal};
use strongroom_aws::shape::NoOutput;
use strongroom_base::id::uuid_of_hash;
use strongroom_base::network::Network;
use strongroom_core::access::authorize::{Authorized, Keys, Operation, Target};
use strongroom_core::failure::{Failure, refuse_with};
use strongroom_core::storage::repository::Changes;
use strongroom_core::storage::scan;
use strongroom_core::unsealed::Core;
use strongroom_crypto::digest::sha256;
use strongroom_pki::Issuer;
use strongroom_pki::acme::is_host_name;
use strongroom_store::Cursor;

use super::records::{DomainRecord, ScopeRecord};
use super::resources::{self, DOMAIN, child_arn, endpoint_arn};
use super::{ISSUANCE_LOCK, endpoints, invalid, tags};
use crate::acm_pca::authority;
use crate::acm_pca::queries::{CertificateQueries, CertificateWrites};
use crate::acm_pca::records::ResourceName;

const SCOPE_DEFAULT: ScopeRecord = ScopeRecord {
    exact: true,
    subdomains: false,
    wildcards: false,
};

/// Builds AcmeDomainValidation or AcmeDomainValidationSummary, which have the same members.
macro_rules! describe {
    ($shape:ident, $record:expr) => {{
        let record: &DomainRecord = $record;
        $shape {
            acme_domain_validation_arn: Some(
                child_arn(&record.endpoint, DOMAIN, &record.id).into(),
            ),
            acme_endpoint_arn: Some(endpoint_arn(&record.endpoint).into()),
            domain_name: Some(record.domain.as_str().into()),
            prevalidation_type: Some(PrevalidationType::DnsPrevalidation),
            prevalidation_details: Some(details(record.scope)),
            status: Some(AcmeDomainValidationStatus::Valid),
            failure_details: None,
            created_at: Some(Timestamp(record.created.into())),
            updated_at: Some(Timestamp(record.updated.into())),
        }
    }};
}

/// AWS Certificate Manager API, CreateAcmeDomainValidation.
pub(super) struct CreateAcmeDomainValidation;

impl Operation for CreateAcmeDomainValidation {
    type Input = CreateAcmeDomainValidationRequest;
    type Output = CreateAcmeDomainValidationResponse;

    fn check(input: &Self::Input) -> Result<(), Refusal> {
        canonical(input.domain_name.as_str())?;
        tags::check(input.tags.as_ref(), "")
    }

    fn targets(input: &Self::Input) -> Vec<Target<'_>> {
        let arn = input.acme_endpoint_arn.as_str();
        let mut targets = vec![resources::target(arn), resources::issuer_target(arn)];
        targets.extend(
            input
                .tags
                .as_ref()
                .map(|_| resources::new_domain_target(arn)),
        );
        targets
    }

    fn condition_keys<'i>(input: &'i Self::Input, index: usize, keys: &mut Keys<'i>) {
        match index {
            1 => resources::issuer_keys(input.acme_endpoint_arn.as_str(), keys),
            _ => tags::condition_keys(input.tags.as_ref(), keys),
        }
    }

    async fn run(request: Authorized<'_, Self>) -> Result<Self::Output, Failure> {
        let (call, input) = (request.call(), request.input());
        let endpoint = resources::endpoint(call, input.acme_endpoint_arn.as_str())?.record;
        let (issuer, endpoint) = (endpoint.authority, endpoint.name);
        let domain = canonical(input.domain_name.as_str())?;
        let now = request.env().clock.now().into();
        let record = DomainRecord {
            id: id(&endpoint, &domain),
            endpoint,
            domain: domain.clone(),
            scope: scope(&domain, &input.prevalidation_options, SCOPE_DEFAULT)?,
            created: now,
            updated: now,
            tags: tags::records(input.tags.as_ref()),
            request: resources::request_hash(input.idempotency_token.as_ref(), input),
        };
        let arn = child_arn(&record.endpoint, DOMAIN, &record.id);
        call.note_resource(arn.clone());
        match resources::child::<DomainRecord>(call.core, &record.endpoint, &record.id)? {
            None => {
                let found = authority::read(call.core, &issuer)?;
                let found = found.ok_or_else(|| invalid("The CA of this endpoint is deleted."))?;
                check_issuable(&found.record.issuer()?, &record)
                    .map_err(|error| invalid(error.to_string()))?;
                resources::create(&request, &record).await?;
            }
            Some(earlier)
                if record.request.is_some() && earlier.record.request == record.request => {}
            Some(_) => {
                let message = format!("The endpoint already has a validation of {domain}: {arn}.");
                return Err(refuse_with(CertificateException::Conflict, message));
            }
        }
        Ok(CreateAcmeDomainValidationResponse {
            acme_domain_validation_arn: arn.into(),
        })
    }
}

/// AWS Certificate Manager API, DescribeAcmeDomainValidation.
pub(super) struct DescribeAcmeDomainValidation;

impl Operation for DescribeAcmeDomainValidation {
    type Input = DescribeAcmeDomainValidationRequest;
    type Output = DescribeAcmeDomainValidationResponse;

    fn targets(input: &Self::Input) -> Vec<Target<'_>> {
        vec![resources::target(input.acme_domain_validation_arn.as_str())]
    }

    async fn run(request: Authorized<'_, Self>) -> Result<Self::Output, Failure> {
        let arn = request.input().acme_domain_validation_arn.as_str();
        let record = resources::domain(request.call(), arn)?.record;
        Ok(DescribeAcmeDomainValidationResponse {
            acme_domain_validation: Some(describe!(AcmeDomainValidation, &record)),
        })
    }
}

/// AWS Certificate Manager API, ListAcmeDomainValidations.
pub(super) struct ListAcmeDomainValidations;

impl Operation for ListAcmeDomainValidations {
    type Input = ListAcmeDomainValidationsRequest;
    type Output = ListAcmeDomainValidationsResponse;

    fn targets(input: &Self::Input) -> Vec<Target<'_>> {
        vec![resources::target(input.acme_endpoint_arn.as_str())]
    }

    async fn run(request: Authorized<'_, Self>) -> Result<Self::Output, Failure> {
        let (call, input) = (request.call(), request.input());
        let endpoint = resources::endpoint(call, input.acme_endpoint_arn.as_str())?
            .record
            .name;
        let (token, limit) = (input.next_token.as_ref(), input.max_results.map(|it| it.0));
        let page =
            resources::page::<DomainRecord>(call.core, &[endpoint.id.as_bytes()], token, limit)
                .await?;
        let summaries = page
            .records
            .iter()
            .map(|it| describe!(AcmeDomainValidationSummary, it));
        Ok(ListAcmeDomainValidationsResponse {
            acme_domain_validations: Some(AcmeDomainValidationList(summaries.collect())),
            next_token: page.next.map(Into::into),
        })
    }
}

/// AWS Certificate Manager API, UpdateAcmeDomainValidation.
pub(super) struct UpdateAcmeDomainValidation;

impl Operation for UpdateAcmeDomainValidation {
    type Input = UpdateAcmeDomainValidationRequest;
    type Output = NoOutput;

    fn targets(input: &Self::Input) -> Vec<Target<'_>> {
        let arn = input.acme_domain_validation_arn.as_str();
        vec![resources::target(arn), resources::issuer_target(arn)]
    }

    fn condition_keys<'i>(input: &'i Self::Input, index: usize, keys: &mut Keys<'i>) {
        if index == 1 {
            resources::issuer_keys(input.acme_domain_validation_arn.as_str(), keys);
        }
    }

    async fn run(request: Authorized<'_, Self>) -> Result<NoOutput, Failure> {
        let input = request.input();
        let mut domain =
            resources::domain(request.call(), input.acme_domain_validation_arn.as_str())?;
        if let Some(options) = &input.prevalidation_options {
            domain.record.scope = scope(&domain.record.domain, options, domain.record.scope)?;
        }
        domain.record.updated = request.env().clock.now().into();
        let _guard = request
            .core()
            .locks
            .write(ISSUANCE_LOCK, &request.caller().account)
            .await;
        request.commit(Changes::default().update(&domain)).await?;
        Ok(NoOutput)
    }
}

/// AWS Certificate Manager API, DeleteAcmeDomainValidation.
pub(super) struct DeleteAcmeDomainValidation;

impl Operation for DeleteAcmeDomainValidation {
    type Input = DeleteAcmeDomainValidationRequest;
    type Output = NoOutput;

    fn targets(input: &Self::Input) -> Vec<Target<'_>> {
        vec![resources::target(input.acme_domain_validation_arn.as_str())]
    }

    async fn run(request: Authorized<'_, Self>) -> Result<NoOutput, Failure> {
        endpoints::delete(
            &request,
            request.input().acme_domain_validation_arn.as_str(),
        )
        .await
    }
}

/// Returns whether a domain validation of `endpoint` covers the identifier `name`.
pub(super) fn is_approved(
    core: &Core,
    endpoint: &ResourceName,
    name: &str,
) -> Result<bool, Failure> {
    if let Ok(address) = name.parse::<IpAddr>() {
        for network in Network::containing(address) {
            let key = id(endpoint, &network.to_string());
            let found = resources::child::<DomainRecord>(core, endpoint, &key)?;
            if found.is_some_and(|stored| stored.record.scope.exact) {
                return Ok(true);
            }
        }
        return Ok(false);
    }
    let host = name.strip_prefix("*.").unwrap_or(name);
    let parents = std::iter::successors(Some(host), |host| Some(host.split_once('.')?.1));
    for domain in parents {
        let found = resources::child::<DomainRecord>(core, endpoint, &id(endpoint, domain))?;
        let Some(scope) = found.map(|stored| stored.record.scope) else {
            continue;
        };
        let is_covered = match (host != name, host != domain) {
            (false, false) => scope.exact,
            (false, true) => scope.subdomains,
            (true, false) => scope.wildcards,
            (true, true) => scope.wildcards && scope.subdomains,
        };
        if is_covered {
            return Ok(true);
        }
    }
    Ok(false)
}

/// Errors: ValidationException if `issuer` allows no name of some validation of `endpoint`.
pub(super) async fn require_all_issuable(
    core: &Core,
    endpoint: &ResourceName,
    issuer: &Issuer,
) -> Result<(), Failure> {
    let leading = [endpoint.id.as_bytes()];
    let read = |after: Option<&Cursor>, limit| {
        core.records
            .list_keyed::<DomainRecord>(&leading, after, limit)
    };
    let validations = scan::all(read).await?;
    for stored in validations {
        check_issuable(issuer, &stored.record).map_err(|error| {
            let arn = child_arn(endpoint, DOMAIN, &stored.record.id);
            invalid(format!("{error} To drop the name, delete {arn}."))
        })?;
    }
    Ok(())
}

/// Checks that the chain of `issuer` allows some name or address of the validation.
fn check_issuable(issuer: &Issuer, record: &DomainRecord) -> Result<(), strongroom_pki::Error> {
    match Network::parse(&record.domain) {
        Some(network) if !network.is_address() => issuer.check_network(network),
        None if record.scope.subdomains || record.scope.wildcards => {
            issuer.check_domain(&record.domain)
        }
        Some(_) | None => issuer.check_hosts(std::slice::from_ref(&record.domain)),
    }
}

/// Returns the stored form of a DomainName.
fn canonical(name: &str) -> Result<String, Refusal> {
    match Network::parse(name) {
        Some(network) => Ok(network.to_string()),
        None if is_host_name(name) && !name.starts_with('*') => Ok(name.to_owned()),
        None => Err(invalid(
            "DomainName must be a DNS name in lowercase and without a wildcard, an IP address, or \
             a range without host bits, such as 10.1.0.0/16.",
        )),
    }
}

/// Derives the id from the domain, so that an order finds its validations without a scan.
fn id(endpoint: &ResourceName, domain: &str) -> String {
    let hash = sha256(&[endpoint.id.as_bytes(), domain.as_bytes()]);
    uuid_of_hash(hash.first_chunk().copied().unwrap_or_default())
}

/// Applies `options` to `base`, the scope of `domain`.
fn scope(
    domain: &str,
    options: &PrevalidationOptions,
    base: ScopeRecord,
) -> Result<ScopeRecord, Refusal> {
    let options = options.dns_prevalidation.as_ref();
    let options = options.ok_or_else(|| invalid("PrevalidationOptions needs DnsPrevalidation."))?;
    if options.hosted_zone_id.is_some() {
        return Err(invalid(
            "HostedZoneId is not supported: no DNS record is needed. Omit it.",
        ));
    }
    let given = options.domain_scope.clone().unwrap_or_default();
    let scope = ScopeRecord {
        exact: given.exact_domain.map_or(base.exact, |it| it == Enabled),
        subdomains: given.subdomains.map_or(base.subdomains, |it| it == Enabled),
        wildcards: given.wildcards.map_or(base.wildcards, |it| it == Enabled),
    };
    if (scope.subdomains || scope.wildcards) && Network::parse(domain).is_some() {
        return Err(invalid(
            "IP addresses have no subdomains or wildcards. Enable only ExactDomain.",
        ));
    }
    match scope.exact || scope.subdomains || scope.wildcards {
        true => Ok(scope),
        false => Err(invalid(
            "DomainScope must enable at least one kind of name.",
        )),
    }
}

fn details(scope: ScopeRecord) -> PrevalidationDetails {
    let option = |is_enabled| Some(if is_enabled { Enabled } else { Disabled });
    PrevalidationDetails {
        dns_prevalidation: Some(DnsPrevalidationDetails {
            domain_scope: Some(DomainScope {
                exact_domain: option(scope.exact),
                subdomains: option(scope.subdomains),
                wildcards: option(scope.wildcards),
            }),
            ..DnsPrevalidationDetails::default()
        }),
    }
}
