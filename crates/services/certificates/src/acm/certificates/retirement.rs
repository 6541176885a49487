//! RevokeCertificate and DeleteCertificate.

use strongroom_audit::Value;
use strongroom_aws::acm::{
    DeleteCertificateRequest, RevocationReason, RevokeCertificateRequest, RevokeCertificateResponse,
};
use strongroom_aws::acm_pca::RevocationReason as AuthorityReason;
use strongroom_aws::error::CertificateException;
use strongroom_aws::shape::NoOutput;
use strongroom_core::access::authorize::{Authorized, Operation, Target};
use strongroom_core::failure::{Failure, refuse_with};
use strongroom_core::storage::repository::Changes;
use strongroom_pki::Serial;

use super::store;
use crate::acm::invalid;
use crate::acm_pca::queries::CertificateWrites;
use crate::acm_pca::{authority, revocation};

/// AWS Certificate Manager API, RevokeCertificate.
pub(crate) struct RevokeCertificate;

impl Operation for RevokeCertificate {
    type Input = RevokeCertificateRequest;
    type Output = RevokeCertificateResponse;

    fn targets(input: &Self::Input) -> Vec<Target<'_>> {
        vec![store::target(&input.certificate_arn)]
    }

    async fn run(request: Authorized<'_, Self>) -> Result<Self::Output, Failure> {
        let (call, core, input) = (request.call(), request.core(), request.input());
        let stored = store::find(call, &input.certificate_arn)?;
        let reason = match input.revocation_reason {
            RevocationReason::CaCompromise => Some(AuthorityReason::CertificateAuthorityCompromise),
            RevocationReason::Superceded => Some(AuthorityReason::Superseded),
            other => AuthorityReason::named(other.as_str()),
        };
        let reason = reason.ok_or_else(|| {
            invalid("A revocation is permanent, so CERTIFICATE_HOLD and REMOVE_FROM_CRL are not supported.")
        })?;
        let requested = stored.record.requested.as_ref();
        let requested = requested
            .ok_or_else(|| invalid("The certificate is imported. Have its issuer revoke it."))?;
        // A host serves a replaced certificate until it exports the renewed one.
        let certificates = requested.unrevoked(core)?;
        if certificates.is_empty() && stored.record.revocation(core)?.is_some() {
            let message = "The certificate is already revoked.";
            return Err(refuse_with(CertificateException::Conflict, message));
        }
        let issuer = authority::read(core, &requested.authority)?;
        let issuer = issuer.filter(|_| !certificates.is_empty()).ok_or_else(|| {
            invalid("The certificate expired more than 30 days ago, or its CA is deleted.")
        })?;
        let changes = revocation::revoke_all(core, &issuer.record, &certificates, reason)?;
        let arn = input.certificate_arn.clone();
        call.note_response(Value::texts([("certificateArn", arn.as_str())]));
        let serials = certificates.iter().map(|it| Serial(it.serial).to_string());
        call.note_additional(
            "serialNumbers",
            Value::List(serials.map(Value::Text).collect()),
        );
        call.note_additional("certificateAuthorityArn", issuer.record.arn().into());
        // The new version makes a concurrent renewal conflict.
        request.commit(changes.update(&stored)).await?;
        Ok(RevokeCertificateResponse {
            certificate_arn: Some(arn),
        })
    }
}

/// AWS Certificate Manager API, DeleteCertificate.
pub(crate) struct DeleteCertificate;

impl Operation for DeleteCertificate {
    type Input = DeleteCertificateRequest;
    type Output = NoOutput;

    fn targets(input: &Self::Input) -> Vec<Target<'_>> {
        vec![store::target(&input.certificate_arn)]
    }

    async fn run(request: Authorized<'_, Self>) -> Result<NoOutput, Failure> {
        let stored = store::find(request.call(), &request.input().certificate_arn)?;
        request.commit(Changes::default().remove(&stored)).await?;
        Ok(NoOutput)
    }
}
