//! Certificates that somebody chose to trust: of authorities, and of servers themselves.

use std::fmt;
use std::io;
use std::sync::Arc;

use rustls::client::WebPkiServerVerifier;
use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::client::verify_server_name;
use rustls::crypto::CryptoProvider;
use rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use rustls::server::ParsedCertificate;
use rustls::{CertificateError, DigitallySignedStruct, Error, RootCertStore, SignatureScheme};

/// Certificates to trust instead of the system's.
#[derive(Clone)]
pub struct Trusted {
    authorities: RootCertStore,
    certificates: Vec<CertificateDer<'static>>,
}

impl Default for Trusted {
    fn default() -> Self {
        Self {
            authorities: RootCertStore::empty(),
            certificates: Vec::new(),
        }
    }
}

impl Trusted {
    /// Trusts whom `certificate` vouches for.
    ///
    /// # Errors
    /// When it cannot be read.
    pub fn add(&mut self, certificate: CertificateDer<'static>) -> Result<(), Error> {
        self.authorities.add(certificate.clone())?;
        self.certificates.push(certificate);
        Ok(())
    }

    /// Checks that a client who trusts these certificates accepts `chain` for `name` at `now`.
    ///
    /// # Errors
    /// The error of that client's handshake.
    pub fn verify(
        &self,
        chain: &[CertificateDer<'_>],
        name: &ServerName<'_>,
        now: UnixTime,
    ) -> Result<(), Error> {
        let (own, intermediates) = chain.split_first().ok_or(Error::NoCertificatesPresented)?;
        let provider = Arc::new(rustls::crypto::aws_lc_rs::default_provider());
        // Only an empty set has no verifier.
        let verifier = self.clone().verifier(provider);
        let verifier = verifier.map_err(|_| CertificateError::UnknownIssuer)?;
        verifier.verify_server_cert(own, intermediates, name, &[], now)?;
        Ok(())
    }

    /// Returns the system's certificates.
    pub fn system() -> Self {
        let mut authorities = RootCertStore::empty();
        authorities.add_parsable_certificates(rustls_native_certs::load_native_certs().certs);
        Self {
            authorities,
            certificates: Vec::new(),
        }
    }

    pub(super) fn verifier(
        self,
        provider: Arc<CryptoProvider>,
    ) -> io::Result<Arc<dyn ServerCertVerifier>> {
        let authorities = Arc::new(self.authorities);
        let usual = WebPkiServerVerifier::builder_with_provider(authorities, provider).build();
        Ok(Arc::new(Verifier {
            usual: usual.map_err(io::Error::other)?,
            certificates: self.certificates,
        }))
    }
}

/// Decides as usual, and takes a server whose own certificate is trusted although it says that it is an authority:
/// `openssl req -x509` makes such certificates.
#[derive(Debug)]
struct Verifier {
    usual: Arc<WebPkiServerVerifier>,
    certificates: Vec<CertificateDer<'static>>,
}

impl ServerCertVerifier for Verifier {
    fn verify_server_cert(
        &self,
        certificate: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        name: &ServerName<'_>,
        ocsp_response: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        let usual =
            self.usual
                .verify_server_cert(certificate, intermediates, name, ocsp_response, now);
        match usual {
            // Its dates were checked before.
            Err(error) if is_authority(&error) && self.certificates.contains(certificate) => {
                verify_server_name(&ParsedCertificate::try_from(certificate)?, name)?;
                Ok(ServerCertVerified::assertion())
            }
            decided => decided,
        }
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        self.usual
            .verify_tls12_signature(message, certificate, signature)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        self.usual
            .verify_tls13_signature(message, certificate, signature)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.usual.supported_verify_schemes()
    }
}

/// Whether a certificate was refused only because it is one of an authority.
pub(super) fn is_authority(error: &Error) -> bool {
    let Error::InvalidCertificate(CertificateError::Other(reason)) = error else {
        return false;
    };
    reason.0.downcast_ref() == Some(&webpki::Error::CaUsedAsEndEntity)
}

impl fmt::Debug for Trusted {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(out, "{} trusted certificates", self.certificates.len())
    }
}
