//! Converts errors of the `pki` crate to the exceptions of Private CA.

use strongroom_aws::error::{CertificateException, Refusal};
use strongroom_pki as pki;

use super::Failure;

impl From<pki::Error> for Failure {
    fn from(error: pki::Error) -> Self {
        refusal(error).into()
    }
}

/// Returns the exception and message for `error`.
pub fn refusal(error: pki::Error) -> Refusal {
    let (exception, message) = match error {
        pki::Error::Csr(message) => (CertificateException::MalformedCsr, message),
        pki::Error::Argument(message) => (CertificateException::InvalidArgs, message),
        pki::Error::BeyondIssuer(message) => (CertificateException::Validation, message),
        pki::Error::Certificate(message) => (CertificateException::MalformedCertificate, message),
        pki::Error::Mismatch(message) => (CertificateException::CertificateMismatch, message),
        pki::Error::Issuer(message) => (CertificateException::InvalidState, message),
    };
    Refusal::new(exception, message)
}
