//! RequestCertificate.

use std::net::IpAddr;

use strongroom_audit::Value;
use strongroom_aws::acm::{
    CertificateExport, CertificateKeyPairOrigin, CertificateOptions,
    CertificateTransparencyLoggingPreference, KeyAlgorithm, RequestCertificateRequest,
    RequestCertificateResponse,
};
use strongroom_aws::error::{CertificateException, Refusal};
use strongroom_aws::shape;
use strongroom_base::id::uuid;
use strongroom_core::access::authorize::{Authorized, Entity, Keys, Operation, Target};
use strongroom_core::call::Call;
use strongroom_core::failure::Failure;
use strongroom_core::request::lock_and_reauthorize;
use strongroom_crypto::digest::sha256;

use super::records::{ManagedRecord, RequestedRecord};
use super::{issuing, private_key, store, tagging};
use crate::acm::{resources, tags};
use crate::acm_pca::authority;
use crate::acm_pca::queries::CertificateWrites;
use crate::acm_pca::storage_quota::Charge;

/// RFC 5280, appendix A.1: ub-common-name.
const COMMON_NAME_BYTES_MAX: usize = 64;
/// The position of the CA among the targets.
const AUTHORITY_TARGET: usize = 1;

/// AWS Certificate Manager API, RequestCertificate.
pub(crate) struct RequestCertificate;

impl Operation for RequestCertificate {
    type Input = RequestCertificateRequest;
    type Output = RequestCertificateResponse;

    fn check(input: &Self::Input) -> Result<(), Refusal> {
        let refuse = |message: String| {
            Err(Refusal::new(
                CertificateException::InvalidParameter,
                message,
            ))
        };
        if input.certificate_authority_arn.is_none() {
            return refuse(
                "Strongroom cannot issue publicly trusted certificates. Pass the \
                 CertificateAuthorityArn of a private CA, or import a public certificate."
                    .to_owned(),
            );
        }
        let method = input.validation_method.or(options(input).validation_method);
        let public_only = [
            ("ValidationMethod", method.is_some()),
            (
                "DomainValidationOptions",
                input.domain_validation_options.is_some(),
            ),
            ("ManagedBy", input.managed_by.is_some()),
            ("CertificateUsage", input.certificate_usage.is_some()),
            ("RootHierarchyType", input.root_hierarchy_type.is_some()),
        ];
        if let Some((name, _)) = public_only.into_iter().find(|(_, is_set)| *is_set) {
            return refuse(format!(
                "{name} applies only to public certificates. Remove it."
            ));
        }
        if key_algorithm(input) == KeyAlgorithm::Rsa1024 {
            return refuse("RSA_1024 is too weak. Use RSA_2048 or EC_prime256v1.".to_owned());
        }
        if input.domain_name.as_str().len() > COMMON_NAME_BYTES_MAX {
            return refuse(format!(
                "DomainName can have at most {COMMON_NAME_BYTES_MAX} characters. Pass a longer \
                 name in SubjectAlternativeNames."
            ));
        }
        if let Some(host) = hosts(input)
            .iter()
            .find(|host| host.parse::<IpAddr>().is_ok())
        {
            return refuse(format!(
                "{host} is an IP address, not a domain name. Use acm-pca IssueCertificate."
            ));
        }
        tagging::check(input.tags.as_ref())
    }

