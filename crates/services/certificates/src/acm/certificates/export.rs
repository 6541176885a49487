//! ExportCertificate, the only operation that returns a private key.

use strongroom_aws::acm::{ExportCertificateRequest, ExportCertificateResponse, PrivateKey};
use strongroom_aws::error::Refusal;
use strongroom_base::Secret;
use strongroom_core::access::authorize::{Authorized, Operation, Target};
use strongroom_core::failure::Failure;
use strongroom_core::storage::repository::Changes;

use super::{private_key, sealing, store};
use crate::acm::invalid;
use crate::acm_pca::queries::CertificateWrites;

/// AWS Certificate Manager API, ExportCertificate.
pub(crate) struct ExportCertificate;

impl Operation for ExportCertificate {
    type Input = ExportCertificateRequest;
    type Output = ExportCertificateResponse;

    fn check(input: &Self::Input) -> Result<(), Refusal> {
        // OpenSSL reads a passphrase up to the end of its line, and Java takes only ASCII.
        let passphrase = input.passphrase.0.expose();
        match passphrase.iter().all(|byte| matches!(byte, b' '..=b'~')) {
            true => Ok(()),
            false => Err(invalid(
                "The passphrase must be printable ASCII. A file that contains it must not end with \
                 a line break.",
            )),
        }
    }

    fn targets(input: &Self::Input) -> Vec<Target<'_>> {
        vec![store::target(&input.certificate_arn)]
    }

    async fn run(request: Authorized<'_, Self>) -> Result<Self::Output, Failure> {
        let (call, input) = (request.call(), request.input());
        let refuse = |reason: &str| {
            Failure::from(invalid(format!(
                "The certificate cannot be exported, because {reason}."
            )))
        };
        let mut stored = store::find(call, &input.certificate_arn)?;
        if stored.record.revocation(call.core)?.is_some() {
            return Err(refuse("it is revoked. Request a new one"));
        }
        // It may have been revoked, which its CA no longer remembers.
        if stored.record.is_orphan(call.core)? {
            return Err(refuse("its CA is deleted. Request one from another CA"));
        }
        let was_exported = match &mut stored.record.requested {
            None => return Err(refuse("it is imported")),
            Some(requested) if !requested.is_exportable => {
                return Err(refuse("it was requested with the option Export=DISABLED"));
            }
            Some(requested) => std::mem::replace(&mut requested.is_exported, true),
        };
        let record = &stored.record;
        if record.is_obsolete(call.core) {
            return Err(refuse(
                "it expired more than 30 days ago. Request a new one",
            ));
        }
        let key = sealing::open(call, &record.arn(), &record.content.key).await?;
        let key = private_key::export(request.env(), key, &input.passphrase.0).await?;
        if !was_exported {
            request.commit(Changes::default().update(&stored)).await?;
        }
        let (certificate, chain) = record.pem();
        Ok(ExportCertificateResponse {
            certificate: Some(certificate.into()),
            certificate_chain: chain.map(Into::into),
            private_key: Some(PrivateKey(Secret::new(key))),
        })
    }
}
