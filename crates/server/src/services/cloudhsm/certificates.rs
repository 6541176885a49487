//! PEM encoding, and validation of the certificates passed to InitializeCluster.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use rustls::pki_types::CertificateDer;
use rustls::pki_types::pem::PemObject;
use strongroom_aws::error::Refusal;
use strongroom_aws::text::cloudhsm as text;
use strongroom_crypto::certificate::Certificate;
use strongroom_crypto::der::NotDer;

use super::invalid;

/// RFC 7468 §2.
const LINE: usize = 64;
/// The PEM label of a certificate.
const CERTIFICATE: &str = "CERTIFICATE";
/// The PEM label of a certificate signing request (RFC 7468 §7).
const REQUEST: &str = "CERTIFICATE REQUEST";

/// Encodes a certificate in PEM.
pub(crate) fn certificate(der: &[u8]) -> String {
    pem(CERTIFICATE, der)
}

/// Encodes a certificate signing request in PEM.
pub(super) fn request(der: &[u8]) -> String {
    pem(REQUEST, der)
}

fn pem(label: &str, der: &[u8]) -> String {
    let text = STANDARD.encode(der);
    let lines = text.as_bytes().chunks(LINE);
    let lines = lines.map(|line| String::from_utf8_lossy(line).into_owned() + "\n");
    let text: String = lines.collect();
    format!("-----BEGIN {label}-----\n{text}-----END {label}-----\n")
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