    fn targets(input: &Self::Input) -> Vec<Target<'_>> {
        let issuer = Target::Entity(Entity::Named(authority_arn(input), authority::look_up));
        let mut targets = vec![store::new_target(), issuer];
        targets.extend(input.tags.as_ref().map(|_| store::new_target()));
        targets
    }

    // ACM User Guide, "Use condition keys with ACM".
    fn condition_keys<'i>(input: &'i Self::Input, index: usize, keys: &mut Keys<'i>) {
        // The CA gets ACM's keys too, so that a policy can allow acm-pca:IssueCertificate for this
        // operation without allowing a direct call, which may have any name.
        match index {
            AUTHORITY_TARGET => resources::issuer_keys(authority_arn(input), keys),
            _ => tags::condition_keys(input.tags.as_ref(), keys),
        }
        let options = options(input);
        let export = options.export.unwrap_or(CertificateExport::Enabled);
        let logging = options.certificate_transparency_logging_preference;
        keys.many(
            store::NAMES_KEY,
            hosts(input).into_iter().map(Into::into).collect(),
        );
        keys.one(
            store::ORIGIN_KEY,
            CertificateKeyPairOrigin::AwsManaged.as_str(),
        );
        keys.one("acm:certificateauthority", authority_arn(input));
        keys.one("acm:keyalgorithm", key_algorithm(input).as_str());
        keys.one("acm:export", export.as_str());
        keys.maybe(
            "acm:certificatetransparencylogging",
            logging.map(|it| it.as_str()),
        );
    }

    async fn run(request: Authorized<'_, Self>) -> Result<Self::Output, Failure> {
        let (call, input) = (request.call(), request.input());
        let (core, account, hosts) = (call.core, call.caller.account, hosts(input));
        // The commit conflicts if the CA changes meanwhile.
        let authority = authority::find(call, authority_arn(input))?;
        issuing::check(core, &authority.record, &hosts).await?;
        let pair = private_key::generate(key_algorithm(input)).await?;
        let (_guard, request) =
            lock_and_reauthorize(request, store::CREATION_LOCK, &account).await?;
        let hash = input
            .idempotency_token
            .as_ref()
            .map(|_| sha256(&[&shape::encode(input)]));
        if let Some(earlier) = store::admit(call, hash).await? {
            return Ok(respond(call, store::arn(&earlier)));
        }
        let name = authority::name_in(call, uuid(&*core.env.random));
        let arn = store::arn(&name);
        let issued = issuing::issue(call, &authority, &arn, &hosts, &pair).await?;
        let options = options(input);
        let logging = options.certificate_transparency_logging_preference;
        let record = ManagedRecord {
            name,
            created: issued.content.obtained,
            content: issued.content,
            tags: tags::records(input.tags.as_ref()),
            requested: Some(RequestedRecord {
                authority: authority.record.name,
                serial: issued.serial,
                is_exportable: options.export != Some(CertificateExport::Disabled),
                is_exported: false,
                prefers_logging: logging == Some(CertificateTransparencyLoggingPreference::Enabled),
                renewal: None,
                request: hash,
                predecessors: Vec::new(),
            }),
        };
        let response = respond(call, arn);
        let commit = request.commit(issued.changes.insert(&record));
        let commit = Charge::of(account, &record).commit(core, commit);
        issued.charge.commit(core, commit).await?;
        record.sample(core);
        Ok(response)
    }
}

fn respond(call: &Call<'_>, arn: String) -> RequestCertificateResponse {
    call.note_response(Value::texts([("certificateArn", arn.as_str())]));
    call.note_resource(arn.clone());
    RequestCertificateResponse {
        certificate_arn: Some(arn.into()),
    }
}

/// Returns the names in lowercase, each once, with DomainName first.
fn hosts(input: &RequestCertificateRequest) -> Vec<String> {
    let others = input
        .subject_alternative_names
        .iter()
        .flat_map(|names| &names.0);
    let mut hosts = Vec::new();
    for name in std::iter::once(&input.domain_name).chain(others) {
        let host = name.as_str().to_ascii_lowercase();
        if !hosts.contains(&host) {
            hosts.push(host);
        }
    }
    hosts
}

fn authority_arn(input: &RequestCertificateRequest) -> &str {
    input
        .certificate_authority_arn
        .as_ref()
        .map_or("", |arn| arn.as_str())
}

fn key_algorithm(input: &RequestCertificateRequest) -> KeyAlgorithm {
    input.key_algorithm.unwrap_or(KeyAlgorithm::Rsa2048)
}

fn options(input: &RequestCertificateRequest) -> CertificateOptions {
    input.options.clone().unwrap_or_default()
}
