//! RevokeCertificate, and the revoking that ACME shares with it.

use strongroom_aws::acm_pca::CertificateAuthorityStatus::{Active, Disabled, Expired};
use strongroom_aws::acm_pca::{RevocationReason, RevokeCertificateRequest};
use strongroom_aws::error::CertificateException;
use strongroom_aws::shape::NoOutput;
use strongroom_pki::Serial;

use super::authority;
use super::queries::Keyed;
use super::records::{AuthorityRecord, CertificateRecord, RevocationRecord};
use crate::access::authorize::{Authorized, Operation, Target};
use crate::failure::{Failure, refuse_with};
use crate::kms::Kms;
use crate::storage::repository::Changes;

/// AWS Private CA API, RevokeCertificate.
pub(super) struct RevokeCertificate;

impl Operation for RevokeCertificate {
    type Input = RevokeCertificateRequest;
    type Output = NoOutput;

    fn targets(input: &Self::Input) -> Vec<Target<'_>> {
        vec![authority::target(&input.certificate_authority_arn)]
    }

    async fn run(request: Authorized<'_, Self>) -> Result<NoOutput, Failure> {
        let (kms, input) = (request.kms(), request.input());
        let record =
            authority::find(request.call(), input.certificate_authority_arn.as_str())?.record;
        request.call().note_resource(record.arn());
        let serial = input.certificate_serial.as_str();
        let found = match Serial::parse(serial) {
            Some(serial) => kms.records.certificate(&record.name.id, serial)?,
            None => None,
        };
        let certificate = found.ok_or_else(|| {
            let message = format!(
                "The CA has no certificate with the serial number {serial}. Pass it in \
                 hexadecimal, as `openssl x509 -noout -serial` prints it."
            );
            refuse_with(CertificateException::ResourceNotFound, message)
        })?;
        request
            .commit(revoke(kms, &record, &certificate, input.revocation_reason)?)
            .await?;
        Ok(NoOutput)
    }
}

/// Returns the changes that revoke `certificate`. This needs no signature, so it also works while
/// the CA or its key is disabled. Errors: RequestAlreadyProcessedException, InvalidRequestException,
/// InvalidStateException.
pub(crate) fn revoke(
    kms: &Kms,
    authority: &AuthorityRecord,
    certificate: &CertificateRecord,
    reason: RevocationReason,
) -> Result<Changes, Failure> {
    authority.require_status(kms, &[Active, Disabled, Expired])?;
    if certificate.is_self_signed {
        let message = "A root certificate cannot be revoked. Remove it from the trust stores.";
        return Err(refuse_with(CertificateException::InvalidRequest, message));
    }
    let record = RevocationRecord {
        authority: certificate.authority.clone(),
        serial: certificate.serial,
        expires: certificate.expires,
        revoked: kms.env.clock.now().into(),
        reason: reason.as_str().to_owned(),
    };
    if kms
        .records
        .keyed::<RevocationRecord>(&record.components())?
        .is_some()
    {
        let message = "The certificate is already revoked.";
        return Err(refuse_with(
            CertificateException::RequestAlreadyProcessed,
            message,
        ));
    }
    Ok(Changes::default()
        .insert(&record)
        .revising(&record.authority))
}
