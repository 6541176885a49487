//! Certificates in PEM, and whether an owner's certificate is one of a cluster's key.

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
/// What a certificate begins and ends with in PEM.
const CERTIFICATE: &str = "CERTIFICATE";
/// The same of a request (RFC 7468 §7).
const REQUEST: &str = "CERTIFICATE REQUEST";

/// A certificate in PEM.
pub(crate) fn certificate(der: &[u8]) -> String {
    pem(CERTIFICATE, der)
}

/// A request for a certificate in PEM.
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

/// What an owner gives a cluster, in DER.
#[derive(Debug)]
pub(super) struct ClusterChain {
    pub(super) certificate: Vec<u8>,
    pub(super) trust_anchor: Vec<u8>,
}

/// Reads what an owner signed, and with what. Errors: CloudHsmInvalidRequestException when it is no certificate of `key`, a
/// SubjectPublicKeyInfo, or not signed by that authority (AWS CloudHSM API, InitializeCluster).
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

/// The only certificate of a text.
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
