//! PEM encoding, and validation of the certificates passed to InitializeCluster.

use rustls::pki_types::CertificateDer;
use rustls::pki_types::pem::PemObject;
use strongroom_aws::error::Refusal;
use strongroom_aws::pem;
use strongroom_aws::text::cloudhsm as text;
use strongroom_crypto::certificate::Certificate;
use strongroom_crypto::der::NotDer;

use super::invalid;

/// Encodes a certificate in PEM.
pub fn certificate(der: &[u8]) -> String {
    pem::encode(pem::CERTIFICATE, der)
}

/// Encodes a certificate signing request in PEM.
pub(super) fn request(der: &[u8]) -> String {
    pem::encode(pem::CERTIFICATE_REQUEST, der)
}

/// A cluster certificate and its trust anchor, in DER.
#[derive(Debug)]
pub(super) struct ClusterChain {
    pub(super) certificate: Vec<u8>,
    pub(super) trust_anchor: Vec<u8>,
}

/// Checks that `certificate` certifies `key`, a SubjectPublicKeyInfo, and is signed by the
/// self-signed `trust_anchor` (AWS CloudHSM API, InitializeCluster).
///
/// Errors: CloudHsmInvalidRequestException.
pub(super) fn check(
    certificate: &str,
    trust_anchor: &str,
    key: &[u8],
) -> Result<ClusterChain, Refusal> {
    let chain = ClusterChain {
        certificate: read("SignedCert", certificate)?,
        trust_anchor: read("TrustAnchor", trust_anchor)?,
    };
    let certificate = parse("SignedCert", &chain.certificate)?;
    let trust_anchor = parse("TrustAnchor", &chain.trust_anchor)?;
    if !trust_anchor.is_signed_by(&trust_anchor) {
        return Err(invalid(text::NOT_SELF_SIGNED));
    }
    if certificate.key() != key {
        return Err(invalid(text::OTHER_KEY));
    }
    if !certificate.is_signed_by(&trust_anchor) {
        return Err(invalid(text::NOT_SIGNED));
    }
    Ok(chain)
}

/// Decodes the parameter `name`, which must contain exactly one certificate.
fn read(name: &str, pem: &str) -> Result<Vec<u8>, Refusal> {
    let mut all = CertificateDer::pem_slice_iter(pem.as_bytes());
    match (all.next(), all.next()) {
        (Some(Ok(der)), None) => Ok(der.to_vec()),
        _ => Err(not_a_certificate(name)),
    }
}

fn parse<'c>(name: &str, der: &'c [u8]) -> Result<Certificate<'c>, Refusal> {
    Certificate::read(der).map_err(|NotDer| not_a_certificate(name))
}

fn not_a_certificate(name: &str) -> Refusal {
    invalid(format!("{name} {}", text::NOT_A_CERTIFICATE))
}

#[cfg(test)]
mod tests;
