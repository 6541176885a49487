//! A CA's own CSR and certificate.

use strongroom_aws::acm_pca::CertificateAuthorityStatus::{
    Active, Disabled, Expired, PendingCertificate,
};
use strongroom_aws::acm_pca::{
    GetCertificateAuthorityCertificateRequest, GetCertificateAuthorityCertificateResponse,
    GetCertificateAuthorityCsrRequest, GetCertificateAuthorityCsrResponse,
    ImportCertificateAuthorityCertificateRequest,
};
use strongroom_aws::error::CertificateException;
use strongroom_aws::pem;
use strongroom_aws::shape::NoOutput;
use strongroom_aws::text::acm_pca as text;
use strongroom_core::access::authorize::{Authorized, Operation, Target};
use strongroom_core::failure::{Cause, Failure, refuse_with};
use strongroom_core::storage::records::Millis;
use strongroom_core::unsealed::Core;
use strongroom_pki::validity::rfc3339;
use strongroom_pki::{Error, Issuer};

use super::records::AuthorityRecord;
use super::storage_quota::Charge;
use super::{authorities, authority, revoked_path};

/// AWS Private CA API, GetCertificateAuthorityCsr.
pub(super) struct GetCertificateAuthorityCsr;

impl Operation for GetCertificateAuthorityCsr {
    type Input = GetCertificateAuthorityCsrRequest;
    type Output = GetCertificateAuthorityCsrResponse;

    fn targets(input: &Self::Input) -> Vec<Target<'_>> {
        vec![authority::target(&input.certificate_authority_arn)]
    }

    async fn run(request: Authorized<'_, Self>) -> Result<Self::Output, Failure> {
        let arn = request.input().certificate_authority_arn.as_str();
        let record = authority::find(request.call(), arn)?.record;
        let allowed = [PendingCertificate, Active, Disabled, Expired];
        record.require_status_or(request.core(), &allowed, &text::no_signing_request(arn))?;
        Ok(GetCertificateAuthorityCsrResponse {
            csr: Some(pem::encode(pem::CERTIFICATE_REQUEST, &record.csr).into()),
        })
    }
}

/// AWS Private CA API, GetCertificateAuthorityCertificate.
pub(super) struct GetCertificateAuthorityCertificate;

impl Operation for GetCertificateAuthorityCertificate {
    type Input = GetCertificateAuthorityCertificateRequest;
    type Output = GetCertificateAuthorityCertificateResponse;

    fn targets(input: &Self::Input) -> Vec<Target<'_>> {
        vec![authority::target(&input.certificate_authority_arn)]
    }

    async fn run(request: Authorized<'_, Self>) -> Result<Self::Output, Failure> {
        let arn = request.input().certificate_authority_arn.as_str();
        let record = authority::find(request.call(), arn)?.record;
        let allowed = [Active, Disabled, Expired];
        record.require_status_or(request.core(), &allowed, &text::no_signing_request(arn))?;
        let missing = Cause::Inconsistent("a CA has an expiry but no certificate");
        let certificate = record.path.first().ok_or(missing)?;
        Ok(GetCertificateAuthorityCertificateResponse {
            certificate: Some(pem::encode(pem::CERTIFICATE, certificate).into()),
            certificate_chain: (!record.is_root).then(|| record.path_pem(1).into()),
        })
    }
}

/// AWS Private CA API, ImportCertificateAuthorityCertificate. A later import renews the CA.
pub(super) struct ImportCertificateAuthorityCertificate;

impl Operation for ImportCertificateAuthorityCertificate {
    type Input = ImportCertificateAuthorityCertificateRequest;
    type Output = NoOutput;

    fn targets(input: &Self::Input) -> Vec<Target<'_>> {
        vec![authority::target(&input.certificate_authority_arn)]
    }

    async fn run(request: Authorized<'_, Self>) -> Result<NoOutput, Failure> {
        let (core, input) = (request.core(), request.input());
        let mut authority =
            authority::find(request.call(), input.certificate_authority_arn.as_str())?;
        let record = &mut authority.record;
        record.require_status(core, &[PendingCertificate, Active, Disabled, Expired])?;
        let chain = input
            .certificate_chain
            .as_ref()
            .map_or(&[][..], |chain| &chain.0);
        require_chain_for_type(record, chain)?;
        let path = Issuer::import(&record.own_csr()?, &input.certificate.0, chain)?;
        let issuer = Issuer::of_path(&path)?;
        check_replacement(core, record, &issuer)?;
        check_revocation(core, record, &issuer).await?;
        let earlier = Charge::of(record.name.account, record);
        record.expires = Some(Millis(issuer.validity.not_after.saturating_mul(1000)));
        record.path = path.into_iter().map(Into::into).collect();
        record.unused_since = None;
        let growth = Charge::of(record.name.account, record).beyond(&earlier);
        growth
            .commit(core, authorities::save(&request, authority))
            .await
    }
}

fn require_chain_for_type(record: &AuthorityRecord, chain: &[u8]) -> Result<(), Failure> {
    let message = match (record.is_root, chain.is_empty()) {
        (true, false) => "A root CA has no CertificateChain. Omit it.",
        (false, true) => "A subordinate CA needs a CertificateChain that ends with the root.",
        _ => return Ok(()),
    };
    Err(refuse_with(CertificateException::InvalidRequest, message))
}

async fn check_revocation(
    core: &Core,
    record: &AuthorityRecord,
    issuer: &Issuer,
) -> Result<(), Failure> {
    if record.crl.is_some() && !issuer.may_sign_crls() {
        let message = format!(
            "The certificate of {} lacks the key usage cRLSign, so verifiers would reject the CA's \
             CRL. Have it signed with cRLSign, or create the CA without a CRL.",
            issuer.subject()
        );
        return Err(Error::Certificate(message).into());
    }
    if let Some(subject) = revoked_path::find(core, &record.name, issuer).await? {
        let message = format!("The certificate of {subject} is revoked. Have a new one issued.");
        return Err(Error::Certificate(message).into());
    }
    Ok(())
}

fn check_replacement(
    core: &Core,
    record: &AuthorityRecord,
    issuer: &Issuer,
) -> Result<(), Failure> {
    let (now, later) = (core.env.clock.now().seconds(), core.later_time().seconds());
    if issuer.validity.not_after < later {
        let end = rfc3339(issuer.validity.not_after);
        let subject = issuer.first_to_expire();
        let message = format!("The certificate of {subject} expired at {end}. Renew it.");
        return Err(Error::Certificate(message).into());
    }
    if record.path.is_empty() {
        return Ok(());
    }
    let current = record.issuer()?;
    let can_issue = current.validity.not_before <= now && later <= current.validity.not_after;
    if can_issue && now < issuer.validity.not_before {
        let start = rfc3339(issuer.validity.not_before);
        let message = format!(
            "The certificate of {} is not valid before {start}, and the CA could not issue \
             meanwhile. Import it then.",
            issuer.last_to_begin()
        );
        return Err(Error::Certificate(message).into());
    }
    if !issuer.can_replace(&current) {
        let message = "The certificate must encode the same subject and subject key identifier as \
                       the one that it replaces, or issued certificates would no longer verify.";
        return Err(Error::Mismatch(message.to_owned()).into());
    }
    Ok(())
}
