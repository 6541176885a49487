//! DescribeCertificate and GetCertificate.

use strongroom_aws::acm::{
    CertificateDetail, CertificateOptions, CertificateTransparencyLoggingPreference,
    DescribeCertificateRequest, DescribeCertificateResponse, DomainStatus, DomainValidation,
    DomainValidationList, ExtendedKeyUsageList, FailureReason, GetCertificateRequest,
    GetCertificateResponse, InUseList, KeyUsage, KeyUsageList, RenewalSummary, TStamp,
};
use strongroom_core::access::authorize::{Authorized, Operation, Target};
use strongroom_core::failure::Failure;

use super::entry::Entry;
use super::records::ManagedRecord;
use super::store;
use crate::acm_pca::authority;

/// AWS Certificate Manager API, DescribeCertificate.
pub(crate) struct DescribeCertificate;

impl Operation for DescribeCertificate {
    type Input = DescribeCertificateRequest;
    type Output = DescribeCertificateResponse;

    fn targets(input: &Self::Input) -> Vec<Target<'_>> {
        vec![store::target(&input.certificate_arn)]
    }

    async fn run(request: Authorized<'_, Self>) -> Result<Self::Output, Failure> {
        let record = store::find(request.call(), &request.input().certificate_arn)?.record;
        let entry = Entry::of(request.core(), &record)?;
        Ok(DescribeCertificateResponse {
            certificate: Some(detail(&record, &entry)),
        })
    }
}

/// AWS Certificate Manager API, GetCertificate.
pub(crate) struct GetCertificate;

impl Operation for GetCertificate {
    type Input = GetCertificateRequest;
    type Output = GetCertificateResponse;

    fn targets(input: &Self::Input) -> Vec<Target<'_>> {
        vec![store::target(&input.certificate_arn)]
    }

    async fn run(request: Authorized<'_, Self>) -> Result<Self::Output, Failure> {
        let record = store::find(request.call(), &request.input().certificate_arn)?.record;
        let (certificate, chain) = record.pem();
        Ok(GetCertificateResponse {
            certificate: Some(certificate.into()),
            certificate_chain: chain.map(Into::into),
        })
    }
}

fn detail(record: &ManagedRecord, entry: &Entry) -> CertificateDetail {
    let (details, metadata, requested) =
        (&entry.details, &entry.metadata, record.requested.as_ref());
    let issuer = details
        .issuer
        .organization
        .as_ref()
        .or(details.issuer.common_name.as_ref());
    let usages = details
        .key_usages
        .iter()
        .map(|name| KeyUsage { name: Some(*name) });
    let logging = match requested.is_some_and(|it| it.prefers_logging) {
        true => CertificateTransparencyLoggingPreference::Enabled,
        false => CertificateTransparencyLoggingPreference::Disabled,
    };
    CertificateDetail {
        certificate_arn: Some(entry.arn.as_str().into()),
        domain_name: entry.domain_name().map(Into::into),
        subject_alternative_names: Some(entry.domain_names()),
        serial: Some(details.serial.as_str().into()),
        subject: Some(details.subject_text.as_str().into()),
        issuer: issuer.cloned(),
        created_at: metadata.created_at,
        issued_at: metadata.issued_at,
        imported_at: metadata.imported_at,
        status: metadata.status,
        revoked_at: metadata.revoked_at,
        revocation_reason: entry.revocation_reason,
        not_before: Some(entry.not_before()),
        not_after: Some(entry.not_after()),
        key_algorithm: Some(details.key_algorithm),
        signature_algorithm: Some(details.signature_algorithm.as_str().into()),
        in_use_by: Some(InUseList::default()),
        kind: metadata.kind,
        renewal_summary: renewal_summary(record, entry),
        key_usages: Some(KeyUsageList(usages.collect())),
        extended_key_usages: Some(ExtendedKeyUsageList(details.extended_key_usages.clone())),
        certificate_authority_arn: requested.map(|it| authority::arn(&it.authority).into()),
        renewal_eligibility: metadata.renewal_eligibility,
        options: Some(CertificateOptions {
            certificate_transparency_logging_preference: Some(logging),
            export: metadata.export_option,
            validation_method: None,
        }),
        certificate_key_pair_origin: metadata.certificate_key_pair_origin,
        ..CertificateDetail::default()
    }
}

fn renewal_summary(record: &ManagedRecord, entry: &Entry) -> Option<RenewalSummary> {
    let renewal = record.requested.as_ref()?.renewal.as_ref()?;
    // The model requires this list, although a private certificate needs no validation.
    let validations = entry
        .domain_names()
        .0
        .into_iter()
        .map(|domain_name| DomainValidation {
            domain_name,
            validation_emails: None,
            validation_domain: None,
            validation_status: Some(DomainStatus::Success),
            resource_record: None,
            http_redirect: None,
            validation_method: None,
        });
    let failure = renewal.failure.as_ref();
    Some(RenewalSummary {
        renewal_status: entry.metadata.renewal_status?,
        domain_validation_options: DomainValidationList(validations.collect()),
        renewal_status_reason: failure.and_then(|it| FailureReason::named(&it.reason)),
        updated_at: TStamp(renewal.time.into()),
    })
}
