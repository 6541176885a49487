//! TLS for the XKS proxy, with optional client certificates. XKS specification, Authentication: the
//! proxy checks both the CA and the subject name, because a public CA signs for everybody.

use std::io;
use std::path::Path;
use std::sync::Arc;

use rustls::client::danger::HandshakeSignatureValid;
use rustls::crypto::aws_lc_rs;
use rustls::pki_types::{CertificateDer, UnixTime};
use rustls::server::danger::{ClientCertVerified, ClientCertVerifier};
use rustls::server::{NoClientAuth, WebPkiClientVerifier};
use rustls::{DigitallySignedStruct, DistinguishedName, Error, RootCertStore, SignatureScheme};
use strongroom_base::FileFault;
use strongroom_http_client::certificates;
use x509_cert::der::Decode as _;

use crate::http::tls::{Acceptor, Certificate};

/// Accepts certificates that chain to a CA and have one of the common names.
#[derive(Debug)]
struct Verifier {
    chain: Arc<dyn ClientCertVerifier>,
    common_names: Vec<String>,
}

/// Returns the acceptor of the XKS listener. With `clients`, a PEM file of CA certificates and a
/// list of common names, every client must present a matching certificate.
///
/// # Errors
/// A CA file that cannot be used.
pub fn acceptor(
    certificate: &Certificate,
    clients: Option<(&Path, &[String])>,
) -> io::Result<Acceptor> {
    let verifier: Arc<dyn ClientCertVerifier> = match clients {
        Some((ca, common_names)) => Arc::new(Verifier {
            chain: chain_verifier(ca)?,
            common_names: common_names.to_vec(),
        }),
        None => Arc::new(NoClientAuth),
    };
    certificate.acceptor_with(verifier, &[b"http/1.1"])
}

fn chain_verifier(ca: &Path) -> io::Result<Arc<dyn ClientCertVerifier>> {
    let mut roots = RootCertStore::empty();
    for certificate in certificates(ca)? {
        let added = roots.add(certificate);
        added.map_err(|_| FileFault::new(ca, "a certificate in it cannot be parsed"))?;
    }
    let provider = Arc::new(aws_lc_rs::default_provider());
    let builder = WebPkiClientVerifier::builder_with_provider(Arc::new(roots), provider);
    builder.build().map_err(io::Error::other)
}

fn common_name(der: &[u8]) -> Option<String> {
    let certificate = x509_cert::Certificate::from_der(der).ok()?;
    let name = certificate.tbs_certificate().subject().common_name();
    Some(name.ok()??.value().into_owned())
}

impl ClientCertVerifier for Verifier {
    fn root_hint_subjects(&self) -> &[DistinguishedName] {
        self.chain.root_hint_subjects()
    }

    /// Every failure is a general error, for which rustls sends the alert `handshake_failure`. Only
    /// the log shows which check failed.
    fn verify_client_cert(
        &self,
        end_entity: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        now: UnixTime,
    ) -> Result<ClientCertVerified, Error> {
        let verified = self
            .chain
            .verify_client_cert(end_entity, intermediates, now);
        let verified = verified.map_err(|error| Error::General(error.to_string()))?;
        match common_name(end_entity) {
            Some(name) if self.common_names.contains(&name) => Ok(verified),
            name => Err(Error::General(format!(
                "the client certificate's common name {:?} is not in common_names",
                name.unwrap_or_default()
            ))),
        }
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        (self.chain).verify_tls12_signature(message, certificate, signature)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        (self.chain).verify_tls13_signature(message, certificate, signature)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.chain.supported_verify_schemes()
    }
}
